package lease_test

import (
	"errors"
	"fmt"
	"maps"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"
	"pgregory.net/rapid"

	"clusd/clusdb/lease"
)

// script drives one Leader and the State that its proposals change. Lines, times in ms:
//
//	T lead TERM                        a leader of TERM is elected and commits the first entry of its term
//	T lead TERM unready                ... but that entry is not applied yet
//	T renew NODE INC SEQ APPLIED       T ack NODE INC APPLIED       T join NODE BOOT
//	T renew NODE INC SEQ APPLIED TERM  ... which is dormant for the leader of TERM
//	T single                           from now on a single vote decides
//	T stopped NODE INC [dead]          T left NODE INC              T tick
//	T confirm [ROUND]                  the last round, or ROUND, is confirmed
//	T commit [N]                       what was proposed is committed, and N other entries; then all is applied
//	T lag N                            N entries are committed, but not applied here
//	T set D                            the constants of D ms are committed
//	T state                            print the state
//	T ending                           print the nodes whose run lease is Ending
type script struct {
	leader   *lease.Leader
	state    *lease.State
	index    uint64
	unseen   uint64 // committed but not applied
	term     uint64
	round    uint64
	single   bool
	proposed []lease.Command
}

func TestScripts(t *testing.T) {
	datadriven.Walk(t, "testdata/scripts", func(t *testing.T, path string) {
		t.Helper()
		s := &script{}
		datadriven.RunTest(t, path, func(t *testing.T, d *datadriven.TestData) string {
			t.Helper()
			var b strings.Builder
			switch d.Cmd {
			case "members":
				s = &script{state: &lease.State{Constants: constants(time.Second, 10_000)}}
				for i := range d.CmdArgs {
					s.apply(lease.Command{Kind: lease.CommandRole, Node: lease.NodeID(i + 1), Role: lease.Member}, 0, &b)
				}
			case "steps":
				for line := range strings.SplitSeq(d.Input, "\n") {
					fmt.Fprintf(&b, "%s\n", line)
					s.line(line, &b)
				}
			default:
				d.Fatalf(t, "unknown command %s", d.Cmd)
			}
			return b.String()
		})
	})
}

func (s *script) apply(c lease.Command, term uint64, b *strings.Builder) {
	s.index++
	next, err := s.state.Apply(s.index, term, c)
	if err != nil {
		fmt.Fprintf(b, "    [%d] %v\n", s.index, err)
	}
	s.state = next
}

func (s *script) line(line string, b *strings.Builder) {
	f := strings.Fields(line)
	n := make([]uint64, len(f))
	for i := range f {
		n[i], _ = strconv.ParseUint(f[i], 10, 64) // non-numbers become 0
	}
	n = append(n, 0, 0, 0, 0)
	now := lease.Instant(int64(n[0]) * ms)
	node, inc := lease.NodeID(n[2]), lease.Incarnation(n[3])
	switch f[1] {
	case "lead":
		s.term, s.round = n[2], 0
		s.leader = lease.NewLeader(s.term, now)
		s.index++
		applied := s.term
		if f[len(f)-1] == "unready" {
			applied--
		}
		s.step(now, lease.Progress{Committed: s.index, Applied: s.index, AppliedTerm: applied, State: s.state, Single: s.single}, b)
	case "renew":
		s.step(now, lease.Renewal{Node: node, Incarnation: inc, Seq: n[4], Applied: n[5], Dormant: n[6]}, b)
	case "single":
		s.single = true
	case "ack":
		s.step(now, lease.Ack{Node: node, Incarnation: inc, Applied: n[4]}, b)
	case "join":
		s.step(now, lease.Join{Node: node, Boot: n[3]}, b)
	case "stopped":
		s.step(now, lease.Stopped{Node: node, Incarnation: inc, ServerDead: f[len(f)-1] == "dead"}, b)
	case "serverdead":
		s.step(now, lease.ServerDead{Node: node, Incarnation: inc}, b)
	case "left":
		s.step(now, lease.Left{Node: node, Incarnation: inc}, b)
	case "tick":
		s.step(now, lease.Tick{}, b)
	case "confirm":
		round := s.round
		if n[2] != 0 {
			round = n[2]
		}
		s.step(now, lease.Confirmed{Term: s.term, Round: round}, b)
	case "set":
		s.proposed = append(s.proposed, lease.Command{Kind: lease.CommandSetConstants, Constants: constants(time.Duration(n[2])*time.Millisecond, 10_000)})
		fallthrough
	case "commit":
		cmds := s.proposed
		s.proposed = nil
		for _, c := range cmds {
			s.apply(c, s.term, b)
		}
		if f[1] == "commit" {
			s.index += n[2] + s.unseen
			s.unseen = 0
		}
		s.step(now, lease.Progress{Committed: s.index, Applied: s.index, AppliedTerm: s.term, State: s.state, Single: s.single}, b)
	case "lag":
		s.unseen += n[2]
		s.step(now, lease.Progress{Committed: s.index + s.unseen, Applied: s.index, AppliedTerm: s.term, State: s.state, Single: s.single}, b)
	case "ending":
		for i := range lease.NodeID(len(s.state.Nodes)) {
			if s.leader.Ending(now, i+1, s.state.Nodes[i+1].Incarnation) {
				fmt.Fprintf(b, "    node %d\n", i+1)
			}
		}
	case "state":
		for i := range lease.NodeID(len(s.state.Nodes)) {
			m := s.state.Nodes[i+1]
			fmt.Fprintf(b, "    node %d: up %v (%v), incarnation %d, boot %d, serving since %d\n", i+1, m.Up, m.Reason, m.Incarnation, m.Boot, m.Since)
		}
		fmt.Fprintf(b, "    D %v, former %v\n", s.state.Constants.Length, s.state.OldLength)
	}
}

