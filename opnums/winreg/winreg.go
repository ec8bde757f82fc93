// Package winreg implements a read-only part of the remote registry protocol ([MS-RRP]). It shows a
// few keys of HKEY_LOCAL_MACHINE that describe the node as a Windows server. Cluster Administrator
// reads one of their values, and Failover Cluster Manager uses the registry to test whether the user
// is an administrator. The cluster's own registry is not here: ClusAPI serves it.
//
// Access derives from the cluster's security descriptor. An account with full access may open a
// key with any rights, but every change is denied. The package starts no goroutines.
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
}

// New returns the winreg interface, version 1.0 ([MS-RRP] 1.9).
func New(cfg Config) *msrpc.Interface {
	const numOps = 36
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
	rpc   *msrpc.Call
	asked string // the key of the call, for the audit log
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
	c := &call{service: s, rpc: rpc}
	m, ok := s.methods[rpc.Opnum]
	if !ok {
		c.countOpnum()
		return faultUnsupported
	}
	var status win32.Status
	if err := m.serve(c); err != nil && !errors.As(err, &status) {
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
func change(name string) method {
	return method{name, func(c *call) error {
		c.countOpnum()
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

// handle is the state behind a context handle.
type handle struct {
	path    string
	granted sd.Mask
}

// open returns a handle of a key, if the caller's access to the cluster covers the wanted rights.
func (c *call) open(path string, want sd.Mask) (ndr.Handle, error) {
	const views = 0x300 // KEY_WOW64_64KEY and KEY_WOW64_32KEY: both views are the same
	c.asked = `key HKLM\` + path
	token, err := sd.NewToken(c.rpc.Identity.SID, c.rpc.Identity.Groups...)
	if err != nil {
		return ndr.Handle{}, fmt.Errorf("caller %s: %w", c.rpc.Identity.User, err)
	}
	level := admin.LevelOf(c.Security(c.rpc.Context()), token)
	if level < admin.LevelRead {
		return ndr.Handle{}, win32.ErrAccessDenied
	}
	rights := sd.KeyRead
	if level == admin.LevelAll {
		rights = sd.KeyAllAccess
	}
	key := &sd.Descriptor{DACL: &sd.ACL{ACEs: []sd.ACE{{Type: sd.Allow, Mask: rights, SID: token.User}}}}
	var granted sd.Mask
	if want &^= views; want != 0 {
		if granted, err = sd.AccessCheck(key, token, want, sd.KeyMapping()); err != nil {
			return ndr.Handle{}, win32.ErrAccessDenied
		}
	}
	k := newTree(c.Node()).find(path)
	if k == nil {
		return ndr.Handle{}, c.missing(path)
	}
	return c.rpc.Assoc.NewHandle(c.rpc.Interface, &handle{k.path, granted}, nil)
}

// key returns the key of a handle that was opened with the needed rights, if the caller may still
// read the cluster.
func (c *call) key(h ndr.Handle, need sd.Mask) (*key, error) {
	obj, ok := c.rpc.Assoc.Handle(h, c.rpc.Interface)
	if !ok {
		return nil, msrpc.FaultContextMismatch
	}
	open := obj.(*handle)
	c.asked = `key HKLM\` + open.path
	id := c.rpc.Identity
	if open.granted&need != need || admin.LevelOfAccount(c.Security(c.rpc.Context()), id.SID, id.Groups) < admin.LevelRead {
		return nil, win32.ErrAccessDenied
	}
	k := newTree(c.Node()).find(open.path)
	if k == nil {
		return nil, win32.ErrKeyDeleted
	}
	return k, nil
}
