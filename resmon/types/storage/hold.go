package storage

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"clusd/resmon/types"
)

// claims has a file for each resource that may have mounted something on this node: the devices of that, a line each, and after an empty line the
// block devices that were mounted. It is there from before they are mounted until nothing uses them: so a fresh host finds them in the table of
// mounts, whatever has become of properties and links since. And if they have left that, it knows of which to ask the kernel.
const claims = "/run/clusd-disks"

// hold is what a resource has mounted on this node.
type hold struct {
	resource types.Resource
	expiring inquiry

	mu   sync.Mutex // guards what follows
	seen []string   // block devices that were mounted, until nothing uses them
}

func (h *hold) file() string { return filepath.Join(claims, h.resource.ID) }

// claim is called before devices are mounted.
func (h *hold) claim(devices ...string) error {
	if err := h.write(devices, nil); err != nil {
		return err
	}
	_, err := h.active(context.Background()) // what is mounted already
	return err
}

// write replaces the claim as a whole.
func (h *hold) write(devices, blocks []string) error {
	if err := os.MkdirAll(claims, 0o755); err != nil {
		return err
	}
	text := strings.Join(devices, "\n") + "\n\n" + strings.Join(blocks, "\n")
	if err := os.WriteFile(h.file()+".new", []byte(text), 0o600); err != nil {
		return err
	}
	return os.Rename(h.file()+".new", h.file())
}

// claimed returns what the claim says; no devices are none.
func (h *hold) claimed() (devices, blocks []string, err error) {
	b, err := os.ReadFile(h.file())
	if errors.Is(err, fs.ErrNotExist) || err == nil && len(b) == 0 {
		return nil, nil, nil
	}
	first, second, _ := strings.Cut(string(b), "\n\n")
	return strings.Split(first, "\n"), strings.Fields(second), err
}

// note adds block devices that are in use to the claim. Linux takes a mount out of the table first, and then writes to the device for as long as
// there is something to write: by then the claim must name it.
func (h *hold) note(busy []string) error {
	_, blocks, err := h.claimed()
	if err != nil || !slices.ContainsFunc(busy, func(b string) bool { return !slices.Contains(blocks, b) }) {
		return err
	}
	devices, err := h.devices()
	if err != nil || len(devices) == 0 { // unmounted since, by somebody else
		return err
	}
	return h.write(devices, busy)
}

// devices returns those that the resource may have mounted: what it has claimed, or else its own, if they were mounted at its place
// first, whoever did that.
func (h *hold) devices() ([]string, error) {
	devices, _, err := h.claimed()
	if err != nil || len(devices) > 0 {
		return devices, err
	}
	devices, err = devicesOf(h.resource)
	if err != nil {
		return nil, nil //nolint:nilerr // what this node does not see it has not mounted without a claim
	}
	all, err := mountsOf("self", devices)
	point := resolved(h.resource.Properties.Text("MountPoint"))
	if err != nil || len(all) > 0 && all[0].point != point { // what is bound elsewhere comes later
		return nil, err
	}
	return devices, nil
}

