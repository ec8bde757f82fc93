//go:build system || long

package resmon

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"clusd/resmon/guard"
	"clusd/resmon/types"
)

// saver is an application of group "db" that notes SIGTERM in the file "order", and ends once the
// file "go" exists.
func (n lapsingNode) saver(id string, stopTime time.Duration) Resource {
	r := n.shell(id, "db", "trap 'echo term "+id+" >>order; until [ -e go ]; do sleep 0.01; done; echo saved "+id+" >>order; exit' TERM\n"+
		"while :; do echo >>"+id+"; sleep 0.01; done")
	r.StopTime = stopTime
	return r
}

func (n lapsingNode) release() {
	n.t.Helper()
	if err := os.WriteFile(filepath.Join(n.dir, "go"), nil, 0o600); err != nil {
		n.t.Fatal(err)
	}
}

// Dependents stop first, and neither the end of the incarnation nor a Terminate cuts the stop short.
func TestCleanStop(t *testing.T) {
	t.Parallel()
	for name, meanwhile := range map[string]func(lapsingNode){
		"declared down": func(n lapsingNode) { n.Lease(2, 0) },
		"lease is back": func(n lapsingNode) { n.renew(2) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			n := newLapsingNode(t, nil)
			base, top := n.saver("base", 0), n.saver("top", time.Minute)
			top.Providers = []types.Provider{{ID: "base", Type: base.Type}}
			n.run(Online, base, Onlined)
			n.run(Online, top, Onlined)
			base.StopTime = time.Minute
			if e := n.run(Configure, base, Configured); e.Reason != "" {
				t.Fatal(e.Reason)
			}
			n.awaitWrite("top")
			n.lapse()
			until(t, "SIGTERM", func() (string, bool) { return "", n.read("order") != "" })
			meanwhile(n)
			terminate := n.do(Terminate, top)
			n.wait("progress", func(e Event) bool { return e.Kind == Progress && e.Number == terminate })
			n.awaitWrite("base")
			n.release()
			n.event(Stopped, "top")
			if e := n.event(Failed, "base"); !e.Proved {
				t.Errorf("%+v", e)
			}
			if got, want := n.read("order"), "term top\nsaved top\nterm base\nsaved base\n"; got != want {
				t.Errorf("got %q, want %q", got, want)
			}
			n.renew(3)
			n.run(Online, base, Onlined)
		})
	}
}

// An application that does not end is killed before the other nodes stop waiting for it.
func TestCleanStopEnds(t *testing.T) {
	t.Parallel()
	const stopTime = 2 * time.Second
	n := newLapsingNode(t, nil)
	n.run(Online, n.saver("app", stopTime), Onlined)
	n.awaitWrite("app")
	end := guard.Now() + int64(lapseBudget+stopTime)
	n.lapse()
	until(t, "it is killed", func() (string, bool) { return "", len(n.inScope("app")) == 0 })
	if late := time.Duration(guard.Now() - end); late > 0 {
		t.Errorf("it ran %v too long", late)
	}
	if e := n.event(Failed, "app"); !e.Proved || n.read("order") != "term app\n" {
		t.Errorf("%+v after %q", e, n.read("order"))
	}
}

// The guardian of a dead clusd reports that all is stopped only after the clean stop.
func TestCleanStopWhenClusdDies(t *testing.T) {
	t.Setenv(leaseEnv, "1m")
	dir := shortDir(t)
	p := newProc(t, dir, nil)
	n := lapsingNode{&node{t: t, dir: dir}}
	p.send(toClusd{Do: &Command{Number: 1, Kind: Online, Resource: n.saver("app", time.Minute)}})
	n.awaitWrite("app")
	p.signal(unix.SIGKILL)
	p.wait()
	p.report("server-dead")
	until(t, "SIGTERM", func() (string, bool) { return "", n.read("order") != "" })
	if n.read("stopped") != "" {
		t.Error("the guardian has reported while the application runs")
	}
	n.release()
	p.report("stopped")
	if got := n.read("order"); !strings.Contains(got, "saved app") {
		t.Errorf("got %q", got)
	}
}
