// Package winreg implements a read-only part of the remote registry protocol ([MS-RRP]). The key
// HKEY_LOCAL_MACHINE\Cluster is a view of the cluster registry. A few other keys describe the node
// as a Windows server. Cluster Administrator reads one of their values, and Failover Cluster
// Manager uses the registry to test whether the user is an administrator.
//
// Access derives from the cluster's security descriptor. The keys of the cluster also have their
// own descriptors, as in ClusAPI. An account with full access may open a key with any rights, but
// every change is denied. The package starts no goroutines.
package winreg

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"strconv"

	"github.com/oiweiwei/go-msrpc/midl/uuid"
	"github.com/rs/zerolog"

	"clusd/clusdb/sd"
	"clusd/internal/cluster/audit"
	"clusd/internal/winproto/refusal"
	"clusd/msrpc"
	"clusd/msrpc/auth"
	"clusd/msrpc/ndr"
	"clusd/opnums/admin"
	"clusd/opnums/win32"
)

// Config holds the dependencies of the interface.
type Config struct {
	Node     func() Node                          // returns the current facts about the node
	Security func(context.Context) *sd.Descriptor // returns the cluster's security descriptor
	Refusals *refusal.Log
	Audit    zerolog.Logger // one line for each call that is denied

	// Cluster returns the cluster whose registry is shown, or nil while the node is stopped. If the
	// function is nil, there is no key Cluster.
	Cluster func() *admin.Cluster
}

// New returns the winreg interface, version 1.0 ([MS-RRP] 1.9).
func New(cfg Config) *msrpc.Interface {
	const numOps = 36
	if cfg.Cluster == nil {
		cfg.Cluster = func() *admin.Cluster { return nil }
	}
	return &msrpc.Interface{
		Name: "winreg", ID: *uuid.MustParse("338cd001-2244-31f1-aaaa-900038001003"), Major: 1,
		MinLevel: auth.LevelPrivacy, NumOps: numOps, Handler: &service{cfg, methods()},
	}
}

type service struct {
	Config
	methods map[uint16]method
}

// call is one call being served.
type call struct {
	*service
	rpc    *msrpc.Call
	method string
	asked  string // the key of the call, for the audit log
}

// method is one method of the interface. serve appends the response without its status.
type method struct {
	name  string
	serve func(*call) error
}

// faultUnsupported is RPC_S_CANNOT_SUPPORT, returned for methods that are not implemented.
const faultUnsupported msrpc.Fault = 0x000006e4

// Blocks returns true for every method, because the facts come from the database.
func (*service) Blocks(uint16) bool { return true }

// Serve executes one call.
func (s *service) Serve(rpc *msrpc.Call) error {
	m, ok := s.methods[rpc.Opnum]
	c := &call{service: s, rpc: rpc, method: m.name}
	var err error = faultUnsupported
	if ok {
		err = m.serve(c)
	}
	if errors.Is(err, faultUnsupported) {
		c.countOpnum()
	}
	status, known := admin.StatusOf(err)
	if !known {
		return err
	}
	if status == win32.ErrAccessDenied {
		audit.Write(&s.Audit, &audit.Record{Who: audit.Caller(rpc.Identity, rpc.Remote, m.name), Outcome: audit.Denied, What: c.asked})
	}
	for len(rpc.Reply)%4 != 0 {
		rpc.Reply = append(rpc.Reply, 0)
	}
	rpc.Reply = binary.LittleEndian.AppendUint32(rpc.Reply, uint32(status))
	return nil
}

// do builds a method from a handler and its wire structs. The fields of Out are sent even if h
// returns a status.
func do[In, Out any](name string, h func(*call, *In, *Out) error) method {
	return method{name, func(c *call) error {
		in, out := new(In), new(Out)
		if _, err := ndr.Decode(c.rpc.Stub, c.rpc.Format, in); err != nil {
			return msrpc.FaultBadStub
		}
		c.rpc.Describe(name, in, out)
		result := h(c, in, out)
		reply, err := ndr.Append(c.rpc.Reply, c.rpc.ReplyFormat(), out)
		if err != nil {
			return fmt.Errorf("encode the response of %s: %w", name, err)
		}
		c.rpc.Reply = reply
		return result
	}}
}

// change builds a method that would change the registry, and whose response is only a status.
// Its request begins with a handle.
func change(name string) method {
	return method{name, func(c *call) error {
		c.countOpnum()
		var in handleOnly
		if _, err := ndr.Decode(c.rpc.Stub, c.rpc.Format, &in); err != nil {
			return msrpc.FaultBadStub
		}
		c.rpc.Describe(name, &in, &nothing{})
		if _, err := c.handle(in.Key); err != nil {
			return err
		}
		return win32.ErrAccessDenied
	}}
}

func (c *call) countOpnum() {
	c.Refusals.Add(refusal.Opnum, "winreg "+strconv.Itoa(int(c.rpc.Opnum)), refusal.Host(c.rpc.Remote))
}

// missing counts a key or value that does not exist, and returns the error for the client.
func (c *call) missing(path string) error {
	c.Refusals.Add(refusal.Key, `HKLM\`+path, refusal.Host(c.rpc.Remote))
	return win32.ErrFileNotFound
}
