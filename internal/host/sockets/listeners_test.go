package sockets

import (
	"net"
	"net/netip"
	"os"
	"slices"
	"testing"
)

func TestListenersOf(t *testing.T) {
	l, err := (&net.ListenConfig{}).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	for pid, want := range map[int]bool{os.Getpid(): true, os.Getppid(): false} {
		if list, err := ListenersOf([]int{pid}); err != nil || slices.Contains(list, l.Addr().(*net.TCPAddr).AddrPort()) != want {
			t.Errorf("process %d: %v, %v", pid, list, err)
		}
	}
}

func TestCollide(t *testing.T) {
	for pair, want := range map[[2]string]bool{
		{"0.0.0.0:80", "192.0.2.1:80"}:   true,
		{"0.0.0.0:80", "[::]:80"}:        true,
		{"192.0.2.1:80", "192.0.2.1:80"}: true,
		{"192.0.2.1:80", "127.0.0.1:80"}: false,
		{"0.0.0.0:80", "[::1]:80"}:       false,
		{"0.0.0.0:80", "0.0.0.0:81"}:     false,
	} {
		a, b := netip.MustParseAddrPort(pair[0]), netip.MustParseAddrPort(pair[1])
		if Collide(a, b) != want || Collide(b, a) != want {
			t.Errorf("%v: want %v", pair, want)
		}
	}
}
