package guard

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

// To unmount a file system is to write what is in memory for it. When the lease is over, another node may have mounted it by then. So it is cut off
// before, as if the machine had lost power: what was synced is there, and the next mount repairs the rest from the journal.
const (
	shutdownIoctl = 0x8004587d // FS_IOC_SHUTDOWN, of ext4, XFS and F2FS
	noLogFlush    = 2          // nothing is written any more, not even to the journal
)

// cutAhead is how long before the end of the lease what is still mounted is cut off, and cutTime how long that may keep the rest from being stopped.
const (
	cutAhead = 20 * time.Millisecond
	cutTime  = 100 * time.Millisecond
)

// cut shuts down the file systems of the resources whose time is over. Until then, and on the only
// node of a cluster, they are unmounted as usual.
func (g *guardian) cut() {
	g.mu.Lock()
	entries := slices.DeleteFunc(sorted(g.entries), func(e Entry) bool {
		due, _ := g.due(e.ID)
		return g.Alone || remaining(due) > cutAhead
	})
	if left := remaining(g.lease.Until) - cutAhead; left > 0 && g.stopping { // the lease was renewed meanwhile
		time.AfterFunc(left, g.cut)
	}
	g.mu.Unlock()
	var wg sync.WaitGroup
	for _, e := range entries {
		points := e.mounts()
		if len(points) == 0 {
			continue
		}
		wg.Go(func() {
			for _, p := range points {
				switch done, err := cutOff(p, points); {
				case err != nil:
					g.logNew("error", "a file system cannot be cut off at the end of the run lease", p, map[string]string{"mount": p, "error": err.Error()})
				case done:
					g.logNew("warn", "a file system was cut off at the end of the run lease: what was not synced is lost", p, map[string]string{"mount": p})
				}
			}
		})
	}
	done := make(chan struct{})
	go func() { wg.Wait(); close(done) }()
	select {
	case <-done:
	case <-time.After(cutTime): // its device may hang
	}
}

// mounts returns where the resource has registered mounts.
func (e *Entry) mounts() (points []string) {
	for _, t := range e.Things {
		if t.Kind == "mount" {
			points = append(points, t.Value)
		}
	}
	return points
}

// cutOff cuts off the file system that is mounted at point, if it is of a kind that can, and its resource, whose mounts are at points, has it alone.
func cutOff(point string, points []string) (done bool, err error) {
	f, err := os.OpenFile(point, unix.O_RDONLY|unix.O_DIRECTORY|unix.O_NOFOLLOW|unix.O_CLOEXEC, 0)
	if err != nil {
		return false, ignoreMissing(err)
	}
	defer f.Close() //nolint:errcheck // only read
	var kind unix.Statfs_t
	var s unix.Statx_t
	if err = unix.Fstatfs(int(f.Fd()), &kind); err != nil {
		return false, err
	}
	switch kind.Type {
	case unix.EXT4_SUPER_MAGIC, unix.XFS_SUPER_MAGIC, unix.F2FS_SUPER_MAGIC:
	default:
		return false, nil
	}
	if err = unix.Statx(int(f.Fd()), "", unix.AT_EMPTY_PATH|unix.AT_STATX_DONT_SYNC, unix.STATX_BASIC_STATS, &s); err != nil {
		return false, err
	}
	// The tables of this process and of the machine: what a container has mounted it has from there.
	for _, pid := range []string{"self", "1"} {
		table, err := os.ReadFile("/proc/" + pid + "/mountinfo")
		if err != nil {
			return false, err
		}
		if there, alone := mountedAt(string(table), fmt.Sprintf("%d:%d", s.Dev_major, s.Dev_minor), points); !alone || !there && pid == "self" {
			return false, nil
		}
	}
	return true, unix.IoctlSetPointerInt(int(f.Fd()), shutdownIoctl, noLogFlush)
}

func ignoreMissing(err error) error {
	if os.IsNotExist(err) {
		return nil
	}
	return err
}

// mountedAt tells whether a table of mounts has a file system at points, and nowhere but there and below.
func mountedAt(table, device string, points []string) (there, alone bool) {
	escape := strings.NewReplacer(`\`, `\134`, " ", `\040`, "\t", `\011`, "\n", `\012`)
	for line := range strings.Lines(table) {
		f := strings.Fields(line) // id parent major:minor root point ...
		if len(f) < 5 || f[2] != device {
			continue
		}
		ours := slices.ContainsFunc(points, func(p string) bool { return strings.HasPrefix(f[4]+"/", escape.Replace(p)+"/") })
		if !ours {
			return there, false
		}
		there = there || f[3] == "/"
	}
	return there, true
}
