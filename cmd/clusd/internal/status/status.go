// Package status collects and prints the output of `clusd status`.
package status

import (
	"net/netip"
	"time"

	"clusd/clusdb"
	"clusd/cmd/clusd/internal/buildinfo"
	"clusd/failover/engine"
	"clusd/internal/api/health"
)

// started is the start time of this process, or of the last reload.
var started = time.Now()

// Node is a node's view of itself and the cluster, as sent over the control socket.
type Node struct {
	clusdb.Status
	Program string           // version of clusd
	Started time.Time        // start time, which a reload resets
	Sockets []netip.AddrPort // addresses that it listens on
	Health  *health.Snapshot // without groups; nil from a process of an earlier release
}

// Collect returns the status of the local node. On a witness eng is nil.
func Collect(db *clusdb.DB, eng *engine.Engine) (s Node, err error) {
	s.Program, s.Started, s.Health = buildinfo.Version, started, &health.Snapshot{}
	if s.Status, err = db.Status(); err == nil {
		*s.Health, err = engine.LocalHealth(db, eng)
	}
	return s, err
}

// node returns the facts about a node, which are zero if it is unknown.
func (s *Node) node(name string) health.Node {
	if s.Health != nil {
		for i := range s.Health.Nodes {
			if s.Health.Nodes[i].Name == name {
				return s.Health.Nodes[i]
			}
		}
	}
	return health.Node{}
}
