//go:build system || long

package twin

import (
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"clusd/conformance/nodes"
	"clusd/internal/api/health"
	"clusd/internal/testkit/need"
)

func TestMain(m *testing.M) { os.Exit(nodes.Main(m)) }

// round is a cluster of three nodes and the twin, with all workloads.
type round struct {
	*nodes.Machines
	t       *testing.T
	cluster []*nodes.Machine
	twin    *nodes.Machine
	watcher *watcher

	stopDatabase func()
	done         []string        // the chores so far
	failed       map[string]bool // the workloads that are no longer judged
}

// playRound does chores on new machines. After a workload has failed, it goes on with the others.
func playRound(t *testing.T, sequence string) {
	t.Helper()
	steps, err := parse(sequence)
	if err != nil {
		t.Fatal(err)
	}
	t.Logf("SEQUENCE='%s'", sequence)
	r := start(t)
	for _, s := range steps {
		r.done = append(r.done, s.String())
		r.watcher.begin()
		s.do(r, s.workload)
		// The twin is the yardstick, so an administrator starts what it has given up. The cluster
		// gets no such help.
		r.run("systemctl reset-failed; systemctl start script container "+units, r.twin)
		r.watcher.each(func(_ string, e *episode) { e.done = r.watcher.elapsed() })
		r.await((*episode).calm)
		t.Logf("%s: %s", s, r.summary())
	}
	if !t.Failed() {
		r.must(nodes.Poll(t.Context(), nodes.Patience, r.checkStatus))
	}
}

func start(t *testing.T) *round {
	t.Helper()
	need.Programs(t, "nginx", "mariadbd", "podman", "dockerd", "docker-compose", "logrotate", "busybox", "redis-server", "dpkg-repack")
	need.Files(t, "../../.cache/debs/postfix.deb")
	began := time.Now()
	ms := nodes.StartNamedMachines(t, "node1", "node2", "node3", "twin")
	r := &round{Machines: ms, t: t, cluster: ms.Hosts[:3], twin: ms.Hosts[3], failed: map[string]bool{}}
	r.startDatabase()
	t.Cleanup(func() { r.stopDatabase() })
	install, err := filepath.Abs("testdata/install")
	r.must(err)
	r.must(onEach(ms.Hosts, func(m *nodes.Machine) error {
		_, err := m.Run(install + " " + strings.TrimRight(m.Name, "123"))
		return err
	}))
	if out, err := ms.Command("clusctl", "cluster", "create", "TESTS", "--node", "node1,node2,node3").CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	first := r.cluster[0]
	first.Await(t, "clusctl status", `all is well\s+survives the loss of any one node`)
	first.WriteFile(t, "/root/groups.yaml", manifest())
	first.Must(t, "clusctl apply -f groups.yaml --yes --wait")
	r.watcher = watch(t, ms.Network, r.cluster, r.twin)
	r.await((*episode).calm)
	t.Logf("set up in %v", time.Since(began).Round(time.Second))
	return r
}

// startDatabase accepts the connections by which testdata/serve checks its database.
func (r *round) startDatabase() {
	var listener net.Listener
	r.must(r.Network.Do(func() (err error) {
		listener, err = net.Listen("tcp", netip.AddrPortFrom(nodes.ClientAddress(0), 5432).String())
		return err
	}))
	var wg sync.WaitGroup
	wg.Go(func() {
		for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
			conn.Close()
		}
	})
	r.stopDatabase = func() {
		listener.Close()
		wg.Wait()
	}
}

// await judges the workloads until a condition holds for all that have not failed. The judge bounds
// that wait.
func (r *round) await(condition func(*episode) bool) {
	r.t.Helper()
	const statusInterval = 5 * time.Second
	for asked := time.Now(); ; time.Sleep(sampleInterval) {
		var verdicts []error
		pending, silent := false, false
		r.watcher.each(func(name string, e *episode) {
			if r.failed[name] {
				return
			}
			if err := e.judge(); err != nil {
				r.failed[name] = true
				verdicts = append(verdicts, fmt.Errorf("%s: %w", name, err))
			}
			pending = pending || !condition(e)
			silent = silent || !e.last().answers
		})
		if verdicts != nil {
			r.fail(errors.Join(verdicts...))
		}
		if !pending {
			return
		}
		if silent && time.Since(asked) > statusInterval {
			r.noteWaits()
			asked = time.Now()
		}
	}
}

