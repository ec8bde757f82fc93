package detect

import (
	"net"
	"testing"
)

func TestNodeStatus(t *testing.T) {
	reports := map[uint32]Report{1: {Alive: []uint32{2, 3}}, 2: {Alive: []uint32{1, 4}, Incompatible: []uint32{5}}}
	for _, tt := range []struct {
		node   uint32
		active bool
		want   Status
	}{
		{1, true, 0},
		{2, true, 0},
		{3, false, NodeIsolated},
		{4, false, NodeIsolated},
		{4, true, 0},
		{5, false, NodeIncompatible},
		{6, false, 0},
	} {
		if got := NodeStatus(tt.node, tt.active, reports); got != tt.want {
			t.Errorf("node %d, active %t: %d, want %d", tt.node, tt.active, got, tt.want)
		}
	}
}

// TestAdapters compares the result of Adapters with that of the standard library.
func TestAdapters(t *testing.T) {
	list, err := Adapters()
	if err != nil {
		t.Fatal(err)
	}
	for _, a := range list {
		i, err := net.InterfaceByName(a.Name)
		if err != nil {
			t.Fatal(err)
		}
		if i.Flags&net.FlagLoopback != 0 {
			t.Errorf("%s is a loopback", a.Name)
		}
		addrs, err := i.Addrs()
		if err != nil {
			t.Fatal(err)
		}
		known := make(map[string]bool)
		for _, x := range addrs {
			known[x.String()] = true
		}
		for _, p := range a.Prefixes {
			if !known[p.String()] {
				t.Errorf("%s has no address %s: %v", a.Name, p, addrs)
			}
		}
	}
}
