//go:build system || long

package faults

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"unicode/utf16"

	"clusd/conformance/internal/rawrpc"
	"clusd/conformance/nodes"
	"clusd/opnums/win32"

	"github.com/oiweiwei/go-msrpc/dcerpc"
	"github.com/oiweiwei/go-msrpc/msrpc/cmrp/clusapi3/v3"
	"github.com/oiweiwei/go-msrpc/ssp"
	"github.com/oiweiwei/go-msrpc/ssp/credential"
	"github.com/oiweiwei/go-msrpc/ssp/gssapi"
)

// goClient is a client of one node that uses go-msrpc, an independent implementation. It repeats an
// unanswered call on a new connection.
type goClient struct {
	n    *nodes.Node
	conn dcerpc.Conn
	cli  clusapi3.Clusapi3Client
}

func (c *goClient) connect(ctx context.Context) error {
	if c.cli != nil {
		return nil
	}
	ctx = context.WithoutCancel(ctx) // go-msrpc closes the connection when its context ends
	conn, err := dcerpc.Dial(ctx, c.n.Address(), dcerpc.WithEndpoint(fmt.Sprintf("ncacn_ip_tcp:[%d]", nodes.RPCPort)),
		dcerpc.WithDialer(c.n), dcerpc.WithTimeout(nodes.LongTimeout))
	if err != nil {
		return err
	}
	secure := gssapi.NewSecurityContext(ctx, gssapi.WithCredential(credential.NewFromPassword(nodes.User, nodes.Password)),
		gssapi.WithMechanismFactory(ssp.SPNEGO), gssapi.WithMechanismFactory(ssp.NTLM))
	cli, err := clusapi3.NewClusapi3Client(secure, conn, dcerpc.WithSeal(), dcerpc.WithNDR20())
	if err != nil {
		return errors.Join(err, conn.Close(ctx))
	}
	c.conn, c.cli = conn, cli
	return nil
}

func (c *goClient) close(ctx context.Context) {
	if c.cli != nil {
		_ = c.conn.Close(ctx) // no call is pending
		c.cli = nil
	}
}

// do repeats calls until they succeed, so they must be idempotent.
func (c *goClient) do(tb testing.TB, calls func(ctx context.Context) error) {
	tb.Helper()
	if err := c.poll(tb.Context(), calls); err != nil {
		tb.Fatalf("go-msrpc at %s: %v", c.n.Name, err)
	}
}

func (c *goClient) poll(ctx context.Context, calls func(ctx context.Context) error) error {
	return nodes.Poll(ctx, nodes.Patience, func() error {
		once, cancel := context.WithTimeout(ctx, nodes.LongTimeout)
		defer cancel()
		err := c.connect(once)
		if err == nil {
			err = calls(once)
		}
		var code win32.Status
		if err != nil && !errors.As(err, &code) { // the connection may be broken
			c.close(once)
		}
		return err
	})
}

// returned converts a method's result to an error. ERROR_IO_PENDING counts as success.
func returned(code uint32, err error) error {
	switch {
	case code == uint32(win32.ErrIOPending):
		return nil
	case code != 0:
		return win32.Status(code)
	}
	return err
}

// opened converts the result of a method that returns a handle. It ignores err if there is a
// handle, because go-msrpc mistakes every returned handle for an error code.
func opened[T any](handle *T, code uint32, err error) (*T, error) {
	switch {
	case handle == nil:
		return nil, errors.Join(errors.New("no answer"), err)
	case code != 0:
		return nil, win32.Status(code)
	}
	return handle, nil
}

func (c *goClient) group(ctx context.Context, name string) (*clusapi3.Group, error) {
	r, err := c.cli.OpenGroup(ctx, &clusapi3.OpenGroupRequest{GroupName: name})
	if r == nil {
		return nil, err
	}
	return opened(r.Return, r.Status, err)
}

func (c *goClient) resource(ctx context.Context, name string) (*clusapi3.Resource, error) {
	r, err := c.cli.OpenResource(ctx, &clusapi3.OpenResourceRequest{ResourceName: name})
	if r == nil {
		return nil, err
	}
	return opened(r.Return, r.Status, err)
}

func (c *goClient) node(ctx context.Context, n *nodes.Node) (*clusapi3.Node, error) {
	r, err := c.cli.OpenNode(ctx, &clusapi3.OpenNodeRequest{NodeName: n.Name})
	if r == nil {
		return nil, err
	}
	return opened(r.Return, r.Status, err)
}

