//go:build system || long

package serving

import (
	"fmt"
	"strings"
	"syscall"
	"testing"
	"time"

	"clusd/conformance/nodes"
	"clusd/internal/api/application"
)

// After a power loss, the application passes a node on which it cannot serve. That is one incident,
// and the cluster no longer counts on that node.
func TestFailoverGoesOn(t *testing.T) {
	l := newLab(t, nodes.FaultOptions{})
	first, second, third := l.Nodes[0], l.Nodes[1], l.Nodes[2]
	l.create(quickCheck)
	l.spoil(unavailable, second)
	l.spoil(slowStart, third)
	l.check(l.ThreeVotes(t.Context()))
	began := time.Now()
	l.check(first.Crash())
	l.servedBy(third)
	if i := l.oneIncident(began); i.Cause != application.NodeLost {
		t.Errorf("%+v", i)
	}
	l.says("status", `"server" could not start on NODE2`, "HTTP status 503", "clusctl application drill Web")
}

// A hung server is replaced within seconds. One that is slow for a moment is left alone.
func TestHungServer(t *testing.T) {
	l := newLab(t, nodes.FaultOptions{Nodes: 1})
	only := l.Nodes[0]
	l.create(quickCheck)
	l.fails("/bin/sh -c", "resource", "set", "server", "HealthCheck=/bin/echo down | /bin/grep -q up")
	l.fails("at least 2 seconds", "resource", "set", "server", "HealthCheckFailTime=1")

	began := time.Now()
	l.spoil(slowAnswers, only)
	nodes.Sleep(t.Context(), 3*time.Second) // longer than the fail time
	l.spoil(sound, only)
	l.client.await(t, time.Second)
	if list := l.incidents(began); len(list) > 0 {
		t.Errorf("slow answers are recorded as %+v", list)
	}

	began = time.Now()
	l.signal(only, syscall.SIGSTOP)
	if i := l.oneIncident(began); i.Cause != application.ResourceFailed || !strings.Contains(i.Why, "no answer within 2 s") {
		t.Errorf("%+v", i)
	}
}

// If no node helps, the application waits, says so, and serves as soon as the cause has ended.
func TestNoNodeHelps(t *testing.T) {
	l := newLab(t, nodes.FaultOptions{Nodes: 2})
	l.create(quickCheck)
	began := time.Now()
	l.spoil(unavailable, l.Nodes...)
	l.says("status", "it keeps running and waits, because no other node is left to try")
	l.says("application list", "down")
	l.fails("cannot serve", "group", "online", name, "--wait")
	l.spoil(sound, l.Nodes...)
	l.oneIncident(began)
}

// A drill proves the standbys, stops at the first that fails, and always returns.
func TestDrill(t *testing.T) {
	l := newLab(t, nodes.FaultOptions{})
	first, second, third := l.Nodes[0], l.Nodes[1], l.Nodes[2]
	l.create(quickCheck)
	l.spoil(exits, second, third)
	before := l.application()
	l.fails("the drill has failed on NODE2", "application", "drill", name, "--yes")
	l.servedBy(first)
	if a := l.application(); a.Standbys[1] != before.Standbys[1] || a.Failover.Verdict != application.Yes {
		t.Errorf("the drill has gone on to %s: %+v", third.Name, a)
	}

	l.fails("", "group", "move", name, third.Name, "--wait", "--yes")
	l.servedBy(first)
	l.says("application show "+name, "Failover: no (no other node is ready for it")
	l.says("status", `"Web" would stay down`)

	l.spoil(sound, second)
	l.spoil(slowStart, third)
	began := time.Now()
	out := l.must("application", "drill", name, "--yes")
	for _, want := range []string{"Expect 3 interruptions", "NODE2: serves", "NODE3: serves", "NODE1: serves again"} {
		if !strings.Contains(out, want) {
			t.Errorf("the drill does not say %q:\n%s", want, out)
		}
	}
	l.servedBy(first)
	l.says("status", "all is well", "survives the loss of any one node")
	for _, standby := range l.application().Standbys {
		if standby.LastServed.Before(began) {
			t.Errorf("%+v", standby)
		}
	}
	l.says("application list", "LAST SERVED", "s ago, NODE3 ")
}

// createClone runs a server on each node, and an address that needs one.
func (l *lab) createClone() {
	l.tb.Helper()
	l.apply(fmt.Sprintf(`clones:
  - {name: proxy, type: Generic Application, state: online, properties: {CommandLine: %q, %s}}
groups:
  - name: %s
    state: online
    needsClones: [proxy]
    resources: [{name: address, type: IP Address, properties: {Address: %s}}]
`, l.commandLine(), quickCheck, name, floating))
}

// An address follows the instance that serves, as with keepalived.
func TestAddressFollowsInstance(t *testing.T) {
	l := newLab(t, nodes.FaultOptions{})
	l.createClone()
	first := l.owner(time.Second)
	second := l.Next(first)
	l.spoil(unavailable, second)
	l.says("status", "is online on "+second.Name+", but cannot serve")
	l.fails("cannot serve", "clone", "online", "proxy", "--wait")
	began := time.Now()
	l.spoil(unavailable, first)
	l.servedBy(l.Next(second))
	l.oneIncident(began)
	l.says("application show "+name, "Failover: no")
}
