//go:build system || long

package nodes

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"clusd/internal/testkit/need"
)

func needRoot(t *testing.T) {
	t.Helper()
	need.Root(t, "for network namespaces, mounts and cgroups")
}

// probe sends UDP packets from one host to another and returns the percentage that arrived. It
// waits long until minPercent have arrived, and briefly after that.
func probe(t *testing.T, from, to *Host, interconnect, packets, minPercent int) int {
	t.Helper()
	addr := to.Address(interconnect).Addr().String() + ":4711"
	var in net.PacketConn
	var out net.Conn
	err := to.Do(func() (err error) {
		in, err = net.ListenPacket("udp4", addr)
		return err
	})
	if err == nil {
		defer in.Close()
		err = from.Do(func() (err error) {
			out, err = net.Dial("udp4", addr)
			return err
		})
	}
	if err != nil {
		t.Fatal(err)
	}
	defer out.Close()
	for i := range packets {
		if _, err := fmt.Fprint(out, i); err != nil {
			t.Fatal(err)
		}
	}
	arrived := 0
	buf := make([]byte, 64)
	for arrived < packets {
		wait := 300 * time.Millisecond
		if arrived*100 < minPercent*packets {
			wait = Patience
		}
		if err := in.SetReadDeadline(time.Now().Add(wait)); err != nil {
			t.Fatal(err)
		}
		if _, _, err := in.ReadFrom(buf); err != nil {
			break
		}
		arrived++
	}
	return arrived * 100 / packets
}

func TestNetworkFaults(t *testing.T) {
	needRoot(t)
	n := newNetwork(t, 3, 2, false)
	a, b, c := n.Hosts[0], n.Hosts[1], n.Hosts[2]
	type path struct {
		from, to  *Host
		low, high int // percentage of packets that arrive
	}
	for _, tt := range []struct {
		name   string
		inject func() error
		paths  []path
	}{
		{"no loss", func() error { return n.DropAtRandom(0) }, []path{{a, b, 100, 100}}},
		{"DropTo", func() error { return n.DropTo(b) }, []path{{a, b, 0, 0}, {b, a, 100, 100}, {a, c, 100, 100}}},
		{"DropFrom", func() error { return n.DropFrom(b) }, []path{{b, a, 0, 0}, {a, b, 100, 100}}},
		{"Partition", func() error { return n.Partition(c) }, []path{{a, c, 0, 0}, {c, b, 0, 0}, {a, b, 100, 100}}},
		{"SetLoss", func() error {
			return errors.Join(n.Partition(c), n.SetLoss(func(from, to int) int { return [3][3]int{0: {1: 100}, 2: {0: 50}}[from][to] }))
		}, []path{{a, b, 0, 0}, {b, a, 100, 100}, {c, a, 25, 75}, {a, c, 100, 100}}},
		{"50% loss", func() error { return n.DropAtRandom(50) }, []path{{a, b, 25, 75}}},
	} {
		if err := tt.inject(); err != nil {
			t.Fatal(err)
		}
		for _, p := range tt.paths {
			for k := range 2 {
				if got := probe(t, p.from, p.to, k, 100, p.low); got < p.low || got > p.high {
					t.Errorf("%s: %d%% arrived from %s at %s on interconnect %d, want %d to %d",
						tt.name, got, p.from.Namespace, p.to.Namespace, k, p.low, p.high)
				}
			}
		}
		if err := n.Heal(); err != nil {
			t.Fatal(err)
		}
	}
	if got := probe(t, a, b, 0, 100, 100); got != 100 {
		t.Errorf("%d%% arrived after Heal, want all", got)
	}
}