var kinds = map[lease.Kind]string{
	lease.CommandUp: "Up", lease.CommandDown: "Down", lease.CommandEnter: "Enter", lease.CommandLeave: "Leave", lease.CommandForget: "Forget",
	lease.CommandRole: "Role", lease.CommandRemove: "Remove", lease.CommandSetConstants: "Set",
}

func (s *script) step(now lease.Instant, in lease.Input, b *strings.Builder) {
	for _, o := range s.leader.Step(now, in) {
		switch o := o.(type) {
		case lease.StartRound:
			s.round = o.Round
			fmt.Fprintf(b, "    round %d\n", o.Round)
		case lease.Grant:
			what := "run"
			if o.Serve {
				what = fmt.Sprintf("run and serve since %d", o.Since)
			}
			if o.Slow {
				what += ", slow"
			}
			fmt.Fprintf(b, "    grant node %d incarnation %d seq %d: %v %s\n", o.Node, o.Incarnation, o.Seq, o.Length, what)
		case lease.Refusal:
			fmt.Fprintf(b, "    refuse node %d incarnation %d\n", o.Node, o.Incarnation)
		case lease.Propose:
			s.proposed = append(s.proposed, o.Command)
			c := o.Command
			fmt.Fprintf(b, "    propose %s node %d", kinds[c.Kind], c.Node)
			if c.Kind == lease.CommandDown {
				fmt.Fprintf(b, ": %v", c.Reason)
			}
			b.WriteString("\n")
		case lease.Stable:
			fmt.Fprintf(b, "    stable %d\n", o.Index)
		}
	}
}

func TestConstants(t *testing.T) {
	for _, c := range []struct {
		delay     time.Duration
		threshold int
		want      string // {R D T E Lag} or the inequality
	}{
		{250 * time.Millisecond, 4, "R 250ms D 1s E 200ms T_stop 250ms Lag 500ms"},
		{250 * time.Millisecond, 8, "R 250ms D 2s E 500ms T_stop 500ms Lag 1s"},
		{time.Second, 10, "R 1s D 10s E 500ms T_stop 2.5s Lag 5s"},
		{250 * time.Millisecond, 3, "R 187.5ms D 750ms E 137.5ms T_stop 187.5ms Lag 375ms"},
		{100 * time.Millisecond, 3, "lease constants refused: a vote can reach the disk: 100 ms <= E, but 100ms > 25ms"},
		{0, 4, "lease constants refused: times are positive: 1 ns <= R, but 1ns > 0s"},
		{-time.Second, 4, "lease constants refused: times are positive: 1 ns <= R, but 1ns > -1s"},
	} {
		k, err := lease.Derive(c.delay, c.threshold)
		got := fmt.Sprintf("R %v D %v E %v T_stop %v Lag %v", k.Renew, k.Length, k.Election, k.Stop, k.Lag)
		if err != nil {
			got = err.Error()
		}
		if got != c.want || err != nil && !errors.Is(err, lease.ErrConstants) {
			t.Errorf("%v x %d: got %s, want %s", c.delay, c.threshold, got, c.want)
		}
	}
}

