package probe

import (
	"context"
	"slices"
	"sync"

	"clusd/internal/api/health"
	"clusd/internal/api/report"
	"clusd/internal/cluster/validate"
)

// CheckWindows asks all nodes what they offer to Windows' tools, and judges that. It counts as a
// validation, so the error is ErrBusy while another one runs.
func (a *Agent) CheckWindows(ctx context.Context, now *health.Snapshot, cluster validate.WindowsCluster) (*report.Report, error) {
	return a.coordinate(ctx, now, func(r *run, ctx context.Context) {
		r.facts.Windows = cluster
		r.collectWindows(ctx)
	}, validate.JudgeWindows)
}

// collectWindows fills in the results for JudgeWindows. Each node tries the ports of the next one,
// so that the connections cross the network and the firewall as those of a client do.
func (r *run) collectWindows(ctx context.Context) {
	var wg sync.WaitGroup
	nodes, short := r.askable(), r.names()
	names := slices.Clone(short)
	for _, name := range short {
		names = append(names, name+"."+r.facts.Windows.Suffix)
	}
	for i, n := range nodes {
		from := nodes[(i+1)%len(nodes)]
		wg.Go(func() { n.Lookups = ask[[]validate.Lookup](ctx, r, n, question{Step: stepNames, Names: names}) })
		wg.Go(func() {
			n.Windows = ask[validate.WindowsNode](ctx, r, n, question{Step: stepWindows, Cluster: r.facts.Cluster})
			if n.Windows.Value != nil {
				from.Paths = ask[[]validate.Path](ctx, r, from, question{Step: stepPaths, Targets: r.facts.WindowsTargets(n)})
			}
		})
	}
	wg.Wait()
}
