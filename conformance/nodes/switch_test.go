//go:build system || long

package nodes

import (
	"errors"
	"net"
	"strconv"
	"testing"
	"time"
)

func TestSwitchFaults(t *testing.T) {
	needRoot(t)
	n := newNetwork(t, 3, 2, false)
	a, b, c := n.Hosts[0], n.Hosts[1], n.Hosts[2]
	probe(t, a, b, 0, 1, 100) // resolves the address, so that no packet waits for a repair
	for _, tt := range []struct {
		name      string
		inject    func() error
		low, high int // percentage of the packets from a that reach b
	}{
		{"dead receiver", func() error { return n.SetPorts(0, PortFault{Dead: true}, b) }, 0, 0},
		{"other network", func() error { return n.SetPorts(1, PortFault{Dead: true}) }, 100, 100},
		{"other host", func() error { return n.SetPorts(0, PortFault{Dead: true}, c) }, 100, 100},
		{"lossy sender", func() error { return n.SetPorts(0, PortFault{Loss: 50}, a) }, 25, 75},
		{"no UDP", func() error { return n.SetPorts(0, PortFault{NoUDP: true}) }, 0, 0},
		{"MTU of one digit", func() error { return n.SetPorts(0, PortFault{MTU: 20 + 8 + 1}) }, 10, 10},
		{"same side", func() error { return n.Separate(a, b) }, 100, 100},
		{"other side", func() error { return n.Separate(a, c) }, 0, 0},
		{"no carrier", func() error { return n.SetCarrier(0, false, b) }, 0, 0},
	} {
		if err := errors.Join(n.RepairSwitch(), tt.inject()); err != nil {
			t.Fatal(err)
		}
		if got := probe(t, a, b, 0, 100, tt.low); got < tt.low || got > tt.high {
			t.Errorf("%s: %d%% arrived, want %d to %d", tt.name, got, tt.low, tt.high)
		}
	}
}

func TestBlockedConnections(t *testing.T) {
	needRoot(t)
	n := newNetwork(t, 2, 1, false)
	address := net.JoinHostPort(n.Hosts[1].Address(0).Addr().String(), strconv.Itoa(PeerPort))
	var l net.Listener
	if err := n.Hosts[1].Do(func() (err error) {
		l, err = net.Listen("tcp4", address)
		return err
	}); err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	var conn net.Conn
	dial := func(timeout time.Duration) error {
		return n.Hosts[0].Do(func() (err error) {
			conn, err = net.DialTimeout("tcp4", address, timeout)
			return err
		})
	}
	if err := errors.Join(dial(Patience), n.SetPorts(0, PortFault{NoConnect: true})); err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	accepted, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer accepted.Close()
	conn.Write([]byte{1})
	accepted.SetDeadline(time.Now().Add(Patience))
	if _, err := accepted.Read(make([]byte, 1)); err != nil {
		t.Errorf("the established connection: %v", err)
	}
	if dial(300*time.Millisecond) == nil {
		t.Error("a new connection was accepted")
	}
}
