package serverinfo

import (
	"errors"
	"fmt"

	"clusd/clusdb/sd"
	"clusd/internal/cluster/accounts"
	"clusd/internal/cluster/audit"
	"clusd/internal/winproto/refusal"
	"clusd/msrpc"
	"clusd/msrpc/ndr"
	"clusd/opnums/admin"
)

// faultUnsupported is RPC_S_CANNOT_SUPPORT, returned for methods that are not implemented.
const faultUnsupported msrpc.Fault = 0x000006e4

// service serves one of the interfaces.
type service struct {
	*Config
	methods map[uint16]method
}

// method is one method of an interface. serve returns a pointer to the wire struct of the response,
// or a fault.
type method struct {
	name  string
	serve func(*call) (any, error)
}

// call is one call being served.
type call struct {
	*service
	rpc      *msrpc.Call
	method   method
	request  any // nil until it is decoded
	token    *sd.Token
	security *sd.Descriptor // the cluster's
	level    admin.Level
}

// Blocks returns true for every method, because the access check reads the database.
func (*service) Blocks(uint16) bool { return true }

// Serve executes one call. It checks access before it decodes the request. A denial is a fault,
// because the layout of a response depends on the request.
func (s *service) Serve(rpc *msrpc.Call) error {
	m, known := s.methods[rpc.Opnum]
	if !known {
		m = method{fmt.Sprint(rpc.Interface.Name, " ", rpc.Opnum), refuse(faultUnsupported)}
	}
	c := &call{service: s, rpc: rpc, method: m}
	out, err := c.run()
	rpc.Describe(m.name, c.request, out)
	if errors.Is(err, msrpc.FaultAccessDenied) {
		c.auditDenial()
	}
	if err != nil {
		return err
	}
	if rpc.Reply, err = ndr.Append(rpc.Reply, rpc.ReplyFormat(), out); err != nil {
		return fmt.Errorf("encode the response of %s: %w", m.name, err)
	}
	return nil
}

// run calls the method if the caller may read the cluster.
func (c *call) run() (out any, err error) {
	if c.token, err = accounts.AccessToken(c.rpc.Identity); err != nil {
		return nil, fmt.Errorf("caller %s: %w", c.rpc.Identity.User, err)
	}
	c.security = c.Security(c.rpc.Context())
	c.level = admin.LevelOf(c.security, c.token)
	if c.level < admin.LevelRead {
		return nil, msrpc.FaultAccessDenied
	}
	return c.method.serve(c)
}

func (c *call) auditDenial() {
	audit.Write(&c.Audit, &audit.Record{Who: audit.Caller(c.rpc.Identity, c.rpc.Remote, c.method.name), Outcome: audit.Denied})
}

// do builds a method from a handler and the wire struct of its request.
func do[In any](name string, h func(*call, *In) (any, error)) method {
	return method{name, func(c *call) (any, error) {
		in := new(In)
		if _, err := ndr.Decode(c.rpc.Stub, c.rpc.Format, in); err != nil {
			return nil, msrpc.FaultBadStub
		}
		c.request = in
		return h(c, in)
	}}
}

// change builds a method that would change the server.
func change(name string) method { return method{name, refuse(msrpc.FaultAccessDenied)} }

// refuse returns a handler that counts the call for clusd windows-report, and fails.
func refuse(fault msrpc.Fault) func(*call) (any, error) {
	return func(c *call) (any, error) {
		c.Refusals.Add(refusal.Opnum, fmt.Sprint(c.rpc.Interface.Name, " ", c.rpc.Opnum), refusal.Host(c.rpc.Remote))
		return nil, fault
	}
}

// countLevel counts an information level that is not implemented, for clusd windows-report.
func (c *call) countLevel(level uint32) {
	c.Refusals.Add(refusal.Type, fmt.Sprintf("%s: level %d", c.method.name, level), refusal.Host(c.rpc.Remote))
}
