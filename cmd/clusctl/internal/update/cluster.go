package update

import (
	"context"
	"errors"
	"strconv"
	"strings"
	"time"

	"clusd/internal/api/health"
	"clusd/internal/api/migration"
	"clusd/internal/api/rollout"
	"clusd/internal/frontend/ops"
	"clusd/opnums/client"
	"clusd/opnums/win32"
)

// Cluster is what an update needs of a cluster. Every method can be repeated.
type Cluster interface {
	Status(ctx context.Context) (*Status, error)
	Node(ctx context.Context, name string) (Node, error)
	ForecastDrain(ctx context.Context, node string) (*client.Forecast, error)
	Drain(ctx context.Context, node string) error // does not wait
	Resume(ctx context.Context, node string) error

	// Record returns the stored record, or nil if there is none.
	Record(ctx context.Context) ([]byte, error)
	// SwapRecord replaces the record if it still equals old, and fails otherwise. Either may be nil.
	SwapRecord(ctx context.Context, old, data []byte) error
}

// Node is the state of a node.
type Node struct {
	State  string
	Drain  string    // the property NodeDrainStatus
	CameUp time.Time // its last arrival; zero if the history has none
}

// Values of Node.State and Node.Drain.
const (
	stateUp     = "Up"
	statePaused = "Paused"
	stateDown   = "Down"

	drainNone    = "0"
	drainRunning = "1"
)

// Remote is a Cluster behind ClusAPI. It works with earlier releases of clusd too.
type Remote struct {
	Client *client.Client
	// Judge returns the problems and the outlook that clusctl status shows.
	Judge func(*client.Client) ([]health.Problem, []health.Survival, error)
}

// Status implements Cluster.
func (r Remote) Status(ctx context.Context) (s *Status, err error) {
	err = r.Client.Do(ctx, func() error {
		s = &Status{}
		return r.readStatus(s)
	})
	return s, err
}

func (r Remote) readStatus(s *Status) error {
	nodes, err := ops.Rows(r.Client, client.Nodes)
	if err != nil {
		return err
	}
	for _, row := range nodes {
		name, state := row[0], row[1]
		s.Nodes = append(s.Nodes, name)
		if state == stateDown {
			s.Down = append(s.Down, name)
		}
	}
	groups, err := r.Client.GroupList()
	if err != nil {
		return err
	}
	for i := range groups {
		g := &groups[i]
		s.Groups = append(s.Groups, health.Group{ID: g.ID, Name: g.Name, State: client.Groups.StateName(g.State), Owner: g.Owner})
	}
	if s.Clones, err = ops.Clones(r.Client); err != nil && !errors.Is(err, ops.ErrNoClones) {
		return err
	}
	if s.Migrations, err = ops.Migrations(r.Client, migration.Query{}); err != nil {
		return err
	}
	s.Problems, s.Survives, err = r.Judge(r.Client)
	return err
}

func (r Remote) withNode(ctx context.Context, name string, fn func(*client.Object) error) error {
	err := r.Client.Do(ctx, func() error { return r.Client.With(client.Nodes, name, fn) })
	if client.Nodes.Missing(err) {
		return fatalError{err}
	}
	return err
}

// Node implements Cluster.
func (r Remote) Node(ctx context.Context, name string) (n Node, err error) {
	err = r.withNode(ctx, name, func(o *client.Object) (failed error) {
		if n.CameUp, failed = r.lastArrival(o); failed != nil {
			return failed
		}
		if n.Drain, failed = o.Told("NodeDrainStatus"); failed != nil {
			return failed
		}
		n.State, _, failed = o.State() // last, so that a resumption does not look like a restart
		return failed
	})
	return n, err
}

func (r Remote) lastArrival(node *client.Object) (time.Time, error) {
	const maxEvents = 20
	id, err := nodeID(node)
	if err != nil {
		return time.Time{}, err
	}
	events, _, err := r.Client.NodeHistory(id, maxEvents)
	for i := range events { // newest first
		if events[i].Action.Event == "up" {
			return events[i].Time, err
		}
	}
	return time.Time{}, err
}

func nodeID(node *client.Object) (uint32, error) {
	id, err := node.ID()
	if err != nil {
		return 0, err
	}
	number, err := strconv.ParseUint(id, 10, 32)
	return uint32(number), err
}

// ForecastDrain implements Cluster.
func (r Remote) ForecastDrain(ctx context.Context, node string) (f *client.Forecast, err error) {
	err = r.withNode(ctx, node, func(o *client.Object) error {
		id, failed := nodeID(o)
		if failed != nil {
			return failed
		}
		drain := &client.WhatRequest{ID: "update", Kind: "pause-node", Node: id, Drain: true}
		f, failed = r.Client.WhatIf(nil, &client.Event{Kind: "request", Request: drain})
		return failed
	})
	return f, err
}

// Drain implements Cluster.
func (r Remote) Drain(ctx context.Context, node string) error {
	err := r.withNode(ctx, node, func(o *client.Object) error { return o.Pause(true) })
	if errors.Is(err, client.Pending) || errors.Is(err, win32.ErrClusterNodeEvacuationInProgress) {
		return nil
	}
	return err
}

// Resume implements Cluster.
func (r Remote) Resume(ctx context.Context, node string) error {
	const moveGroupsBack = 1
	err := r.withNode(ctx, node, func(o *client.Object) error { return o.Resume(moveGroupsBack) })
	if errors.Is(err, win32.ErrClusterNodeNotPaused) {
		return nil
	}
	return err
}

// Record implements Cluster.
func (r Remote) Record(ctx context.Context) (data []byte, err error) {
	var values []client.Value
	err = r.Client.Do(ctx, func() (failed error) {
		values, failed = r.Client.ValuesOf(rollout.Key)
		return failed
	})
	for _, v := range values {
		if strings.EqualFold(v.Name, rollout.Value) {
			return append([]byte{}, v.Data...), err
		}
	}
	return nil, err
}

// SwapRecord implements Cluster.
func (r Remote) SwapRecord(ctx context.Context, old, data []byte) error {
	const (
		ifNotExists, ifEqual = 12, 13 // [MS-CMRP] 2.2.2.8
		regBinary            = 3
	)
	condition := client.Command{Type: ifEqual, Name: rollout.Value, Kind: regBinary, Data: old}
	if old == nil {
		condition = client.Command{Type: ifNotExists, Name: rollout.Value}
	}
	change := client.Command{Type: client.BatchSetValue, Name: rollout.Value, Kind: regBinary, Data: data}
	if data == nil {
		change = client.Command{Type: client.BatchDeleteKey, Name: rollout.Key}
	}
	batch := []client.Command{{Type: client.BatchCreateKey, Name: rollout.Key}, condition, change}
	return r.Client.Do(ctx, func() error { return r.Client.Batch(batch) })
}
