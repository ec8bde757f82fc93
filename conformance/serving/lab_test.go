//go:build system || long

package serving

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"clusd/conformance/nodes"
	"clusd/internal/api/application"
)

// The application.
const (
	name     = "Web"
	floating = "10.79.0.100"
)

// quickCheck has the shortest times that a sound server meets. Its interval is checkInterval.
const (
	quickCheck    = "HealthCheck: 'http://127.0.0.1:" + port + "/', HealthCheckFailTime: 2, HealthCheckStartTime: 4"
	checkInterval = 500 * time.Millisecond
)

// tolerance is how far each end of a recorded outage may be from what the client has seen.
const tolerance = checkInterval + time.Second

// lab is a cluster with the default timing, and a client of its floating address.
type lab struct {
	*nodes.Cluster
	tb      testing.TB
	defects string // the directory
	client  *webClient
}

func newLab(tb testing.TB, o nodes.FaultOptions) *lab {
	tb.Helper()
	o.Timing, o.Interconnects = "standard", max(o.Interconnects, 1)
	l := &lab{tb: tb, defects: tb.TempDir()}
	l.Cluster = nodes.StartForFaults(tb, o)
	l.client = newClient(tb, l.Network, floating)
	return l
}

func (l *lab) check(err error) {
	l.tb.Helper()
	if err != nil {
		l.tb.Fatal(err)
	}
}

// commandLine starts the server.
func (l *lab) commandLine() string {
	program, err := os.Executable()
	l.check(err)
	return strings.Join([]string{program, serveArgument, l.defects}, " ")
}

// apply creates what a manifest declares, and waits for it.
func (l *lab) apply(manifest string) {
	l.tb.Helper()
	file := filepath.Join(l.tb.TempDir(), "manifest.yaml")
	l.check(os.WriteFile(file, []byte(manifest), 0o600))
	l.must("apply", "-f", file, "--yes", "--wait")
}

// create runs the application on the first node. properties are those of the server.
func (l *lab) create(properties string) {
	l.tb.Helper()
	var owners []string
	for _, n := range l.Nodes {
		owners = append(owners, n.Name)
	}
	l.apply(fmt.Sprintf(`groups:
  - name: %s
    state: online
    preferredOwners: [%s]
    resources:
      - {name: address, type: IP Address, properties: {Address: %s}}
      - {name: server, type: Generic Application, dependsOn: [address], properties: {CommandLine: %q, %s}}
`, name, strings.Join(owners, ", "), floating, l.commandLine(), properties))
	l.must("group", "move", name, l.Nodes[0].Name, "--wait", "--yes")
	l.client.await(l.tb, time.Second)
}

// spoil gives the server a defect on some nodes.
func (l *lab) spoil(d defect, on ...*nodes.Node) {
	for _, n := range on {
		file := filepath.Join(l.defects, n.Address())
		l.check(os.WriteFile(file+".new", []byte(d), 0o600))
		l.check(os.Rename(file+".new", file))
	}
}

// signal sends a signal to the server of a node.
func (l *lab) signal(n *nodes.Node, s syscall.Signal) {
	l.tb.Helper()
	if count, err := n.Host.Signal(serveArgument, s); err != nil || count == 0 {
		l.tb.Fatalf("%d servers on %s: %v", count, n.Name, err)
	}
}

// clusctl runs a command on the last node that runs.
func (l *lab) clusctl(args ...string) (string, error) {
	for _, n := range slices.Backward(l.Nodes) {
		if n.Running() {
			return n.Clusctl(l.tb.Context(), args...)
		}
	}
	return "", os.ErrProcessDone
}

func (l *lab) must(args ...string) string {
	l.tb.Helper()
	out, err := l.clusctl(args...)
	if err != nil {
		l.tb.Fatalf("clusctl %s: %v\n%s", strings.Join(args, " "), err, out)
	}
	return out
}

// fails runs a command that must fail, and say something.
func (l *lab) fails(want string, args ...string) {
	l.tb.Helper()
	if out, err := l.clusctl(args...); err == nil || !strings.Contains(oneLine(out), want) {
		l.tb.Fatalf("clusctl %s must fail with %q: %v\n%s", strings.Join(args, " "), want, err, out)
	}
}

func oneLine(text string) string { return strings.Join(strings.Fields(text), " ") }

// says waits until the output of a command has some texts.
func (l *lab) says(command string, want ...string) {
	l.tb.Helper()
	nodes.Wait(l.tb, func() error {
		out, _ := l.clusctl(strings.Fields(command)...) // status fails if it finds a problem
		if at := slices.IndexFunc(want, func(w string) bool { return !strings.Contains(oneLine(out), w) }); at >= 0 {
			nodes.Sleep(l.tb.Context(), checkInterval/2) // each command costs a new process and a logon
			return fmt.Errorf("clusctl %s lacks %q:\n%s", command, want[at], out)
		}
		return nil
	})
}

// ask decodes the answer of a command. It waits for an election.
func (l *lab) ask(into any, args ...string) {
	l.tb.Helper()
	nodes.Wait(l.tb, func() error {
		out, err := l.clusctl(append(args, "-o", "json")...)
		if err != nil {
			return fmt.Errorf("%w: %s", err, out)
		}
		return json.Unmarshal([]byte(out), into)
	})
}

func (l *lab) application() (a application.Application) {
	l.tb.Helper()
	l.ask(&a, "application", "show", name)
	return a
}

// owner waits until the client is served, and returns by whom.
func (l *lab) owner(steady time.Duration) *nodes.Node {
	l.tb.Helper()
	from := l.client.await(l.tb, steady).from
	return l.Nodes[slices.IndexFunc(l.Nodes, func(n *nodes.Node) bool { return n.Address() == from })]
}

// servedBy waits until the client is served, and requires a node.
func (l *lab) servedBy(want *nodes.Node) {
	l.tb.Helper()
	if got := l.owner(time.Second); got != want {
		l.tb.Fatalf("%s serves, and not %s:\n%s", got.Name, want.Name, l.must("history"))
	}
}

// incidents returns those that have ended after a time, once the cluster has recorded the end of all.
func (l *lab) incidents(since time.Time) (list []application.Incident) {
	l.tb.Helper()
	nodes.Wait(l.tb, func() error {
		list = nil
		if l.ask(&list, "incidents", name); slices.ContainsFunc(list, func(i application.Incident) bool { return i.Lasts() }) {
			return fmt.Errorf("the client is served, but: %+v", list)
		}
		return nil
	})
	return slices.DeleteFunc(list, func(i application.Incident) bool { return i.Ended.Before(since) })
}

// oneIncident requires that the client has had one outage since a time, and that it is recorded as such.
func (l *lab) oneIncident(since time.Time) application.Incident {
	l.tb.Helper()
	l.client.await(l.tb, 2*time.Second)
	seen, list := l.client.longest(since), l.incidents(since)
	if len(list) != 1 {
		l.tb.Fatalf("the client has had one outage of %v: %+v", seen.length(), list)
	}
	i := list[0]
	l.tb.Logf("%s; the client waited %v", i.Text, seen.length())
	if i.Interruptions != 1 || i.Began.Sub(seen.began).Abs() > tolerance || i.Ended.Sub(seen.ended).Abs() > tolerance {
		l.tb.Errorf("the client had no answer from %v to %v: %+v", seen.began, seen.ended, i)
	}
	return i
}
