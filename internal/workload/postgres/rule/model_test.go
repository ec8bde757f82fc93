package rule

import (
	"cmp"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
)

// This file models PostgreSQL, the cluster database and the executor of the rule. A fault can come
// between any two events. DESIGN.md lists the assumptions that the model shares with the proof.

// rule is what the model executes. A mutant replaces a function or sets a flag.
type rule struct {
	judge        func(Record, Member, map[Member]Point) Verdict
	next         func([]Member, Quorum, []Member, bool) Step
	promoted     func(Record, Member, Point) Record
	fate         func(Record, Member, Point) Fate
	heir         func(Record, Member, map[Member]Point) (Member, bool)
	withExposed  func(Record, string) Record
	withStandbys func(Record, []Member) Record

	skipSenders   bool // Confirm does not wait for the walsenders
	skipFlag      bool // Confirm does not wait for the checkpointer
	unconditional bool // a write replaces any record
	skipRewind    bool // a standby that has diverged connects
	ownFloor      bool // the floor is always the position of the primary
}

func realRule() rule {
	return rule{
		judge: Judge, next: Next, promoted: Record.Promoted, withStandbys: Record.WithStandbys,
		fate: Record.Fate, heir: Record.Heir, withExposed: Record.WithExposed,
	}
}

// entry is a record of the WAL. Its id is unique, so logs that share it share all before it.
type entry struct{ timeline, id int }

type wal []entry

func (l wal) end() LSN { return LSN(len(l)) }

func (l wal) has(prefix wal) bool {
	n := len(prefix)
	return n == 0 || n <= len(l) && l[n-1] == prefix[n-1]
}

type directory struct {
	member  Member
	wal     wal
	lost    bool
	had     wal  // set if it was rolled back as the primary
	unsound bool // only a copy makes it a standby
}

type node struct {
	name     string
	dir      *directory // nil if it is empty
	off, cut bool
	knows    bool // the server has replayed its WAL
	inFlight wal  // what has been sent to it
	sender   *sender
}

func (n *node) reachable() bool { return !n.off && !n.cut }
func (n *node) answers() bool   { return n.reachable() && n.dir != nil && n.knows }

// sender is the walsender of a standby.
type sender struct {
	synchronous bool
	flushed     LSN
}

type primary struct {
	*node
	quorum  Quorum   // its Told is the file of settings
	loaded  []Member // the setting of the postmaster, which new walsenders inherit
	alone   bool     // the flag in shared memory, which the checkpointer sets
	waiting []LSN    // the ends of the commits that are not acknowledged
}

// candidate is a promotion under way.
type candidate struct {
	*node
	record    Record
	unread    []*node
	positions map[Member]Point
	verdict   *Verdict
	stored    bool
}

type write struct{ old, next Record }

type world struct {
	rule
	random *rand.Rand
	strict bool
	calm   bool // the faults have ended
	seen   map[string]int
	err    error

	nodes      []*node
	dirs       map[Member]*directory // also those that are gone, as they were last
	record     Record
	late       []write
	primary    *primary
	candidate  *candidate
	acked      wal // up to the last acknowledged commit
	timelines  []int
	orphans    map[entry]bool // acknowledged commits that a primary has lost unnoticed
	rolledBack bool
	ids        int
}

var (
	errLost      = errors.New("a promoted member lacks an acknowledged commit")
	errInvariant = errors.New("the record is not true")
	errTimeline  = errors.New("a timeline is used twice")
	errStuck     = errors.New("the database does not heal")
)

func (w *world) oneIn(n int) bool { return w.random.IntN(n) == 0 }

func (w *world) newDirectory(n *node, content wal) {
	if w.ids++; n.dir != nil {
		n.dir.lost = true
	}
	n.dir = &directory{member: Member{n.name, fmt.Sprint(w.ids)}, wal: slices.Clip(content)}
	n.knows, n.inFlight, n.sender = false, nil, nil
	w.dirs[n.dir.member] = n.dir
}

func (w *world) appendEntry(d *directory, timeline int) {
	w.ids++
	d.wal = append(d.wal, entry{timeline, w.ids})
}

func (d *directory) timeline() int { return d.wal[len(d.wal)-1].timeline }

// The cluster database.

func (w *world) apply(c write) bool {
	a, b := w.record, c.old
	if !w.unconditional && (a.Term != b.Term || a.Serial != b.Serial || a.Primary != b.Primary ||
		a.Final != b.Final || !slices.Equal(a.Standbys, b.Standbys)) {
		return false
	}
	w.record = c.next
	return true
}

// swap reports whether the write is known to have taken effect.
func (w *world) swap(old, next Record) bool {
	switch {
	case w.calm || !w.oneIn(4):
		return w.apply(write{old, next})
	case w.oneIn(4):
		w.apply(write{old, next})
	default:
		w.late = append(w.late, write{old, next})
	}
	return false
}