func TestConstantsRefused(t *testing.T) {
	good, err := lease.Derive(250*time.Millisecond, 4)
	if err != nil {
		t.Fatal(err)
	}
	for want, change := range map[string]func(*lease.Constants){
		"1 ns <= R":                                       func(c *lease.Constants) { c.Renew = 0 },
		"1 ns <= T_stop":                                  func(c *lease.Constants) { c.Stop = 0 },
		"1 ns <= V":                                       func(c *lease.Constants) { c.Handover = -1 },
		"rho <= 10 %":                                     func(c *lease.Constants) { c.Drift = 100_001 },
		"100 ms <= E, but 100ms > 99ms":                   func(c *lease.Constants) { c.Election = 99 * time.Millisecond },
		"2R + V + T_stop <= D, but 1.11s > 1s":            func(c *lease.Constants) { c.Renew = 380 * time.Millisecond },
		"2E + R + V + T_stop <= D, but 1.6s > 1s":         func(c *lease.Constants) { c.Election = 500 * time.Millisecond },
		"R <= Lag, but 250ms > 200ms":                     func(c *lease.Constants) { c.Lag = 200 * time.Millisecond },
		"Lag <= D, but 2s > 1s":                           func(c *lease.Constants) { c.Lag = 2 * time.Second },
		"2R + V + T_stop <= D, but 850ms > 800ms":         func(c *lease.Constants) { c.Length = 800 * time.Millisecond },
		"2E + R + V + T_stop <= D, but 1.001s > 1s":       func(c *lease.Constants) { c.Handover += time.Millisecond },
		"2E + R + V + T_stop <= D, but 1.000000001s > 1s": func(c *lease.Constants) { c.Stop++ },
	} {
		c := good
		change(&c)
		if err := c.Check(); !errors.Is(err, lease.ErrConstants) || !strings.Contains(err.Error(), want) {
			t.Errorf("want %q, got %v", want, err)
		}
	}
}

// A successor rejects a grant for the previous process's renewal, even after it has sent as many
// renewals itself.
func TestSuccessor(t *testing.T) {
	old := lease.NewHolder(3, 7)
	r, _ := old.Renew(0, 1, false)
	h := lease.Successor(3, 7, 1, 0)
	next, _ := h.Renew(lease.Instant(time.Hour), 1, false)
	if next.Seq <= r.Seq {
		t.Errorf("renewal %d follows %d", next.Seq, r.Seq)
	}
	if l := h.Grant(lease.Grant{Node: 3, Incarnation: 7, Seq: r.Seq, Length: time.Second}); l != (lease.Lease{Dormant: true}) {
		t.Errorf("%+v from a grant for another process's renewal", l)
	}
	if l := h.Grant(lease.Grant{Node: 3, Incarnation: 7, Seq: next.Seq, Length: time.Second}); l.RunUntil != lease.Instant(time.Hour+time.Second) {
		t.Errorf("%+v", l)
	}
}

// A dormant node serves again only after a grant for a later renewal, from a leader at least as new
// as the one that it notified.
func TestDormant(t *testing.T) {
	h := lease.NewHolder(3, 7)
	renew := func(dormant bool) lease.Renewal {
		r, _ := h.Renew(1, 5, dormant)
		return r
	}
	grant := func(seq, term uint64) lease.Lease {
		return h.Grant(lease.Grant{Node: 3, Incarnation: 7, Seq: seq, Length: 1000, Serve: true, Since: 9, Term: term, Applied: 20 + term})
	}
	if r := renew(true); r.Dormant != 0 {
		t.Errorf("dormant without a lease: %+v", r)
	}
	first := renew(false)
	if l := grant(first.Seq, 4); !l.MayServe(2, 9) {
		t.Errorf("a node that was never dormant waits for more than its entry: %+v", l)
	}
	late := renew(false)
	if r := renew(true); r.Dormant != 4 || h.Lease().MayServe(2, 100) || !h.Lease().Active(2, 9) {
		t.Errorf("%+v, %+v", r, h.Lease())
	}
	awake := renew(false)
	for _, g := range []struct {
		seq, term uint64
		why       string
	}{{late.Seq, 4, "for an earlier renewal"}, {awake.Seq, 3, "of an earlier leader"}} {
		if l := grant(g.seq, g.term); l.MayServe(2, 100) {
			t.Errorf("a grant %s wakes the node: %+v", g.why, l)
		}
	}
	if l := grant(awake.Seq, 5); !l.MayServe(2, 25) || l.MayServe(2, 24) {
		t.Errorf("it serves without the writes that completed meanwhile: %+v", l)
	}
}

