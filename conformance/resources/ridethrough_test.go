//go:build system || long

package resources

import (
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"clusd/conformance/nodes"
	"clusd/opnums/client"
	"clusd/opnums/proplist"
)

// service is a group of an address, a name and the ledger application, which listens on the
// address.
type service struct {
	c      *nodes.Cluster
	name   string
	file   string
	listen netip.AddrPort
}

// newService brings a service online on a node. After SIGTERM, its application takes the duration
// stop to exit.
func newService(t *testing.T, c *nodes.Cluster, on int, stop time.Duration) *service {
	t.Helper()
	program := filepath.Join(nodes.Dir(), "ledger")
	if _, err := os.Stat(program); err != nil {
		if err := nodes.Command("", "go", "build", "-o", program, "clusd/conformance/resources/ledger"); err != nil {
			t.Fatal(err)
		}
	}
	address := nodes.Free(0, 150+on)
	s := &service{c: c, name: fmt.Sprint("service", on), listen: netip.AddrPortFrom(address.Addr(), 7000)}
	s.file = filepath.Join(c.Nodes[on].Dir, s.name)
	c.Group(t, s.name, ipv4(s.name+"-ip", address),
		nodes.Resource{Name: s.name + "-name", Type: "Network Name", Properties: []string{"Name=" + s.name}, DependsOn: []string{s.name + "-ip"}},
		nodes.Resource{
			Name: s.name + "-app", Type: "Generic Application", DependsOn: []string{s.name + "-name"},
			Properties: []string{fmt.Sprintf("CommandLine=%s -listen %s -stop %s %s", program, s.listen, stop, s.file)},
		})
	if _, owner, err := c.Owner(s.name); err != nil || owner != c.Nodes[on] {
		c.Move(t, s.name, c.Nodes[on])
	}
	c.OnlineGroup(t, s.name)
	c.WaitOnline(t, s.name, c.Nodes[on])
	s.awaitWrite(t)
	return s
}

// entry is a line of the ledger.
type entry struct {
	process int
	at      time.Duration // CLOCK_BOOTTIME
}

func bootTime() time.Duration {
	var now unix.Timespec
	if err := unix.ClockGettime(unix.CLOCK_BOOTTIME, &now); err != nil {
		panic(err)
	}
	return time.Duration(now.Nano())
}

// entries returns the lines of the ledger from a time on, in the order in which they were written.
func (s *service) entries(t *testing.T, since time.Duration) (list []entry) {
	t.Helper()
	text, _ := os.ReadFile(s.file)
	for line := range strings.Lines(string(text)) {
		var e entry
		if _, err := fmt.Sscan(line, &e.process, (*int64)(&e.at)); err != nil {
			t.Fatalf("%s: line %q: %v", s.file, line, err)
		}
		if e.at >= since {
			list = append(list, e)
		}
	}
	return list
}

// awaitWrite returns the next line of the ledger.
func (s *service) awaitWrite(t *testing.T) (e entry) {
	t.Helper()
	since := bootTime()
	nodes.Wait(t, func() error {
		list := s.entries(t, since)
		if len(list) == 0 {
			return errors.New(s.name + " does not run")
		}
		e = list[0]
		return nil
	})
	return e
}

// runs returns the processes that have written since a given time. It fails the test if one of them
// wrote after its successor had started.
func (s *service) runs(t *testing.T, since time.Duration) (processes []int) {
	t.Helper()
	for _, e := range s.entries(t, since) {
		switch i := slices.Index(processes, e.process); {
		case i < 0:
			processes = append(processes, e.process)
		case i < len(processes)-1:
			t.Fatalf("%s ran twice: process %d wrote after %d", s.name, e.process, processes[len(processes)-1])
		}
	}
	return processes
}

func (s *service) dial(t *testing.T) (conn net.Conn) {
	t.Helper()
	nodes.Wait(t, func() error {
		return s.c.Network.Do(func() (err error) {
			conn, err = (&net.Dialer{Timeout: time.Second, KeepAlive: -1}).Dial("tcp4", s.listen.String())
			return err
		})
	})
	t.Cleanup(func() { conn.Close() })
	return conn
}

// silence drops all packets to nodes until the returned function is called. They keep their
// carrier.
func silence(t *testing.T, of ...*nodes.Node) (end func()) {
	t.Helper()
	each := func(script string) {
		errs := make(chan error)
		for _, n := range of {
			go func() { errs <- n.Host.Do(func() error { return nodes.Command(script, "nft", "-f", "-") }) }()
		}
		for range of {
			if err := <-errs; err != nil {
				t.Error(err)
			}
		}
	}
	each(`table inet silence { chain in { type filter hook input priority 0; iifname "eth*" drop; }; }` + "\n")
	return func() { each("delete table inet silence\n") }
}

// With a lease of 1 s, an outage of the whole network restarts no application and breaks no
// connection.
func TestNetworkOutage(t *testing.T) { rideThrough(t, 2*time.Second, 8*time.Second) }

