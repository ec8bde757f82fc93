package admin

import (
	"context"

	"clusd/clusdb/registry"
	"clusd/failover"
	"clusd/failover/engine"
	"clusd/opnums/win32"
)

// Engine decides what happens to groups, resources and nodes, and has the decisions executed.
// Package failover/engine implements it.
type Engine interface {
	// Do submits a request and returns a Win32 code. ERROR_IO_PENDING means that the outcome comes
	// later.
	Do(ctx context.Context, who registry.Who, r failover.Request) (code uint32, err error)

	// The View methods return the live state as tx sees it, or nil if there is none yet. In an
	// update, the state becomes a precondition.
	ViewGroup(tx *registry.Tx, id string) (*failover.GroupLive, error)
	ViewResource(tx *registry.Tx, id string) (*failover.ResourceLive, error)
	ViewNode(tx *registry.Tx, id uint32) (*failover.NodeLive, error)
	// ViewStatus returns what the host of a resource has reported about it, or nil.
	ViewStatus(tx *registry.Tx, id string) (*engine.Status, error)

	// Control sends a control code to the handler of a resource, or of a type if resource is empty.
	// Node 0 means the owner of the resource, or this node for a type. status is a Win32 code.
	Control(ctx context.Context, node uint32, resource, typeName string, code uint32, in []byte) (out []byte, status uint32, err error)

	// Validate explains why values are invalid as the private properties of a type. It returns nil
	// if this node does not have the type. FindType returns this node's information about a type.
	Validate(typeName string, parameters []registry.Value) error
	FindType(name string) (engine.TypeInfo, error)

	// Ask answers a question about past or hypothetical decisions. It takes an query.Question and
	// returns an engine.Answer, both in JSON.
	Ask(ctx context.Context, question []byte) (answer []byte, err error)
}

// NoEngine is the Engine of a node that has none. No resource is ever online.
type NoEngine struct{}

// Do implements Engine.
func (NoEngine) Do(context.Context, registry.Who, failover.Request) (uint32, error) {
	return uint32(win32.ErrNotSupported), nil
}

// ViewGroup implements Engine.
func (NoEngine) ViewGroup(*registry.Tx, string) (*failover.GroupLive, error) { return nil, nil }

// ViewResource implements Engine.
func (NoEngine) ViewResource(*registry.Tx, string) (*failover.ResourceLive, error) { return nil, nil }

// ViewNode implements Engine.
func (NoEngine) ViewNode(*registry.Tx, uint32) (*failover.NodeLive, error) { return nil, nil }

// ViewStatus implements Engine.
func (NoEngine) ViewStatus(*registry.Tx, string) (*engine.Status, error) { return nil, nil }

// Ask implements Engine.
func (NoEngine) Ask(context.Context, []byte) ([]byte, error) { return nil, win32.ErrNotSupported }

// Validate implements Engine.
func (NoEngine) Validate(string, []registry.Value) error { return nil }

// FindType implements Engine.
func (NoEngine) FindType(string) (engine.TypeInfo, error) {
	return engine.TypeInfo{}, win32.ErrNotSupported
}

// Control implements Engine.
func (NoEngine) Control(context.Context, uint32, string, string, uint32, []byte) ([]byte, uint32, error) {
	return nil, uint32(win32.ErrInvalidFunction), nil
}