// The most recently sent renewal that was granted determines the lease, in whatever order grants
// arrive. Closing the holder ends the lease.
func TestHolder(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		h := lease.NewHolder(3, 7)
		now, closed := lease.Instant(1), false
		var sent []lease.Instant
		var want lease.Lease
		for range rapid.IntRange(0, 200).Draw(t, "steps") {
			now = now.Add(time.Duration(rapid.IntRange(0, 300).Draw(t, "pass")))
			switch what := rapid.IntRange(0, 19).Draw(t, "what"); {
			case what < 9:
				if r, ok := h.Renew(now, 5, false); ok == closed {
					t.Fatalf("renewal %+v, closed %v", r, closed)
				} else if ok {
					sent = append(sent, now)
				}
			case what < 18:
				g := lease.Grant{
					Node: lease.NodeID(rapid.SampledFrom([]int{3, 3, 3, 4}).Draw(t, "node")), Length: 1000,
					Incarnation: lease.Incarnation(rapid.SampledFrom([]int{7, 7, 7, 6}).Draw(t, "incarnation")),
					Seq:         uint64(rapid.IntRange(0, len(sent)+1).Draw(t, "seq")),
					Serve:       rapid.Bool().Draw(t, "serve"), Since: rapid.Uint64Range(1, 9).Draw(t, "since"),
				}
				if !closed && g.Node == 3 && g.Incarnation == 7 && g.Seq > 0 && g.Seq <= uint64(len(sent)) && len(sent)-int(g.Seq) < 64 {
					end := sent[g.Seq-1].Add(g.Length)
					want.RunUntil = max(want.RunUntil, end)
					if g.Serve {
						want.ServeUntil, want.Since = max(want.ServeUntil, end), max(want.Since, g.Since)
					}
				}
				h.Grant(g)
			case what == 18:
				r := lease.Refusal{Node: 3, Incarnation: lease.Incarnation(rapid.IntRange(5, 8).Draw(t, "refused"))}
				if h.Refused(r) != (!closed && r.Incarnation == 7) {
					t.Fatalf("%+v, closed %v", r, closed)
				}
				if r.Incarnation == 7 {
					closed, want = true, lease.Lease{}
				}
			default:
				if w := h.Leave(); w != (lease.Left{Node: 3, Incarnation: 7}) {
					t.Fatalf("left as %+v", w)
				}
				closed, want = true, lease.Lease{}
			}
			l := h.Lease()
			if l != want || l.MayRun(now) != (now < want.RunUntil) || l.MayServe(now, 4) != (now < want.ServeUntil && want.Since <= 4) {
				t.Fatalf("got %+v, want %+v", l, want)
			}
		}
	})
}

// For any sequence of commands: old states are immutable, a refused command changes nothing, and
// incarnations only increase. No incarnation comes Up while another of the same node is Up or
// serving.
func TestState(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		s := &lease.State{Constants: constants(time.Second, 10_000)}
		for index := uint64(1); index < 40; index++ {
			before, nodes := *s, maps.Clone(s.Nodes)
			id := lease.NodeID(rapid.IntRange(1, 2).Draw(t, "node"))
			n := s.Nodes[id]
			c := lease.Command{
				Kind: lease.Kind(rapid.IntRange(1, 8).Draw(t, "kind")), Term: rapid.Uint64Range(4, 5).Draw(t, "term"), Node: id,
				Incarnation: n.Incarnation - lease.Incarnation(rapid.IntRange(0, 9).Draw(t, "stale")/9), Version: n.Serving,
				Boot: rapid.Uint64Range(1, 9).Draw(t, "boot"), Reason: lease.LeaseOver, Role: lease.Role(rapid.IntRange(0, 2).Draw(t, "role")),
				Constants: constants(time.Duration(rapid.IntRange(1, 3).Draw(t, "D"))*time.Second, 10_000),
			}
			if c.Kind == lease.CommandForget && rapid.Bool().Draw(t, "right version") {
				c.Version = s.Changed
			}
			next, err := s.Apply(index, 5, c)
			if !maps.Equal(nodes, s.Nodes) || s.Constants != before.Constants || err != nil && next != s {
				t.Fatalf("%+v changed the old state (%v)", c, err)
			}
			if err == nil && c.Kind <= lease.CommandForget && c.Term != 5 {
				t.Fatalf("%+v was accepted in term 5", c)
			}
			m, there := next.Nodes[id]
			if there && n.Incarnation != 0 && m.Incarnation < n.Incarnation {
				t.Fatalf("incarnation went from %d to %d", n.Incarnation, m.Incarnation)
			}
			if m.Incarnation != n.Incarnation && there && (n.Up || n.Since != 0 || m.Role != lease.Member || m.Incarnation != lease.Incarnation(index)) {
				t.Fatalf("%+v came Up from %+v", m, n)
			}
			if c.Kind == lease.CommandSetConstants && err == nil && next.OldLength < before.Constants.Length {
				t.Fatalf("the previous D %v was forgotten", before.Constants.Length)
			}
			s = next
		}
	})
}

