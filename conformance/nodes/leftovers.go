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

// unified finds where the unified hierarchy of control groups is mounted.
func unified() (string, error) {
	out, err := Output("", "findmnt", "--noheadings", "--first-only", "--output", "TARGET", "--types", "cgroup2")
	return strings.TrimSpace(out), err
}

// removeGroup kills what is in a control group and below it, and removes it.
func removeGroup(dir string) error {
	return Poll(context.Background(), Patience, func() error {
		if err := os.WriteFile(filepath.Join(dir, "cgroup.kill"), []byte("1"), 0); err != nil {
			return err
		}
		return Command("", "find", dir, "-type", "d", "-delete")
	})
}

// stop stops the nodes that run, one after the other, and lists what they leave on their hosts: it should be nothing.
func (c *Cluster) stop() (left []string, err error) {
	running := slices.DeleteFunc(slices.Clone(c.Nodes), func(n *Node) bool { return !n.Running() })
	spaces := make([]*os.File, len(running)) // of their mounts, which would go with the last process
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
		list, lerr := n.Host.left(spaces[i])
		left, err = append(left, list...), errors.Join(err, lerr)
	}
	loops, lerr := filepath.Glob("/sys/block/loop*/loop/backing_file")
	for _, l := range loops {
		if file, rerr := os.ReadFile(l); rerr == nil && strings.HasPrefix(string(file), Dir()+"/") { // it may have gone
			left = append(left, "loop device of "+strings.TrimSpace(string(file)))
		}
	}
	return left, errors.Join(err, lerr)
}

// left lists the processes, control groups, addresses and mounted disks of a host that are not its own.
func (h *Host) left(space *os.File) (left []string, err error) {
	add := func(what string, which any) { left = append(left, fmt.Sprintf("%s: %s %v", h.Namespace, what, which)) }
	pids, perr := h.Processes()
	for _, pid := range pids {
		line, _ := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", pid)) // it may have ended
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
	look := exec.Command("nsenter", "--mount=/proc/self/fd/3", "cat", "/proc/self/mounts")
	look.ExtraFiles = []*os.File{space}
	mounts, merr := look.Output()
	for line := range strings.Lines(string(mounts)) {
		if f := strings.Fields(line); strings.HasPrefix(f[0], "/dev/") && strings.HasPrefix(f[1], Dir()+"/") {
			add("mount", f[1])
		}
	}
	return left, errors.Join(perr, gerr, aerr, merr)
}