// look returns what of the resource is mounted now, and the block devices of that and of what was before, as far as they are in use.
func (h *hold) look() (now []mounted, busy []string, err error) {
	devices, err := h.devices()
	if err != nil {
		return nil, nil, err
	}
	_, blocks, err := h.claimed()
	if err != nil {
		return nil, nil, err
	}
	if now, err = mountsOf("self", devices); err != nil {
		return nil, nil, err
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, b := range blocks {
		if !slices.Contains(h.seen, b) {
			h.seen = append(h.seen, b)
		}
	}
	h.seen = slices.DeleteFunc(h.seen, func(b string) bool {
		return !taken(b) || !mounted{source: b}.backs(devices) // a loop device may have another file by now
	})
	for _, m := range now {
		if !slices.Contains(h.seen, m.source) {
			h.seen = append(h.seen, m.source)
		}
	}
	return now, slices.Clone(h.seen), nil
}

// taken tells whether the kernel gives a block device to nobody else. So it tells of what was unmounted lazily, and of what only a container has
// mounted.
func taken(device string) bool {
	fd, err := unix.Open(device, unix.O_RDONLY|unix.O_EXCL|unix.O_NONBLOCK|unix.O_CLOEXEC, 0)
	if err == nil {
		_ = unix.Close(fd) // nothing is written
	}
	return errors.Is(err, unix.EBUSY)
}

// active tells whether anything on this node uses what the resource has mounted, and notes that if it is claimed.
func (h *hold) active(context.Context) (bool, error) {
	_, busy, err := h.look()
	if _, missing := os.Stat(h.file()); err == nil && missing == nil {
		err = h.note(busy)
	}
	return len(busy) > 0, err
}

// refuseUsed refuses devices that are mounted elsewhere on this node, and a place that has something else. That they are mounted there is
// no error.
func refuseUsed(point string, devices ...string) (there bool, err error) {
	all, err := mounts("self")
	if err != nil {
		return false, err
	}
	at := resolved(point)
	for _, m := range all {
		ours := m.backs(devices)
		switch {
		case ours && m.point != at: // so no other node may mount them either
			return false, &types.Failure{Retry: types.RetryNowhere, Err: fmt.Errorf("%s is mounted at %s already: unmount it, and take it out of /etc/fstab",
				strings.Join(devices, ", "), m.point)}
		case !ours && m.point == at:
			return false, fmt.Errorf("property MountPoint: %s is mounted at %s: unmount it", m.source, at)
		}
		there = there || ours
	}
	return there, nil
}

// unmountWait is the time between the first tries to unmount what is busy. Later ones are rarer, as each looks at all processes.
const (
	unmountWait    = 20 * time.Millisecond
	unmountMaxWait = 500 * time.Millisecond
)

// elsewhereWait is how long somebody may have mounted a device in a namespace of their own after it was unmounted here. Such containers do not
// know that they hold it, and never give it back.
const elsewhereWait = 2 * time.Second

// release unmounts what the resource has mounted, wherever that is by now, and returns when nothing on this node uses it. With kill what others have
// mounted on that goes, too, and those who use either are killed.
func (h *hold) release(ctx context.Context, kill bool) error {
	wait := unmountWait
	for begun := time.Now(); ; wait = min(wait+wait/2, unmountMaxWait) {
		now, busy, err := h.look()
		if err != nil || len(busy) == 0 {
			return err
		}
		free := len(now) > 0
		_ = h.note(busy) // without a note it has to be unmounted, too
		for _, m := range slices.Backward(now) {
			if kill {
				m.flush()
			}
			err = unix.Unmount(m.point, unix.UMOUNT_NOFOLLOW)
			for _, letGo := range []func(mounted) bool{unlock, h.expireFor(ctx)} {
				if errors.Is(err, unix.EBUSY) && letGo(m) {
					err = unix.Unmount(m.point, unix.UMOUNT_NOFOLLOW)
				}
			}
			if err != nil && !errors.Is(err, unix.EBUSY) && !errors.Is(err, unix.EINVAL) { // EINVAL: somebody else has unmounted it
				return fmt.Errorf("unmount %s: %w", m.point, err)
			}
			free = free && err == nil
		}
		if free {
			continue
		}
		others, err := on(now)
		if err != nil {
			return err
		}
		if kill {
			others = uncover(others)
		}
		users := holders(busy, others...)
		who := describe(users, others...) // before ctx ends: then somebody may kill them
		if kill || len(now) == 0 && time.Since(begun) > elsewhereWait {
			for _, pid := range users {
				_ = unix.Kill(pid, unix.SIGKILL) // it may have ended
			}
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("unmount %s: it is in use%s: %w", strings.Join(busy, ", "), who, context.Cause(ctx))
		case <-time.After(wait):
		}
	}
}

// flush writes what is in memory for a mount that nobody uses, while it is there: what the kernel writes to one that has left the table, the guardian
// cannot cut off when the lease ends.
func (m mounted) flush() {
	if !errors.Is(unix.Unmount(m.point, unix.MNT_EXPIRE|unix.UMOUNT_NOFOLLOW), unix.EAGAIN) { // which only marks what is not in use
		return
	}
	fd, err := unix.Open(m.point, unix.O_RDONLY|unix.O_DIRECTORY|unix.O_CLOEXEC, 0)
	if err != nil {
		return
	}
	_ = errors.Join(unix.Syncfs(fd), unix.Close(fd)) // what could not be written the unmount does not write either
}

// uncover unmounts what others have mounted, the last first, and returns what is in use.
func uncover(others []mounted) (left []mounted) {
	for _, m := range slices.Backward(others) {
		if unix.Unmount(m.point, unix.UMOUNT_NOFOLLOW) != nil {
			left = append(left, m)
		}
	}
	return left
}

// nfsd is where the kernel's NFS server is told to forget who has what open or locked: it keeps that for clients that are gone, and when a
// directory is exported no more.
var nfsd = "/proc/fs/nfsd"

// unlock frees a mount from the NFS server, and reports whether there is one. The shares on it are offline by now.
func unlock(m mounted) bool { return tell("unlock_filesystem", escapeMount(m.point)) }

// expireWait is how long the NFS server may take to forget a client before release goes on without it.
const expireWait = time.Second

// expireFor is expire for who must not hang: the kernel has it wait while the server works for the client, also on another disk that is dead.
func (h *hold) expireFor(ctx context.Context) func(mounted) bool {
	return func(m mounted) bool {
		limited, cancel := context.WithTimeout(ctx, expireWait)
		defer cancel()
		return h.expiring.ask(limited, "the NFS server", func() error {
			if !expire(m) {
				return errors.New("no client has anything open")
			}
			return nil
		}) == nil
	}
}

// expire has the NFS server forget the clients of version 4 that have something open on a mount, and reports whether there are any. Before Linux
// 6.9, unlock leaves them alone. They lose what they have locked on other file systems of this node, too, so it comes last.
func expire(m mounted) (told bool) {
	var major, minor uint32
	if _, err := fmt.Sscanf(m.device, "%d:%d", &major, &minor); err != nil {
		return false
	}
	clients, _ := os.ReadDir(filepath.Join(nfsd, "clients")) // Linux before 5.3 has none
	for _, c := range clients {
		dir := filepath.Join("clients", c.Name())
		states, _ := os.ReadFile(filepath.Join(nfsd, dir, "states")) // it may be gone
		if strings.Contains(string(states), fmt.Sprintf(`superblock: "%02x:%02x:`, major, minor)) {
			told = tell(filepath.Join(dir, "ctl"), "expire") || told
		}
	}
	return told
}

// tell writes a line to a file of the NFS server, and reports whether that has heeded it.
func tell(file, line string) bool {
	f, err := os.OpenFile(filepath.Join(nfsd, file), os.O_WRONLY, 0)
	if err != nil {
		return false
	}
	_, err = f.WriteString(line + "\n")
	return errors.Join(err, f.Close()) == nil
}

// holders returns the processes that have a file, a working or a root directory on block devices; or, when those are mounted here no more,
// that have them mounted in a namespace of their own. Others are mounts whose users count, too, or what opened returns.
func holders(devices []string, others ...mounted) []int {
	dirs, _ := filepath.Glob("/proc/[0-9]*") // only a bad pattern is an error
	places := make([][]string, len(dirs))
	for i, dir := range dirs {
		places[i] = placesOf(dir)
	}
	here, err := mountsOf("self", devices) // after that, since the number of a mount that is gone may soon be another's
	if err != nil {
		return nil
	}
	ours := map[string]bool{}
	for _, m := range here {
		ours[m.id] = true
		// In other namespaces the mount has another number, and btrfs has a device of its own. The number is compared, since m may be gone by now.
		var s unix.Statx_t
		if unix.Statx(unix.AT_FDCWD, m.point, unix.AT_STATX_DONT_SYNC, unix.STATX_MNT_ID, &s) == nil && strconv.FormatUint(s.Mnt_id, 10) == m.id {
			ours[fmt.Sprintf("%d:%d", s.Dev_major, s.Dev_minor)] = true
		}
	}
	for _, m := range others { // not by device: everybody uses one of the kernel's, such as proc
		ours[m.id] = true
	}
	for _, d := range devices {
		ours[deviceNumber(d)] = true
	}
	var pids []int
	for i, dir := range dirs {
		pid, err := strconv.Atoi(filepath.Base(dir))
		if err != nil || pid == os.Getpid() || pid == os.Getppid() || pid == 1 {
			continue
		}
		holds := slices.ContainsFunc(places[i], func(p string) bool { return ours[p] })
		if !holds && len(here) == 0 {
			theirs, _ := mountsOf(filepath.Base(dir), devices) // it may have ended
			holds = len(theirs) > 0
		}
		if holds {
			pids = append(pids, pid)
		}
	}
	return pids
}

// opened stands for block devices as files. Who has one open, as dd has, does not keep it from being unmounted, but LVM from taking it away.
func opened(devices []string) []mounted {
	files := make([]mounted, len(devices))
	for i, d := range devices {
		files[i].id = "file " + deviceNumber(d)
	}
	return files
}

// placesOf returns where the files of a process are, each by the number of its mount and that of its device: btrfs makes one of these up for
// each subvolume, and Linux before 5.8 does not tell the other. Block devices are there as files, too.
func placesOf(dir string) []string {
	links := []string{"cwd", "root", "exe"}
	entries, _ := os.ReadDir(filepath.Join(dir, "fd")) // it may have ended
	for _, e := range entries {
		links = append(links, "fd/"+e.Name())
	}
	var places []string
	for _, l := range links {
		var s unix.Statx_t
		if unix.Statx(unix.AT_FDCWD, filepath.Join(dir, l), unix.AT_STATX_DONT_SYNC, unix.STATX_TYPE|unix.STATX_MNT_ID, &s) != nil {
			continue
		}
		places = append(places, strconv.FormatUint(s.Mnt_id, 10), fmt.Sprintf("%d:%d", s.Dev_major, s.Dev_minor))
		if s.Mode&unix.S_IFMT == unix.S_IFBLK {
			places = append(places, fmt.Sprintf("file %d:%d", s.Rdev_major, s.Rdev_minor))
		}
	}
	maps, _ := os.ReadFile(filepath.Join(dir, "maps")) // likewise
	for line := range strings.Lines(string(maps)) {
		var major, minor uint32
		if f := strings.Fields(line); len(f) > 5 {
			if n, _ := fmt.Sscanf(f[3], "%x:%x", &major, &minor); n == 2 && major+minor > 0 {
				places = append(places, fmt.Sprintf("%d:%d", major, minor))
			}
		}
	}
	return slices.Compact(places)
}

// describe names processes, and mounts of others, for people.
func describe(pids []int, others ...mounted) string {
	var names []string
	for _, pid := range pids[:min(len(pids), 5)] {
		b, err := os.ReadFile(fmt.Sprintf("/proc/%d/comm", pid))
		if err == nil {
			names = append(names, fmt.Sprintf("%s (%d)", strings.TrimSpace(string(b)), pid))
		}
	}
	for _, m := range others[:min(len(others), 5)] {
		names = append(names, "what is mounted at "+m.point)
	}
	if len(names) == 0 {
		return ""
	}
	return " by " + strings.Join(names, ", ")
}