func TestUnknownCommandStops(t *testing.T) {
	defer func() {
		if r := fmt.Sprint(recover()); !strings.Contains(r, "index 9") {
			t.Fatalf("recovered %v", r)
		}
	}()
	_, _ = (&lease.State{}).Apply(9, 1, lease.Command{Kind: 99})
}

// If a lease is much longer than the renewal interval, a node gets its leases even when rounds take
// longer than that interval.
func TestSlowRounds(t *testing.T) {
	const takes, step = 400, 50 // ms: the duration of a round, and the tick
	c, err := lease.Derive(250*time.Millisecond, 20)
	if err != nil {
		t.Fatal(err)
	}
	s, b := &script{state: &lease.State{Constants: c}}, &strings.Builder{}
	s.apply(lease.Command{Kind: lease.CommandRole, Node: 1, Role: lease.Member}, 0, b)
	s.apply(lease.Command{Kind: lease.CommandUp, Term: 1, Node: 1, Boot: 1}, 1, b)
	inc := s.state.Nodes[1].Incarnation
	s.line("0 lead 1", b)
	until, asked := int64(c.Length/time.Millisecond), map[uint64]int{}
	for now := step; now < 20_000; now += step {
		b.Reset()
		if at, open := asked[s.round]; open && now == at+takes {
			s.line(fmt.Sprint(now, " confirm"), b)
		}
		if now%250 == 0 {
			s.line(fmt.Sprintf("%d renew 1 %d %d %d", now, inc, now, s.index), b) // the sequence number is the send time
		}
		s.line(fmt.Sprint(now, " tick"), b)
		for line := range strings.Lines(b.String()) {
			if _, begun := asked[s.round]; strings.Contains(line, "round ") && !begun {
				asked[s.round] = now
			}
			if _, seq, granted := strings.Cut(line, " seq "); granted {
				sent, _ := strconv.ParseInt(seq[:strings.Index(seq, ":")], 10, 64)
				until = sent + int64(c.Length/time.Millisecond)
			}
		}
		if int64(now) > until {
			t.Fatalf("no lease at %d ms, the last one ended at %d ms", now, until)
		}
	}
}

// A leader whose rounds went unanswered waits one lease from the first answer before it declares a
// node Down.
func TestRegainedQuorum(t *testing.T) {
	c, err := lease.Derive(250*time.Millisecond, 4)
	if err != nil {
		t.Fatal(err)
	}
	s, b := &script{state: &lease.State{Constants: c}}, &strings.Builder{}
	for node := range lease.NodeID(2) {
		s.apply(lease.Command{Kind: lease.CommandRole, Node: node + 1, Role: lease.Member}, 0, b)
		s.apply(lease.Command{Kind: lease.CommandUp, Term: 1, Node: node + 1, Boot: 1}, 1, b)
	}
	s.line("0 lead 1", b)
	const lost, back = 2000, 5000 // ms; node 2 does not return
	for now := 50; now < 10_000; now += 50 {
		b.Reset()
		for node := range lease.NodeID(2) {
			if node == 0 || now < lost-200 { // no renewal of node 2 waits for the quorum
				s.line(fmt.Sprintf("%d renew %d %d %d %d", now, node+1, s.state.Nodes[node+1].Incarnation, now, s.index), b)
			}
		}
		if now < lost || now >= back {
			s.line(fmt.Sprint(now, " confirm"), b)
		}
		s.line(fmt.Sprint(now, " tick"), b)
		if strings.Contains(b.String(), "Down") {
			if now < back+1010 || now > back+1200 || !strings.Contains(b.String(), "Down node 2") {
				t.Errorf("quorum regained at %d ms, and at %d ms:\n%s", back, now, b)
			}
			return
		}
	}
	t.Error("the silent node never goes Down")
}

