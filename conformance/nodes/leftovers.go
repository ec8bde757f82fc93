package nodes

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
)

// cgroupRoot returns the mount point of cgroup v2.
func cgroupRoot() (string, error) {
	out, err := Output("", "findmnt", "--noheadings", "--first-only", "--output", "TARGET", "--types", "cgroup2")
	return strings.TrimSpace(out), err
}

// removeGroup kills the processes in a cgroup and its descendants, and removes it if it exists.
func removeGroup(dir string) error {
	return Poll(context.Background(), Patience, func() error {
		err := os.WriteFile(filepath.Join(dir, "cgroup.kill"), []byte("1"), 0)
		if _, gone := os.Stat(dir); errors.Is(gone, os.ErrNotExist) {
			return nil
		}
		if err != nil {
			return err
		}
		return Command("", "find", dir, "-type", "d", "-delete")
	})
}

// stop stops the running nodes one by one, and lists what they leave on their hosts.
func (c *Cluster) stop() (leftovers []string, err error) {
	running := slices.DeleteFunc(slices.Clone(c.Nodes), func(n *Node) bool { return !n.Running() })
	spaces := make([]*os.File, len(running)) // keeps their mount namespaces alive
	for i, n := range running {
		if spaces[i], err = os.Open(fmt.Sprintf("/proc/%d/ns/mnt", n.Process())); err != nil {
			return nil, err
		}
		defer spaces[i].Close() //nolint:errcheck // nothing is written
	}
	for _, n := range running {
		err = errors.Join(err, n.Stop())
	}
	for i, n := range running {
		list, lerr := n.Host.leftovers(spaces[i])
		leftovers, err = append(leftovers, list...), errors.Join(err, lerr)
	}
	loops, lerr := filepath.Glob("/sys/block/loop*/loop/backing_file")
	for _, l := range loops {
		if file, rerr := os.ReadFile(l); rerr == nil && strings.HasPrefix(string(file), Dir()+"/") { // it may be detached by now
			leftovers = append(leftovers, "loop device of "+strings.TrimSpace(string(file)))
		}
	}
	return leftovers, errors.Join(err, lerr)
}

// leftovers lists the host's processes, cgroups, mounted disks and extra addresses.
func (h *Host) leftovers(space *os.File) (leftovers []string, err error) {
	add := func(what string, which any) {
		leftovers = append(leftovers, fmt.Sprintf("%s: %s %v", h.Namespace, what, which))
	}
	pids, perr := h.Processes()
	for _, pid := range pids {
		line, _ := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", pid)) // it may have exited
		add("process", strings.ReplaceAll(string(line), "\x00", " "))
	}
	groups, gerr := filepath.Glob(h.Group + "/*/cgroup.procs")
	for _, g := range groups {
		add("control group", filepath.Dir(g))
	}
	addresses, aerr := h.addresses()
	for _, a := range addresses {
		own := a.IsLoopback() || a.IsLinkLocalUnicast()
		for k := range h.links {
			own = own || a == h.Address(k).Addr() || a == h.Address6(k).Addr()
		}
		if !own {
			add("address", a)
		}
	}
	cat := exec.Command("nsenter", "--mount=/proc/self/fd/3", "cat", "/proc/self/mounts")
	cat.ExtraFiles = []*os.File{space}
	mounts, merr := cat.Output()
	for line := range strings.Lines(string(mounts)) {
		if f := strings.Fields(line); strings.HasPrefix(f[0], "/dev/") && strings.HasPrefix(f[1], Dir()+"/") {
			add("mount", f[1])
		}
	}
	return leftovers, errors.Join(perr, gerr, aerr, merr)
}
