//go:build system || long

package resmon

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"clusd/internal/testkit/need"
	"clusd/internal/testkit/sigstop"
	"clusd/resmon/guard"
)

// proc is a test-clusd: a process with a monitor that renews a 1 s lease every 250 ms.
type proc struct {
	t      *testing.T
	dir    string
	cmd    *exec.Cmd
	in     *json.Encoder
	stdin  io.Closer
	out    chan fromClusd
	status Status
	number uint64
	seen   []Event
}

// newProc starts a test-clusd. Its guardian writes reports to dir.
func newProc(t *testing.T, dir string, change func(*Options)) *proc {
	t.Helper()
	return newProcIn(t, dir, nil, nil, change)
}

// newProcIn is like newProc, with process attributes such as namespaces, and an optional wrapper
// command.
func newProcIn(t *testing.T, dir string, attr *syscall.SysProcAttr, by []string, change func(*Options)) *proc {
	t.Helper()
	if attr != nil && attr.Unshareflags != 0 {
		need.Programs(t, "ip", "losetup", "mount", "nsenter")
	}
	o := Options{Dir: dir, Peers: dir, StopBudget: testStop, HostMemory: 256 << 20}
	if change != nil {
		change(&o)
	}
	b, err := json.Marshal(struct { // Options without its function
		Options
		Log *int `json:",omitempty"`
	}{Options: o})
	if err != nil {
		t.Fatal(err)
	}
	args := append(by, self(), "test-clusd", string(b))
	p := &proc{t: t, dir: dir, cmd: exec.Command(args[0], args[1:]...), out: make(chan fromClusd, 10000)}
	p.cmd.Stderr, p.cmd.SysProcAttr = os.Stderr, attr
	p.cmd.Env = append(os.Environ(), "TEST_REBOOT_FILE="+filepath.Join(dir, "reboot"))
	stdin, err := p.cmd.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	stdout, err := p.cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := p.cmd.Start(); err != nil {
		t.Fatal(err)
	}
	p.in, p.stdin = json.NewEncoder(stdin), stdin
	go func() {
		defer close(p.out)
		for dec := json.NewDecoder(stdout); ; {
			var m fromClusd
			if dec.Decode(&m) != nil {
				return
			}
			p.out <- m
		}
	}()
	t.Cleanup(func() {
		p.signal(unix.SIGKILL)
		p.wait()
		until(t, "the guardian has ended", func() (string, bool) {
			err := unix.Kill(p.status.Guardian, 0)
			return "", err != nil || zombie(p.status.Guardian)
		})
		p.sweep()
		nothingLeft(t, dir)
	})
	first := p.receive("its start")
	if first.Status == nil {
		t.Fatalf("clusd did not start: %+v", first)
	}
	p.status = *first.Status
	return p
}

// sweep stops leftovers, as the next start would.
func (p *proc) sweep() {
	p.t.Helper()
	m, err := Start(p.t.Context(), Options{Dir: p.dir})
	if p.t.Context().Err() != nil { // in a cleanup
		m, err = Start(contextOf(p.t), Options{Dir: p.dir})
	}
	if err != nil {
		p.t.Errorf("start again: %v", err)
		return
	}
	if err := m.Stop(contextOf(p.t)); err != nil {
		p.t.Errorf("stop again: %v", err)
	}
}

func zombie(pid int) bool {
	b, err := os.ReadFile("/proc/" + strconv.Itoa(pid) + "/stat")
	return err != nil || bytes.Contains(b, []byte(") Z "))
}

func (p *proc) signal(sig syscall.Signal) { _ = p.cmd.Process.Signal(sig) }

func (p *proc) wait() {
	p.stdin.Close()
	_ = p.cmd.Wait()
}

func (p *proc) receive(what string) fromClusd {
	p.t.Helper()
	select {
	case m, ok := <-p.out:
		if !ok {
			p.t.Fatalf("waiting for %s: clusd has ended", what)
		}
		return m
	case <-time.After(patience):
		p.t.Fatalf("waiting for %s: nothing for %v", what, patience)
	}
	panic("not reached")
}

func (p *proc) send(m toClusd) {
	p.t.Helper()
	if err := p.in.Encode(m); err != nil {
		p.t.Fatal(err)
	}
}

// event waits for a matching event.
func (p *proc) event(what string, fits func(Event) bool) Event {
	p.t.Helper()
	for i, e := range p.seen {
		if fits(e) {
			p.seen = append(p.seen[:i:i], p.seen[i+1:]...)
			return e
		}
	}
	for {
		m := p.receive(what)
		if m.Event == nil {
			continue
		}
		if fits(*m.Event) {
			return *m.Event
		}
		p.seen = append(p.seen, *m.Event)
	}
}

// online brings a resource online. If the lease expires on a busy machine, it retries with a new
// incarnation. Any other failure fails the test.
func (p *proc) online(r Resource) {
	p.t.Helper()
	until(p.t, r.ID+" is online", func() (string, bool) {
		p.number++
		number := p.number
		p.send(toClusd{Do: &Command{Number: number, Kind: Online, Resource: r}})
		e := p.event("the end of a command", func(e Event) bool { return e.Kind.ends() && e.Number == number })
		if e.Kind != Onlined {
			if !p.lostLease(e) {
				p.t.Fatalf("%s is not online: %+v", r.ID, e)
			}
			p.send(toClusd{Lease: true})
		}
		return e.Reason, e.Kind == Onlined
	})
}

