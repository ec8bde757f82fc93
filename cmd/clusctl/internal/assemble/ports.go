package assemble

import (
	"context"
	"crypto/rand"
	"fmt"
	"slices"
	"strings"
	"sync"

	"golang.org/x/sync/errgroup"

	"clusd/internal/host/portcheck"
)

const openPorts = "open it in the firewalls (docs/guides/firewalls.md)"

// testPorts tests the ports of the machines that are to become nodes, from the other machines and
// from this one.
func (s *survey) testPorts(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, portcheck.Lifetime)
	defer cancel()
	all := s.portSessions()
	defer func() {
		var closing sync.WaitGroup
		for _, p := range all {
			closing.Go(p.close)
		}
		closing.Wait()
	}()
	listening := s.step(all, parallelLogons, func(p *portSession) error { return p.open(ctx) })
	var forClients []portcheck.Peer
	for _, p := range listening {
		if p.reply.Taken {
			s.warn(p.faultf(checkPorts, "stop that program; ss -lnp shows it", "another program has UDP port %d", p.request.UDP))
		}
		if !p.member() {
			forClients = append(forClients, portcheck.Peer{Address: p.Address, TCP: s.clientPorts(p.Machine)})
		}
	}
	closedHere := make(chan []portcheck.Closed)
	go func() { closedHere <- portcheck.Connect(ctx, forClients) }()
	answered := s.step(listening, len(listening), func(p *portSession) error { return p.ask(peersOf(p, listening)) })
	closed := <-closedHere
	for _, p := range answered {
		s.judgePorts(p, answered)
		for _, c := range closed {
			if c.To.Addr() == p.Address { // not an error, because this machine may be behind a jump host
				s.warn(p.faultf(checkPorts, openPorts, "TCP port %d, which clients use, is not reachable from this machine (%s)", c.To.Port(), c.Cause))
			}
		}
	}
}

// portSessions prepares a session for each machine that can take part. A member opens no port,
// because clusd may need it at any moment.
func (s *survey) portSessions() (list []*portSession) {
	machines := s.machines
	if s.anchor != nil && !slices.ContainsFunc(machines, func(m *Machine) bool { return m.Address == s.anchor.Facts.Address }) {
		s.anchor.Address = s.anchor.Facts.Address
		machines = append(slices.Clone(machines), s.anchor)
	}
	for _, m := range machines {
		if m.Address.IsLoopback() || slices.ContainsFunc(s.faults, func(f *fault) bool { return f.machine == m }) {
			continue
		}
		if m.Facts.GossipPort == 0 {
			s.warn(m.faultf(checkPorts, "run clusctl validate afterwards", "has %s, which cannot test its ports", m.version))
			continue
		}
		r := portcheck.Request{Address: m.Address, Token: rand.Text()}
		if !m.member() {
			r.TCP, r.UDP = append(s.clientPorts(m), m.Facts.GossipPort, m.Facts.PeerPort), m.Facts.GossipPort
		}
		list = append(list, &portSession{Machine: m, request: r})
	}
	return list
}

// clientPorts returns the TCP ports on which a machine will serve clusctl and the console.
func (s *survey) clientPorts(m *Machine) []uint16 {
	console := m.Facts.ConsolePort
	if m.Facts.Name == "" {
		console = s.console
	}
	return slices.DeleteFunc([]uint16{m.Facts.MapperPort, m.Facts.RPCPort, console}, func(port uint16) bool { return port == 0 })
}

// step runs do for all sessions, and returns those in which it has succeeded.
func (s *survey) step(all []*portSession, parallel int, do func(*portSession) error) (good []*portSession) {
	var g errgroup.Group
	g.SetLimit(parallel)
	for _, p := range all {
		g.Go(func() error { p.err = do(p); return nil })
	}
	_ = g.Wait() // the sessions have the errors
	for _, p := range all {
		if p.err != nil {
			s.add(p.faultf(checkPorts, "correct that on the machine", "cannot test its ports: %v", p.err))
		} else {
			good = append(good, p)
		}
	}
	s.portsTested = len(good)
	return good
}

// peersOf returns the ports that a machine must try. Of a member, that is only the database's port:
// a node opens its gossip port when it has peers.
func peersOf(p *portSession, all []*portSession) (peers []portcheck.Peer) {
	for _, o := range all {
		if o == p || o.member() && p.member() {
			continue
		}
		peer := portcheck.Peer{Address: o.Address, UDP: o.request.UDP, Token: o.request.Token}
		switch {
		case !o.member():
			peer.TCP = []uint16{o.Facts.GossipPort, o.Facts.PeerPort}
		case o.Facts.Active:
			peer.TCP = []uint16{o.Facts.PeerPort}
		}
		peers = append(peers, peer)
	}
	return peers
}

// judgePorts adds one fault for each port of a machine that other machines cannot reach.
func (s *survey) judgePorts(p *portSession, all []*portSession) {
	report := func(protocol string, port uint16, from []string) {
		if from != nil {
			s.add(p.faultf(checkPorts, openPorts, "%s port %d at %s is not reachable from %s", protocol, port, p.Address, strings.Join(from, ", ")))
		}
	}
	var unheard []string
	closed := map[uint16][]string{}
	for _, o := range all {
		if slices.Contains(p.reply.Unheard, o.Address) {
			unheard = append(unheard, o.Target.Host)
		}
		for _, c := range o.reply.Closed {
			if c.To.Addr() == p.Address {
				closed[c.To.Port()] = append(closed[c.To.Port()], fmt.Sprintf("%s (%s)", o.Target.Host, c.Cause))
			}
		}
	}
	report("UDP", p.Facts.GossipPort, unheard)
	report("TCP", p.Facts.GossipPort, closed[p.Facts.GossipPort])
	report("TCP", p.Facts.PeerPort, closed[p.Facts.PeerPort])
}
