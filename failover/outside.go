package failover

import (
	"fmt"
	"hash/crc32"
	"time"
)

// This file makes a takeover wait for work that outlives the processes of a resource, such as a
// container of Docker. "Outside work" in DESIGN.md has the proof.

// The registry values of a resource that keep what its stops have shown: their time in milliseconds,
// and a checksum of the identity that they had.
const (
	ValueStopSeen    = "StopSeen"
	ValueStopSeenFor = "StopSeenFor"
)

const (
	// unknownStop is the time allowed for a stop that was never seen. Docker waits 10 s for a program
	// that ignores SIGTERM.
	unknownStop = 13 * time.Second
	// stopStep is the precision of a stop's time. Smaller changes cost no write.
	stopStep = 50 * time.Millisecond
	// maxLateStop limits how far a late stop raises the wait. It may have needed a repair by hand.
	maxLateStop = time.Minute
	// minOverlap is the shortest overlap that is reported. A shorter one may be the report's delay.
	minOverlap = time.Second
)

// Overlap records that a lost node was still stopping a resource after the takeover.
type Overlap struct {
	Node uint32        `json:"node"`
	For  time.Duration `json:"for"`
	At   time.Duration `json:"at"` // when it was reported
}

// onWork records the owner's verdict on a resource. It stays until an owner reports another.
func (s *State) onWork(e Event) {
	l := s.Live.Resources[e.Resource]
	if l == nil || l.At == nil || *l.At != (Place{e.Node, e.Incarnation}) {
		return
	}
	if guess := toMillis(e.Duration); l.Outside != e.OK || l.StopGuess != guess {
		l = s.editResource(e.Resource)
		l.Outside, l.StopGuess = e.OK, guess
	}
}

// onStopTook learns from the time of a stop. An orderly one replaces what is known, but the time
// falls by at most a quarter. A late one only raises it.
func (s *State) onStopTook(e Event) {
	c, l := s.Config.Resources[e.Resource], s.Live.Resources[e.Resource]
	if c == nil || l == nil || !s.current(Place{e.Node, e.Incarnation}) {
		return
	}
	switch took := min(e.Duration, maxLateStop); {
	case e.OK:
		s.setStopSeen(e.Resource, max(e.Duration, millis(c.StopSeen)*3/4))
	case l.Outside:
		if withMargin(took) > s.stopAllowance(e.Resource) {
			s.setStopSeen(e.Resource, took)
		}
		s.noteOverlap(e)
	}
}

func (s *State) setStopSeen(r string, took time.Duration) {
	c := s.Config.Resources[r]
	persist := func(name string, stored *uint32, value uint32) {
		if *stored == value {
			return
		}
		*stored = value
		s.editResource(r)
		s.out = append(s.out, Action{
			Kind: ActionPersist, Resource: r, Name: name, Value: value, Reason: s.reason("a takeover waits for the time that a stop takes", ""),
		})
	}
	persist(ValueStopSeen, &c.StopSeen, toMillis(took.Truncate(stopStep)+stopStep))
	persist(ValueStopSeenFor, &c.StopSeenFor, crc32.ChecksumIEEE([]byte(c.Identity)))
}

// noteOverlap reports a late stop that has ended after another node had begun to start the group.
func (s *State) noteOverlap(e Event) {
	l := s.Live.Resources[e.Resource]
	g := s.Live.Groups[l.Group]
	if g == nil || g.Started == 0 || l.At == nil || l.At.Node == e.Node {
		return
	}
	overlap := min(s.Now-e.Ago-g.Started, e.Duration).Round(100 * time.Millisecond)
	if overlap < minOverlap {
		return
	}
	s.editResource(e.Resource).Overlap = &Overlap{Node: e.Node, For: overlap, At: s.Now}
	s.note(l.Group, fmt.Sprintf("%s: may have run twice for %v", s.resourceName(e.Resource), overlap),
		s.reason("its stop on "+s.nodeName(e.Node)+" ended after the takeover", ""))
}

func withMargin(took time.Duration) time.Duration { return took + took/2 }

// stopAllowance returns how long the stop of a resource with outside work may take. Stops with other
// properties can only raise the default.
func (s *State) stopAllowance(r string) time.Duration {
	c, fallback := s.Config.Resources[r], unknownStop
	if guess := s.Live.Resources[r].StopGuess; guess != 0 {
		fallback = withMargin(millis(guess))
	}
	seen := withMargin(millis(c.StopSeen))
	if c.StopSeen == 0 || c.StopSeenFor != crc32.ChecksumIEEE([]byte(c.Identity)) {
		return max(seen, fallback)
	}
	return seen
}

// outsideWait returns how many milliseconds after the end of its lease a node may still be stopping
// a resource's outside work. A CleanStopTime replaces that wait. An instance has no successor.
func (s *State) outsideWait(r string) uint32 {
	l, c := s.Live.Resources[r], s.Config.Resources[r]
	if !l.Outside || c == nil || c.Clone != "" || s.Config.Groups[c.Group] == nil || s.stopTime(c.Group) != 0 {
		return 0
	}
	return toMillis(s.stopAllowance(r) - millis(s.Config.Cluster.StopBudget))
}

// toMillis converts a time for a stop, and limits it.
func toMillis(d time.Duration) uint32 { return uint32(min(max(d.Milliseconds(), 0), MaxStopTime)) }
