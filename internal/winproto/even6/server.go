// Package even6 serves a read-only event log over the EventLog Remoting Protocol 6.0 ([MS-EVEN6]).
// It knows one provider, and reads that provider's events from a Source.
//
// A query holds only its filter and a record number, so each call reads the Source again. The
// package stores no events and starts no goroutines. Subscriptions, clearing, export and changes of
// the configuration get the fault RPC_S_CANNOT_SUPPORT, which the RPC server reports to its
// observer.
package even6

import (
	"errors"
	"fmt"

	"github.com/oiweiwei/go-msrpc/midl/uuid"

	"clusd/internal/winproto/refusal"
	"clusd/msrpc"
	"clusd/msrpc/auth"
	"clusd/msrpc/ndr"
	"clusd/opnums/win32"
)

// Config holds the dependencies of the interface.
type Config struct {
	Provider *Provider

	// Open checks that the caller may read the log, and returns the Source for this call. The
	// client gets a win32.Status from Open or the Source as the call's result, and any other error
	// as a fault.
	Open func(call *msrpc.Call, method string) (Source, error)

	Refusals *refusal.Log // may be nil
}

// New returns the interface IEventService, version 1.0. It has no NDR64, where clients disagree on
// the end of a variant: go-msrpc omits the gap that [MS-RPCE] 2.2.5.3.4.1 requires there.
func New(cfg Config) *msrpc.Interface {
	const numOps = 29
	return &msrpc.Interface{
		Name: "eventlog", ID: *uuid.MustParse("f6beaff7-1e19-4fbb-9f8f-b89e2018337c"), Major: 1,
		MinLevel: auth.LevelPrivacy, NoNDR64: true, NumOps: numOps, Handler: &service{Config: cfg, methods: methods()},
	}
}

// The results that no cluster method has ([MS-ERREF] 2.2).
const (
	errOutOfMemory        win32.Status = 14
	errNoData             win32.Status = 232
	errNotFound           win32.Status = 1168
	errInvalidChannelPath win32.Status = 15000
	errInvalidQuery       win32.Status = 15001
	errChannelNotFound    win32.Status = 15007
	errMessageNotFound    win32.Status = 15027
	errMessageIDNotFound  win32.Status = 15028
)

// faultUnsupported is RPC_S_CANNOT_SUPPORT.
const faultUnsupported msrpc.Fault = 0x000006e4

// opClose needs no access, so that a client can release its handles on a node without quorum.
const opClose = 13

func methods() map[uint16]method {
	return map[uint16]method{
		4:       do("EvtRpcRegisterControllableOperation", registerControllableOperation),
		5:       do("EvtRpcRegisterLogQuery", registerLogQuery),
		9:       do("EvtRpcMessageRender", messageRender),
		10:      do("EvtRpcMessageRenderDefault", messageRenderDefault),
		11:      do("EvtRpcQueryNext", queryNext),
		12:      do("EvtRpcQuerySeek", querySeek),
		opClose: do("EvtRpcClose", closeHandle),
		14:      do("EvtRpcCancel", cancel),
		17:      do("EvtRpcOpenLogHandle", openLogHandle),
		18:      do("EvtRpcGetLogFileInfo", getLogFileInfo),
		19:      do("EvtRpcGetChannelList", getChannelList),
		20:      do("EvtRpcGetChannelConfig", getChannelConfig),
		22:      do("EvtRpcGetPublisherList", getPublisherList),
		24:      do("EvtRpcGetPublisherMetadata", getPublisherMetadata),
		25:      do("EvtRpcGetPublisherResourceMetadata", getPublisherResourceMetadata),
		26:      do("EvtRpcGetEventMetadataEnum", getEventMetadataEnum),
		27:      do("EvtRpcGetNextEventMetadata", getNextEventMetadata),
	}
}

type service struct {
	Config
	methods map[uint16]method
	queries queryQuota
}

// call is one call being served.
type call struct {
	*service
	rpc    *msrpc.Call
	source Source
}

// method appends the response of a call without its status.
type method func(*call) error

// Blocks returns true for every method, because the access check may wait.
func (*service) Blocks(uint16) bool { return true }

// Serve executes one call.
func (s *service) Serve(rpc *msrpc.Call) error {
	serve, ok := s.methods[rpc.Opnum]
	if !ok {
		return faultUnsupported
	}
	var status win32.Status
	if err := serve(&call{service: s, rpc: rpc}); err != nil && !errors.As(err, &status) {
		return err
	}
	w := &writer{b: rpc.Reply}
	w.uint32(uint32(status))
	rpc.Reply = w.b
	return nil
}

// do builds a method from a handler and its wire structs. The fields of Out are sent even if the
// call returns a status.
func do[In, Out any](name string, handler func(*call, *In, *Out) error) method {
	return func(c *call) error {
		in, out := new(In), new(Out)
		if err := decode(c.rpc.Stub, c.rpc.Format, in); err != nil {
			return msrpc.FaultBadStub
		}
		c.rpc.Describe(name, in, out)
		if s, ok := any(out).(interface{ sizeFor(*In) }); ok {
			s.sizeFor(in)
		}
		result := c.admit(name)
		if result == nil {
			result = handler(c, in, out)
		}
		reply, err := encode(c.rpc.Reply, c.rpc.ReplyFormat(), out)
		if err != nil {
			return fmt.Errorf("encode the response of %s: %w", name, err)
		}
		c.rpc.Reply = reply
		return result
	}
}

// admit checks the caller's access, and sets the call's source.
func (c *call) admit(method string) (err error) {
	if c.rpc.Opnum != opClose {
		c.source, err = c.Open(c.rpc, method)
	}
	return err
}

// refuse counts a request that this server does not implement.
func (c *call) refuse(kind refusal.Kind, format string, args ...any) {
	c.Refusals.Add(kind, "eventlog: "+fmt.Sprintf(format, args...), refusal.Host(c.rpc.Remote))
}

func (c *call) newHandle(object any) (ndr.Handle, error) {
	return c.rpc.Assoc.NewHandle(c.rpc.Interface, object, nil)
}

// objectOf returns the object of a handle, which must be of the type T.
func objectOf[T any](c *call, h ndr.Handle) (T, error) {
	found, _ := c.rpc.Assoc.Handle(h, c.rpc.Interface)
	object, ok := found.(T)
	if !ok {
		return object, win32.ErrInvalidParameter
	}
	return object, nil
}

// closeHandle implements [MS-EVEN6] 3.1.4.33.
func closeHandle(c *call, in, out *oneHandle) error {
	object, ok := c.rpc.Assoc.CloseHandle(in.Handle, c.rpc.Interface)
	if !ok {
		out.Handle = in.Handle
		return win32.ErrInvalidParameter
	}
	if q, isQuery := object.(*query); isQuery {
		q.release()
	}
	return nil
}

// control is the object of a handle for cancellation. It has no state, because no call waits for
// events.
type control struct{}

// registerControllableOperation implements [MS-EVEN6] 3.1.4.35.
func registerControllableOperation(c *call, _ *struct{}, out *oneHandle) (err error) {
	out.Handle, err = c.newHandle(control{})
	return err
}

// cancel implements [MS-EVEN6] 3.1.4.34.
func cancel(c *call, in *oneHandle, _ *struct{}) error {
	_, err := objectOf[control](c, in.Handle)
	return err
}