func (w *world) landLate(*node) {
	if len(w.late) == 0 {
		return
	}
	i := w.random.IntN(len(w.late))
	if w.apply(w.late[i]) {
		w.seen["late write"]++
	}
	w.late = slices.Delete(w.late, i, i+1)
}

// PostgreSQL.

func (w *world) commit(*node) {
	if p := w.primary; p != nil {
		w.appendEntry(p.dir, p.dir.timeline())
		p.waiting = append(p.waiting, p.dir.wal.end())
		if p.alone {
			w.release(p.dir.wal.end())
		}
	}
}

func (w *world) release(upTo LSN) {
	for p := w.primary; len(p.waiting) > 0 && p.waiting[0] <= upTo; p.waiting = p.waiting[1:] {
		w.acked = p.dir.wal[:p.waiting[0]]
		w.seen["commit"]++
	}
}

func (w *world) send(n *node) {
	if n.sender != nil && n.reachable() && w.primary.reachable() {
		n.inFlight = w.primary.dir.wal
	}
}

// receive goes on after the sender has stopped.
func (w *world) receive(n *node) {
	if n.dir != nil && len(n.inFlight) > len(n.dir.wal) && n.inFlight.has(n.dir.wal) {
		end := len(n.inFlight)
		if w.oneIn(3) {
			end = len(n.dir.wal) + 1
		}
		n.dir.wal = slices.Clip(n.inFlight[:end])
	}
}

func (w *world) reply(n *node) {
	if n.sender == nil || !n.reachable() || !w.primary.reachable() {
		return
	}
	n.sender.flushed = n.dir.wal.end()
	if n.sender.synchronous {
		w.release(n.sender.flushed)
	}
}

func (w *world) stream(n *node) {
	w.send(n)
	w.receive(n)
	w.reply(n)
}

func (w *world) commitsAlone(told []Member) bool { return len(told) == 0 && !w.strict }

// reload lets one process read the file of settings.
func (w *world) reload(n *node) {
	switch p := w.primary; {
	case p == nil:
	case !slices.Equal(p.loaded, p.quorum.Told):
		p.loaded = p.quorum.Told
	case n.sender != nil:
		n.sender.synchronous = slices.Contains(p.loaded, n.dir.member)
	case n == p.node:
		if p.alone = w.commitsAlone(p.loaded); p.alone {
			w.release(p.dir.wal.end())
		}
	}
}

func (w *world) inEffect() bool {
	p := w.primary
	stale := func(n *node) bool {
		return n.sender != nil && n.sender.synchronous && !slices.Contains(p.quorum.Told, n.dir.member)
	}
	return slices.Equal(p.loaded, p.quorum.Told) && (w.skipFlag || !p.alone) &&
		(w.skipSenders || !slices.ContainsFunc(w.nodes, stale))
}

// The executor.

// follow is a step of a standby: it replays, is copied, is rewound or connects.
func (w *world) follow(n *node) {
	p := w.primary
	switch {
	case n.off || n.sender != nil || p != nil && p.node == n:
	case n.dir != nil && !n.knows:
		n.knows = true
	case p == nil || n.cut || p.cut:
	case n.dir == nil:
		w.seen["copy"]++
		w.newDirectory(n, p.dir.wal[:1+w.random.IntN(len(p.dir.wal))])
	case w.meetFate(n):
	case !p.dir.wal.has(n.dir.wal) && !w.skipRewind:
		w.discard(n.dir)
		w.seen["rewind"]++
		common := n.dir.wal
		for !p.dir.wal.has(common) {
			common = common[:len(common)-1]
		}
		w.newDirectory(n, common)
	default:
		n.dir.had = nil
		n.inFlight, n.sender = nil, &sender{synchronous: slices.Contains(p.loaded, n.dir.member)}
	}
}

func (w *world) lead(*node) {
	p := w.primary
	if p == nil || p.cut {
		return
	}
	var wanted []Member
	clear(p.quorum.Flushed)
	for _, n := range w.nodes {
		if n.sender != nil {
			p.quorum.Flushed[n.dir.member] = n.sender.flushed
			if n.reachable() && !slices.Contains(w.record.Exposed, n.dir.member.ID) {
				wanted = append(wanted, n.dir.member)
			}
		}
	}
	switch step := w.next(w.record.Standbys, p.quorum, wanted, w.strict); step.Action {
	case Rest:
		w.seen["rest"]++
	case Store:
		kinds := [...]string{"store fewer", "store as many", "store more"}
		w.seen[kinds[1+cmp.Compare(len(step.Members), len(w.record.Standbys))]]++
		p.quorum.Unsure = !w.swap(w.record, w.withStandbys(w.record, step.Members))
	case Tell:
		w.seen["tell"]++
		p.quorum.Told, p.quorum.Barrier = step.Members, 0
	case Confirm:
		if w.inEffect() {
			w.seen["confirm"]++
			p.quorum.Barrier = p.dir.wal.end()
		}
	}
}

