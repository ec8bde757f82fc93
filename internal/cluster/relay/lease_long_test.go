//go:build long

package relay

import (
	"context"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"runtime"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"clusd/clusdb"
	"clusd/clusdb/peer"
	"clusd/internal/testkit/need"
)

// namespace is a network namespace, which lasts as long as its file is open.
type namespace struct{ *os.File }

// onOwnThread calls f on a thread that ends afterwards.
func onOwnThread(f func() error) error {
	result := make(chan error)
	go func() {
		runtime.LockOSThread()
		result <- f()
	}()
	return <-result
}

func newNamespace(t *testing.T) (ns namespace) {
	t.Helper()
	need.Kernel(t, "network namespaces", onOwnThread(func() (err error) {
		if err = unix.Unshare(unix.CLONE_NEWNET); err != nil {
			return err
		}
		ns.File, err = os.Open("/proc/thread-self/ns/net")
		return err
	}))
	t.Cleanup(func() { check(t, ns.Close()) })
	return ns
}

func (ns namespace) do(f func() error) error {
	return onOwnThread(func() error {
		if err := unix.Setns(int(ns.Fd()), unix.CLONE_NEWNET); err != nil {
			return err
		}
		return f()
	})
}

func (ns namespace) shell(format string, args ...any) error {
	return ns.do(func() error {
		if out, err := exec.Command("sh", "-ec", fmt.Sprintf(format, args...)).CombinedOutput(); err != nil {
			return fmt.Errorf("%w: %s", err, out)
		}
		return nil
	})
}

// attach connects a new namespace to the router, and returns the options of a node in it. The node
// uses Reno, which fills a queue like the usual CUBIC, and which every kernel has.
func attach(t *testing.T, router namespace, id int) clusdb.Options {
	t.Helper()
	ns := newNamespace(t)
	check(t, router.shell(`echo 1 >/proc/sys/net/ipv4/ip_forward
		ip link add port%[1]d type veth peer name eth0 netns /proc/%[2]d/fd/%[3]d
		ip address add 10.88.%[1]d.1/24 dev port%[1]d
		ip link set port%[1]d up`, id, os.Getpid(), ns.Fd()))
	check(t, ns.shell(`echo reno >/proc/sys/net/ipv4/tcp_congestion_control
		ip address add %s/24 dev eth0
		ip link set eth0 up
		ip route add default via 10.88.%d.1`, host(id), id))
	return clusdb.Options{
		Dial: func(ctx context.Context, addr string) (c net.Conn, err error) {
			err = ns.do(func() (err error) { c, err = new(net.Dialer).DialContext(ctx, "tcp", addr); return err })
			return c, err
		},
		NewListener: func(ctx context.Context, addr string) (ln net.Listener, err error) {
			err = ns.do(func() (err error) { ln, err = peer.Listen(ctx, addr); return err })
			return ln, err
		},
	}
}

// A migration that fills a slow link with a deep queue costs neither node its lease.
func TestLeasesSurviveFullLink(t *testing.T) {
	const linkRate = 1_250_000
	if rate := saturate(t, "tbf rate 10mbit burst 16k latency 4s"); rate < 0.8*linkRate {
		t.Error("the stream did not fill the link")
	}
}

// On a fast link the CPUs are the limit.
func TestLeasesSurviveFullSpeed(t *testing.T) {
	if rate := saturate(t, "pfifo limit 1000"); rate < 10e6 {
		t.Error("the stream was too slow to load a CPU")
	}
}

// saturate sends as much as it can through a router with the given qdisc, and watches the leases
// of both nodes. It returns the bytes per second.
func saturate(t *testing.T, qdisc string) float64 {
	t.Helper()
	need.Root(t, "create network namespaces")
	need.Programs(t, "ip", "tc")
	router := newNamespace(t)
	source := startMember(t, 1, nil, false, attach(t, router, 1))
	target := startMember(t, 2, source, false, attach(t, router, 2))
	need.Kernel(t, "the qdisc "+qdisc, router.shell("tc qdisc add dev port2 root %s", qdisc))
	near, far := openTunnel(t, source, target, "1").connect(t)

	const duration = 10 * time.Second
	end := time.Now().Add(duration)
	check(t, far.SetDeadline(end))
	go func() {
		for data := make([]byte, 1<<20); ; {
			if _, err := near.Write(data); err != nil {
				return
			}
		}
	}()
	received := make(chan int64, 1)
	go func() {
		n, _ := io.Copy(io.Discard, far)
		received <- n
	}()
	least := time.Hour
	for tick := time.Tick(5 * time.Millisecond); time.Now().Before(end); <-tick {
		for _, m := range []*member{source, target} {
			_, left := m.db.RunLeaseLeft()
			least = min(least, left)
		}
	}
	rate := float64(<-received) / duration.Seconds()
	constants := source.db.Constants()
	t.Logf("%.2f MB/s; at least %v of a lease of %v was left", rate/1e6, least, constants.Length)
	if least <= constants.Stop {
		t.Error("a node would have stopped its resources")
	}
	return rate
}
