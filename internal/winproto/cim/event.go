package cim

import (
	"context"
	"slices"
)

// The properties of an event that hold the instance after and before its change.
const (
	TargetInstance   = "TargetInstance"
	PreviousInstance = "PreviousInstance"
)

// Subscription is the queue of an event query. It is safe for concurrent use.
type Subscription interface {
	// Wait returns once count events are queued, the subscription has ended or ctx has ended. It
	// reports whether ctx was not the cause. It may return early if the queue is filling up.
	Wait(ctx context.Context, count int) bool
	// Take removes at most count events from the queue, and does not wait. If the queue is empty
	// and the subscription has ended, it returns the reason.
	Take(ctx context.Context, count int) ([]*Instance, error)
	// Close ends the subscription and frees its queue. It does not block.
	Close()
}

// Equal reports whether two values are the same. Strings that differ in case are not.
func Equal(a, b Value) bool {
	if x, ok := a.(*Instance); ok {
		y, same := b.(*Instance)
		if !same || x == nil || y == nil {
			return same && x == y
		}
		sameName := func(p, q Property) bool { return p.Name == q.Name }
		sameClass := x.Class == y.Class || x.Class.Name == y.Class.Name && slices.EqualFunc(x.Class.Properties, y.Class.Properties, sameName)
		return sameClass && slices.EqualFunc(x.Values, y.Values, Equal)
	}
	if x, ok := Elements(a); ok {
		y, same := Elements(b)
		return same && slices.EqualFunc(x, y, Equal)
	}
	return a == b
}
