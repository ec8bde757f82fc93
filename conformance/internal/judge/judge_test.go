package judge

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"clusd/internal/api/health"
	"clusd/internal/testkit/sequence"
)

// scripted is a cluster whose group g1 runs on node 1, and stops answering after a second.
type scripted struct {
	outage   time.Duration
	restarts bool
	problem  health.Object
}

func (scripted) Find(sequence.Target) int { return 1 }
func (scripted) Do(sequence.Action) error { return nil }
func (scripted) Number(name string) int   { return int(name[0] - '0') }

func (c scripted) Problems(context.Context) map[string][]health.Problem {
	return map[string][]health.Problem{"1": {{Object: c.problem}}}
}

func (c scripted) client(ctx context.Context, answered func(Answer)) {
	for failure := time.Now().Add(time.Second); sleep(ctx, 100*time.Millisecond); {
		if since := time.Since(failure); since < 0 || since > c.outage {
			answered(Answer{fmt.Sprint(c.restarts && since > 0), 1})
		}
	}
}

// expect runs a sequence, and fails the test unless the verdict contains want. An empty want stands
// for no error. It returns the judge's summary.
func (c scripted) expect(t *testing.T, line, want string) (summary string) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		s, err := sequence.Parse("nodes=3 timing=standard networks=1 " + line + "; wait 2s")
		j, failed := Start(t.Context(), s.Shape, c, []Service{{Group: "g1", Number: 1, Suspendable: true, Client: c.client}})
		if err = errors.Join(err, failed); err != nil {
			t.Fatal(err)
		}
		err = errors.Join(sequence.Run(s, j.Observe(c), func(string, ...any) {}), j.AwaitServed(t.Context(), LastingOutage, nil), j.End())
		if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%s with %+v: got the error %v, want %q", s, c, err, want)
		}
		summary = j.String()
	})
	return summary
}

func TestRestarts(t *testing.T) {
	for line, want := range map[string]string{
		": cut 1; wait 2.5s; heal":                           "more than 2.5 s",
		": cut 1; wait 3.5s; heal":                           "",
		": cut 1; wait 2s; heal; wait 1s; pause 1":           "",
		": cut 1; wait 2s; heal; wait 3s; pause 1":           "more than 2.0 s",
		": block-connections all; dead-port n1 all":          "more than 2.0 s",
		": mtu-hole n1 all; wait 20s":                        "more than 0.0 s",
		": stall-disk all; cut 2":                            "",
		": wait 20s; kill 1":                                 "more than 0.0 s",
		": kill 1":                                           "",
		": kill 2":                                           "only node 2 had faults",
		": kill 2,3":                                         "",
		"nodes=2: kill 2":                                    "",
		": fail g1":                                          "",
		": fail g2":                                          "needless restart",
		": move g1 2":                                        "",
		": unplug n1 all; wait 15s":                          "only suspend",
		": unplug n1 all; wait 5s; repair-port n1 2,3":       "",
		"networks=2: unplug n2 1; wait 9s":                   "needless restart",
		"networks=2: unplug n1 1; repair-port n2 1; wait 9s": "",
	} {
		scripted{outage: 8 * time.Second, restarts: true}.expect(t, line, want)
	}
}

func TestOutages(t *testing.T) {
	group, network := health.Object{Class: health.ClassGroup, Name: "g1"}, health.Object{Class: health.ClassNetwork}
	node := health.Object{Class: health.ClassNode, Name: "2"}
	for _, c := range []struct {
		steps   string
		seconds int
		problem health.Object
		want    string
	}{
		{"kill 1", 14, node, ""},
		{"kill 1", 17, node, "silent outage"},
		{"kill 2", 17, node, ""},
		{"kill 1", 17, network, "silent outage"},
		{"unplug n1 1", 17, network, ""},
		{"offline g1; wait 20s", 20, node, ""},
		{"offline g2; wait 20s", 20, node, "silent outage"},
		{"kill 1; wait 2s; await-served", 40, group, "await-served: lasting outage"},
		{"kill 1", 60, group, ""},
		{"kill 1", 63, group, "lasting outage"},
	} {
		scripted{outage: time.Duration(c.seconds) * time.Second, problem: c.problem}.expect(t, ": "+c.steps, c.want)
	}
}

func TestTimeAfterReturn(t *testing.T) {
	got := scripted{outage: 8500 * time.Millisecond}.expect(t, ": unplug n1 all; wait 3s", "")
	if strings.Count(got, "served") != 1 || !strings.Contains(got, "served 4.") {
		t.Errorf("got %q, want one return after 4.5 s", got)
	}
}
