package clusterlink

import (
	"context"
	"errors"

	"clusd/resmon/types"
)

// This file carries the calls of types.RecordKeeper.

var _ types.RecordKeeper = Client{}

// ErrNoRecords reports a cluster that is no types.RecordKeeper.
var ErrNoRecords = errors.New("this cluster keeps no records of clones")

func answerKeeper(ctx context.Context, in request, cluster types.Cluster) (*types.CloneView, error) {
	keeper, ok := cluster.(types.RecordKeeper)
	switch {
	case !ok:
		return nil, ErrNoRecords
	case in.Op == opSwapRecord:
		return nil, keeper.SwapRecord(ctx, in.Resource, in.Old, in.Next)
	case in.Op == opSetAll:
		return nil, keeper.SetAttributes(ctx, in.Resource, in.Values)
	}
	return keeper.ViewClone(ctx, in.Resource)
}

// ViewClone implements types.RecordKeeper.
func (c Client) ViewClone(ctx context.Context, resource string) (*types.CloneView, error) {
	out, err := c.call(ctx, request{Op: opViewClone, Resource: resource})
	if err == nil && out.View == nil {
		err = errors.New("clusd sent no view of the clone")
	}
	return out.View, err
}

// SwapRecord implements types.RecordKeeper.
func (c Client) SwapRecord(ctx context.Context, resource, old, next string) error {
	_, err := c.call(ctx, request{Op: opSwapRecord, Resource: resource, Old: old, Next: next})
	return err
}

// SetAttributes implements types.RecordKeeper.
func (c Client) SetAttributes(ctx context.Context, resource string, values map[string]*string) error {
	_, err := c.call(ctx, request{Op: opSetAll, Resource: resource, Values: values})
	return err
}
