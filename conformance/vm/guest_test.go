//go:build long

package vm

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"
)

// timeout limits each wait. Emulation on a busy machine is very slow.
const timeout = 6 * time.Minute

// libfaketime slows down the clocks that QEMU reads.
const libfaketime = "/usr/lib/x86_64-linux-gnu/faketime/libfaketimeMT.so.1"

// Events of QEMU and of the agent.
const (
	eventReset    = "RESET"
	eventWatchdog = "WATCHDOG"
	eventStop     = "STOP"
	eventReady    = "agent ready"
	eventMounted  = "mounted " // followed by the mount point
)

// event is something that happened to a guest, with the time at which the host learned of it.
type event struct {
	name string
	at   time.Time
}

// report is a write by the test application, with the time at which the host learned of it.
type report struct {
	Write
	at time.Time
}

// guest is a running QEMU machine.
type guest struct {
	name, address  string
	cable          *port
	agent, monitor net.Conn
	replies        chan string // for each command to QEMU, its error or ""

	mu      sync.Mutex // guards the fields below
	up      bool       // the agent has started since the last reset
	lastID  int
	pending map[int]chan Result
	events  []event
	reports []report
}

// hardware is what all guests are built from.
type hardware struct {
	image   string // directory that build-image has filled
	dir     string // for sockets and disks
	logs    string
	network *network

	disk string // one of the images that build-image writes
	// slowdown is how many times slower than the host's clock the clocks of all guests run, their
	// watchdogs included. To itself an emulated guest then looks that many times faster, so it meets
	// the fixed timeouts of clusd and systemd on a busy host too.
	slowdown float64
	kernel   string // further kernel parameters
	created  time.Time
}

// imageDir returns the directory that build-image has filled.
func imageDir(t *testing.T) string {
	t.Helper()
	image := os.Getenv("VM_IMAGE")
	if image == "" {
		t.Fatal("needs the image of the guests: run make test-vm, which builds it and sets VM_IMAGE")
	}
	return image
}

func newHardware(t *testing.T, disk string, slowdown float64) hardware {
	t.Helper()
	image := imageDir(t)
	h := hardware{
		image: image, dir: t.TempDir(), logs: filepath.Join(image, "logs", filepath.Base(t.Name())),
		network: &network{ports: map[[6]byte]*port{}}, disk: disk, slowdown: slowdown, created: time.Now(),
	}
	host(t, "rm", "-rf", h.logs)
	host(t, "mkdir", "-p", h.logs)
	t.Logf("logs are in %s; root shells are at the sockets %s/*.shell", h.logs, h.dir)
	return h
}

// now returns the time on the guests' clocks, which fall behind the host's.
func (h hardware) now() time.Time {
	return h.created.Add(time.Duration(float64(time.Since(h.created)) / h.slowdown))
}

// saveJournals copies the journal of each guest that answers into the directory logs.
func saveJournals(logs string, guests []*guest) {
	for _, g := range guests {
		if out, err := g.try("journalctl --merge --no-pager -o short-precise"); err == nil {
			os.WriteFile(filepath.Join(logs, g.name+".journal"), []byte(out), 0o644)
		}
	}
}

