package failover

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"

	"clusd/internal/api/migration"
)

// script runs the small language of testdata. Ids are the names; node n3 has the id 3.
//
// "config" lines build the configuration; a later config block changes it and feeds the change as an event:
//
//	cluster quarantineThreshold=2
//	node n1 n2 n3 faultDomain=a
//	group G preferred=n1,n2 priority=3000 failback window=1-3 ...
//	resource ip G online needs=disk|disk2,net owners=n1,n2 restart=2 ...
//	set S groups=G,H needs=T setting=2 count=1 delay=20s global
//	rule R type=4 groups=G,H
//	remove G
//
// "step" lines are events; each prints its actions. "down n1 writes=a,b" is a node that nothing fences, and that may still write to the disks a and b. "fail ip 5 elsewhere" is an Online that fails and says where another try may succeed. "settle" answers all actions well until nothing is under way.
// "expired n1" is a node of which only the end of the lease is known. "checked n1", "stray r n1 [unconfirmed|stopping]", "absent r n1" and
// "confirm r VERSION" are its reports of strays, probes and stop times. "coldstart" forgets the live state.
// "ready r n1", "unready r n1", "doubt r n1" and "by-hand r n1" are its answers as a standby.
// "started r" is an Online whose health check is yet to pass.
// "shut-down r" is the failure of a guest that is to stay off.
// "passing r", "failing r" and "overdue r" are verdicts.
// "why" prints reasons too. scriptguests_test.go has the lines for guests.
type script struct {
	s       *State
	request int
	reasons bool
	now     time.Duration
	local   int
}

func newScript() *script { return &script{s: &State{}} }

func (x *script) run(tb testing.TB, d *datadriven.TestData) string {
	tb.Helper()
	var b strings.Builder
	x.reasons = d.HasArg("reasons")
	lines := strings.Split(strings.TrimSpace(d.Input), "\n")
	switch d.Cmd {
	case "config":
		c := x.s.Config.clone()
		for _, line := range lines {
			if err := configure(&c, strings.Fields(line)); err != nil {
				d.Fatalf(tb, "%s: %v", line, err)
			}
		}
		x.step(&b, Event{Kind: EventConfig, Config: &c})
	case "step":
		for _, line := range lines {
			x.line(tb, d, &b, line)
		}
	case "replay":
		for _, line := range lines {
			var e Event
			if err := json.Unmarshal([]byte(line), &e); err != nil {
				d.Fatalf(tb, "%s: %v", line, err)
			}
			fmt.Fprintf(&b, "> %s\n", e.Kind)
			x.now, x.local = e.At, e.Local
			x.step(&b, e)
		}
	case "why":
		b.WriteString(whyText(x.s, d.CmdArgs[0].Key))
	case "whatif-config":
		c := x.s.Config.clone()
		for _, line := range lines {
			if err := configure(&c, strings.Fields(line)); err != nil {
				d.Fatalf(tb, "%s: %v", line, err)
			}
		}
		b.WriteString(WhatIf(x.s, nil, Event{Kind: EventConfig, Config: &c}).words(x.s))
	case "whatif":
		e, err := x.event(strings.Fields(lines[0]))
		if err != nil {
			d.Fatalf(tb, "%s: %v", lines[0], err)
		}
		b.WriteString(WhatIf(x.s, nil, e).words(x.s))
	case "next":
		at, ok := x.s.Next()
		fmt.Fprintf(&b, "%v %v\n", at, ok)
	default:
		d.Fatalf(tb, "unknown directive %s", d.Cmd)
	}
	if d.Cmd == "step" || d.Cmd == "config" || d.Cmd == "replay" {
		b.WriteString(x.s.summary())
	}
	return b.String()
}

func (x *script) line(tb testing.TB, d *datadriven.TestData, b *strings.Builder, line string) {
	tb.Helper()
	words := strings.Fields(line)
	switch words[0] {
	case "settle":
		b.WriteString("> settle\n")
		x.settle(b)
		return
	case "hour":
		h, err := strconv.Atoi(words[1])
		if err != nil {
			d.Fatalf(tb, "%s: %v", line, err)
		}
		x.local = h * 60
		return
	case "wait": // time passes, and the tick for it is late
		after, err := time.ParseDuration(words[1])
		if err != nil {
			d.Fatalf(tb, "%s: %v", line, err)
		}
		x.now += after
		return
	case "coldstart":
		c := x.s.Config.clone()
		x.s = &State{}
		b.WriteString("> coldstart\n")
		x.step(b, Event{Kind: EventConfig, Config: &c})
		return
	case "reload":
		x.s = reload(tb, x.s)
		return
	}
	e, err := x.event(words)
	if err != nil {
		d.Fatalf(tb, "%s: %v", line, err)
	}
	fmt.Fprintf(b, "> %s\n", line)
	x.step(b, e)
}

