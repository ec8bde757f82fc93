//go:build system || long

package compat

import (
	"slices"
	"testing"
	"time"

	"clusd/conformance/nodes"
	"clusd/internal/api/recording"
	"clusd/internal/frontend/ops"
	"clusd/opnums/client"
)

// recordBeside records calls on an upgraded node. Every node must give a report, in which each old
// node either has its part or is named as a problem.
func recordBeside(t *testing.T, c *nodes.Cluster, upgraded *nodes.Node, old []*nodes.Node) {
	t.Helper()
	r := recording.NewReport(nodes.ClusterName, time.Now())
	check(t, withClient(t.Context(), c, upgraded, func(cl *client.Client) error {
		_, err := ops.StartRecording(cl, time.Minute)
		check(t, err)
		_, _, err = cl.ClusterName()
		check(t, err)
		_, err = ops.StopRecording(cl)
		check(t, err)
		return ops.CollectRecording(cl, r)
	}))
	if !slices.ContainsFunc(r.Calls, func(call recording.Call) bool {
		return call.Node == upgraded.Name && call.Method == "ApiGetClusterName"
	}) {
		t.Errorf("the call at %s is missing among %d", upgraded, len(r.Calls))
	}
	parts := len(slices.DeleteFunc(slices.Clone(r.Nodes), func(n recording.NodeReport) bool { return n.WindowsReport == nil }))
	if t.Log(r.Problems); parts+len(r.Problems) != len(c.Nodes) {
		t.Errorf("%d nodes have a part; problems: %q", parts, r.Problems)
	}
	r = recording.NewReport(nodes.ClusterName, time.Now())
	check(t, withClient(t.Context(), c, old[0], func(cl *client.Client) error { return ops.CollectRecording(cl, r) }))
	if len(r.Calls) == 0 && len(r.Problems) == 0 {
		t.Errorf("the report of %s has no calls, and does not say why", old[0])
	}
}
