//go:build system || long

package main

import (
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"clusd/internal/frontend/exit"
	"clusd/opnums/wire"
)

// Calls that return only after groups have stopped neither time out nor are repeated.
func TestLateAnswer(t *testing.T) {
	const timeout = 4 * time.Second // also for the connection
	late := func() { <-time.After(timeout * 5 / 4) }
	var commands sync.WaitGroup
	defer commands.Wait()
	for command, method := range map[string]string{"cluster shutdown": "ApiClusterControl", "node evict NODE2": "ApiEvictNode"} {
		s := &server{answers: []any{
			func() wire.ClusterControlOut { late(); return wire.ClusterControlOut{} },
			func() wire.EvictNodeOut { late(); return wire.EvictNodeOut{} },
		}}
		host := s.start(t)
		commands.Go(func() {
			out, err := clusctl(t, host, append(strings.Fields(command), "--yes", "--timeout", timeout.String())...)
			if n := s.count(method); err != nil || n != 1 {
				t.Errorf("clusctl %s: %d calls: %v\n%s", command, n, err, out)
			}
		})
	}
}

// A silent node gets a short timeout at first, and is retried after all other nodes.
func TestSilentNode(t *testing.T) {
	t.Parallel()
	silent, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer silent.Close()
	s := &server{}
	a, began := newApp(), time.Now()
	host := s.start(t)
	hosts := silent.Addr().String() + "," + host
	if out, err := execute(t.Context(), t, a, hosts, "group", "list", "--timeout", "1m"); err != nil || time.Since(began) > 30*time.Second {
		t.Errorf("after %s: %v\n%s", time.Since(began), err, out)
	}
	if a.hosts[0] != host {
		t.Errorf("it would begin at %q the next time", a.hosts)
	}
	if out, err := clusctl(t, silent.Addr().String()+","+silent.Addr().String(), "group", "list", "--timeout", "2100ms"); exit.Code(err) != exit.NoServer {
		t.Errorf("no node at all: %v\n%s", err, out)
	}
}
