// Package status collects and prints the output of `clusd status`.
package status

import (
	"errors"
	"net/netip"
	"slices"
	"strconv"
	"time"

	"clusd/clusdb"
	"clusd/clusdb/lease"
	"clusd/cmd/clusd/internal/buildinfo"
	"clusd/failover"
	"clusd/failover/detect"
	"clusd/failover/engine"
	"clusd/internal/netmon"
)

// started is when this program was.
var started = time.Now()

// Node is what a node tells of itself and the others.
type Node struct {
	clusdb.Status
	Program   string           // its version
	Started   time.Time        // when the program was
	Nodes     []nodeNote       // of active nodes and of those that are heard
	Sockets   []netip.AddrPort // of its own
	Suspended []string         // names of its resources that are suspended now
}

// nodeNote is what is said of a node beside its state.
type nodeNote struct {
	Name                             string
	Unfenced, Isolated, Incompatible bool
	Quarantined                      bool
	Refused                          []string      // its files that should follow a resource and could not be stored, and why
	Blocked                          []string      // resources that are not proved stopped on it: name, cause and way out
	SuspendedFor                     time.Duration // length of its last suspension, if that ended within suspensionNoted
}

// suspensionShownFor is how long status mentions a suspension.
const suspensionShownFor = time.Hour

func Collect(db *clusdb.DB, eng *engine.Engine) (s Node, err error) {
	s.Program, s.Started = buildinfo.Version, started
	if s.Status, err = db.Status(); err != nil || s.Cluster == "" { // being received
		return s, err
	}
	err = db.Local(func(tx *clusdb.Tx) error {
		now, readErr := tx.ClusterTime()
		u, loadErr := netmon.LoadSnapshot(tx)
		if readErr = errors.Join(readErr, loadErr); readErr != nil {
			return readErr
		}
		refused, readErr := clusdb.Refusals(tx)
		if readErr != nil {
			return readErr
		}
		s.Suspended = eng.Suspended(tx)
		blocked, readErr := eng.Blocked(tx)
		if readErr != nil {
			return readErr
		}
		for _, n := range u.Nodes {
			heard, live := detect.NodeStatus(n.ID, u.Active[n.ID], u.Reports), new(failover.NodeLive)
			if v, viewErr := eng.ViewNode(tx, n.ID); viewErr != nil {
				return viewErr
			} else if v != nil {
				live = v
			}
			dead := slices.ContainsFunc(s.Copies, func(c clusdb.CopyStatus) bool { // its guardian says so; it may be heard of for a while
				return c.Node == n.ID && !c.Lease.Up && c.Lease.Reason == lease.AllStopped
			})
			if now-live.Resumed >= suspensionShownFor {
				live.SuspendedFor = 0
			}
			s.Nodes = append(s.Nodes, nodeNote{
				Name: n.Name, Unfenced: u.Reports[n.ID].Unfenced,
				Isolated: heard&detect.NodeIsolated != 0 && !dead, Incompatible: heard&detect.NodeIncompatible != 0, Quarantined: live.Quarantine > now,
				Refused: refused[strconv.FormatUint(uint64(n.ID), 10)], Blocked: blocked[n.ID], SuspendedFor: live.SuspendedFor,
			})
		}
		return nil
	})
	return s, err
}
