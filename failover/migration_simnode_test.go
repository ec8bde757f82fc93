package failover

import (
	"errors"
	"maps"
	"slices"
	"time"

	"clusd/internal/api/migration"
)

// This file has the nodes of the simulation with guests. They trust the planner completely: they
// never discard a copy of the memory, and resume whichever one a ticket names.

var (
	errTwoCopies = errors.New("two copies execute")
	errOldMemory = errors.New("a guest continues from old memory")
	errReboot    = errors.New("a guest reboots without a cause")
	errParallel  = errors.New("too many migrations at a time")
)

// simGuest is what really happens to a guest.
type simGuest struct {
	offer migration.Offer
	on    uint32 // the node on which it executes
	// generation grows whenever the guest executes, and so stands for the content of its disk.
	generation int
	memories   map[string]simMemory // by ticket
	frozen     map[Place]int        // the generation that a crashed incarnation has left
	boots      int
	unspent    int  // the failed restores since it last executed
	excused    bool // something has happened that may cost it its memory
}

// simMemory is a saved or received copy of a guest's memory.
type simMemory struct {
	generation int
	at         Place // zero if it is on the guest's disk
}

// guestNode is what really happens on a node.
type guestNode struct {
	incarnation uint64
	up, cut     bool // a node that is cut off keeps running until it is declared down
	row         Row
	latest      map[string]Action // the action that each resource is carrying out
	runs        map[string]uint64 // the Online action of each running resource
}

func (w *guestWorld) alive(at Place) bool {
	n := w.nodes[at.Node]
	return n != nil && n.up && n.incarnation == at.Incarnation
}

func (w *guestWorld) reachable(at Place) bool { return w.alive(at) && !w.nodes[at.Node].cut }

func (w *guestWorld) placeOf(id uint32) Place { return Place{id, w.nodes[id].incarnation} }

func (w *guestWorld) report(at Place, e Event) {
	if w.reachable(at) {
		e.Node, e.Incarnation = at.Node, at.Incarnation
		w.step(e)
	}
}

func (w *guestWorld) boot(id uint32) {
	if w.nodes[id].up {
		return
	}
	*w.nodes[id] = guestNode{incarnation: uint64(w.now), up: true, row: NewRow(), latest: map[string]Action{}, runs: map[string]uint64{}}
	at := w.placeOf(id)
	w.report(at, Event{Kind: EventNodeUp})
	w.after(time.Second, func() { w.report(at, Event{Kind: EventChecked}) })
}

// kill ends all that runs or waits on a node.
func (w *guestWorld) kill(id uint32) {
	clear(w.nodes[id].runs)
	for _, r := range sortedKeys(w.guests) {
		g := w.guests[r]
		if l := w.s.Live.Resources[r]; l != nil && l.At != nil && l.At.Node == id {
			w.excuse(r)
		}
		if w.s.Config.Resources[r] != nil && w.s.unmanaged(r) { // the planner suspects a start by hand
			w.excuse(r)
		}
		if g.on == id {
			g.on = NodeNone
		}
		maps.DeleteFunc(g.memories, func(_ string, m simMemory) bool {
			g.excused = g.excused || m.at.Node == id && m.generation == g.generation
			return m.at.Node == id
		})
	}
}

func (w *guestWorld) powerOff(at Place, e Event) {
	if !w.alive(at) {
		return
	}
	w.kill(at.Node)
	w.nodes[at.Node].up = false
	e.Kind, e.Node, e.Incarnation = EventNodeDown, at.Node, at.Incarnation
	w.step(e)
	w.after(time.Minute, func() { w.boot(at.Node) })
}

// crash ends the clusd of a node. Its guests stay frozen for ever, and it returns soon or late.
func (w *guestWorld) crash(at Place) {
	for _, g := range w.guests {
		if g.on == at.Node {
			g.frozen[at] = g.generation
		}
	}
	w.after(20*time.Second, func() { w.boot(at.Node) })
	if w.rng.IntN(4) == 0 {
		other := w.placeOf(1 + at.Node%guestNodes)
		w.after(5*time.Second, func() { w.startByHand(other) })
	}
	w.powerOff(at, Event{RestartWait: 10 * time.Second})
}

// thaw continues the guest that an action names, however old that is.
func (w *guestWorld) thaw(a Action) Event {
	g := w.guests[a.Resource]
	memory, found := g.frozen[Place{a.Place.Node, a.Thaws}]
	if !found || w.breaks(10) {
		w.excuse(a.Resource)
		return Event{Outcome: OutcomeFailed, Text: "it is not frozen"}
	}
	if memory != g.generation {
		w.fail("%w: %s has generation %d, and its disk %d", errOldMemory, a.Resource, memory, g.generation)
	}
	w.seen["thawed"]++
	w.execute(a.Resource, a.Place.Node)
	return Event{Outcome: OutcomeOnline}
}

// lose cuts a node off. Its resources run until its lease has expired.
func (w *guestWorld) lose(at Place) {
	w.nodes[at.Node].cut = true
	w.after(3*time.Second, func() { w.step(Event{Kind: EventLease, Node: at.Node, Incarnation: at.Incarnation}) })
	w.after(15*time.Second, func() { w.powerOff(at, Event{Expired: true}) })
}

