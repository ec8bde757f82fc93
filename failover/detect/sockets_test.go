package detect

import (
	"bytes"
	"net"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/rs/zerolog"
)

// TestPortTaken checks that a port conflict is logged exactly once.
func TestPortTaken(t *testing.T) {
	other, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer other.Close()
	var log bytes.Buffer
	d, err := New(Config{Node: 1, Delay: time.Second, Threshold: 2, Keys: [][]byte{make([]byte, KeySize)}, Logger: zerolog.New(&log)})
	if err != nil {
		t.Fatal(err)
	}
	peers := []Peer{{Node: 2, Links: []Link{{Own: "a", Peer: "b", Local: netip.MustParseAddrPort(other.LocalAddr().String())}}}}
	for range 3 {
		d.SetPeers(peers)
	}
	if text := log.String(); strings.Count(text, "another program has the port") != 1 {
		t.Errorf("the log says: %s", text)
	}
}