// settle answers pending actions in order until none is left.
func (x *script) settle(b *strings.Builder) {
	for range 1000 {
		e, ok := goodResult(x.s)
		if !ok {
			return
		}
		x.step(b, e)
	}
}

func (x *script) step(b *strings.Builder, e Event) {
	e.At, e.Local = x.now, x.local
	actions := Step(x.s, e)
	again := x.s.Clone()
	if Step(again, Event{Kind: EventTick, At: e.At, Local: e.Local}); again.edits > 0 {
		b.WriteString("  something is left to do\n")
	}
	for _, a := range actions {
		// TestNodeEvents covers the other events of nodes, which would be in every script.
		if slices.Contains([]NodeEvent{"", NodeQuarantined, NodeDrained, NodeDrainFailed}, a.Event) {
			b.WriteString("  " + x.format(a) + "\n")
		}
	}
}

// event reads one line of a step block.
func (x *script) event(w []string) (Event, error) {
	switch w[0] {
	case "up", "down", "left", "expired", "crashed", "checked":
		return x.nodeEvent(w)
	case "stray", "absent", "confirm":
		return x.strayEvent(w)
	case "ready", "unready", "doubt", "by-hand":
		return x.readinessEvent(w)
	case "started", "passing", "failing", "overdue":
		return x.verdictEvent(w)
	case "offer", "admit", "refuse", "sent", "kept", "unspent":
		return x.guestEvent(w)
	case "outside", "inside", "took", "late":
		return x.workEvent(w)
	case "suspect", "renewed":
		n, err := nodeID(w[1])
		return Event{Kind: EventLease, Node: n, Incarnation: incarnationOf(x.s.Live.Nodes[n]), OK: w[0] == "renewed"}, err
	case "tick":
		if w[1] == "next" {
			at, ok := x.s.Next()
			if !ok {
				return Event{}, fmt.Errorf("no tick is wanted")
			}
			x.now = at
			return Event{Kind: EventTick}, nil
		}
		after, err := time.ParseDuration(w[1])
		x.now += after
		x.local = (x.local + int(after/time.Minute)) % 1440
		return Event{Kind: EventTick}, err
	case "ok", "fail", "not-stopped", "progress", "health", "embedded", "recovered", "halted", "signs", "stale", "shut-down":
		return x.resourceEvent(w)
	}
	return x.requestEvent(w)
}

func (x *script) nodeEvent(w []string) (Event, error) {
	n, err := nodeID(w[1])
	last := uint64(0)
	if l := x.s.Live.Nodes[n]; l != nil {
		last = l.Incarnation
	}
	if w[0] == "up" {
		x.now += time.Millisecond
		return Event{Kind: EventNodeUp, Node: n, Incarnation: last + 1}, err
	}
	if w[0] == "checked" {
		return Event{Kind: EventChecked, Node: n, Incarnation: last}, err
	}
	e := Event{Kind: EventNodeDown, Node: n, Incarnation: last, Clean: w[0] == "left", Expired: w[0] == "expired"}
	if w[0] == "crashed" { // clusd has died; with "writes=" the planner learns that by its return
		e.RestartWait, e.Expired = 10*time.Second, len(w) > 2
	}
	if e.FencesItself = w[len(w)-1] == "self-fenced"; len(w) > 2 && !e.FencesItself {
		e.Writes = strings.Split(strings.TrimPrefix(w[2], "writes="), ",")
	}
	return e, err
}

func (x *script) strayEvent(w []string) (Event, error) {
	l := x.s.Live.Resources[w[1]]
	if w[0] == "confirm" {
		version, err := strconv.ParseUint(w[2], 10, 64)
		return Event{
			Kind: EventHealth, Node: l.At.Node, Incarnation: l.At.Incarnation, Resource: w[1], Number: l.Run,
			Outcome: OutcomeStopTime, StopVersion: version,
		}, err
	}
	n, err := nodeID(w[2])
	e := Event{Kind: EventKind(w[0]), Node: n, Incarnation: incarnationOf(x.s.Live.Nodes[n]), Resource: w[1]}
	e.Unconfirmed, e.Stopping = slices.Contains(w, "unconfirmed"), slices.Contains(w, "stopping")
	if l.Probe != nil {
		e.Number = l.Probe.Number
	}
	return e, err
}

