//go:build system || long

package management

import (
	"testing"

	"clusd/conformance/nodes"
	"clusd/internal/api/access"
	"clusd/internal/api/control"
	"clusd/internal/frontend/ops"
	"clusd/internal/testkit/need"
	"clusd/opnums/client"
)

// A token works on every node, and after a restart of the whole cluster. A node that has missed its
// revocation does not accept it.
func TestTokenOnAllNodes(t *testing.T) {
	need.Programs(t, "curl")
	c := start(t, nodes.Options{Nodes: 3, Config: "http: {port: 3347}\n"})
	certificate, first, last := sharedCertificate(t, c), c.Nodes[0], c.Nodes[2]
	addAccount(t, first, "robot", "S-1-5-32-544")
	secrets := map[string]string{}
	for _, name := range []string{"kept", "revoked"} {
		var token access.Token
		request := access.TokenRequest{NewToken: access.NewToken{Name: name, Account: "robot", Access: access.All, LifetimeSeconds: 3600}}
		c.Must(t, func(cl *client.Client) error { return ops.Call(cl, control.CreateToken, request, &token) })
		secrets[name] = token.Secret
	}
	as := func(name string, n *nodes.Node) httpAPI {
		return httpAPI{c, n.Address(), certificate, []string{"--oauth2-bearer", secrets[name], "-w", "status %{http_code}"}}
	}
	each := func(list []*nodes.Node, do func(*nodes.Node) error) {
		t.Helper()
		if err := nodes.Each(list, do); err != nil {
			t.Fatal(err)
		}
	}
	as("revoked", last).must(t, `"token":"revoked"`, "GET /session")
	each(c.Nodes[2:], (*nodes.Node).Stop)
	as("kept", first).must(t, "status 204", "DELETE /tokens/revoked")
	as("revoked", c.Nodes[1]).must(t, "status 401", "GET /session")
	each(c.Nodes[:2], (*nodes.Node).Crash)
	each(c.Nodes[2:], (*nodes.Node).Start)
	as("kept", last).await(t, "openapi:", "GET /openapi.yaml")
	as("revoked", last).must(t, "status 503", "GET /session")
	each(c.Nodes[:2], (*nodes.Node).Restart)
	c.WaitActive(t)
	for _, n := range c.Nodes {
		as("kept", n).await(t, `"token":"kept"`, "GET /session")
		as("revoked", n).must(t, "status 401", "GET /session")
	}
}
