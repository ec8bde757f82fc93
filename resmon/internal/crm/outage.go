package crm

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"clusd/resmon/internal/clusterlink"
	"clusd/resmon/types"
)

// This file says what commands do while the cluster does not answer.

var errUnavailable = errors.New("the cluster is unavailable")

const (
	retryTime   = 10 * time.Second // for a call that clusd answers with an error
	stopTimeout = 2 * time.Second  // for a call of an action that stops, at most
)

// retrying is the cluster of an action that starts, promotes, monitors or notifies. Its calls
// outlast an election or a reload of clusd. A read that still fails ends the action: agents take
// any failure for an attribute that is not set, and pgsql would then promote outdated data.
type retrying struct {
	types.Cluster
	abort func(cause error) // as in Caller
}

// retry repeats a call until the cluster answers it. Only ctx limits the wait for clusd.
func retry(ctx context.Context, call func() error) error {
	for began := time.Now(); ; {
		err := call()
		if err == nil || isAnswer(err) {
			return err
		}
		if ctx.Err() != nil || time.Since(began) > retryTime && !errors.Is(err, clusterlink.ErrUnreachable) {
			return fmt.Errorf("%w: %w", errUnavailable, err)
		}
		time.Sleep(types.Pause(time.Since(began)))
	}
}

func (r retrying) read(ctx context.Context, call func() error) error {
	err := retry(ctx, call)
	if errors.Is(err, errUnavailable) {
		r.abort(fmt.Errorf("failed to answer a query of the agent: %w", err))
	}
	return err
}

func (r retrying) State(ctx context.Context, resource string) (state *types.ClusterState, err error) {
	err = r.read(ctx, func() (err error) {
		state, err = r.Cluster.State(ctx, resource)
		return err
	})
	return state, err
}

func (r retrying) Attribute(ctx context.Context, resource string, a types.Attribute) (value string, err error) {
	err = r.read(ctx, func() (err error) {
		value, err = r.Cluster.Attribute(ctx, resource, a)
		return err
	})
	return value, err
}

func (r retrying) SetAttribute(ctx context.Context, resource string, a types.Attribute, value *string) error {
	return retry(ctx, func() error { return r.Cluster.SetAttribute(ctx, resource, a, value) })
}

func (r retrying) Ban(ctx context.Context, resource, clone, node string) error {
	return retry(ctx, func() error { return r.Cluster.Ban(ctx, resource, clone, node) })
}

// stopping is the cluster of an action that demotes or stops. Such an action must succeed without
// clusd, but agents repeat failed commands for ever. After the first failure, the action sees a
// cluster that has only this node, offline and without attributes. Writes of the node's Reboot
// attributes are discarded, and all other writes fail.
type stopping struct {
	types.Cluster
	node    string
	timeout time.Duration // of a call
	alone   atomic.Bool
}

// try makes a call unless an earlier one has failed. It returns errUnavailable on any failure.
func (s *stopping) try(ctx context.Context, call func(context.Context) error) error {
	if s.alone.Load() {
		return errUnavailable
	}
	ctx, cancel := context.WithTimeout(ctx, s.timeout)
	defer cancel()
	err := call(ctx)
	if err == nil || isAnswer(err) {
		return err
	}
	s.alone.Store(true)
	return fmt.Errorf("%w: %w", errUnavailable, err)
}

func (s *stopping) State(ctx context.Context, resource string) (state *types.ClusterState, err error) {
	err = s.try(ctx, func(ctx context.Context) (err error) {
		state, err = s.Cluster.State(ctx, resource)
		return err
	})
	if errors.Is(err, errUnavailable) {
		return &types.ClusterState{Node: s.node, Nodes: []types.NodeState{{Name: s.node}}}, nil
	}
	return state, err
}

func (s *stopping) Attribute(ctx context.Context, resource string, a types.Attribute) (value string, err error) {
	err = s.try(ctx, func(ctx context.Context) (err error) {
		value, err = s.Cluster.Attribute(ctx, resource, a)
		return err
	})
	return value, err
}

func (s *stopping) SetAttribute(ctx context.Context, resource string, a types.Attribute, value *string) error {
	err := s.try(ctx, func(ctx context.Context) error { return s.Cluster.SetAttribute(ctx, resource, a, value) })
	if errors.Is(err, errUnavailable) && a.Lifetime == types.Reboot && (a.Node == "" || a.Node == s.node) {
		return nil
	}
	return err
}

func (s *stopping) Ban(ctx context.Context, resource, clone, node string) error {
	return s.try(ctx, func(ctx context.Context) error { return s.Cluster.Ban(ctx, resource, clone, node) })
}
