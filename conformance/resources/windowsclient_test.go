//go:build system || long

package resources

import (
	"context"
	"encoding/binary"
	"fmt"
	"slices"
	"testing"

	"github.com/oiweiwei/go-msrpc/dcerpc"
	"github.com/oiweiwei/go-msrpc/msrpc/cmrp/clusapi3/v3"
	"github.com/oiweiwei/go-msrpc/ssp"
	"github.com/oiweiwei/go-msrpc/ssp/credential"
	"github.com/oiweiwei/go-msrpc/ssp/gssapi"

	"clusd/conformance/nodes"
	"clusd/opnums/proplist"
)

// Numbers from [MS-CMRP].
const (
	genericAll    = 0x10000000
	ioPending     = 997
	setPrivate    = 0x01400086
	getPrivate    = 0x01000081
	controlBuffer = 64 << 10
)

// msClient makes ClusAPI calls with go-msrpc, an independent implementation. go-msrpc also reports
// every result other than 0 as an error, even a handle, so the methods check the response instead.
type msClient struct {
	clusapi3.Clusapi3Client
	t       *testing.T
	ctx     context.Context
	cluster *clusapi3.Cluster
}

// dialNode connects to a port of a node, and returns a context with the test's account.
func dialNode(t *testing.T, n *nodes.Node, port int) (context.Context, dcerpc.Conn) {
	t.Helper()
	ctx := t.Context()
	conn, err := dcerpc.Dial(ctx, n.Address(), dcerpc.WithEndpoint(fmt.Sprintf("ncacn_ip_tcp:[%d]", port)),
		dcerpc.WithDialer(n), dcerpc.WithTimeout(nodes.Patience))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close(context.WithoutCancel(ctx)) })
	return gssapi.NewSecurityContext(ctx, gssapi.WithCredential(credential.NewFromPassword(nodes.User, nodes.Password)),
		gssapi.WithMechanismFactory(ssp.SPNEGO), gssapi.WithMechanismFactory(ssp.NTLM)), conn
}

func newMSClient(t *testing.T, n *nodes.Node) *msClient {
	t.Helper()
	const defaultPort = 3346
	ctx, conn := dialNode(t, n, defaultPort)
	cli, err := clusapi3.NewClusapi3Client(ctx, conn, dcerpc.WithSeal(), dcerpc.WithNDR20())
	if err != nil {
		t.Fatal(err)
	}
	c := &msClient{Clusapi3Client: cli, t: t, ctx: ctx}
	r := answer(c.OpenClusterEx(ctx, &clusapi3.OpenClusterExRequest{DesiredAccess: genericAll}))(t)
	c.cluster = r.Return
	c.ok("OpenClusterEx", r.Status)
	return c
}

// answer returns a function that returns a response, and fails the test if there is none.
func answer[T any](response *T, err error) func(*testing.T) *T {
	return func(t *testing.T) *T {
		t.Helper()
		if response == nil {
			t.Fatalf("no %T: %v", response, err)
		}
		return response
	}
}

func (c *msClient) ok(what string, status uint32) {
	c.t.Helper()
	if status != 0 && status != ioPending {
		c.t.Fatalf("%s: error %d", what, status)
	}
}

func (c *msClient) typeControl(kind string, code uint32, in []byte) ([]byte, uint32) {
	c.t.Helper()
	r := answer(c.ResourceTypeControl(c.ctx, &clusapi3.ResourceTypeControlRequest{
		Cluster: c.cluster, ResourceTypeName: kind, ControlCode: code, InBuffer: in, InBufferSize: uint32(len(in)), OutBufferSize: controlBuffer,
	}))(c.t)
	return r.OutBuffer[:r.BytesReturned], r.Return
}

func (c *msClient) control(resource *clusapi3.Resource, code uint32, in []byte) ([]byte, uint32) {
	c.t.Helper()
	r := answer(c.ResourceControl(c.ctx, &clusapi3.ResourceControlRequest{
		Resource: resource, ControlCode: code, InBuffer: in, InBufferSize: uint32(len(in)), OutBufferSize: controlBuffer,
	}))(c.t)
	return r.OutBuffer[:r.BytesReturned], r.Return
}

func (c *msClient) group(name string) *clusapi3.Group {
	c.t.Helper()
	r := answer(c.OpenGroupEx(c.ctx, &clusapi3.OpenGroupExRequest{GroupName: name, DesiredAccess: genericAll}))(c.t)
	c.ok("open "+name, r.Status)
	return r.Return
}

func (c *msClient) resource(name string) *clusapi3.Resource {
	c.t.Helper()
	r := answer(c.OpenResourceEx(c.ctx, &clusapi3.OpenResourceExRequest{ResourceName: name, DesiredAccess: genericAll}))(c.t)
	c.ok("open "+name, r.Status)
	return r.Return
}

func (c *msClient) node(n *nodes.Node) *clusapi3.Node {
	c.t.Helper()
	r := answer(c.OpenNodeEx(c.ctx, &clusapi3.OpenNodeExRequest{NodeName: n.Name, DesiredAccess: genericAll}))(c.t)
	c.ok("open "+n.Name, r.Status)
	return r.Return
}

// create creates a resource, and sets its private properties and its dependency expression.
func (c *msClient) create(g *clusapi3.Group, name, kind, dependsOn string, private ...proplist.Property) *clusapi3.Resource {
	c.t.Helper()
	r := answer(c.CreateResource(c.ctx, &clusapi3.CreateResourceRequest{Group: g, ResourceName: name, ResourceType: kind}))(c.t)
	c.ok("create "+name, r.Status)
	if len(private) > 0 {
		_, status := c.control(r.Return, setPrivate, proplist.Append(nil, private))
		c.ok("properties of "+name, status)
	}
	if dependsOn != "" {
		c.ok("dependencies of "+name, answer(c.SetResourceDependencyExpression(c.ctx,
			&clusapi3.SetResourceDependencyExpressionRequest{Resource: r.Return, DependencyExpression: dependsOn}))(c.t).Return)
	}
	return r.Return
}

// waitOnline waits until a resource is online, and returns the name of its node.
func (c *msClient) waitOnline(resource *clusapi3.Resource) (node string) {
	c.t.Helper()
	const online = 2
	nodes.Wait(c.t, func() error {
		r := answer(c.GetResourceState(c.ctx, &clusapi3.GetResourceStateRequest{Resource: resource}))(c.t)
		if node = r.NodeName; r.Return != 0 || r.State != online {
			return fmt.Errorf("a resource of %s is not online: %+v", r.GroupName, r)
		}
		return nil
	})
	return node
}

// textIn returns a string from a property list.
func (c *msClient) textIn(list []byte, name string) string {
	c.t.Helper()
	all, err := proplist.Parse(list)
	i := slices.IndexFunc(all, func(p proplist.Property) bool { return p.Name == name })
	if i < 0 {
		c.t.Fatalf("no property %s: %v", name, err)
	}
	text, _ := proplist.Text(all[i].Values[0].Data)
	return text
}

func wide(s string) []byte { return proplist.AppendText(nil, s) }

func textProperty(name, s string) proplist.Property {
	return proplist.One(name, proplist.SyntaxSZ, wide(s))
}

func dwordProperty(name string, n uint32) proplist.Property {
	return proplist.One(name, proplist.SyntaxDWord, binary.LittleEndian.AppendUint32(nil, n))
}