// rideThrough silences all nodes once for each duration, and checks their services.
func rideThrough(t *testing.T, outages ...time.Duration) {
	t.Helper()
	c := nodes.Start(t, nodes.Options{Timing: "fast"})
	var services []*service
	var conns []net.Conn
	for i := range c.Nodes {
		services = append(services, newService(t, c, i, 0))
	}
	c.WaitActive(t)
	begin := bootTime()
	for _, s := range services {
		conns = append(conns, s.dial(t))
	}
	for _, outage := range outages {
		end := silence(t, c.Nodes...)
		silent := bootTime()
		time.Sleep(outage)
		for i, s := range services {
			if late := s.entries(t, silent+1500*time.Millisecond); len(late) > 0 {
				t.Errorf("%s runs without a lease", s.name)
			}
			if has, err := c.Nodes[i].Host.Has(s.listen.Addr()); has || err != nil {
				t.Errorf("%s keeps its address without a lease (%v)", s.name, err)
			}
			if _, err := conns[i].Write([]byte("x")); err != nil {
				t.Fatal(err)
			}
		}
		back := bootTime()
		end()
		for i, s := range services {
			conns[i].SetDeadline(time.Now().Add(nodes.Patience))
			if _, err := io.ReadFull(conns[i], make([]byte, 1)); err != nil {
				t.Fatalf("outage of %v: the connection to %s: %v", outage, s.name, err)
			}
			conns[i].SetDeadline(time.Time{})
			s.awaitWrite(t)
			t.Logf("outage of %v: %s resumed %v after its end", outage, s.name, s.entries(t, back)[0].at-back)
			if runs := s.runs(t, begin); len(runs) != 1 {
				t.Fatalf("outage of %v: %s was restarted: %v", outage, s.name, runs)
			}
		}
		c.WaitActive(t)
	}
}

// A node that is partitioned from the others loses its group. It kills the suspended application
// when it rejoins.
func TestCutOffAlone(t *testing.T) {
	c := nodes.Start(t, nodes.Options{Timing: "fast"})
	s := newService(t, c, 2, 0)
	addresses := nodes.Record(t, c.Network)
	c.WaitActive(t)
	first, owner := s.awaitWrite(t), c.WaitOnline(t, s.name, nil)
	end := silence(t, owner)
	c.WaitElsewhere(t, s.name, owner)
	s.awaitWrite(t)
	if unix.Kill(first.process, 0) != nil {
		t.Error("the application was killed, not suspended")
	}
	end()
	nodes.Wait(t, func() error {
		if unix.Kill(first.process, 0) == nil {
			return errors.New("the suspended application is still there")
		}
		return nil
	})
	c.WaitActive(t)
	s.runs(t, 0)
	addresses.Check(t, s.listen.Addr())
}

// With the default timing, a node that is frozen for 3 s, as during a VM snapshot, keeps its
// groups.
func TestFrozenNode(t *testing.T) {
	c := nodes.Start(t, nodes.Options{Timing: "standard"})
	var services []*service
	for i := range c.Nodes {
		services = append(services, newService(t, c, i, 0))
	}
	for _, n := range c.Nodes { // the leader is among them
		freezer := filepath.Join(n.Host.Group, "cgroup.freeze")
		err := os.WriteFile(freezer, []byte("1"), 0)
		time.Sleep(3 * time.Second)
		if err = errors.Join(err, os.WriteFile(freezer, []byte("0"), 0)); err != nil {
			t.Fatal(err)
		}
		time.Sleep(2 * time.Second) // the lease from before the freeze ends
		c.WaitActive(t)
	}
	for _, s := range services {
		if s.awaitWrite(t); len(s.runs(t, 0)) != 1 {
			t.Errorf("%s was restarted", s.name)
		}
	}
}

// An application that needs 5 s to stop gets that time when its node is partitioned. Only its own
// group waits for it.
func TestCleanStopWhenCutOff(t *testing.T) {
	c := nodes.Start(t, nodes.Options{Timing: "fast"})
	slow, other := newService(t, c, 2, 5*time.Second), newService(t, c, 1, 0)
	owner := c.Nodes[2]
	c.Move(t, other.name, owner)
	c.Must(t, func(cl *client.Client) error {
		return cl.With(client.Groups, slow.name, func(g *client.Object) error {
			p := client.Property{Name: "CleanStopTime", Private: true, Syntax: proplist.SyntaxDWord}
			return errors.Join(p.SetText("8000"), g.SetProperties([]client.Property{p}))
		})
	})
	c.WaitOnline(t, other.name, owner)
	c.WaitActive(t)
	first := slow.awaitWrite(t)
	end := silence(t, owner)
	defer end()
	c.WaitElsewhere(t, other.name, owner)
	taken := other.awaitWrite(t)
	c.WaitElsewhere(t, slow.name, owner)
	next := slow.awaitWrite(t)
	if _, err := os.Stat(slow.file + ".saved"); err != nil {
		t.Errorf("the application did not exit cleanly: %v", err)
	}
	if runs := slow.runs(t, first.at); len(runs) != 2 {
		t.Errorf("runs: %v", runs)
	}
	other.runs(t, 0)
	began := slow.entries(t, first.at)
	if i := slices.IndexFunc(began, func(e entry) bool { return e.process == next.process }); began[i].at < taken.at {
		t.Error("the other group was not taken over first")
	}
}
