package portcheck

import (
	"encoding/json"
	"io"
	"net"
	"net/netip"
	"strings"
	"testing"
)

var loopback = netip.MustParseAddr("127.0.0.1")

// Ports that another program has do not end the test.
func TestPortsInUse(t *testing.T) {
	udp, err := net.ListenUDP("udp", &net.UDPAddr{IP: loopback.AsSlice()})
	if err != nil {
		t.Fatal(err)
	}
	defer udp.Close()
	tcp, err := net.ListenTCP("tcp", &net.TCPAddr{IP: loopback.AsSlice()})
	if err != nil {
		t.Fatal(err)
	}
	defer tcp.Close()
	ports := []uint16{uint16(tcp.Addr().(*net.TCPAddr).Port)}
	var in, out strings.Builder
	json.NewEncoder(&in).Encode(Request{Address: loopback, TCP: ports, UDP: uint16(udp.LocalAddr().(*net.UDPAddr).Port)})
	json.NewEncoder(&in).Encode([]Peer{{Address: loopback, TCP: ports, Token: "never sent"}})
	if err = Serve(t.Context(), strings.NewReader(in.String()), &out); err != nil || out.String() != `{"Taken":true}`+"\n{}\n" {
		t.Errorf("%v: %s", err, &out)
	}
}

func TestInvalidInput(t *testing.T) {
	for input, want := range map[string]string{
		"":                                    "read the request",
		"{}":                                  "names no address",
		`{"Address":"127.0.0.1","UDP":65536}`: "read the request",
		`{"Address":"127.0.0.1"} 7`:           "read the peers",
	} {
		if err := Serve(t.Context(), strings.NewReader(input), io.Discard); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v, want %q", input, err, want)
		}
	}
}
