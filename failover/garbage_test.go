package failover

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"clusd/internal/api/migration"
)

// TestGarbage gives Step arbitrary events, and invalid configurations that a registry can hold.
// Step must not panic, and must leave no work undone.
func TestGarbage(t *testing.T) {
	t.Parallel()
	for seed := range uint64(200) {
		r := rand.New(rand.NewPCG(seed, 9))
		s := &State{}
		check := newChecker()
		for i := range 60 {
			e := garbageEvent(r, s, i)
			e.At = s.Now + time.Duration(r.IntN(100_000))*time.Millisecond
			Step(s, Event{Kind: EventTick, At: e.At}) // the tick that Next requests
			Step(s, e)
			if err := check.deep(snapshot{records: encodeRecords(s)}, e, s); err != nil {
				t.Fatalf("seed %d, event %d (%+v): %v", seed, i, e, err)
			}
			s.Next()
			for g := range s.Config.Groups {
				whyText(s, g)
			}
		}
		if f := WhatIf(s, nil, Event{Kind: EventNodeDown, Node: 1, Incarnation: 1 << 40}); len(f.words(s)) == 0 {
			t.Fatalf("seed %d: nothing is predicted", seed)
		}
	}
}

func garbageName(r *rand.Rand, kind string) string { return fmt.Sprintf("%s%d", kind, r.IntN(5)) }

func garbageEvent(r *rand.Rand, s *State, i int) Event {
	e := Event{
		Kind: pick(r, EventConfig, EventRequest, EventRequest, EventResult, EventHealth, EventNodeUp, EventNodeUp, EventNodeDown, EventLease,
			EventTick, EventStray, EventAbsent, EventChecked, EventResumed, EventKind("nonsense")),
		Node: uint32(r.IntN(5)), Incarnation: uint64(i), Resource: garbageName(r, "r"), Number: uint64(r.IntN(100)), OK: r.IntN(2) == 0,
		Outcome: pick(r, OutcomeOnline, OutcomeFailed, OutcomeStopped, OutcomeNotStopped, OutcomeProgress, OutcomeEmbedded),
	}
	if l := s.Live.Resources[e.Resource]; l != nil && l.Op != nil && r.IntN(2) == 0 {
		e.Kind, e.Number, e.Node, e.Incarnation = EventResult, l.Op.Number, l.Op.Place.Node, l.Op.Place.Incarnation
	}
	if l := s.Live.Resources[e.Resource]; l != nil && l.At != nil && r.IntN(2) == 0 {
		garbageMigration(r, l, &e)
	}
	switch e.Kind { //nolint:exhaustive // only the cases under test
	case EventConfig:
		e.Config = garbageConfig(r)
	case EventRequest:
		e.Request = &Request{
			ID: fmt.Sprint(i), Object: pick(r, garbageName(r, "r"), garbageName(r, "G")), Node: uint32(r.IntN(5)), Flags: uint32(r.IntN(64)),
			Value: uint32(r.IntN(4)), Drain: r.IntN(2) == 0, Target: uint32(r.IntN(5)), Forget: r.IntN(2) == 0,
			Kind: pick(r, (&State{}).requests()...).kind, Migration: pick(r, migration.Best, migration.Best, migration.Quick, migration.Live, "nonsense"),
		}
	case EventNodeDown:
		e.Incarnation = uint64(r.IntN(i + 1))
	case EventStray, EventAbsent, EventChecked, EventResumed:
		e.Incarnation = incarnationOf(s.Live.Nodes[e.Node])
	case EventResult, EventHealth, EventNodeUp, EventLease, EventTick:
	}
	return e
}

// garbageMigration turns an event into one about the memory of a resource that may run.
func garbageMigration(r *rand.Rand, l *ResourceLive, e *Event) {
	switch {
	case l.Offer == nil:
		e.Kind, e.Node, e.Incarnation, e.Number = EventOffer, l.At.Node, l.At.Incarnation, l.Run
		e.Offer = &migration.Offer{Live: e.OK, Quick: true}
	case l.Ticket != nil && l.Op == nil:
		e.Kind, e.Node, e.Incarnation, e.Ticket = EventAdmission, l.Ticket.To.Node, l.Ticket.To.Incarnation, l.Ticket.ID
	default:
		e.Outcome, e.Sent, e.Retry = pick(r, OutcomeKept, OutcomeStopped, OutcomeOnline, OutcomeFailed), e.OK, RetryUnspent
	}
}

func garbageConfig(r *rand.Rand) *Config {
	c := &Config{
		Cluster: DefaultCluster(), Nodes: map[uint32]*NodeConfig{}, Groups: map[string]*GroupConfig{},
		Resources: map[string]*ResourceConfig{}, Sets: map[string]*SetConfig{}, Rules: map[string]*RuleConfig{},
	}
	number := func() uint32 { return pick[uint32](r, 0, 1, 2, 1000, Infinite-1, Infinite) }
	c.Cluster.QuarantineThreshold, c.Cluster.QuarantineDuration = number(), number()
	c.Cluster.GroupDependencyTimeout, c.Cluster.GroupWaitDelay, c.Cluster.ShutdownTimeout = number(), number(), number()
	c.Cluster.QuorumResource, c.Cluster.EnforcedAntiAffinity = garbageName(r, "r"), r.IntN(2) == 0
	c.Cluster.Strays = r.IntN(2) == 0
	c.Cluster.RuleMoves = c.Cluster.Strays
	c.Cluster.Migrations, c.Cluster.MaxMigrations = r.IntN(4) != 0, number()
	for range r.IntN(5) {
		c.Nodes[uint32(r.IntN(5))] = &NodeConfig{Paused: r.IntN(4) == 0}
	}
	for range r.IntN(5) {
		g := DefaultGroup()
		g.PreferredOwners = []uint32{uint32(r.IntN(7)), uint32(r.IntN(7))}
		g.FailoverThreshold, g.FailoverPeriod, g.Priority, g.StartDelay, g.ColdStart = number(), number(), number(), number(), number()
		g.FailbackWindowStart, g.FailbackWindowEnd, g.DefaultOwner = number(), number(), number()
		g.AutoFailback, g.AntiAffinity = r.IntN(2) == 0, []string{"x"}
		g.DependsOn, g.DependsOnSet = []string{garbageName(r, "G")}, garbageName(r, "S")
		c.Groups[garbageName(r, "G")] = &g
	}
	for range r.IntN(6) {
		d := DefaultResource()
		d.Group, d.Online = garbageName(r, "G"), r.IntN(2) == 0
		d.Guest, d.Saves = r.IntN(2) == 0, r.IntN(2) == 0
		for range r.IntN(3) {
			d.Providers = append(d.Providers, []string{garbageName(r, "r"), garbageName(r, "r")}[:r.IntN(3)])
		}
		d.RestartAction, d.RestartThreshold, d.RestartDelay, d.PendingTimeout = number(), number(), number(), number()
		d.RestartPeriod, d.RetryPeriodOnFailure, d.EmbeddedFailureAction = number(), number(), number()
		c.Resources[garbageName(r, "r")] = &d
	}
	for range r.IntN(3) {
		c.Sets[garbageName(r, "S")] = &SetConfig{
			Groups: []string{garbageName(r, "G")}, DependsOn: []string{garbageName(r, "S")}, Global: r.IntN(2) == 0, StartupSetting: number(),
			StartupCount: number(), StartupDelay: number(),
		}
		c.Rules[garbageName(r, "R")] = &RuleConfig{Type: number(), Groups: []string{garbageName(r, "G"), garbageName(r, "G")}, Enabled: true}
	}
	return c
}
