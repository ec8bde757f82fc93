//go:build system || long

package address

import (
	"net"
	"testing"
	"time"

	"github.com/mdlayher/arp"
	"github.com/mdlayher/packet"
	"golang.org/x/sys/unix"

	"clusd/resmon/types"
)

// withInput is the environment of a start that meets no duplicate.
type withInput struct {
	types.Env
	input string
}

func (e withInput) Input() []byte { return []byte(e.input) }

func TestHandedOverAddressProbesOnce(t *testing.T) {
	l := anyLink(t, "eth8")
	other, err := net.InterfaceByName("other")
	if err != nil {
		t.Fatal(err)
	}
	conn, err := packet.Listen(other, packet.Raw, unix.ETH_P_ARP, nil)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	w := on(l, "203.0.113.80/24")
	for input, want := range map[string]int{"": probeCount, types.HandedOver: 1} {
		i := &instance{env: withInput{input: input}}
		if err = i.claim(t.Context(), l, w); err != nil {
			t.Fatal(err)
		}
		if got := countProbes(t, conn, l, w); got != want {
			t.Errorf("with the input %q, it sends %d probes, want %d", input, got, want)
		}
		if err = release(w.addr()); err != nil {
			t.Fatal(err)
		}
	}
}

// countProbes counts the probes that have arrived. It sends a request of its own to mark their end.
func countProbes(t *testing.T, conn *packet.Conn, l *link, w wanted) (probes int) {
	t.Helper()
	out, err := packet.Listen(&net.Interface{Index: l.index}, packet.Raw, unix.ETH_P_ARP, nil)
	if err != nil {
		t.Fatal(err)
	}
	defer out.Close()
	if err = l.sendARP(out, arp.OperationRequest, w.addr(), w.addr()); err != nil {
		t.Fatal(err)
	}
	if err = conn.SetReadDeadline(time.Now().Add(time.Minute)); err != nil {
		t.Fatal(err)
	}
	for frame := make([]byte, 128); ; probes++ {
		n, _, failed := conn.ReadFrom(frame)
		if failed != nil {
			t.Fatal(failed)
		}
		if holdingSender(frame[:n], w.addr()) != nil {
			return probes
		}
	}
}