// elect is a step of a promotion. Any node may be chosen, once the last role has stopped.
func (w *world) elect(n *node) {
	switch c := w.candidate; {
	case w.primary != nil:
	case c == nil:
		if n.reachable() && n.dir != nil {
			w.candidate = &candidate{node: n, record: w.record, unread: w.nodes, positions: map[Member]Point{}}
		}
	case len(c.unread) > 0:
		if peer := c.unread[0]; peer.answers() {
			c.positions[peer.dir.member] = peer.dir.point()
		}
		c.unread = c.unread[1:]
	case c.verdict == nil:
		w.decide(c)
	case !c.verdict.Promote && c.dir.wal.end() < c.verdict.Position:
		w.catchUp(c)
	case !c.stored:
		if c.stored = !c.cut && w.swap(c.record, w.promoted(c.record, c.dir.member, c.dir.point())); !c.stored {
			w.candidate = nil
		}
	case !w.calm && w.oneIn(8):
		w.failPromotion(c)
	default:
		w.promote(c)
	}
}

func (w *world) decide(c *candidate) {
	v := w.judge(c.record, c.dir.member, c.positions)
	c.verdict = &v
	switch {
	case v.Lost:
		w.suspect("WAL is lost")
		w.candidate = nil
	case v.Promote && c.dir.member == c.record.Primary:
		w.seen["promote the primary"]++
	case v.Promote && c.record.Final != 0 && c.dir.wal.end() >= c.record.Final:
		w.seen["promote at Final"]++
	case v.Promote:
		w.seen["promote the highest"]++
	case v.Source == c.record.Primary:
		w.seen["catch up with the primary"]++
	case v.Source != Member{}:
		w.seen["catch up with a standby"]++
	case slices.Contains(c.record.Standbys, c.dir.member):
		w.seen["await the silent"]++
		w.candidate = nil
	default:
		w.seen["await the members"]++
		w.candidate = nil
	}
}

func (w *world) catchUp(c *candidate) {
	i := slices.IndexFunc(w.nodes, func(n *node) bool { return n.answers() && n.dir.member == c.verdict.Source })
	if i < 0 || c.cut || w.nodes[i].dir.wal.end() < c.verdict.Position {
		w.candidate = nil
		return
	}
	c.inFlight = w.nodes[i].dir.wal
	w.receive(c.node)
}

func (w *world) promote(c *candidate) {
	n := c.node
	w.excuse(c)
	timeline := n.dir.timeline() + 1
	switch {
	case !n.dir.wal.has(w.acked):
		w.err = errLost
	case slices.Contains(w.timelines, timeline):
		w.err = errTimeline
	}
	w.appendEntry(n.dir, timeline) // the end of recovery
	if !w.swap(w.record, w.record.WithFloor(n.dir.wal.end())) {
		w.crash(n)
		return
	}
	w.timelines = append(w.timelines, timeline)
	if old := w.dirs[c.record.Primary]; old.had != nil && old.wal.end() < c.positions[n.dir.member].LSN {
		old.unsound = true
	}
	n.inFlight, n.knows = nil, true
	w.candidate = nil
	w.primary = &primary{node: n, alone: w.commitsAlone(nil), quorum: Quorum{Flushed: map[Member]LSN{}}}
}

// Faults.

// crash ends the server and the role of a node.
func (w *world) crash(n *node) {
	n.knows, n.inFlight, n.sender = false, nil, nil
	if w.candidate != nil && w.candidate.node == n {
		w.candidate = nil
	}
	if w.primary != nil && w.primary.node == n {
		w.primary = nil
		for _, other := range w.nodes {
			other.sender = nil
		}
	}
}

func (w *world) demote(*node) {
	p := w.primary
	if p == nil {
		return
	}
	w.appendEntry(p.dir, p.dir.timeline()) // the shutdown checkpoint
	for _, n := range w.nodes {
		if w.oneIn(2) {
			w.stream(n)
		}
	}
	w.crash(p.node)
	if final := w.record; !p.cut {
		final.Final = p.dir.wal.end()
		w.swap(w.record, final)
	}
}

func (w *world) powerOff(n *node) {
	w.crash(n)
	n.off = true
}

func (w *world) blackout(*node) {
	for _, n := range w.nodes {
		w.powerOff(n)
	}
}