// suspect lets a node renew its lease late. With halts, its guardian has stopped everything by then.
func (w *guestWorld) suspect(at Place, halts bool) {
	w.report(at, Event{Kind: EventLease})
	w.after(10*time.Second, func() {
		if runs := maps.Clone(w.nodes[at.Node].runs); halts && w.reachable(at) {
			w.kill(at.Node)
			for _, r := range sortedKeys(runs) {
				w.excuse(r)
				w.report(at, Event{Kind: EventHealth, Resource: r, Number: runs[r], Outcome: OutcomeHalted})
			}
		}
		w.report(at, Event{Kind: EventLease, OK: true})
	})
}

// answerQuestions lets nodes answer the probes and tickets that they see in the records.
func (w *guestWorld) answerQuestions() {
	for _, r := range sortedKeys(w.s.Changed.Resources) {
		l := w.s.Live.Resources[r]
		if l == nil {
			continue
		}
		if p := l.Probe; p != nil && w.asked[r] < p.Number {
			w.asked[r] = p.Number
			for _, at := range p.Pending {
				w.after(time.Second, func() { w.report(at, Event{Kind: EventAbsent, Resource: r, Number: p.Number}) })
			}
		}
		if t := l.Ticket; t.at(TicketAsked) && w.asked[t.ID] == 0 {
			w.asked[t.ID] = 1
			w.admit(r, t)
		}
	}
}

func (w *guestWorld) admit(r string, t *Ticket) {
	verdict := func(ok bool) func() {
		return func() {
			w.report(t.To, Event{Kind: EventAdmission, Resource: r, Ticket: t.ID, OK: ok, Text: "no memory"})
		}
	}
	if !w.hinders(30) {
		w.after(2*time.Second, verdict(!w.hinders(8)))
	}
	if w.hinders(10) {
		w.after(20*time.Second, verdict(w.rng.IntN(2) == 0))
	}
}

// begin starts the actions that may begin on a node.
func (w *guestWorld) begin(at Place) {
	for n := w.nodes[at.Node]; w.alive(at); {
		a, ok := n.row.Next(func(Action) bool { return false })
		if !ok {
			return
		}
		n.latest[a.Resource] = a
		switch {
		case a.Kind == ActionOnline:
			w.start(a)
		case a.Ticket != nil:
			w.beginSend(a)
		default:
			w.checkProvider(a)
			w.later(a, func() { w.stop(a) })
		}
	}
}

// later goes on with an action, unless another one has superseded it.
func (w *guestWorld) later(a Action, do func()) {
	w.after(3*time.Second, func() {
		if w.alive(a.Place) && w.nodes[a.Place.Node].latest[a.Resource].Number == a.Number {
			do()
		}
	})
}

// finish ends an action. Its result may be late, lost or repeated.
func (w *guestWorld) finish(a Action, e Event) {
	n := w.nodes[a.Place.Node]
	e.Kind, e.Resource, e.Number = EventResult, a.Resource, a.Number
	delete(n.latest, a.Resource)
	n.row.End(a, a.Kind.Succeeded(e.Outcome))
	send := func() { w.report(a.Place, e) }
	switch {
	case w.breaks(60):
		w.excuse(a.Resource)
	case w.rng.IntN(8) == 0:
		w.after(5*time.Second, send)
	default:
		send()
	}
	if w.rng.IntN(10) == 0 {
		w.after(time.Minute, send)
	}
	w.begin(a.Place)
}

// execute lets a guest run on a node.
func (w *guestWorld) execute(r string, node uint32) {
	g := w.guests[r]
	if g.on != NodeNone {
		w.fail("%w: %s on n%d and n%d", errTwoCopies, r, g.on, node)
	}
	g.on, g.unspent = node, 0
	g.generation++
}

func (w *guestWorld) start(a Action) {
	r, n := a.Resource, w.nodes[a.Place.Node]
	n.runs[r] = a.Number
	e := Event{Outcome: OutcomeOnline}
	switch g := w.guests[r]; {
	case a.Ticket != nil:
		e = w.resume(a)
	case g != nil && a.Thaws != 0:
		e = w.thaw(a)
	case g != nil:
		if g.boots++; g.boots > 1 && !g.excused {
			w.fail("%w: %s", errReboot, r)
		}
		g.excused = true // until it has offered to migrate
		w.execute(r, a.Place.Node)
	}
	w.later(a, func() {
		if e.Outcome == OutcomeOnline && (n.runs[r] == 0 || w.breaks(25)) {
			e.Outcome = OutcomeFailed
			w.excuse(r)
		}
		if e.Outcome == OutcomeOnline {
			w.announce(a.Place, r)
		}
		w.finish(a, e)
	})
}

// announce reports the offer of a guest, or the score of an instance.
func (w *guestWorld) announce(at Place, r string) {
	if g := w.guests[r]; g != nil {
		w.report(at, Event{Kind: EventOffer, Resource: r, Number: w.nodes[at.Node].runs[r], Offer: new(g.offer)})
	}
	if r == instanceID(at.Node) {
		w.report(at, Event{Kind: EventScores, Scores: map[string]int32{"db": 10}})
	}
}

