package suite

import (
	"regexp"
	"slices"
	"strings"
	"testing"
)

// TestCases checks that each case has a unique ID and a well-formed section number.
func TestCases(t *testing.T) {
	seen := map[string]bool{}
	section := regexp.MustCompile(`^[2-4](\.\d+)*$`)
	for _, c := range Cases() {
		id := c.ID()
		if seen[id] && c.Only != 2 {
			t.Errorf("%s: duplicate ID", id)
		}
		seen[id] = true
		if c.Spec != "" && !section.MatchString(c.Spec) || c.Run == nil || c.About == "" {
			t.Errorf("%s: %+v", id, c)
		}
	}
}

// TestEventsOfVersion1 checks that every version 1 event has a case.
func TestEventsOfVersion1(t *testing.T) {
	const (
		notTold   = registryBelow | 0x20000000 | 0x80000000 // filter flags and client-side events
		elsewhere = reconnected                             // flood has it
	)
	missing := ^uint32(notTold | elsewhere)
	for _, e := range slices.Concat(objectEvents(), groupEvents(), adapterEvents(), quorumEvents(), spareEvents()) {
		missing &^= e.one
	}
	if missing != 0 {
		t.Errorf("no case for %#x", missing)
	}
}

// TestReached checks that reached prefers the current network, falls back to a client network, and
// skips interfaces without an address.
func TestReached(t *testing.T) {
	nics := []nic{
		{"ONE", "heartbeat", []string{"10.0.0.1"}, false},
		{"ONE", "office", []string{"192.0.2.1", "2001:db8::1"}, true},
		{"TWO", "heartbeat", []string{"10.0.0.2"}, false},
		{"TWO", "guests", []string{"198.51.100.2"}, true},
		{"TWO", "office", []string{"2001:db8::2"}, true},
		{"THREE", "heartbeat", []string{"10.0.0.3"}, false},
		{"THREE", "office", nil, true},
	}
	for _, x := range []struct{ from, node, want string }{
		{"192.0.2.1", "TWO", "2001:db8::2"}, {"10.0.0.1", "TWO", "10.0.0.2"}, {"203.0.113.9", "TWO", "198.51.100.2"}, {"192.0.2.1", "THREE", ""},
	} {
		if got := reached(nics, x.from, x.node); got != x.want {
			t.Errorf("%s from %s: %q, want %q", x.node, x.from, got, x.want)
		}
	}
}

// TestChanged checks that changed reports only the differences.
func TestChanged(t *testing.T) {
	if err := changed([]string{"a", "b", "b"}, []string{"b", "a", "b"}); err != nil {
		t.Error(err)
	}
	err := changed([]string{"a", "b", "b"}, []string{"b", "a", "new"})
	if err == nil || !strings.HasSuffix(err.Error(), `removed ["b"], added ["new"]`) {
		t.Error(err)
	}
}
