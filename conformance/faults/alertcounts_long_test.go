//go:build long

package faults

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"clusd/conformance/nodes"
)

// pager is a script that receives only problems and incidents.
type pager struct {
	t    *testing.T
	c    *cluster
	dir  string
	seen int    // messages
	last string // the ID of the latest
}

type page struct{ ID, Kind, Problem, Key, Text string }

func startPager(t *testing.T) *pager {
	t.Helper()
	p := &pager{t: t, c: start(t, nodes.FaultOptions{Timing: "standard"}), dir: t.TempDir()}
	noError(t, p.c.ThreeVotes(t.Context()))
	p.clusctl("alert", "set", "ops", "--problems-only", "--script", p.write("pager", "#!/bin/sh\ncat >>\"$0.out\"\n"))
	return p
}

func (p *pager) write(name, text string) (path string) {
	path = filepath.Join(p.dir, name)
	noError(p.t, os.WriteFile(path, []byte(text), 0o700))
	return path
}

func (p *pager) clusctl(args ...string) {
	p.t.Helper()
	if out, err := p.c.Nodes[0].Clusctl(p.t.Context(), args...); err != nil {
		p.t.Fatalf("clusctl %s: %v\n%s", args, err, out)
	}
}

// apply creates groups of one program each, and waits until they are recorded as serving.
func (p *pager) apply(groups int, owner *nodes.Node, program string) {
	manifest := "groups:\n"
	for i := range groups {
		manifest += fmt.Sprintf("  - {name: g%d, state: online, preferredOwners: [%s], resources: [{name: r%[1]d, "+
			"type: Generic Application, properties: {CommandLine: %[3]s}}]}\n", i, owner.Name, program)
	}
	p.clusctl("apply", "-f", p.write("groups.yaml", manifest), "--yes", "--wait")
	nodes.Wait(p.t, func() error {
		out, err := owner.Clusctl(p.t.Context(), "application", "list", "-o", "json")
		if got := strings.Count(out, `"availability"`); got != groups {
			return fmt.Errorf("%d applications have served (error %w)", got, err)
		}
		return nil
	})
}

// next returns the next message, and passes over a second copy of the last one.
func (p *pager) next() page {
	p.t.Helper()
	e := p.read()
	if e.ID == p.last {
		e = p.read()
	}
	p.last = e.ID
	return e
}

func (p *pager) read() (e page) {
	p.t.Helper()
	nodes.Wait(p.t, func() error {
		sent, err := os.ReadFile(filepath.Join(p.dir, "pager.out"))
		lines := strings.SplitAfter(string(sent), "\n")
		if len(lines) <= p.seen+1 {
			return fmt.Errorf("no further message (error %w):\n%s", err, sent)
		}
		if strings.Contains(lines[p.seen], "SECRET") {
			p.t.Errorf("a message quotes the output of a program: %s", lines[p.seen])
		}
		return json.Unmarshal([]byte(lines[p.seen]), &e)
	})
	p.seen++
	p.t.Logf("message %d, %s: %s", p.seen, e.Kind, e.Text)
	return e
}

func (p *pager) match(e page, pattern string) {
	p.t.Helper()
	if !regexp.MustCompile("^" + pattern + "$").MatchString(e.Kind + ": " + e.Text) {
		p.t.Fatalf("got %+v, want %s", e, pattern)
	}
}

// The leader dies with 100 groups. The end of the problem comes a minute after its return, so any
// other message would be before it.
func TestMessagesForLostNode(t *testing.T) {
	p := startPager(t)
	victim := p.c.WaitLeader(t)
	p.apply(100, victim, "/bin/sleep 100000")
	noError(t, victim.Crash())
	began := p.next()
	p.match(began, `problem: node "`+victim.Name+`" is Down; .*`)
	outcome := began
	if strings.Contains(began.Text, " is down") || strings.Contains(began.Text, " are down") { // on a busy machine
		outcome = p.next()
		p.match(outcome, "incident-ended: .*")
	} else {
		p.match(outcome, ".*; 100 applications were down .*")
	}
	p.match(outcome, ".*, and now runs? on .*")
	noError(t, victim.Restart(), p.c.Ready(t.Context()))
	ended := p.next()
	p.match(ended, `problem-ended: ended: node "`+victim.Name+`" is Down`)
	if began.Problem != "node-down" || ended.Key != began.Key {
		t.Errorf("%+v ends %+v", ended, began)
	}
}

// A program is killed twice, and all nodes lose power. The program then fails for good, and the
// guide's drill runs.
func TestMessagesForInterruptions(t *testing.T) {
	p := startPager(t)
	first := p.c.Nodes[0]
	p.apply(1, first, p.write("program", "#!/bin/sh\necho SECRET >&2\necho $$ >\"$0.pid\"\nexec sleep 100000\n"))
	kill := func() {
		var pid int
		nodes.Wait(t, func() (err error) {
			text, _ := os.ReadFile(filepath.Join(p.dir, "program.pid"))
			pid, err = strconv.Atoi(strings.TrimSpace(string(text)))
			return err
		})
		noError(t, os.Remove(filepath.Join(p.dir, "program.pid")), syscall.Kill(pid, syscall.SIGKILL))
	}
	failed := `incident: resource "r0" failed on ` + first.Name + `.*; g0 was down for .*, and now runs on `
	kill()
	p.match(p.next(), failed+first.Name)
	kill()
	p.match(p.next(), failed+"("+p.c.Nodes[1].Name+"|"+p.c.Nodes[2].Name+")")

	// A message that the leader has not recorded yet comes again, which next passes over.
	noError(t, p.c.each((*nodes.Node).Crash))
	nodes.Sleep(t.Context(), 5*time.Second) // longer than a lease
	noError(t, p.c.each((*nodes.Node).Restart), p.c.Ready(t.Context()))
	p.match(p.next(), "incident: all nodes were down.*; g0 was down for .*, and now runs on .*")

	// The incident is part of the problem's message, and not a second one.
	noError(t, os.Rename(p.write("broken", "#!/bin/sh\necho SECRET >&2\nexit 1\n"), filepath.Join(p.dir, "program")))
	kill()
	p.match(p.next(), `problem: group "g0" is Failed; g0 is down`)
	if status, _ := first.Clusctl(t.Context(), "status"); !strings.Contains(status, ": 1 problem\n") { // it exits with 1
		t.Errorf("one cause is not one problem:\n%s", status)
	}

	// The standbys have yet to show that they are repaired too.
	p.write("program", "#!/bin/sh\nexec sleep 100000\n")
	p.clusctl("group", "online", "g0")
	p.match(p.next(), `problem: resource "r0" could not start on NODE., NODE.`)
	p.match(p.next(), `problem-ended: ended: group "g0" is Failed; g0 was down for .*, and now runs on .*`)
	p.clusctl("application", "drill", "g0", "--yes")
	p.match(p.next(), `problem-ended: ended: resource "r0" could not start on .*`)

	p.clusctl("apply", "--yes", "-f", p.write("drill.yaml",
		"groups: [{name: Drill, state: online, resources: [{name: drill, type: Generic Application, properties: {CommandLine: /bin/false}}]}]"))
	p.match(p.next(), `problem: group "Drill" is Failed.*`) // its program may have counted as serving
	p.clusctl("group", "rm", "Drill", "--resources", "--yes")
	p.match(p.next(), `problem-ended: ended: group "Drill" is Failed.*`)
}
