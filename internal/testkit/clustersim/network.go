package clustersim

import (
	"context"
	"maps"
	"net"
	"slices"
	"sync/atomic"
	"time"

	"clusd/clusdb/peer/memnet"
	"clusd/internal/testkit/sequence"
	"clusd/internal/testkit/witnesstest"
	"clusd/internal/witness"
)

// link is one direction between two machines. The witness has the number after the last node,
// whether it is a machine or a store.
type link struct{ from, to int }

// network is the network in memory, with the faults that are in force.
type network struct {
	*memnet.Network
	cut         map[link]bool
	witnessCut  map[int]bool  // by node; Heal leaves these
	retransmits map[link]bool // links that hold their data because a packet was lost
	lossy       bool
	losing      bool         // losePackets runs
	ports       map[int]port // by node
}

// port holds the faults of a node's switch port.
type port struct{ dead, lossy, noConnect bool }

// after returns the state of the port after a verb.
func (p port) after(v sequence.Verb) port {
	switch v { //nolint:exhaustive // the others change no port
	case sequence.Unplug, sequence.DeadPort:
		p.dead = true
	case sequence.LossyPort:
		p.lossy = true
	case sequence.RepairPort:
		p.dead, p.lossy = false, false
	case sequence.BlockConnections, sequence.AllowConnections:
		p.noConnect = v == sequence.BlockConnections
	}
	return p
}

// loses reports whether a link loses packets.
func (n *network) loses(l link) bool { return n.lossy || n.ports[l.from].lossy || n.ports[l.to].lossy }

// losesAny reports whether any link does.
func (n *network) losesAny() bool {
	return n.lossy || slices.ContainsFunc(slices.Collect(maps.Values(n.ports)), func(p port) bool { return p.lossy })
}

const (
	networkDelay      = 500 * time.Microsecond
	storeDelay        = 4 * time.Millisecond
	retransmitTimeout = 200 * time.Millisecond
)

func newNetwork() network {
	return network{
		Network: memnet.New(networkDelay, 1<<20), ports: map[int]port{},
		cut: map[link]bool{}, witnessCut: map[int]bool{}, retransmits: map[link]bool{},
	}
}

// disturbNetwork carries out a verb of the network.
func (w *world) disturbNetwork(a sequence.Action) {
	witnessAt := w.Nodes + 1
	for from := 1; from <= witnessAt; from++ {
		for to := 1; to <= witnessAt; to++ {
			if cuts(a, link{from, to}, witnessAt) {
				w.network.cut[link{from, to}] = true
			}
		}
	}
	switch a.Verb { //nolint:exhaustive // the others cut links or change ports
	case sequence.CutWitness, sequence.HealWitness:
		for _, n := range a.Nodes {
			w.network.witnessCut[n] = a.Verb == sequence.CutWitness
		}
	case sequence.LosePackets:
		w.network.lossy = true
	case sequence.Heal:
		w.network.lossy = false
		clear(w.network.cut)
	}
	for _, n := range a.Nodes {
		w.network.ports[n] = w.network.ports[n].after(a.Verb)
		if a.Verb == sequence.Unplug || a.Verb == sequence.RepairPort {
			w.machines[n-1].noCarrier.Store(a.Verb == sequence.Unplug)
		}
	}
	if w.network.losesAny() && !w.network.losing {
		w.network.losing = true
		w.spawn(w.losePackets)
	}
	w.updateLinks()
}

// cuts reports whether an action cuts a link.
func cuts(a sequence.Action, l link, witnessAt int) bool {
	from, to := slices.Contains(a.Nodes, l.from), slices.Contains(a.Nodes, l.to)
	switch a.Verb { //nolint:exhaustive // the others cut nothing
	case sequence.Cut:
		return from != to
	case sequence.Split:
		return from != to && l.from != witnessAt && l.to != witnessAt
	case sequence.CutLink:
		return from && to
	case sequence.Mute:
		return from
	case sequence.Deafen:
		return to
	}
	return false
}

