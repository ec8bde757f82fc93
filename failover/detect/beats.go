package detect

import (
	"cmp"
	"net/netip"
	"slices"
	"time"
)

// nodesPerDelay is the cluster size above which the heartbeat interval grows, to bound a node's
// packet rate. With 16 nodes, 2 networks and 250 ms, a node sends 120 heartbeats a second.
const nodesPerDelay = 16

// heartbeat is the message sent on a link. seq is the sender's sequence number for the link, and
// echo is the last seq that it received there. The echo proves that the link works in both
// directions, and makes replayed packets ineffective.
type heartbeat struct {
	from, to  uint32
	seq, echo uint64
}

// maxEcho is the maximum age of a valid echo, in heartbeats.
const maxEcho = 2

// beats is a node's heartbeat state machine. It decides what to send and which links are lost. The
// caller supplies the time.
type beats struct {
	node      uint32
	delay     time.Duration
	threshold int
	random    func() uint64 // returns the initial sequence number of a link

	last  time.Time // time of the last tick
	peers []peerState
}

type peerState struct {
	node   uint32
	inc    uint64
	links  []*linkState
	silent bool
}

type linkState struct {
	Link
	seq, first uint64 // last sequence number sent, and the initial value
	theirs     uint64 // last sequence number received
	heard      time.Time
	isLost     bool

	quality quality
	checked time.Time // start of the last TCP check
	answers int       // rises with each successful TCP check of the lost link, and falls otherwise
}

// interval returns the time between two heartbeats.
func (b *beats) interval() time.Duration {
	return b.delay * time.Duration(max(1, (len(b.peers)+nodesPerDelay)/nodesPerDelay))
}

// timeout returns how long a link may be silent before it is lost.
func (b *beats) timeout() time.Duration { return b.interval() * time.Duration(b.threshold) }

func (b *beats) setPeers(now time.Time, peers []Peer) {
	old := make(map[uint32]peerState, len(b.peers))
	for _, p := range b.peers {
		old[p.node] = p
	}
	b.peers = b.peers[:0:0]
	for _, p := range peers {
		was := old[p.Node]
		s := peerState{node: p.Node, inc: p.Incarnation, silent: was.silent}
		// A node starts to send and receive heartbeats at about the time it becomes active.
		fresh := p.Incarnation != 0 && p.Incarnation != was.inc
		for _, l := range p.Links {
			i := slices.IndexFunc(was.links, func(o *linkState) bool { return o.sameEnds(l) })
			if i < 0 {
				first := b.random()
				s.links = append(s.links, &linkState{Link: l, seq: first, first: first, heard: now.Add(b.timeout())})
				continue
			}
			was.links[i].Link = l
			if fresh {
				was.links[i].isLost, was.links[i].heard = false, now.Add(b.timeout())
			}
			s.links = append(s.links, was.links[i])
		}
		b.peers = append(b.peers, s)
	}
	slices.SortFunc(b.peers, func(x, y peerState) int { return cmp.Compare(x.node, y.node) })
}

// sent is an outgoing heartbeat and its link.
type sent struct {
	link *linkState
	heartbeat
}

// tick returns the heartbeats to send for one interval. changed reports whether a link was lost.
// silent lists the nodes that have just missed two heartbeats on all links.
func (b *beats) tick(now time.Time) (out []sent, changed bool, silent []uint32) {
	// If this process was paused, it cannot know which heartbeats arrived in the meantime.
	slept := !b.last.IsZero() && now.Sub(b.last) > 2*b.interval()
	b.last = now
	for i := range b.peers {
		p := &b.peers[i]
		quiet := len(p.links) > 0
		for _, l := range p.links {
			if slept && !l.isLost && l.heard.Before(now) {
				l.heard = now
			}
			silence := now.Sub(l.heard)
			if !l.isLost && silence > b.timeout() {
				l.isLost, changed = true, true
			}
			quiet = quiet && silence > 2*b.interval()
			l.seq++
			out = append(out, sent{l, heartbeat{from: b.node, to: p.node, seq: l.seq, echo: l.theirs}})
		}
		if quiet && !p.silent {
			silent = append(silent, p.node)
		}
		p.silent = quiet
	}
	return out, changed, silent
}

// heard processes a received heartbeat and reports whether a lost link has recovered.
func (b *beats) heard(now time.Time, local, from netip.AddrPort, h heartbeat) (changed bool) {
	if h.to != b.node {
		return false
	}
	for _, l := range b.find(h.from) {
		if l.Local != local || l.Remote != from {
			continue
		}
		l.theirs = h.seq
		l.quality.record(now, h.seq, l.PeerPads)
		// Accept only the echo of a recent heartbeat. The margin allows for one lost heartbeat.
		if sent := l.seq - l.first; h.echo-l.first-1 < sent && l.seq-h.echo <= maxEcho {
			changed = l.isLost
			l.heard, l.isLost = now, false
		}
		return changed
	}
	return false
}

// heardPadded notes that a packet of full size has arrived.
func (b *beats) heardPadded(local, from netip.AddrPort, h heartbeat) {
	for _, l := range b.find(h.from) {
		if h.to == b.node && l.Local == local && l.Remote == from {
			l.quality.unpadded = 0
		}
	}
}

func (b *beats) find(node uint32) []*linkState {
	i, ok := slices.BinarySearchFunc(b.peers, node, func(p peerState, n uint32) int { return cmp.Compare(p.node, n) })
	if !ok {
		return nil
	}
	return b.peers[i].links
}

// links lists the links to a node.
func (b *beats) links(node uint32) []*linkState { return b.find(node) }

// linked reports whether a is the remote address of a link.
func (b *beats) linked(a netip.Addr) bool {
	return slices.ContainsFunc(b.peers, func(p peerState) bool {
		return slices.ContainsFunc(p.links, func(l *linkState) bool { return l.Remote.Addr() == a })
	})
}

func (b *beats) hears(node uint32) bool {
	return slices.ContainsFunc(b.find(node), func(l *linkState) bool { return !l.isLost })
}

func (b *beats) lost() []Lost {
	var list []Lost
	for _, p := range b.peers {
		for _, l := range p.links {
			if l.isLost && p.inc != 0 {
				list = append(list, Lost{l.Own, l.Peer})
			}
		}
	}
	slices.SortFunc(list, func(x, y Lost) int { return cmp.Or(cmp.Compare(x.Own, y.Own), cmp.Compare(x.Peer, y.Peer)) })
	return list
}
