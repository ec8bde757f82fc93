//go:build system || long

package resmon

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

// thing registers and creates an object, given as "kind value".
func (f *faultyInstance) thing(thing string) error {
	kind, value, _ := strings.Cut(thing, " ")
	if err := f.env.Register(kind, value); err != nil {
		return err
	}
	first, second, _ := strings.Cut(value, " ")
	switch kind {
	case "address":
		link, err := netlink.LinkByName(first)
		if err != nil {
			return err
		}
		a, err := netlink.ParseAddr(second)
		if err != nil {
			return err
		}
		return netlink.AddrAdd(link, a)
	case "mount":
		if err := os.MkdirAll(value, 0o700); err != nil {
			return err
		}
		return unix.Mount("tmpfs", value, "tmpfs", 0, "")
	case "loop":
		out, err := exec.Command("losetup", first, second).CombinedOutput()
		if err != nil {
			return fmt.Errorf("%w: %s", err, out)
		}
	}
	return nil
}

// spaces are the network and mount namespaces of a process. They exist for as long as the test
// holds them open.
type spaces struct {
	t     *testing.T
	files []*os.File
}

func spacesOf(t *testing.T, pid int) *spaces {
	t.Helper()
	s := &spaces{t: t}
	for _, kind := range []string{"net", "mnt"} {
		f, err := os.Open(fmt.Sprintf("/proc/%d/ns/%s", pid, kind))
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { f.Close() })
		s.files = append(s.files, f)
	}
	return s
}

// enter returns a command prefix that runs its arguments in the namespaces.
func (s *spaces) enter() []string {
	of := func(f *os.File) string { return fmt.Sprintf("/proc/%d/fd/%d", os.Getpid(), f.Fd()) }
	return []string{"nsenter", "--net=" + of(s.files[0]), "--mount=" + of(s.files[1])}
}

// left lists the addresses, mounts and loop devices in the namespaces that match one of marks.
func (s *spaces) left(marks ...string) string {
	s.t.Helper()
	cmd := exec.Command("nsenter", "--net=/proc/self/fd/3", "--mount=/proc/self/fd/4", "sh", "-c", "ip -o address show; cat /proc/self/mountinfo; losetup -a")
	cmd.ExtraFiles = s.files
	out, err := cmd.CombinedOutput()
	if err != nil {
		s.t.Fatalf("%v: %s", err, out)
	}
	var found []string
	for line := range strings.Lines(string(out)) {
		for _, m := range marks {
			if strings.Contains(line, m) {
				found = append(found, strings.TrimSpace(line))
			}
		}
	}
	return strings.Join(found, "\n")
}

// things brings online a resource with addresses and mounts, and returns strings that identify
// them.
func (p *proc) things(in *spaces, terminate string) (marks []string) {
	p.t.Helper()
	outer := filepath.Join(p.dir, "outer")
	r := faultyResource("things")
	r.Properties["Terminate"], r.Properties["Once"] = terminate, filepath.Join(p.dir, "once")
	r.Properties["Things"] = "address lo 192.0.2.77/32;address lo 2001:db8::77/128;mount " + outer + ";mount " + filepath.Join(outer, "inner") // JSON
	p.online(r)
	marks = []string{"192.0.2.77", "2001:db8::77", outer}
	if got := in.left(marks...); strings.Count(got, "\n") != 3 {
		p.t.Fatalf("made: %s", got)
	}
	return marks
}

// If all processes are killed at once, the registered objects stay until the next start.
func TestThingsAreFound(t *testing.T) {
	t.Setenv(leaseEnv, "1h")
	dir := shortDir(t)
	p := newProcIn(t, dir, &syscall.SysProcAttr{Unshareflags: unix.CLONE_NEWNET | unix.CLONE_NEWNS}, nil, nil)
	in := spacesOf(t, p.cmd.Process.Pid)
	marks := p.things(in, "")
	p.killAll(func() bool { return true }, nil)
	if got := in.left(marks...); strings.Count(got, "\n") != 3 {
		t.Errorf("something has acted: only this is left: %s", got)
	}
	next := newProcIn(t, dir, nil, in.enter(), nil)
	if got := in.left(marks...); got != "" || len(next.status.Leftovers) > 0 {
		t.Errorf("left after the next start: %s; not proved stopped: %v", got, next.status.Leftovers)
	}
}

// The guardian removes registered objects when neither clusd nor the type can: the type's Terminate
// removes nothing, and in the second case fails. However clusd and the guardian end, the next start
// removes the rest.
func TestThingsAreRemoved(t *testing.T) {
	for _, c := range []struct {
		name, terminate string
		kill            func(*proc)
	}{
		{"clusd killed", "", func(p *proc) { p.signal(unix.SIGKILL) }},
		{"clusd stopped", "", func(p *proc) { p.signal(unix.SIGSTOP) }},
		{"terminate fails", "error", func(p *proc) { p.signal(unix.SIGKILL) }},
		{"guardian killed", "", func(p *proc) { _ = unix.Kill(p.status.Guardian, unix.SIGKILL) }},
	} {
		t.Run(c.name, func(t *testing.T) {
			dir := shortDir(t)
			p := newProcIn(t, dir, &syscall.SysProcAttr{Unshareflags: unix.CLONE_NEWNET | unix.CLONE_NEWNS}, nil, nil)
			in := spacesOf(t, p.cmd.Process.Pid)
			marks := p.things(in, c.terminate)
			c.kill(p)
			until(t, "the things are removed", func() (string, bool) {
				left := in.left(marks...)
				return left, left == ""
			})
			p.signal(unix.SIGCONT)
		})
	}
}
