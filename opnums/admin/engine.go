package admin

import (
	"context"

	"clusd/clusdb"
	"clusd/failover"
	"clusd/failover/engine"
	"clusd/opnums/win32"
)

// Engine decides what happens to groups, resources and nodes, and has it carried out: failover/engine.Engine.
type Engine interface {
	// Do asks for something and returns the answer, a Win32 code: ERROR_IO_PENDING when the outcome comes later.
	Do(ctx context.Context, who clusdb.Who, r failover.Request) (code uint32, err error)

	// The views give the live state as tx sees it; nil: there is none yet. In an Update they guard it.
	ViewGroup(tx *clusdb.Tx, id string) (*failover.GroupLive, error)
	ViewResource(tx *clusdb.Tx, id string) (*failover.ResourceLive, error)
	ViewNode(tx *clusdb.Tx, id uint32) (*failover.NodeLive, error)
	// ViewStatus is what the host of a resource says about it; nil: nothing.
	ViewStatus(tx *clusdb.Tx, id string) (*engine.Status, error)

	// Control has the handler of a resource answer a control code, or, when resource is empty, that of a type. Node 0 is the owner of
	// the resource, or this node. status is a Win32 code.
	Control(ctx context.Context, node uint32, resource, typeName string, code uint32, in []byte) (out []byte, status uint32, err error)

	// Validate says in words what is wrong with values as the private properties of a resource of a type; nil also when this node does
	// not have the type. FindType is what this node knows of a type.
	Validate(typeName string, parameters []clusdb.Value) error
	FindType(name string) (engine.TypeInfo, error)

	// Ask answers a question about past and possible decisions; both are JSON (engine.Question, engine.Answer).
	Ask(ctx context.Context, question []byte) (answer []byte, err error)
}

// NoEngine stands for the engine of a node that has none: nothing is ever online.
type NoEngine struct{}

func (NoEngine) Do(context.Context, clusdb.Who, failover.Request) (uint32, error) {
	return uint32(win32.ErrNotSupported), nil
}

func (NoEngine) ViewGroup(*clusdb.Tx, string) (*failover.GroupLive, error) { return nil, nil }

func (NoEngine) ViewResource(*clusdb.Tx, string) (*failover.ResourceLive, error) { return nil, nil }

func (NoEngine) ViewNode(*clusdb.Tx, uint32) (*failover.NodeLive, error) { return nil, nil }

func (NoEngine) ViewStatus(*clusdb.Tx, string) (*engine.Status, error) { return nil, nil }

func (NoEngine) Ask(context.Context, []byte) ([]byte, error) { return nil, win32.ErrNotSupported }

func (NoEngine) Validate(string, []clusdb.Value) error { return nil }

func (NoEngine) FindType(string) (engine.TypeInfo, error) {
	return engine.TypeInfo{}, win32.ErrNotSupported
}

func (NoEngine) Control(context.Context, uint32, string, string, uint32, []byte) ([]byte, uint32, error) {
	return nil, uint32(win32.ErrInvalidFunction), nil
}