// lostLease reports whether the end of the run lease explains a failed command.
func (p *proc) lostLease(failure Event) bool {
	return failure.Blameless || strings.Contains(failure.Reason, "everything is being stopped") ||
		slices.ContainsFunc(p.seen, func(e Event) bool { return e.Kind == Halting })
}

// apps brings several kinds of application online and returns their root cgroup.
func (p *proc) apps() (cgroup string) {
	p.t.Helper()
	separate := app("separate", "sleep")
	separate.SeparateMonitor = true
	all := []Resource{app("plain", "sleep"), app("daemon", "fork"), app("stubborn", "ignore-term", "fork"), separate}
	for _, r := range all {
		p.online(r)
	}
	b, err := os.ReadFile(filepath.Join(p.dir, guard.RootOf))
	if err != nil {
		p.t.Fatal(err)
	}
	var root struct{ Cgroup string }
	if err := json.Unmarshal(b, &root); err != nil || root.Cgroup == "" {
		p.t.Fatalf("no control group: %s, %v", b, err)
	}
	until(p.t, "all programs run", func() (string, bool) {
		for range 100 {
			if settled(pidsBelow(root.Cgroup)) {
				return "", true
			}
			time.Sleep(2 * time.Millisecond)
		}
		for _, r := range all {
			p.online(r) // no effect on a running one
		}
		return "", false
	})
	return root.Cgroup
}

// settled reports whether only the six long-running programs of apps remain, without the
// intermediate parents of daemons.
func settled(pids []string) bool {
	sleeping := 0
	for _, pid := range pids {
		args, _ := os.ReadFile("/proc/" + pid + "/cmdline")
		if bytes.HasSuffix(args, []byte("\x00test-app\x00sleep\x00")) {
			sleeping++
		}
	}
	return len(pids) == 6 && sleeping == 4
}

func pidsBelow(cgroup string) []string {
	files, _ := filepath.Glob(cgroup + "/*/cgroup.procs")
	var pids []string
	for _, f := range files {
		b, _ := os.ReadFile(f)
		pids = append(pids, strings.Fields(string(b))...)
	}
	return pids
}

// emptied waits until the cgroup is empty, and returns the CLOCK_BOOTTIME at which it was last seen
// populated. A late check on a busy machine therefore does not count against the guardian.
func (p *proc) emptied(cgroup string) int64 {
	p.t.Helper()
	last := guard.Now()
	until(p.t, "all programs have ended", func() (string, bool) {
		now := guard.Now()
		pids := pidsBelow(cgroup)
		if len(pids) > 0 {
			last = now
		}
		return strings.Join(pids, " "), len(pids) == 0
	})
	return last
}

// killAll kills clusd, the guardian and the hosts at once. All are stopped before the first is
// killed, so none can react to another's death.
func (p *proc) killAll(undisturbed func() bool, again func()) {
	p.t.Helper()
	// The guardian comes last, because its death would wake the stopped members of its process
	// group.
	all := func() []int {
		return append(append([]int{p.cmd.Process.Pid}, hostsOf(p.status.Guardian)...), p.status.Guardian)
	}
	for _, pid := range p.pause(all, undisturbed, again) {
		if err := unix.Kill(pid, unix.SIGKILL); err != nil {
			p.t.Fatal(err)
		}
	}
	p.wait()
	until(p.t, "the guardian has ended", func() (string, bool) { s := threads(p.status.Guardian); return s, strings.Trim(s, "ZX") == "" })
}

// hang stops processes with SIGSTOP, and waits until they cannot run.
func (p *proc) hang(pids ...int) {
	p.t.Helper()
	if err := sigstop.Send(pids...); err != nil {
		p.t.Fatal(err)
	}
}

// pause stops processes with SIGSTOP. If undisturbed reports that the lease expired first, it
// resumes them, calls again and retries.
func (p *proc) pause(which func() []int, undisturbed func() bool, again func()) (pids []int) {
	p.t.Helper()
	until(p.t, "all are stopped while everything runs", func() (string, bool) {
		pids = which()
		p.hang(pids...)
		if undisturbed() {
			return "", true
		}
		for _, pid := range pids {
			_ = unix.Kill(pid, unix.SIGCONT)
		}
		again()
		return "", false
	})
	return pids
}

// threads returns the states of a process's threads, a letter each.
func threads(pid int) string {
	files, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/stat", pid))
	states := ""
	for _, f := range files {
		b, _ := os.ReadFile(f)
		if _, after, ok := bytes.Cut(b, []byte(") ")); ok {
			states += string(after[:1])
		}
	}
	return states
}

// report waits for a report of the guardian.
func (p *proc) report(name string) {
	p.t.Helper()
	until(p.t, "report "+name, func() (string, bool) {
		b, err := os.ReadFile(filepath.Join(p.dir, name))
		return "", err == nil && len(b) > 0
	})
}