func (x *script) resourceEvent(w []string) (Event, error) {
	l := x.s.Live.Resources[w[1]]
	if l == nil {
		return Event{}, fmt.Errorf("no resource %s", w[1])
	}
	e := Event{Kind: EventResult, Resource: w[1], RestartWish: w[len(w)-1] == "wish"}
	if e.RestartWish {
		w = w[:len(w)-1]
	}
	if len(w) > 2 {
		code, err := strconv.ParseUint(w[2], 0, 32)
		if err != nil {
			return e, err
		}
		e.Code = uint32(code)
	}
	if len(w) > 3 {
		if e.Retry = Retry(w[3]); w[3] == "foreign" {
			e.Retry, e.Foreign = RetryElsewhere, true
		}
	}
	if w[0] == "shut-down" {
		e.ShutDown, w = true, []string{"health"}
	}
	health := map[string]Outcome{"health": OutcomeFailed, "embedded": OutcomeEmbedded, "recovered": OutcomeRecovered, "halted": OutcomeHalted, "signs": OutcomeSigns}
	if o, ok := health[w[0]]; ok {
		e.Kind, e.Outcome, e.Number = EventHealth, o, l.Run
		if o == OutcomeSigns {
			e.Signs, e.Code = e.Code, CodeOK
		}
		if l.At != nil {
			e.Node, e.Incarnation = l.At.Node, l.At.Incarnation
		}
		return e, nil
	}
	if l.Op == nil {
		return e, fmt.Errorf("no action is under way")
	}
	e.Number, e.Node, e.Incarnation = l.Op.Number, l.Op.Place.Node, l.Op.Place.Incarnation
	switch w[0] {
	case "ok", "stale":
		e.Outcome = OutcomeStopped
		if l.Op.Kind == ActionOnline {
			e.Outcome = OutcomeOnline
		}
		if w[0] == "stale" {
			e.Number--
		}
	case "fail":
		e.Outcome = OutcomeFailed
	default:
		e.Outcome = Outcome(w[0])
	}
	return e, nil
}

// requestEvent reads "kind [object] [node] [flags=N] [value=N] [drain] [target=nN] [forget] [input=text]".
func (x *script) requestEvent(w []string) (Event, error) {
	x.request++
	r := &Request{ID: "r" + strconv.Itoa(x.request), Kind: RequestKind(w[0])}
	for _, word := range w[1:] {
		key, value, isPair := strings.Cut(word, "=")
		var err error
		switch {
		case key == "drain":
			r.Drain = true
		case key == "forget":
			r.Forget = true
		case key == "target":
			r.Target, err = nodeID(value)
		case key == "migration":
			r.Migration = migration.Kind(value)
		case key == "input":
			r.Input = []byte(value)
		case isPair:
			var v uint64
			v, err = strconv.ParseUint(value, 0, 32)
			if key == "flags" {
				r.Flags = uint32(v)
			} else {
				r.Value = uint32(v)
			}
		case x.s.Config.Groups[word] != nil, x.s.Config.Resources[word] != nil:
			r.Object = word
		default:
			if r.Node, err = nodeID(word); err != nil {
				r.Object, err = word, nil
			}
		}
		if err != nil {
			return Event{}, err
		}
	}
	return Event{Kind: EventRequest, Request: r}, nil
}

func nodeID(name string) (uint32, error) {
	n, err := strconv.ParseUint(strings.TrimPrefix(name, "n"), 10, 32)
	return uint32(n), err
}

func (x *script) format(a Action) string {
	var text string
	node := func(n uint32) string {
		if n == NodeNone {
			return "-"
		}
		return "n" + itoa(n)
	}
	switch a.Kind {
	case ActionOnline, ActionOffline, ActionTerminate:
		text = fmt.Sprintf("#%d %s %s @%s", a.Number, a.Kind, a.Resource, node(a.Place.Node))
		if a.After != nil {
			text += " after " + strings.Join(sortedKeys(a.After), ",")
		}
		if a.Input != nil {
			text += fmt.Sprintf(" input=%s", a.Input)
		}
		if a.Ticket != nil {
			text += " ticket=" + string(a.Ticket.Kind)
		}
		if a.Thaws != 0 {
			text += " thaws"
		}
		if a.Unmounted {
			text += " unmounted"
		}
	case ActionFence:
		text = fmt.Sprintf("fence @%s for %s", node(a.Place.Node), a.Resource)
	case ActionPersist:
		object := or(or(a.Group, a.Resource), node(a.Node))
		text = fmt.Sprintf("persist %s %s=%d", object, a.Name, a.Value)
	case ActionReply:
		text = fmt.Sprintf("reply %s %x", a.Request, a.Code)
	case ActionMoved:
		text = fmt.Sprintf("moved %s %s -> %s (%s)", a.Group, node(a.Move.From), node(a.Move.To), a.Move.Kind)
	case ActionNote:
		text = fmt.Sprintf("note %s: %s", or(a.Group, node(a.Node)), a.Text)
	case ActionClose:
		text = "close " + a.Resource
	}
	if x.reasons || a.Kind == ActionNote {
		text += " {" + a.Reason.Rule
		if x.reasons {
			text += " | " + a.Reason.Cause + " | " + a.Reason.Considered
		}
		text += "}"
	}
	return text
}