// boot starts a guest with the address 192.0.2.number. The guest is destroyed when the test ends.
// options are further arguments of QEMU.
func (h hardware) boot(t *testing.T, name string, number byte, options ...string) *guest {
	t.Helper()
	file := func(kind string) string { return filepath.Join(h.dir, name+"."+kind) }
	host(t, "qemu-img", "create", "-q", "-f", "qcow2", "-F", "raw", "-b", filepath.Join(h.image, h.disk), file("disk"))
	listeners := map[string]*net.UnixListener{}
	for _, kind := range []string{"agent", "monitor", "network"} {
		l, err := net.ListenUnix("unix", &net.UnixAddr{Name: file(kind)})
		if err != nil {
			t.Fatal(err)
		}
		defer l.Close()
		l.SetDeadline(time.Now().Add(time.Minute))
		listeners[kind] = l
	}
	mac, address := [6]byte{0x52, 0x54, 0, 0, 0, number}, fmt.Sprint("192.0.2.", number)
	qemu := exec.Command("qemu-system-x86_64", "-accel", "tcg", "-m", "1024", "-nodefaults", "-display", "none",
		"-kernel", filepath.Join(h.image, "vmlinux"), "-initrd", filepath.Join(h.image, "initrd.img"),
		"-append", "console=ttyS0 loglevel=5 net.ifnames=0 mitigations=off no_timer_check cryptomgr.notests "+
			"tsc=reliable "+ // or else a stall of the host makes the kernel change to a clock that is slow to read
			"norandmaps "+ // QEMU can reuse the translation of a library that is always at the same address
			"systemd.show_status=no systemd.debug_shell=ttyS1 systemd.hostname="+name+" systemd.setenv=ADDRESS="+address+" "+h.kernel,
		"-rtc", "base="+h.now().UTC().Format("2006-01-02T15:04:05"),
		"-drive", "if=virtio,format=qcow2,cache=unsafe,file="+file("disk"),
		"-serial", "file:"+filepath.Join(h.logs, name+".console"),
		"-serial", "unix:"+file("shell")+",server=on,wait=off",
		"-qmp", "unix:"+file("monitor"),
		"-chardev", "socket,id=agent,path="+file("agent"),
		"-device", "virtio-serial", "-device", "virtserialport,chardev=agent",
		"-netdev", "stream,id=lan,server=off,addr.type=unix,addr.path="+file("network"),
		"-device", "virtio-net,netdev=lan,romfile=,mac="+net.HardwareAddr(mac[:]).String(),
		"-device", "virtio-rng", "-device", "i6300esb", "-action", "watchdog=reset")
	qemu.Args = append(qemu.Args, options...)
	qemu.Env = append(os.Environ(), "LD_PRELOAD="+libfaketime, fmt.Sprintf("FAKETIME=+0 x%f", 1/h.slowdown),
		"FAKETIME_DONT_FAKE_MONOTONIC=0", "FAKETIME_CACHE_DURATION=86400")
	qemu.Stderr = os.Stderr
	// Linux shares the CPUs between sessions, so a busy guest does not starve the other two.
	qemu.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Pdeathsig: syscall.SIGKILL}
	if err := qemu.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		qemu.Process.Kill()
		qemu.Wait()
	})
	accept := func(kind string) net.Conn {
		conn, err := listeners[kind].Accept()
		if err != nil {
			t.Fatalf("QEMU did not connect to the %s socket: %v", kind, err)
		}
		t.Cleanup(func() { conn.Close() })
		return conn
	}
	g := &guest{
		name: name, address: address, pending: map[int]chan Result{}, replies: make(chan string, 1),
		agent: accept("agent"), monitor: accept("monitor"), cable: h.network.connect(accept("network"), mac),
	}
	go g.readAgent()
	go g.readMonitor()
	g.control(t, "qmp_capabilities")
	return g
}

// host runs a command on the host.
func host(t *testing.T, command ...string) {
	t.Helper()
	if out, err := exec.Command(command[0], command[1:]...).CombinedOutput(); err != nil {
		t.Fatalf("%s: %v: %s", command, err, out)
	}
}

func (g *guest) readAgent() {
	lines := bufio.NewScanner(g.agent)
	lines.Buffer(nil, 64<<20)
	for lines.Scan() {
		var m Message
		if json.Unmarshal(lines.Bytes(), &m) != nil {
			continue // a reset cut the line short
		}
		g.mu.Lock()
		switch {
		case m.Ready:
			g.up = true
			g.events = append(g.events, event{eventReady, time.Now()})
		case m.Mounted != "":
			g.events = append(g.events, event{eventMounted + m.Mounted, time.Now()})
		case m.Write != nil:
			g.reports = append(g.reports, report{*m.Write, time.Now()})
		case m.Result != nil && g.pending[m.Result.ID] != nil:
			g.pending[m.Result.ID] <- *m.Result
			delete(g.pending, m.Result.ID)
		}
		g.mu.Unlock()
	}
}

func (g *guest) readMonitor() {
	for decoder := json.NewDecoder(g.monitor); ; {
		var m struct {
			Event  string
			Return json.RawMessage
			Error  struct{ Desc string }
		}
		if decoder.Decode(&m) != nil {
			return
		}
		if m.Return != nil || m.Error.Desc != "" {
			g.replies <- m.Error.Desc
			continue
		}
		g.mu.Lock()
		g.events = append(g.events, event{m.Event, time.Now()})
		if m.Event == eventReset {
			g.up = false
			for _, done := range g.pending {
				done <- Result{Error: "the guest was reset"}
			}
			clear(g.pending)
		}
		g.mu.Unlock()
	}
}