// findings returns those of status.
func (r *round) findings() ([]health.Problem, error) {
	var report struct{ Findings []health.Problem }
	err := json.Unmarshal([]byte(r.clusctl("status -o json 2>/dev/null")), &report)
	return report.Findings, err
}

// checkStatus fails if status has a problem, other than the restart policy that is there on purpose.
func (r *round) checkStatus() error {
	findings, err := r.findings()
	for _, p := range findings {
		intended := p.Kind == health.InDanger && p.Object.Name == "restarting"
		if p.Severity != health.Note && !intended {
			return fmt.Errorf("status has a problem: %s", p.Text)
		}
	}
	return err
}

// noteWaits records the workloads for which status names a wait that protects data.
func (r *round) noteWaits() {
	findings, _ := r.findings() // without a report there is no excuse
	var waiting []string
	for _, p := range findings {
		for _, finding := range append(p.Explains, health.Effect{Kind: p.Kind, Object: p.Object}) {
			if finding.Kind == health.MayRunElsewhere || finding.Kind == health.CannotStop {
				waiting = append(waiting, finding.Object.Name)
			}
		}
	}
	r.watcher.each(func(name string, e *episode) {
		if slices.Contains(waiting, name) {
			e.waits = append(e.waits, r.watcher.elapsed())
		}
	})
}

// clusctl returns the output of clusctl on the first node that is on, whatever its exit status.
func (r *round) clusctl(arguments string) string {
	i := slices.IndexFunc(r.cluster, (*nodes.Machine).Running)
	if i < 0 {
		return "all nodes are off"
	}
	out, _ := r.cluster[i].Run("timeout 15 clusctl " + arguments)
	return out
}

// fail reports a failure with the means to repeat it.
func (r *round) fail(err error) {
	r.t.Helper()
	r.t.Errorf("%v\nin %s, after SEQUENCE='%s'\n%s", err, r.t.Name(), strings.Join(r.done, "; "), r.clusctl("status"))
}

// summary returns how long the chore took, and how long each cluster's service and twin were silent.
func (r *round) summary() string {
	var took time.Duration
	var text string
	r.watcher.each(func(name string, e *episode) {
		var silent, twinSilent, twice time.Duration
		for i, s := range e.samples[1:] {
			step := s.at - e.samples[i].at
			if !s.answers {
				silent += step
			}
			if !s.twinAnswers {
				twinSilent += step
			}
			if len(s.working[serverPart]) > 1 {
				twice += step
			}
		}
		if silent+twinSilent > 0 {
			text += fmt.Sprintf("; %s silent %.0fs (twin %.0fs)", name, silent.Seconds(), twinSilent.Seconds())
		}
		if twice > 0 {
			text += fmt.Sprintf("; %s twice %.0fs", name, twice.Seconds())
		}
		took = e.last().at
	})
	return fmt.Sprint("took ", took.Round(time.Second), text)
}

// run runs a script on some machines at once. It must succeed on the nodes as it does on the twin.
func (r *round) run(script string, machines ...*nodes.Machine) {
	r.t.Helper()
	err := onEach(machines, func(m *nodes.Machine) error {
		if out, err := m.Command("timeout", "200", "bash", "-ec", script).CombinedOutput(); err != nil {
			return fmt.Errorf("%s$ %s: %w\n%s", m.Name, script, err, out)
		}
		return nil
	})
	if err != nil {
		r.fail(err)
	}
}

func onEach(machines []*nodes.Machine, fn func(*nodes.Machine) error) error {
	errs := make([]error, len(machines))
	var wg sync.WaitGroup
	for i, m := range machines {
		wg.Go(func() { errs[i] = fn(m) })
	}
	wg.Wait()
	return errors.Join(errs...)
}

func (r *round) must(err error) {
	r.t.Helper()
	if err != nil {
		r.fail(err)
		r.t.FailNow()
	}
}
