package probe

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"clusd/clusdb"
	"clusd/internal/api/health"
	"clusd/internal/api/report"
	"clusd/internal/cluster/validate"
)

// probingNodes limits the nodes that try their paths at the same time. A node admits 64
// unauthenticated connections, and real peers must always find room.
const probingNodes = 8

// run is one validation, as its coordinator sees it.
type run struct {
	id      string
	askNode func(ctx context.Context, node uint32, question []byte) ([]byte, error)
	facts   *validate.Facts
	witness []validate.Target
}

// Validate collects the facts of all nodes and judges them together with the health snapshot. A
// node that cannot be asked becomes a finding. The error is ErrBusy while another validation runs.
func (a *Agent) Validate(ctx context.Context, now *health.Snapshot) (*report.Report, error) {
	return a.coordinate(ctx, now, (*run).collect, validate.Judge)
}

// coordinate reserves the cluster for one run, which collects facts and judges them.
func (a *Agent) coordinate(
	ctx context.Context, now *health.Snapshot, collect func(*run, context.Context), judge func(*validate.Facts) *report.Report,
) (*report.Report, error) {
	start := time.Now()
	limited, cancel := context.WithTimeout(ctx, runTimeout)
	defer cancel()
	r := &run{id: rand.Text(), askNode: a.DB.AskNode}
	if err := r.load(limited, a.Config, now); err != nil {
		return nil, err
	}
	release, err := r.reserve(limited)
	if err != nil {
		return nil, err
	}
	defer release()
	r.collectBasics(limited)
	collect(r, limited)
	if err = ctx.Err(); err != nil {
		return nil, err
	}
	r.facts.Time = start
	result := judge(r.facts)
	result.Seconds = time.Since(start).Round(time.Millisecond).Seconds()
	return result, nil
}

// reserve makes this run the only one, by reserving the first node that answers. Runs can overlap
// only while coordinators disagree on that node, and then the limit on jobs still holds.
func (r *run) reserve(ctx context.Context) (release func(), err error) {
	for _, n := range r.askable() {
		switch granted := ask[bool](ctx, r, n, question{Step: stepReserve}); {
		case granted.Value == nil:
			n.Basics.Err = granted.Err // do not wait for it again
		case !*granted.Value:
			return nil, ErrBusy
		default:
			return func() {
				brief, cancel := context.WithTimeout(context.WithoutCancel(ctx), pollTime)
				defer cancel()
				ask[bool](brief, r, n, question{Step: stepRelease})
			}, nil
		}
	}
	return func() {}, nil
}

// askable returns the nodes that are expected to answer.
func (r *run) askable() (list []*validate.Node) {
	for i := range r.facts.Nodes {
		if n := &r.facts.Nodes[i]; n.Up && !n.Old && n.Basics.Err == "" {
			list = append(list, n)
		}
	}
	return list
}

// collectBasics fills in the basic facts and the clock of each node.
func (r *run) collectBasics(ctx context.Context) {
	var wg sync.WaitGroup
	for _, n := range r.askable() {
		wg.Go(func() {
			if n.Basics = ask[validate.Basics](ctx, r, n, question{Step: stepBasics}); n.Basics.Value != nil {
				n.Clock = r.clock(ctx, n)
			}
		})
	}
	wg.Wait()
}

// collect fills in the other results of a validation.
func (r *run) collect(ctx context.Context) {
	var wg sync.WaitGroup
	nodes, names := r.askable(), r.names()
	for _, n := range nodes {
		wg.Go(func() { n.Disk = ask[validate.Disk](ctx, r, n, question{Step: stepDisk}) })
		wg.Go(func() { n.Programs = ask[validate.Programs](ctx, r, n, question{Step: stepPrograms}) })
		wg.Go(func() { n.Lookups = ask[[]validate.Lookup](ctx, r, n, question{Step: stepNames, Names: names}) })
		wg.Go(func() {
			n.Kerberos = ask[validate.Kerberos](ctx, r, n, question{Step: stepKerberos, Cluster: r.facts.Cluster})
		})
	}
	wg.Go(func() { r.askDevices(ctx, nodes) })
	resources := r.facts.ResourceTargets(nodes)
	var paths errgroup.Group
	paths.SetLimit(probingNodes)
	for _, n := range nodes {
		q := question{Step: stepPaths}
		for _, other := range nodes {
			if other != n {
				q.Targets = append(q.Targets, validate.Targets(n, other)...)
			}
		}
		q.Targets = slices.Concat(q.Targets, r.witness, resources[n])
		paths.Go(func() error { n.Paths = ask[[]validate.Path](ctx, r, n, q); return nil })
	}
	_ = paths.Wait() // failures are in the results
	wg.Wait()
}

// names adds the names of the nodes to the facts, and returns all names to resolve. A cluster on
// loopback addresses has none.
func (r *run) names() (names []string) {
	for _, n := range r.askable() {
		address := n.Basics.Value.Address
		if address.IsLoopback() {
			r.facts.Names = nil
			return nil
		}
		name := validate.Name{Name: n.Name}
		name.Addresses = append(name.Addresses, address)
		for _, i := range n.Interfaces {
			name.Addresses = append(name.Addresses, i.Addresses...)
		}
		r.facts.Names = append(r.facts.Names, name)
	}
	for _, name := range r.facts.Names {
		names = append(names, name.Name)
	}
	return names
}

// clock reads a node's clock several times, and keeps the reading with the shortest round trip.
func (r *run) clock(ctx context.Context, n *validate.Node) (best validate.Result[validate.Clock]) {
	const readings = 5
	for range readings {
		sent := time.Now()
		theirs := ask[time.Time](ctx, r, n, question{Step: stepClock})
		if theirs.Value == nil {
			return validate.Result[validate.Clock]{Err: theirs.Err}
		}
		if half := time.Since(sent) / 2; best.Value == nil || half < best.Value.Uncertainty {
			best.Value = &validate.Clock{Offset: theirs.Value.Sub(sent.Add(half)), Uncertainty: half}
		}
	}
	return best
}

// ask runs a step on a node, and polls until it has a result or time runs out.
func ask[T any](ctx context.Context, r *run, n *validate.Node, q question) validate.Result[T] {
	ctx, cancel := context.WithTimeout(ctx, jobTimeout+2*pollTime)
	defer cancel()
	q.Kind, q.Run = questionKind, r.id
	data, err := json.Marshal(q)
	for retried := false; err == nil; {
		var reply []byte
		var a answer[T]
		if err = ctx.Err(); err == nil {
			reply, err = r.askNode(ctx, n.ID, data)
		}
		if errors.Is(err, clusdb.ErrNoAnswer) && !retried {
			err, retried = nil, true
			continue
		}
		if err == nil {
			err = json.Unmarshal(reply, &a)
		}
		if err == nil && !a.Pending {
			return validate.Result[T]{Value: &a.Value}
		}
	}
	if errors.Is(err, context.DeadlineExceeded) {
		return validate.Result[T]{Err: "the probe did not end in time"}
	}
	return validate.Result[T]{Err: err.Error()}
}