// create creates a resource with one private property. The resource depends on the resource on,
// unless that is nil.
func (c *goClient) create(ctx context.Context, g *clusapi3.Group, name, kind, property, value string, on *clusapi3.Resource) (*clusapi3.Resource, error) {
	made, err := c.cli.CreateResource(ctx, &clusapi3.CreateResourceRequest{Group: g, ResourceName: name, ResourceType: kind})
	if made == nil {
		return nil, err
	}
	r, err := opened(made.Return, made.Status, err)
	if errors.Is(err, win32.ErrObjectAlreadyExists) {
		r, err = c.resource(ctx, name)
	}
	if err != nil {
		return nil, err
	}
	id, err := c.cli.GetResourceID(ctx, &clusapi3.GetResourceIDRequest{Resource: r})
	if err != nil {
		return nil, err
	}
	root, err := c.cli.GetRootKey(ctx, &clusapi3.GetRootKeyRequest{DesiredAccess: rawrpc.KeyAllAccess})
	if root == nil || root.Status != 0 {
		return nil, err
	}
	key, err := c.cli.OpenKey(ctx, &clusapi3.OpenKeyRequest{
		Key: root.Return, SubKey: `Resources\` + id.GUID + `\Parameters`, DesiredAccess: rawrpc.KeyAllAccess,
	})
	if key == nil || key.Status != 0 {
		return nil, err
	}
	var data []byte
	for _, u := range append(utf16.Encode([]rune(value)), 0) {
		data = append(data, byte(u), byte(u>>8))
	}
	const text = 1 // REG_SZ
	set, err := c.cli.SetValue(ctx, &clusapi3.SetValueRequest{Key: key.Return, ValueName: property, Type: text, Data: data, DataLength: uint32(len(data))})
	if err != nil || set.Return != 0 || on == nil {
		return r, err
	}
	dep, err := c.cli.AddResourceDependency(ctx, &clusapi3.AddResourceDependencyRequest{Resource: r, DepdendsOn: on})
	const dependsAlready = 5003
	if dep != nil && dep.Return == dependsAlready {
		err = nil
	}
	return r, err
}

// goClients holds one client per node.
type goClients []*goClient

func (all goClients) at(n *nodes.Node) *goClient { return all[n.Index] }

// waitGroupState waits until every node reports the given state of the served group.
func (all goClients) waitGroupState(tb testing.TB, state uint32) {
	tb.Helper()
	for _, c := range all {
		c.do(tb, func(ctx context.Context) error {
			g, err := c.group(ctx, served)
			if err != nil {
				return err
			}
			is, err := c.cli.GetGroupState(ctx, &clusapi3.GetGroupStateRequest{Group: g})
			if err != nil {
				return err
			}
			if is.State != state {
				return win32.Status(is.State)
			}
			return nil
		})
	}
}

// waitNodeState waits until every node reports the given state of n.
func (all goClients) waitNodeState(tb testing.TB, n *nodes.Node, state uint32) {
	tb.Helper()
	for _, c := range all {
		c.do(tb, func(ctx context.Context) error {
			h, err := c.node(ctx, n)
			if err != nil {
				return err
			}
			is, err := c.cli.GetNodeState(ctx, &clusapi3.GetNodeStateRequest{Node: h})
			if err != nil {
				return err
			}
			if is.State != state {
				return win32.Status(is.State)
			}
			return nil
		})
	}
}

// owner returns the owner of the served group, according to the first client.
func (all goClients) owner(tb testing.TB, list []*nodes.Node) (owner *nodes.Node) {
	tb.Helper()
	c := all[0]
	c.do(tb, func(ctx context.Context) error {
		g, err := c.group(ctx, served)
		if err != nil {
			return err
		}
		is, err := c.cli.GetGroupState(ctx, &clusapi3.GetGroupStateRequest{Group: g})
		if is == nil || is.Return != 0 {
			return err
		}
		for _, n := range list {
			if n.Name == is.NodeName {
				owner = n
				return nil
			}
		}
		return fmt.Errorf("owner %q", is.NodeName)
	})
	return owner
}

// onGroup opens a group and passes it to call.
func (c *goClient) onGroup(tb testing.TB, name string, call func(ctx context.Context, g *clusapi3.Group) (uint32, error)) {
	tb.Helper()
	c.do(tb, func(ctx context.Context) error {
		g, err := c.group(ctx, name)
		if err != nil {
			return err
		}
		return returned(call(ctx, g))
	})
}

func (c *goClient) move(tb testing.TB, name string, to *nodes.Node) {
	tb.Helper()
	c.onGroup(tb, name, func(ctx context.Context, g *clusapi3.Group) (uint32, error) {
		n, err := c.node(ctx, to)
		if err != nil {
			return 0, err
		}
		r, err := c.cli.MoveGroupToNode(ctx, &clusapi3.MoveGroupToNodeRequest{Group: g, Node: n})
		if r == nil {
			return 0, err
		}
		return r.Return, err
	})
}
