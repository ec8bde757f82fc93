//go:build system || long

package clients

import (
	"bytes"
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"

	"github.com/oiweiwei/go-msrpc/dcerpc"
	"github.com/oiweiwei/go-msrpc/msrpc/cmrp/clusapi3/v3"
	"github.com/oiweiwei/go-msrpc/ssp"
	"github.com/oiweiwei/go-msrpc/ssp/credential"
	"github.com/oiweiwei/go-msrpc/ssp/gssapi"
)

const (
	allAccess = 0xf003f // KEY_ALL_ACCESS
	regBinary = 3
)

// dialGo connects go-msrpc to the shared cluster's RPC port at an address, and binds count times
// with NTLM in SPNEGO and privacy. hangUp closes the connection.
func dialGo(t *testing.T, address string, count int, syntax dcerpc.BindOption) (ctx context.Context, clients []clusapi3.Clusapi3Client, hangUp func()) {
	t.Helper()
	return dialGoPort(t, address, demo.rpc, count, syntax)
}

func dialGoPort(t *testing.T, address, port string, count int, syntax dcerpc.BindOption) (ctx context.Context, clients []clusapi3.Clusapi3Client, hangUp func()) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	endpoint := fmt.Sprintf("ncacn_ip_tcp:[%s]", port)
	conn, err := dcerpc.Dial(ctx, address, dcerpc.WithEndpoint(endpoint))
	if err != nil {
		t.Fatal(err)
	}
	hangUp = func() {
		conn.Close(ctx)
		cancel()
	}
	for range count {
		secure := gssapi.NewSecurityContext(ctx, // one for each binding
			gssapi.WithCredential(credential.NewFromPassword(user, password)),
			gssapi.WithMechanismFactory(ssp.SPNEGO),
			gssapi.WithMechanismFactory(ssp.NTLM))
		cli, err := clusapi3.NewClusapi3Client(secure, conn, dcerpc.WithSeal(), syntax)
		if err != nil {
			t.Fatal(err)
		}
		clients = append(clients, cli)
	}
	return ctx, clients, hangUp
}

// syntaxes returns the transfer syntaxes by subtest name.
func syntaxes() map[string]dcerpc.BindOption {
	return map[string]dcerpc.BindOption{"ndr": dcerpc.WithNDR20(), "ndr64": dcerpc.WithNDR64()}
}

func TestGoMSRPC(t *testing.T) {
	for name, syntax := range syntaxes() {
		t.Run(name, func(t *testing.T) {
			ctx, clients, hangUp := dialGo(t, demo.address, 1, syntax)
			defer hangUp()
			cli := clients[0]
			name, err := cli.GetClusterName(ctx, &clusapi3.GetClusterNameRequest{})
			if err != nil {
				t.Fatal(err)
			}
			if name.ClusterName != clusterName || name.NodeName != nodeName {
				t.Errorf("got %+v", name)
			}
			opened, err := cli.OpenCluster(ctx, &clusapi3.OpenClusterRequest{})
			if opened == nil || opened.Status != 0 { // go-msrpc mistakes every returned handle for an error
				t.Fatal(err)
			}
			closed, err := cli.CloseCluster(ctx, &clusapi3.CloseClusterRequest{Cluster: opened.Return})
			if err != nil {
				t.Fatal(err)
			}
			if closed.Return != 0 {
				t.Errorf("close: %d", closed.Return)
			}
		})
	}
}

// Values of all sizes are read back unchanged. Those of 20,000 bytes or more need several
// fragments, which TestTsharkSessions verifies.
func TestGoMSRPCFragments(t *testing.T) {
	for name, syntax := range syntaxes() {
		t.Run(name, func(t *testing.T) {
			for _, size := range []int{0, 1, 4000, 20_000, 100_001} {
				echoValue(t, demo.address, size, syntax)
			}
		})
	}
}

// echoValue stores a value in the cluster registry and reads it back.
func echoValue(t *testing.T, address string, size int, syntax dcerpc.BindOption) {
	t.Helper()
	ctx, clients, hangUp := dialGo(t, address, 1, syntax)
	defer hangUp()
	cli := clients[0]
	key, remove := makeKey(ctx, t, cli)
	defer remove()
	want := bytes.Repeat([]byte{byte(size), 'x', 0xff}, size/3+1)[:size]
	set, err := cli.SetValue(ctx, &clusapi3.SetValueRequest{
		Key: key, ValueName: "v", Type: regBinary, Data: want, DataLength: uint32(size),
	})
	if err != nil || set.Return != 0 {
		t.Fatalf("set %d bytes: %v %+v", size, err, set)
	}
	got, err := cli.QueryValue(ctx, &clusapi3.QueryValueRequest{Key: key, ValueName: "v", DataLength: uint32(size)})
	if err != nil || got.Return != 0 {
		t.Fatalf("query %d bytes: %v %+v", size, err, got)
	}
	if !bytes.Equal(got.Data, want) {
		t.Errorf("wrote %d bytes, read %d different ones", size, len(got.Data))
	}
}

// makeKey creates a registry key for this test.
func makeKey(ctx context.Context, t *testing.T, cli clusapi3.Clusapi3Client) (*clusapi3.Key, func()) {
	t.Helper()
	root, err := cli.GetRootKey(ctx, &clusapi3.GetRootKeyRequest{DesiredAccess: allAccess})
	if root == nil || root.Status != 0 {
		t.Fatal(err)
	}
	name := strings.ReplaceAll(t.Name(), "/", "-")
	key, err := cli.CreateKey(ctx, &clusapi3.CreateKeyRequest{Key: root.Return, SubKey: name, DesiredAccess: allAccess})
	if key == nil || key.Status != 0 {
		t.Fatal(err)
	}
	return key.Return, func() {
		if r, err := cli.DeleteKey(ctx, &clusapi3.DeleteKeyRequest{Key: root.Return, SubKey: name}); err != nil || r.Return != 0 {
			t.Errorf("delete the key: %v %+v", err, r)
		}
	}
}

// One connection carries 20 concurrent calls. go-msrpc allows one call per binding, so the test
// uses 20 presentation contexts.
func TestGoMSRPCInFlight(t *testing.T) {
	for name, syntax := range syntaxes() {
		t.Run(name, func(t *testing.T) {
			ctx, clients, hangUp := dialGo(t, demo.address, 20, syntax)
			defer hangUp()
			var callers sync.WaitGroup
			for _, cli := range clients {
				callers.Go(func() {
					for range 25 {
						name, err := cli.GetClusterName(ctx, &clusapi3.GetClusterNameRequest{})
						if err != nil {
							t.Error(err)
							return
						}
						if name.ClusterName != clusterName {
							t.Errorf("got %+v", name)
						}
					}
				})
			}
			callers.Wait()
		})
	}
}