// Clients reach the hosts, and the machine itself gets no new interface.
func TestNetworkIsPrivate(t *testing.T) {
	needRoot(t)
	n := &Node{Host: newNetwork(t, 1, 1, false).Hosts[0]}
	var l net.Listener
	if err := n.Host.Do(func() (err error) {
		l, err = net.Listen("tcp4", n.Address()+":0")
		return err
	}); err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	ctx, cancel := context.WithTimeout(t.Context(), Patience)
	defer cancel()
	conn, err := n.DialContext(ctx, "tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	conn.Close()
	links, err := net.Interfaces()
	if err != nil {
		t.Fatal(err)
	}
	for _, link := range links {
		if strings.HasPrefix(link.Name, "br") || strings.HasPrefix(link.Name, "p0") {
			t.Errorf("the machine has an interface %s", link.Name)
		}
	}
}

func TestDiskFaults(t *testing.T) {
	needRoot(t)
	d := NewDisk(t, filepath.Join(t.TempDir(), "disk"), "probe")
	f, err := os.Create(filepath.Join(d.Dir, "file"))
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	if err := d.Fill(0); err != nil {
		t.Fatal(err)
	}
	if _, err := f.Write(make([]byte, 1<<20)); !errors.Is(err, syscall.ENOSPC) {
		t.Errorf("write to a full disk: %v", err)
	}
	if err := errors.Join(d.Empty(), d.Fill(300<<20)); err != nil {
		t.Fatal(err)
	}
	var fs unix.Statfs_t
	if err := unix.Statfs(d.Dir, &fs); err != nil {
		t.Fatal(err)
	}
	if free := int64(fs.Bavail) * fs.Bsize >> 20; free < 290 || free > 310 {
		t.Errorf("%d MiB are free, want 300", free)
	}
	if err := d.Empty(); err != nil {
		t.Fatal(err)
	}

	const writes = 10
	sync := func(limit int) time.Duration {
		cmd := exec.Command("sh", "-c", fmt.Sprintf("read go && dd if=/dev/zero of=%s/synced bs=512 count=%d oflag=dsync", d.Dir, writes))
		start, err := cmd.StdinPipe()
		if err == nil {
			err = cmd.Start()
		}
		if err == nil {
			err = d.Throttle(cmd.Process.Pid, limit)
		}
		if err != nil {
			t.Fatal(err)
		}
		began := time.Now()
		if _, err := fmt.Fprintln(start); err != nil {
			t.Fatal(err)
		}
		if err := cmd.Wait(); err != nil {
			t.Fatal(err)
		}
		return time.Since(began)
	}
	slow := sync(20)
	if slow < 300*time.Millisecond {
		t.Errorf("%d writes took %s at 20 writes a second", writes, slow)
	}
	if err := Poll(t.Context(), Patience, func() error { // the machine's own disk may be slow for a while
		if fast := sync(0); fast > slow/2 {
			return fmt.Errorf("%d writes took %s at 20 writes a second, and %s without a limit", writes, slow, fast)
		}
		return nil
	}); err != nil {
		t.Error(err)
	}
}

// A loss of power keeps what was synced, and drops the rest. A frozen disk stays frozen.
func TestDiskLosesPower(t *testing.T) {
	needRoot(t)
	d := NewDisk(t, filepath.Join(t.TempDir(), "disk"), "power")
	write := func(name string, flag int) error {
		f, err := os.OpenFile(filepath.Join(d.Dir, name), os.O_CREATE|os.O_WRONLY|flag, 0o600)
		if err != nil {
			return err
		}
		_, err = f.WriteString("data")
		return errors.Join(err, f.Close())
	}
	if err := errors.Join(write("synced", os.O_SYNC), write("cached", 0), d.LosePower()); err != nil {
		t.Fatal(err)
	}
	for name, want := range map[string]string{"synced": "data", "cached": ""} {
		if got, err := os.ReadFile(filepath.Join(d.Dir, name)); string(got) != want {
			t.Errorf("the file %s holds %q (%v), want %q", name, got, err, want)
		}
	}
	if err := errors.Join(d.Freeze(), d.LosePower()); err != nil {
		t.Fatal(err)
	}
	written := make(chan error, 1)
	go func() { written <- write("late", 0) }()
	select {
	case err := <-written:
		t.Fatalf("a write to a frozen disk ended: %v", err)
	case <-time.After(200 * time.Millisecond):
	}
	if err := errors.Join(d.Thaw(), <-written); err != nil {
		t.Error(err)
	}
}

// Sweep removes the leftovers of a killed run, and nothing else.
func TestSweep(t *testing.T) {
	needRoot(t)
	const pid = 4194304 + 1 // process IDs are at most 2^22
	dir := filepath.Join(os.TempDir(), PrefixOf(pid)+"nodes")
	mounted := filepath.Join(dir, "disk")
	namespace, group := PrefixOf(pid)+"n1", filepath.Join(Blkio, PrefixOf(pid)+"n1")
	scopes := filepath.Join(Blkio, fmt.Sprintf("clusd-%d-1eec0ffee5", pid)) // named like a guardian's cgroup
	err := errors.Join(os.Mkdir(Dir(), 0o755), os.MkdirAll(mounted, 0o700), Command("", "mount", "-t", "tmpfs", "none", mounted),
		Command("", "ip", "netns", "add", namespace), os.Mkdir(group, 0o755), os.Mkdir(scopes, 0o755))
	if err != nil {
		t.Fatal(err)
	}
	// Several suites may start at once.
	if err := Each(make([]*Node, 4), func(*Node) error { return Sweep(func(p int) bool { return p == pid }) }); err != nil {
		t.Fatal(err)
	}
	for _, path := range []string{dir, filepath.Join("/run/netns", namespace), group} {
		if _, err := os.Stat(path); !errors.Is(err, os.ErrNotExist) {
			t.Errorf("%s is still there (%v)", path, err)
		}
	}
	if err := errors.Join(os.Remove(Dir()), os.Remove(scopes)); err != nil {
		t.Errorf("Sweep removed too much: %v", err)
	}
}
