package faults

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

	"clusd/conformance/nodes"

	"golang.org/x/sys/unix"
)

// probe sends packets from one host to another and gives how many of them came, in percent. It waits for as many as are expected at least.
func probe(t *testing.T, from, to *host, interconnect, packets, least int) int {
	t.Helper()
	var in net.PacketConn
	var out net.Conn
	err := nodes.In(to.ns, func() (err error) {
		in, err = net.ListenPacket("udp4", to.addrs[interconnect]+":4711")
		return err
	})
	if err == nil {
		defer in.Close()
		err = nodes.In(from.ns, func() (err error) {
			out, err = net.Dial("udp4", to.addrs[interconnect]+":4711")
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
	came := 0
	buf := make([]byte, 64)
	for came < packets {
		wait := 300 * time.Millisecond // for more than must come
		if came*100 < least*packets {
			wait = readyTimeout
		}
		if err := in.SetReadDeadline(time.Now().Add(wait)); err != nil {
			t.Fatal(err)
		}
		if _, _, err := in.ReadFrom(buf); err != nil {
			break
		}
		came++
	}
	return came * 100 / packets
}

func TestNetworkFaults(t *testing.T) {
	n := newNetwork(t, 3, 2)
	c := &cluster{network: n, nodes: make([]*node, 3)}
	a, b, d := n.hosts[0], n.hosts[1], n.hosts[2]
	for _, tt := range []struct {
		fault     fault
		from, to  *host
		low, high int
	}{
		{fault{kind: loss, amount: 0}, a, b, 100, 100},
		{fault{kind: deaf, node: 1}, a, b, 0, 0},
		{fault{kind: deaf, node: 1}, b, a, 100, 100},
		{fault{kind: deaf, node: 1}, a, d, 100, 100},
		{fault{kind: mute, node: 1}, b, a, 0, 0},
		{fault{kind: mute, node: 1}, a, b, 100, 100},
		{fault{kind: split, node: 2, amount: 1}, a, d, 0, 0},
		{fault{kind: split, node: 2, amount: 1}, d, b, 0, 0},
		{fault{kind: split, node: 2, amount: 1}, a, b, 100, 100},
		{fault{kind: loss, amount: 50}, a, b, 25, 75},
	} {
		if err := c.disturb(tt.fault); err != nil {
			t.Fatal(err)
		}
		for interconnect := range 2 {
			if got := probe(t, tt.from, tt.to, interconnect, 100, tt.low); got < tt.low || got > tt.high {
				t.Errorf("%s: %d %% came from %s to %s on interconnect %d, want %d to %d", tt.fault, got, tt.from.ns, tt.to.ns, interconnect, tt.low, tt.high)
			}
		}
		if err := n.heal(); err != nil {
			t.Fatal(err)
		}
	}
	if got := probe(t, a, b, 0, 100, 100); got != 100 {
		t.Errorf("healed, but %d %% came", got)
	}
}

// Clients reach hosts, and the machine itself does not.
func TestNetworkIsOfItsOwn(t *testing.T) {
	n := newNetwork(t, 1, 1)
	var l net.Listener
	if err := nodes.In(n.hosts[0].ns, func() (err error) {
		l, err = net.Listen("tcp4", n.hosts[0].addrs[0]+":0")
		return err
	}); err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
	defer cancel()
	conn, err := n.dial(ctx, l.Addr().String())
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
	d := newDisk(t, filepath.Join(t.TempDir(), "disk"), "probe")
	f, err := os.Create(filepath.Join(d.dir, "file"))
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	if err := d.fill(0); err != nil {
		t.Fatal(err)
	}
	if _, err := f.Write(make([]byte, 1<<20)); !errors.Is(err, syscall.ENOSPC) {
		t.Errorf("write to a full disk: %v", err)
	}
	if err := errors.Join(d.empty(), d.fill(300<<20)); err != nil {
		t.Fatal(err)
	}
	var fs unix.Statfs_t
	if err := unix.Statfs(d.dir, &fs); err != nil {
		t.Fatal(err)
	}
	if free := int64(fs.Bavail) * fs.Bsize >> 20; free < 290 || free > 310 {
		t.Errorf("%d MiB are free, want 300", free)
	}
	if err := d.empty(); err != nil {
		t.Fatal(err)
	}

	const writes = 10
	sync := func(limit int) time.Duration {
		cmd := exec.Command("sh", "-c", fmt.Sprintf("read go && dd if=/dev/zero of=%s/synced bs=512 count=%d oflag=dsync", d.dir, writes))
		start, err := cmd.StdinPipe()
		if err == nil {
			err = cmd.Start()
		}
		if err == nil {
			err = d.slow(cmd.Process.Pid, limit)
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
	if err := nodes.Poll(t.Context(), readyTimeout, func() error { // the machine's own disk may be slow for a while
		if fast := sync(0); fast > slow/2 {
			return fmt.Errorf("%d writes took %s at 20 writes a second, and %s without a limit", writes, slow, fast)
		}
		return nil
	}); err != nil {
		t.Error(err)
	}
}

// What a killed run has left the next one removes, and nothing else.
func TestSweep(t *testing.T) {
	const pid = 4194304 + 1 // no process has a larger number than 2^22
	dir := filepath.Join(os.TempDir(), nodes.PrefixOf(pid)+"nodes")
	mounted := filepath.Join(dir, "disk")
	namespace, group := nodes.PrefixOf(pid)+"n1", filepath.Join(nodes.Blkio, nodes.PrefixOf(pid)+"n1")
	scopes := filepath.Join(nodes.Blkio, fmt.Sprintf("clusd-%d-1eec0ffee5", pid)) // as the guardian of a node names them
	err := errors.Join(os.MkdirAll(mounted, 0o700), nodes.Command("", "mount", "-t", "tmpfs", "none", mounted),
		nodes.Command("", "ip", "netns", "add", namespace), os.Mkdir(group, 0o755), os.Mkdir(scopes, 0o755))
	if err != nil {
		t.Fatal(err)
	}
	if err := nodes.Sweep(func(p int) bool { return p == pid }); err != nil {
		t.Fatal(err)
	}
	for _, path := range []string{dir, filepath.Join("/run/netns", namespace), group} {
		if _, err := os.Stat(path); !errors.Is(err, os.ErrNotExist) {
			t.Errorf("%s is still there (%v)", path, err)
		}
	}
	if _, err := os.Stat(nodes.Dir()); err != nil {
		t.Error(err)
	}
	if err := os.Remove(scopes); err != nil {
		t.Error(err)
	}
}
