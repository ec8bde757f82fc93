package failover

import (
	"fmt"
	"time"
)

// Probe asks nodes to prove that a resource does not run there, before its first start. A node
// stops a copy that it finds, and answers with EventAbsent or, if it fails, EventStray.
type Probe struct {
	Number   uint64        `json:"number"`
	Identity string        `json:"identity"`          // of the resource when the probe began
	Skipped  uint32        `json:"skipped,omitempty"` // the owner, if its Online adopts a running copy
	Pending  []Place       `json:"pending,omitempty"` // nodes that have not answered
	Since    time.Duration `json:"since"`
}

// probeTimeout limits how long a resource is OnlinePending for a probe. It then counts as refused,
// and starts when the last node has answered or is down.
const probeTimeout = time.Minute

// identity returns a value that changes whenever a resource must be probed again. It is empty for a
// resource that needs no probe.
func (s *State) identity(r string) string {
	c := s.Config.Resources[r]
	if c.Identity == "" || c.PossibleOwners == nil {
		return c.Identity
	}
	return fmt.Sprint(c.Identity, c.PossibleOwners)
}

// probing begins the probes that the members of a group need before they start on its owner. It
// reports whether the starts must wait for an answer.
func (s *State) probing(g string, owner uint32, want map[string]bool) bool {
	wait := false
	for _, r := range s.members(g) {
		l := s.Live.Resources[r]
		if l.At != nil || !want[r] || s.givenUp(r) || !s.mayStart(r, owner) || l.Ticket.received() {
			continue
		}
		if s.awaitsReport() {
			return true
		}
		if !s.Config.Cluster.Strays || l.Probe == nil && l.Probed == s.identity(r) {
			continue
		}
		if p := l.Probe; p == nil || p.Identity != s.identity(r) || p.Skipped != NodeNone && p.Skipped != owner {
			s.beginProbe(r, owner)
		}
		wait = wait || len(s.unanswered(r)) > 0
	}
	return wait
}

// beginProbe asks every possible owner that is up.
func (s *State) beginProbe(r string, owner uint32) {
	c := s.editCluster()
	c.Number++
	p := &Probe{Number: c.Number, Identity: s.identity(r), Since: s.Now}
	if s.Config.Resources[r].Adopts {
		p.Skipped = owner
	}
	for _, n := range s.index.nodes {
		if n != p.Skipped && s.up(n) && s.possible(r, n) {
			p.Pending = append(p.Pending, Place{n, s.Live.Nodes[n].Incarnation})
		}
	}
	s.editResource(r).Probe = p
}

// unanswered returns the nodes that a probe still waits for. A node that went down or is no
// possible owner any more does not count.
func (s *State) unanswered(r string) (places []Place) {
	if l := s.Live.Resources[r]; l != nil && l.Probe != nil {
		for _, at := range l.Probe.Pending {
			if s.current(at) && s.possible(r, at.Node) {
				places = append(places, at)
			}
		}
	}
	return places
}

func (s *State) probeOverdue(r string) bool {
	p := s.Live.Resources[r].Probe
	return p != nil && s.Now >= p.Since+probeTimeout && len(s.unanswered(r)) > 0
}

// dropUnusedProbes forgets the finished probes of members that are not to start after all. A start
// days later must not rely on them.
func (s *State) dropUnusedProbes(g string, want map[string]bool) {
	for _, r := range s.members(g) {
		if l := s.Live.Resources[r]; l.Probe != nil && l.At == nil && !want[r] && len(s.unanswered(r)) == 0 {
			s.editResource(r).Probe = nil
		}
	}
}