func (w *world) wipe(n *node) {
	// The recorded primary is wiped seldom, because that can end the run.
	if n.dir != nil && (n.dir.member != w.record.Primary || w.oneIn(8)) {
		w.crash(n)
		n.dir.lost, n.dir = true, nil
	}
}

func (*world) partition(n *node)  { n.cut = true }
func (*world) disconnect(n *node) { n.sender = nil }
func (*world) repair(n *node)     { n.off, n.cut = false, false }

// check tests the invariant of Record. Its standbys must also be comparable.
func (w *world) check() {
	r := w.record
	own := w.dirs[r.Primary].wal
	if had := w.dirs[r.Primary].had; had != nil {
		own = had
	}
	holds := len(r.Standbys) == 0
	for _, m := range r.Standbys {
		holds = holds || w.dirs[m].wal.has(w.acked) && w.dirs[m].wal.end() >= r.Floor
		if !own.has(w.dirs[m].wal) {
			w.err = fmt.Errorf("%w: %v has diverged in %+v", errInvariant, m, r)
			return
		}
	}
	if w.err == nil && (!holds || !own.has(w.acked) || r.Final != 0 && w.acked.end() >= r.Final) {
		w.err = fmt.Errorf("%w: commits up to %d are acknowledged in %+v", errInvariant, w.acked.end(), r)
	}
}

type event struct {
	weight int
	run    func(*world, *node)
}

var (
	work = []event{
		{12, (*world).commit},
		{4, (*world).send},
		{4, (*world).receive},
		{4, (*world).reply},
		{16, (*world).stream},
		{16, (*world).reload},
		{16, (*world).follow},
		{16, (*world).lead},
		{30, (*world).elect},
		{2, (*world).raiseFloor},
		{2, (*world).landLate},
		{10, (*world).repair},
	}
	faults = []event{
		{2, (*world).crash},
		{1, (*world).powerOff},
		{1, (*world).demote},
		{1, (*world).wipe},
		{4, (*world).failUpgrade},
		{2, (*world).checkWayBack},
		{2, (*world).partition},
		{3, (*world).disconnect},
	}
)

// deck returns events by weight. Each run has its own weights, so that in some runs a process is
// slow, and some kinds of fault are absent.
func (w *world) deck() []func(*world, *node) {
	var deck []func(*world, *node)
	add := func(events []event, factors ...int) {
		for _, e := range events {
			for range e.weight * factors[w.random.IntN(len(factors))] {
				deck = append(deck, e.run)
			}
		}
	}
	if w.calm {
		add(work, 1)
		return deck
	}
	add(work, 1, 4, 4, 8)
	add(faults, 0, 1, 4)
	add([]event{{1, (*world).blackout}, {2, (*world).rollBack}, {1, (*world).impersonate}}, 0, 0, 1)
	return deck
}

func (w *world) play(steps int, done func() bool) {
	deck := w.deck()
	for ; steps > 0 && w.err == nil && !done(); steps-- {
		deck[w.random.IntN(len(deck))](w, w.nodes[w.random.IntN(len(w.nodes))])
		w.check()
	}
}

// simulate runs one seed, which also selects the size and the durability. It counts cases in seen.
func simulate(r rule, seed uint64, seen map[string]int) error {
	w := &world{
		rule: r, random: rand.New(rand.NewPCG(seed, 0)), strict: seed%2 == 1, seen: seen,
		dirs: map[Member]*directory{}, orphans: map[entry]bool{},
	}
	for i := range []int{2, 3, 5}[seed%3] {
		w.nodes = append(w.nodes, &node{name: fmt.Sprint("node", i)})
	}
	w.newDirectory(w.nodes[0], wal{{timeline: 1}})
	w.record = Record{System: "1", Primary: w.nodes[0].dir.member}
	w.play(2000, func() bool { return false })

	w.calm = true
	for _, n := range w.nodes {
		w.repair(n)
	}
	before := len(w.acked)
	settled := func() bool {
		if w.primary == nil {
			last, r := w.dirs[w.record.Primary], w.record
			helpless := len(r.Standbys) == 0 || slices.ContainsFunc(r.Standbys, func(m Member) bool { return w.dirs[m].lost })
			return last.lost || last.had != nil && helpless // it may take an administrator
		}
		gone := func(m Member) bool { return w.primary.quorum.Flushed[m] == 0 }
		return len(w.record.Standbys) == len(w.nodes)-1 && !slices.ContainsFunc(w.record.Standbys, gone) &&
			len(w.acked) > before
	}
	w.play(20000, settled)
	if w.err == nil && !settled() {
		return fmt.Errorf("%w: %+v", errStuck, w.record)
	}
	if w.primary != nil {
		seen["healed"]++
	}
	return w.err
}
