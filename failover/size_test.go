package failover

import (
	"encoding/json"
	"fmt"
	"testing"
	"time"
)

// TestSizeOfSteps checks that each step fits into one database command (4 MiB) when 10,000
// resources start and lose their node.
func TestSizeOfSteps(t *testing.T) {
	t.Parallel()
	const nodes, groups, each, limit = 64, 1000, 10, 3 << 20
	c := Config{Cluster: DefaultCluster(), Nodes: map[uint32]*NodeConfig{}, Groups: map[string]*GroupConfig{}, Resources: map[string]*ResourceConfig{}}
	for n := range uint32(nodes) {
		c.Nodes[n+1] = &NodeConfig{Name: fmt.Sprintf("clusternode-%02d", n)}
	}
	for i := range groups {
		g := DefaultGroup()
		g.PreferredOwners = []uint32{1}
		id := fmt.Sprintf("11111111-2222-3333-4444-%012d", i)
		g.Name = fmt.Sprintf("A service of ours, the %d. of many", i)
		c.Groups[id] = &g
		for j := range each {
			r := DefaultResource()
			r.Group, r.Online = id, true
			c.Resources[fmt.Sprintf("%04d%04d-2222-3333-4444-555555555555", i, j)] = &r
		}
	}
	s := &State{}
	steps, largest, started := 0, 0, 0
	step := func(e Event) {
		e.At = s.Now + time.Microsecond
		size := 0
		add := func(v any) {
			b, err := json.Marshal(v)
			if err != nil {
				t.Fatal(err)
			}
			size += len(b) + 64 // with its name
		}
		for _, a := range Step(s, e) {
			if a.Kind == ActionOnline {
				started++
			}
			add(a)
		}
		for id := range s.Changed.Groups {
			add(s.Live.Groups[id])
		}
		for id := range s.Changed.Resources {
			r := *s.Live.Resources[id]
			r.Why = nil // the engine drops past decisions from large steps
			add(r)
		}
		steps++
		largest = max(largest, size)
	}
	settle := func() {
		for s.Live.Cluster.Unfinished {
			step(Event{Kind: EventTick})
		}
	}
	step(Event{Kind: EventConfig, Config: &c})
	for n := range uint32(nodes) {
		step(Event{Kind: EventNodeUp, Node: n + 1, Incarnation: 1})
		settle()
	}
	if started != groups*each {
		t.Errorf("%d of %d have started", started, groups*each)
	}
	step(Event{Kind: EventNodeDown, Node: 1, Incarnation: 1})
	// An unrelated event does not end the deferred work.
	step(Event{Kind: EventResult, Node: 2, Incarnation: 1, Resource: "late"})
	settle()
	if started != 2*groups*each {
		t.Errorf("%d of %d have started elsewhere", started-groups*each, groups*each)
	}
	t.Logf("%d steps, the largest of %d KiB", steps, largest>>10)
	if largest > limit {
		t.Errorf("a step changes %d bytes", largest)
	}
}

// TestSizeOfFailures checks that a record stays below 512 KiB under unlimited restarts and
// failovers.
func TestSizeOfFailures(t *testing.T) {
	t.Parallel()
	const failures, limit = 3000, 32 << 10
	c := Config{
		Cluster: DefaultCluster(), Nodes: map[uint32]*NodeConfig{1: {Name: "n1"}, 2: {Name: "n2"}},
		Groups: map[string]*GroupConfig{}, Resources: map[string]*ResourceConfig{},
	}
	for id, restarts := range map[string]uint32{"restarts": Infinite, "moves": 0} {
		g, r := DefaultGroup(), DefaultResource()
		g.FailoverThreshold, g.FailoverPeriod = Infinite-1, 1193
		r.Group, r.Online, r.RestartThreshold, r.RestartPeriod = id, true, restarts, Infinite
		c.Groups[id], c.Resources[id] = &g, &r
	}
	s := &State{}
	Step(s, Event{Kind: EventConfig, Config: &c})
	for n := range uint32(2) {
		Step(s, Event{Kind: EventNodeUp, Node: n + 1, Incarnation: 1})
	}
	settle := func() {
		for e, ok := goodResult(s); ok; e, ok = goodResult(s) {
			e.At = s.Now + time.Millisecond
			Step(s, e)
		}
	}
	settle()
	for i := range failures {
		for _, id := range sortedKeys(s.Live.Resources) {
			l := s.Live.Resources[id]
			if l.State != ResourceOnline {
				t.Fatalf("%s: %s after %d failures", id, resourceStateName(l.State), i)
			}
			Step(s, Event{
				Kind: EventHealth, At: s.Now + time.Second, Node: l.At.Node, Incarnation: l.At.Incarnation, Resource: id, Number: l.Run, Outcome: OutcomeFailed,
			})
		}
		settle()
		Step(s, Event{Kind: EventTick, At: s.Now + time.Second})
		settle()
	}
	for name, record := range encodeRecords(s) {
		if len(record) > limit {
			t.Errorf("record %s has %d bytes", name, len(record))
		}
	}
}

// TestSizeOfTries checks that failed RetryPeriodOnFailure retries, which may go on for months, do
// not grow the record.
func TestSizeOfTries(t *testing.T) {
	g, r := DefaultGroup(), DefaultResource()
	r.Group, r.Online, r.RestartPeriod, r.RepeatRetry = "g", true, Infinite, true
	s := &State{}
	Step(s, Event{Kind: EventConfig, Config: &Config{
		Cluster: DefaultCluster(), Nodes: map[uint32]*NodeConfig{1: {Name: "n1"}}, Groups: map[string]*GroupConfig{"g": &g}, Resources: map[string]*ResourceConfig{"r": &r},
	}})
	Step(s, Event{Kind: EventNodeUp, Node: 1, Incarnation: 1})
	for i := range 100 {
		op := s.Live.Resources["r"].Op
		if op == nil || op.Kind != ActionOnline {
			t.Fatalf("after %d failures it is not tried again", i)
		}
		Step(s, Event{Kind: EventResult, At: s.Now + time.Second, Node: 1, Incarnation: 1, Resource: "r", Number: op.Number, Outcome: OutcomeFailed, Code: 5})
		stop, _ := goodResult(s)
		stop.At = s.Now + time.Millisecond
		Step(s, stop)
		at, _ := s.Next()
		Step(s, Event{Kind: EventTick, At: at})
	}
	if n := len(s.Live.Resources["r"].Restarts); n != 1 {
		t.Errorf("%d restarts are remembered", n)
	}
}