// control sends QEMU a command that takes no arguments.
func (g *guest) control(t *testing.T, command string) {
	t.Helper()
	g.controlWith(t, command, "{}")
}

// controlWith sends QEMU a command with arguments in JSON, and waits for the reply.
func (g *guest) controlWith(t *testing.T, command, arguments string) {
	t.Helper()
	if _, err := fmt.Fprintf(g.monitor, `{"execute": %q, "arguments": %s}`, command, arguments); err != nil {
		t.Fatal(err)
	}
	select {
	case failure := <-g.replies:
		if failure != "" {
			t.Fatalf("QEMU of %s: %s: %s", g.name, command, failure)
		}
	case <-time.After(timeout):
		t.Fatalf("QEMU of %s does not answer %s", g.name, command)
	}
}

// try runs a script in the guest and returns its output. It fails at once while the guest boots.
func (g *guest) try(format string, args ...any) (string, error) {
	return g.tryFor(timeout, format, args...)
}

// tryFor is try with a time limit.
func (g *guest) tryFor(limit time.Duration, format string, args ...any) (string, error) {
	done := make(chan Result, 1)
	g.mu.Lock()
	g.lastID++
	request, up := Request{ID: g.lastID, Script: environment + fmt.Sprintf(format, args...)}, g.up
	g.pending[request.ID] = done
	g.mu.Unlock()
	if !up {
		return "", errors.New("the guest has not booted")
	}
	if err := json.NewEncoder(g.agent).Encode(request); err != nil {
		return "", err
	}
	select {
	case r := <-done:
		if r.Error != "" {
			return r.Output, errors.New(r.Error)
		}
		return strings.TrimSpace(r.Output), nil
	case <-time.After(limit):
		return "", errors.New("timed out")
	}
}

// run runs a script that must succeed, and returns its output.
func (g *guest) run(t *testing.T, format string, args ...any) string {
	t.Helper()
	out, err := g.try(format, args...)
	if err != nil {
		t.Fatalf("%s: %s: %v\n%s", g.name, fmt.Sprintf(format, args...), err, out)
	}
	return out
}

// retry runs a script until it succeeds.
func (g *guest) retry(t *testing.T, format string, args ...any) {
	t.Helper()
	for deadline := time.Now().Add(timeout); ; time.Sleep(3 * time.Second) {
		out, err := g.try(format, args...)
		if err == nil {
			return
		}
		if time.Now().After(deadline) {
			t.Fatalf("%s: %s: %v\n%s", g.name, fmt.Sprintf(format, args...), err, out)
		}
	}
}

// find returns the time of the first event of a name after a time.
func (g *guest) find(name string, after time.Time) (time.Time, bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, e := range g.events {
		if e.name == name && e.at.After(after) {
			return e.at, true
		}
	}
	return time.Time{}, false
}

// await waits for the first event of a name after a time, and returns its time.
func (g *guest) await(t *testing.T, name string, after time.Time) (at time.Time) {
	t.Helper()
	until(t, fmt.Sprintf("event %q of %s", name, g.name), func() (found bool) {
		at, found = g.find(name, after)
		return found
	})
	return at
}

// outcome selects reports of writes.
type outcome bool

const (
	acknowledged outcome = true
	refused      outcome = false
)

// writes returns the writes to a file that were reported after a time.
func (g *guest) writes(file string, want outcome, after time.Time) []report {
	g.mu.Lock()
	defer g.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(g.reports), func(r report) bool {
		return r.File != file || outcome(r.Error == "") != want || !r.at.After(after)
	})
}

// awaitWrite waits for the first write to a file after a time, and returns it.
func (g *guest) awaitWrite(t *testing.T, file string, want outcome, after time.Time) report {
	t.Helper()
	what := fmt.Sprintf("a write to %s on %s (acknowledged: %v)", file, g.name, want)
	until(t, what, func() bool { return len(g.writes(file, want, after)) > 0 })
	return g.writes(file, want, after)[0]
}

func until(t *testing.T, what string, done func() bool) {
	t.Helper()
	for deadline := time.Now().Add(timeout); !done(); time.Sleep(100 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("timed out waiting for %s", what)
		}
	}
}
