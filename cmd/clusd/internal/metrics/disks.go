package metrics

import (
	"clusd/internal/api/drbd"
	"clusd/internal/api/health"
)

var (
	metricCopyState = metric{
		"clusd_disk_copy_state", "1 for the state of a copy of a replicated disk, 0 for the others. No series unless its instance is online.",
		[]string{"clone", "node", "state"},
	}
	metricCopyConnected = metric{
		"clusd_disk_copy_connected", "1 if a copy of a replicated disk is connected to the other.", []string{"clone", "node"},
	}
	metricResyncDone = metric{
		"clusd_disk_resync_done_ratio", "Finished part of a resync. No series unless the copy is resyncing.", []string{"clone", "node"},
	}
	metricResyncLeft = metric{
		"clusd_disk_resync_remaining_bytes", "What a resync has yet to copy. No series unless the copy is resyncing.", []string{"clone", "node"},
	}
)

var copyStates = []string{
	string(drbd.Primary), string(drbd.UpToDate), string(drbd.Resyncing), string(drbd.Stale), string(drbd.Waiting), string(drbd.Broken),
}

// copyMetrics sends the reports of the instances of replicated disks.
func copyMetrics(g gauges, list []health.ReplicatedDisk) {
	const percent = 100
	for _, d := range list {
		for _, c := range d.Copies {
			r := c.Report
			if g.setBool(metricCopyConnected, r != nil && r.Connected, d.Name, c.Node); r == nil {
				continue
			}
			g.setState(metricCopyState, copyStates, string(r.State), d.Name, c.Node)
			if r.State == drbd.Resyncing {
				g.set(metricResyncDone, float64(r.Percent)/percent, d.Name, c.Node)
				g.set(metricResyncLeft, float64(r.RemainingBytes), d.Name, c.Node)
			}
		}
	}
}