func (w *guestWorld) resume(a Action) Event {
	g := w.guests[a.Resource]
	memory, found := g.memories[a.Ticket.ID]
	switch {
	case !found || memory.at != (Place{}) && memory.at != a.Place:
		return Event{Outcome: OutcomeFailed, Text: "the memory is gone"}
	case a.Ticket.Kind == migration.Quick && w.hinders(6):
		g.unspent++
		g.excused = g.excused || g.unspent > 1
		return Event{Outcome: OutcomeFailed, Retry: RetryUnspent, Text: "the restore failed"}
	}
	disk := g.generation
	w.seen["resumed "+string(a.Ticket.Kind)]++
	w.execute(a.Resource, a.Place.Node)
	if memory.generation != disk {
		w.fail("%w: %s has generation %d, and its disk %d", errOldMemory, a.Resource, memory.generation, disk)
	}
	return Event{Outcome: OutcomeOnline}
}

// checkProvider requires that no guest executes whose provider or instance is taken offline.
func (w *guestWorld) checkProvider(a Action) {
	for _, r := range sortedKeys(w.guests) {
		g, c := w.guests[r], w.s.Config.Resources[r]
		if g.on != a.Place.Node || g.excused || c == nil || w.s.leftAlone(r) {
			continue
		}
		needs := slices.Contains(w.s.allProviders(r), a.Resource) || slices.Contains(w.s.needersOf(a.Resource), c.Group)
		if needs {
			w.fail("%s stops while %s executes", a.Resource, r)
		}
	}
}

func (w *guestWorld) halt(a Action) {
	delete(w.nodes[a.Place.Node].runs, a.Resource)
	if g := w.guests[a.Resource]; g != nil && g.on == a.Place.Node {
		g.on = NodeNone
	}
}

func (w *guestWorld) stop(a Action) {
	e := Event{Outcome: OutcomeStopped}
	switch {
	case !w.breaks(30):
		w.halt(a)
	case a.Kind == ActionOffline:
		e.Outcome = OutcomeFailed
		w.excuse(a.Resource)
	default:
		e.Outcome = OutcomeNotStopped
		w.excuse(a.Resource)
	}
	w.finish(a, e)
}

// copyMemory stores the present memory of a guest under the ticket of an action.
func (w *guestWorld) copyMemory(a Action) {
	g := w.guests[a.Resource]
	memory := simMemory{generation: g.generation}
	if a.Ticket.Kind == migration.Live {
		memory.at = a.Ticket.To
	}
	g.memories[a.Ticket.ID] = memory
}

// beginSend leaves a complete copy at once, which the source then outdates. So every send that fails
// is one whose last reply was lost.
func (w *guestWorld) beginSend(a Action) {
	w.checkParallel(a.Ticket.From.Node)
	w.checkParallel(a.Ticket.To.Node)
	w.copyMemory(a)
	w.guests[a.Resource].generation++
	hangs := w.hinders(15)
	w.later(a, func() { w.send(a, hangs) })
}

func (w *guestWorld) checkParallel(node uint32) {
	groups := map[string]bool{}
	for _, n := range w.nodes {
		for _, a := range n.latest {
			if t := a.Ticket; n.up && a.Kind == ActionOffline && t.moves() && (t.From.Node == node || t.To.Node == node) {
				groups[a.Group] = true
			}
		}
	}
	if len(groups) > w.parallel && !w.edited {
		w.fail("%w: %v on n%d", errParallel, sortedKeys(groups), node)
	}
}

// send advances a send. A cancel may come too late. A send that hangs reports nothing until then.
func (w *guestWorld) send(a Action, hangs bool) {
	r, t := a.Resource, a.Ticket
	g, l := w.guests[r], w.s.Live.Resources[r]
	cancelled := l == nil || l.Ticket == nil || l.Ticket.Cancelled
	cut := t.Kind == migration.Live && (!w.reachable(t.To) || !w.reachable(t.From))
	switch {
	case g.on != a.Place.Node || w.breaks(40): // the guest has shut down
		w.excuse(r)
		w.halt(a)
		w.finish(a, Event{Outcome: OutcomeStopped})
	case cut || cancelled && w.rng.IntN(2) == 0 || w.hinders(12):
		g.excused = g.excused || t.Optional
		w.seen["kept"]++
		w.finish(a, Event{Outcome: OutcomeKept, Text: "the connection broke"})
	case hangs:
		w.later(a, func() { w.send(a, !cancelled) })
	case w.rng.IntN(2) == 0:
		w.later(a, func() { w.send(a, false) })
		w.report(a.Place, Event{Kind: EventResult, Resource: r, Number: a.Number, Outcome: OutcomeProgress})
	default:
		if cancelled {
			w.seen["sent despite a cancel"]++
		}
		w.copyMemory(a)
		w.halt(a)
		w.finish(a, Event{Outcome: OutcomeStopped, Sent: true})
	}
}