// 64 nodes that renew at different times share rounds, and each still gets its lease promptly.
func TestRoundsOfMany(t *testing.T) {
	const nodes, tick, seconds = 64, 20, 10
	s, b := &script{state: &lease.State{Constants: constants(time.Second, 10_000)}}, &strings.Builder{}
	do := func(format string, args ...any) string {
		b.Reset()
		s.line(fmt.Sprintf(format, args...), b)
		return b.String()
	}
	for i := range lease.NodeID(nodes) {
		s.apply(lease.Command{Kind: lease.CommandRole, Node: i + 1, Role: lease.Member}, 0, b)
		s.apply(lease.Command{Kind: lease.CommandUp, Term: 1, Node: i + 1, Boot: 1}, 1, b)
	}
	rounds, open, asked := 0, strings.Contains(do("0 lead 1"), "round "), map[int]int{}
	for now := 1; now < seconds*1000; now++ {
		out := ""
		if open { // a quorum answers within a millisecond
			out = do("%d confirm", now)
		}
		for n := 1; n <= nodes; n++ {
			if (now+n*37)%250 == 0 {
				asked[n] = now
				out += do("%d renew %d %d 1 %d", now, n, s.state.Nodes[lease.NodeID(n)].Incarnation, s.index)
			}
			if strings.Contains(out, fmt.Sprintf("grant node %d ", n)) {
				delete(asked, n)
			}
			if at := asked[n]; at != 0 && now-at > 2*tick {
				t.Fatalf("%d ms: node %d waits since %d ms", now, n, at)
			}
		}
		if now%tick == 0 {
			out += do("%d tick", now)
		}
		open = strings.Contains(out, "round ")
		rounds += strings.Count(out, "round ")
	}
	if most := 64 * seconds; rounds > most {
		t.Errorf("%d rounds in %d s, want %d at most", rounds, seconds, most)
	}
}

func BenchmarkLeader(b *testing.B) {
	const nodes = 5
	s := &lease.State{Constants: constants(time.Second, 10_000)}
	index := uint64(0)
	do := func(c lease.Command) {
		index++
		next, err := s.Apply(index, 1, c)
		if err != nil {
			b.Fatal(err)
		}
		s = next
	}
	for i := range lease.NodeID(nodes) {
		do(lease.Command{Kind: lease.CommandRole, Node: i + 1, Role: lease.Member})
		do(lease.Command{Kind: lease.CommandUp, Term: 1, Node: i + 1, Boot: 1})
		do(lease.Command{Kind: lease.CommandEnter, Term: 1, Node: i + 1, Incarnation: lease.Incarnation(index)})
	}
	b.Run("ack", func(b *testing.B) { // one replicated write, as the leader's leases see it
		b.ReportAllocs()
		l, at := lease.NewLeader(1, 1), index
		for b.Loop() {
			at++
			l.Step(2, lease.Progress{Committed: at, Applied: at, AppliedTerm: 1, State: s})
			for i := range lease.NodeID(nodes) {
				l.Step(2, lease.Ack{Node: i + 1, Incarnation: s.Nodes[i+1].Incarnation, Applied: at})
			}
			if l.Stable() != at {
				b.Fatal("not stable")
			}
		}
	})
	b.Run("renew", func(b *testing.B) { // all nodes renew in one round
		b.ReportAllocs()
		l := lease.NewLeader(1, 1)
		l.Step(2, lease.Progress{Committed: index, Applied: index, AppliedTerm: 1, State: s})
		round := uint64(0)
		for b.Loop() {
			for i := range lease.NodeID(nodes) {
				l.Step(3, lease.Renewal{Node: i + 1, Incarnation: s.Nodes[i+1].Incarnation, Seq: round + 1, Applied: index})
			}
			round++
			l.Step(3, lease.Confirmed{Term: 1, Round: round})
		}
	})
}
