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
	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/cmd/clusd/internal/buildinfo"
	"clusd/failover"
	"clusd/failover/detect"
	"clusd/failover/engine"
	"clusd/internal/cluster/netmon"
)

// started is the start time of this process, or of the last reload.
var started = time.Now()

// Node is a node's view of itself and the cluster, as sent over the control socket.
type Node struct {
	clusdb.Status
	Program   string           // version of clusd
	Started   time.Time        // start time, which a reload resets
	Nodes     []nodeNote       // one for each node of the cluster
	Sockets   []netip.AddrPort // addresses that it listens on
	Suspended []string         // names of its resources that are suspended now
	Listeners Remarks          // on its optional listeners
	// NoRecipient means that backups lack the cluster's key, because there is no recovery recipient.
	NoRecipient bool
}

// nodeNote holds the conditions of a node that its state does not show.
type nodeNote struct {
	Name                             string
	Unfenced, Isolated, Incompatible bool
	Quarantined, NoCgroups           bool
	Refused                          []string      // checkpoint files that could not be stored, with the reasons
	Blocked                          []string      // resources that are not proved stopped on it: name, cause and way out
	SuspendedFor                     time.Duration // length of its last suspension, if that ended within suspensionShownFor
}

// suspensionShownFor is how long status mentions a suspension.
const suspensionShownFor = time.Hour

// Collect returns the status of the local node. On a witness eng is nil.
func Collect(db *clusdb.DB, eng *engine.Engine) (s Node, err error) {
	s.Program, s.Started = buildinfo.Version, started
	if s.Status, err = db.Status(); err != nil || s.Cluster == "" { // the database is still being received
		return s, err
	}
	err = db.Local(func(tx *registry.Tx) error {
		now, readErr := tx.ClusterTime()
		u, loadErr := netmon.LoadSnapshot(tx)
		if readErr = errors.Join(readErr, loadErr); readErr != nil {
			return readErr
		}
		refused, readErr := schema.Refusals(tx)
		if readErr != nil {
			return readErr
		}
		if eng != nil {
			s.Suspended = eng.Suspended(tx)
			recipients, keyErr := clusdb.BackupRecipients(tx) // status must work without the key file
			s.NoRecipient = keyErr == nil && len(recipients) == 0
		}
		blocked, readErr := eng.Blocked(tx)
		if readErr != nil {
			return readErr
		}
		for _, n := range u.Nodes {
			gossip, live := detect.NodeStatus(n.ID, u.Active[n.ID], u.Reports), new(failover.NodeLive)
			if v, viewErr := eng.ViewNode(tx, n.ID); viewErr != nil {
				return viewErr
			} else if v != nil {
				live = v
			}
			// The guardian has reported the node stopped. Gossip may list it a while longer.
			dead := slices.ContainsFunc(s.Copies, func(c clusdb.CopyStatus) bool {
				return c.Node == n.ID && !c.Lease.Up && c.Lease.Reason == lease.AllStopped
			})
			if now-live.Resumed >= suspensionShownFor {
				live.SuspendedFor = 0
			}
			s.Nodes = append(s.Nodes, nodeNote{
				Name: n.Name, Unfenced: u.Reports[n.ID].Unfenced, NoCgroups: u.Reports[n.ID].NoCgroups,
				Isolated: gossip&detect.NodeIsolated != 0 && !dead, Incompatible: gossip&detect.NodeIncompatible != 0, Quarantined: live.Quarantine > now,
				Refused: refused[strconv.FormatUint(uint64(n.ID), 10)], Blocked: blocked[n.ID], SuspendedFor: live.SuspendedFor,
			})
		}
		return nil
	})
	return s, err
}