// losePackets makes random links wait for TCP's retransmission, until the network is healed.
func (w *world) losePackets() {
	defer func() { w.network.losing = false }()
	for ; w.network.losesAny(); w.sleep(retransmitTimeout) {
		for from := 1; from <= w.Nodes+1; from++ {
			for to := 1; to <= w.Nodes+1; to++ {
				w.network.retransmits[link{from, to}] = w.random.IntN(3) == 0
			}
		}
		w.updateLinks()
	}
}

// blocked reports whether nothing passes a link now.
func (w *world) blocked(l link) bool {
	silent := func(number int) bool {
		if number > len(w.machines) { // a store
			return false
		}
		m := w.machines[number-1]
		return m.off || m.process != nil && m.process.paused
	}
	n := &w.network
	toWitness := max(l.from, l.to) > w.Nodes
	dropped := n.cut[l] || n.retransmits[l] && n.loses(l) || n.ports[l.from].dead || n.ports[l.to].dead
	return dropped || toWitness && n.witnessCut[min(l.from, l.to)] || silent(l.from) || silent(l.to)
}

// updateLinks applies the faults to the connections and to the witness store.
func (w *world) updateLinks() {
	for _, from := range w.machines {
		for _, to := range w.machines {
			if w.blocked(link{from.number, to.number}) {
				w.network.Cut(from.host(), to.host())
			} else {
				w.network.Heal(from.host(), to.host())
			}
		}
		if p := from.process; p != nil {
			lost := w.blocked(link{from.number, w.Nodes + 1}) || w.blocked(link{w.Nodes + 1, from.number})
			w.store.Fail(witnesstest.Fault{Delay: storeDelay, Hang: lost}, p.id)
		}
	}
}

// openWitness implements witness.Opener.
func (p *process) openWitness(context.Context, string, []byte) (witness.Store, error) {
	return p.m.w.store.OpenOn(uint64(p.m.number), p.id), nil
}

// dial takes the lock and connects to another machine. The connection ends with the process.
func (p *process) dial(ctx context.Context, addr string) (net.Conn, error) {
	c, err := p.m.dial(ctx, addr)
	if err != nil {
		return nil, err
	}
	return countedConn{c, &p.m.sent}, p.own(c)
}

// dial takes the lock and connects. While a firewall drops the request, it repeats it as Linux does.
func (m *machine) dial(ctx context.Context, addr string) (net.Conn, error) {
	for w := m.w; ; {
		dropped := false
		w.locked(func() {
			dropped = slices.ContainsFunc(w.nodes(), func(end *machine) bool {
				return w.network.ports[end.number].noConnect && (end == m || end.address() == addr)
			})
		})
		if !dropped {
			return w.network.Dialer(m.host())(ctx, addr)
		}
		select {
		case <-ctx.Done():
			return nil, &net.OpError{Op: "dial", Net: "mem", Err: ctx.Err()}
		case <-time.After(time.Second):
		}
	}
}

// listen takes the lock and opens the port of the process.
func (p *process) listen(_ context.Context, addr string) (net.Listener, error) {
	if p.life.Err() != nil { // the address may belong to the next process
		return nil, net.ErrClosed
	}
	l, err := p.m.w.network.Listen(addr)
	if err != nil {
		return nil, err
	}
	return listener{l, p}, p.own(l)
}

type listener struct {
	net.Listener
	p *process
}

func (l listener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return countedConn{c, &l.p.m.sent}, l.p.own(c)
}

// traffic counts what a machine has sent. A message is one write to a connection.
type traffic struct{ messages, bytes atomic.Int64 }

type countedConn struct {
	net.Conn
	sent *traffic
}

func (c countedConn) Write(data []byte) (int, error) {
	c.sent.messages.Add(1)
	c.sent.bytes.Add(int64(len(data)))
	return c.Conn.Write(data)
}