// summary prints a line for each group, and for each node in an unusual state.
func (s *State) summary() string {
	var b strings.Builder
	for _, g := range s.index.groups {
		l := s.Live.Groups[g]
		fmt.Fprintf(&b, "%s@n%d %s:", g, l.Owner, groupStateName(l.State))
		for _, r := range s.members(g) {
			m := s.Live.Resources[r]
			fmt.Fprintf(&b, " %s=%s", r, resourceStateName(m.State))
			if m.RestartAt > s.Now && m.State == ResourceFailed {
				fmt.Fprintf(&b, "(again in %v)", m.RestartAt-s.Now)
			}
			if m.Maintenance&maintenanceAny != 0 {
				b.WriteString("(maintenance)")
			}
			b.WriteString(ticketText(m.Ticket))
			if m.Limit != "" {
				fmt.Fprintf(&b, "(%s)", m.Limit)
			}
			if v := m.PresentVerdict(); !v.Serves() {
				fmt.Fprintf(&b, "(%s)", v.State)
			}
			if m.Blocked != "" {
				b.WriteString("(blocked)")
			}
			for _, at := range s.unanswered(r) {
				fmt.Fprintf(&b, "(probing n%d)", at.Node)
			}
			for _, x := range m.Strays {
				if x.Until != 0 {
					fmt.Fprintf(&b, "(n%d stops it within %v)", x.Node, x.Until-s.Now)
				} else {
					fmt.Fprintf(&b, "(may run on n%d)", x.Node)
				}
			}
			if m.Writer != NodeNone {
				fmt.Fprintf(&b, "(n%d may write)", m.Writer)
			}
		}
		if m := l.Migration; m != nil {
			fmt.Fprintf(&b, " [%s to n%d]", m.Phase, m.To)
		}
		if l.Start != nil && l.Start.Reason != "" {
			fmt.Fprintf(&b, " [%s]", l.Start.Reason)
		}
		for _, w := range []struct {
			on   bool
			text string
		}{
			{l.NoStart, "no start"},
			{l.Queued != nil, "move queued"},
			{l.Failback != nil, "failback to n" + strings.Join(ids(l.Failback), ",n")},
			{l.Status != 0, "status " + strconv.FormatUint(uint64(l.Status), 16)},
		} {
			if w.on {
				fmt.Fprintf(&b, " [%s]", w.text)
			}
		}
		b.WriteByte('\n')
	}
	for _, n := range slices.Sorted(maps.Keys(s.Live.Nodes)) {
		l := s.Live.Nodes[n]
		var words []string
		if c := s.Config.Nodes[n]; c != nil && c.Paused {
			words = append(words, "paused")
		}
		if !l.Up {
			words = append(words, "down")
		}
		if l.Drain != DrainNone {
			words = append(words, []string{"", "draining", "drained", "drain failed"}[l.Drain])
		}
		if l.Quarantine != 0 {
			words = append(words, fmt.Sprintf("quarantined for %v", l.Quarantine-s.Now))
		}
		if words != nil {
			fmt.Fprintf(&b, "n%d %s\n", n, strings.Join(words, ", "))
		}
	}
	return b.String()
}

func ids(nodes []uint32) []string {
	var list []string
	for _, n := range nodes {
		list = append(list, itoa(n))
	}
	return list
}

// reload encodes and decodes a state, as a change of leader does.
func reload(tb testing.TB, s *State) *State {
	tb.Helper()
	data, err := json.Marshal(s)
	if err != nil {
		tb.Fatal(err)
	}
	var again State
	if err := json.Unmarshal(data, &again); err != nil {
		tb.Fatal(err)
	}
	return &again
}
