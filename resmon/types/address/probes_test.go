//go:build system || long

package address

import (
	"context"
	"io"
	"net"
	"testing"

	"clusd/resmon/types"
)

// ProbeFailureThreshold counts IsAlive polls, not the LooksAlive polls in between.
func TestProbes(t *testing.T) {
	l := anyLink(t, "eth8")
	w := on(l, "203.0.113.80/24")
	p, err := listenProbes(types.Properties{"ProbePort": uint32(59999), "ProbeFailureThreshold": uint32(1)})
	if err != nil {
		t.Fatal(err)
	}
	defer p.close()
	i := &instance{keeper: &keeper{link: l, wanted: w}, probes: p}
	check := func(f func(context.Context) error, alive bool) {
		t.Helper()
		if addErr := l.add(w); addErr != nil { // there is no keeper
			t.Fatal(addErr)
		}
		if checkErr := f(t.Context()); (checkErr == nil) != alive {
			t.Errorf("got %v, want it alive: %t", checkErr, alive)
		}
	}
	for range 10 {
		check(i.LooksAlive, true)
	}
	check(i.IsAlive, true)
	c, err := net.Dial("tcp", "127.0.0.1:59999")
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	// The connection closes after the probe is counted.
	if _, err := io.Copy(io.Discard, c); err != nil {
		t.Fatal(err)
	}
	check(i.IsAlive, true)
	check(i.IsAlive, false)
	if err := release(w.addr()); err != nil {
		t.Fatal(err)
	}
}
