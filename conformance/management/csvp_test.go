//go:build system || long

package management

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/oiweiwei/go-msrpc/dcerpc"
	"github.com/oiweiwei/go-msrpc/msrpc/dcom"
	"github.com/oiweiwei/go-msrpc/msrpc/dcom/csvp"
	cleanup "github.com/oiweiwei/go-msrpc/msrpc/dcom/csvp/iclustercleanup/v0"
	log1 "github.com/oiweiwei/go-msrpc/msrpc/dcom/csvp/iclusterlog/v0"
	logex "github.com/oiweiwei/go-msrpc/msrpc/dcom/csvp/iclusterlogex/v0"
	logex2 "github.com/oiweiwei/go-msrpc/msrpc/dcom/csvp/iclusterlogex2/v0"
	logex3 "github.com/oiweiwei/go-msrpc/msrpc/dcom/csvp/iclusterlogex3/v0"
	"github.com/oiweiwei/go-msrpc/msrpc/dcom/iactivation/v0"
	"github.com/oiweiwei/go-msrpc/ssp"
	"github.com/oiweiwei/go-msrpc/ssp/credential"
	"github.com/oiweiwei/go-msrpc/ssp/gssapi"

	"clusd/conformance/nodes"
	"clusd/internal/testkit/need"
	"clusd/opnums/client"
)

// csvpResult is a failed HRESULT.
type csvpResult uint32

func (r csvpResult) Error() string { return fmt.Sprintf("HRESULT %#x", uint32(r)) }

const (
	csvpDenied       csvpResult = 0x80070005
	csvpNotSupported csvpResult = 0x80070032
	csvpMember       csvpResult = 0x800713c9
)

func csvpThis() *dcom.ORPCThis {
	return &dcom.ORPCThis{Version: &dcom.COMVersion{MajorVersion: 5, MinorVersion: 7}}
}

// activateCSVP creates an object with go-msrpc's IActivation, and binds to it on a new connection
// at the endpoint that the node names.
func activateCSVP[C any](t *testing.T, n *nodes.Node, user string, class *dcom.ClassID, iid *dcom.IID,
	bind func(context.Context, dcerpc.Conn, ...dcerpc.Option) (C, error),
) (object C, err error) {
	t.Helper()
	logon := func() context.Context {
		return gssapi.NewSecurityContext(t.Context(), gssapi.WithCredential(credential.NewFromPassword(user, nodes.Password)),
			gssapi.WithMechanismFactory(ssp.SPNEGO), gssapi.WithMechanismFactory(ssp.NTLM))
	}
	dial := func(options ...dcerpc.Option) dcerpc.Conn {
		conn, failed := dcerpc.Dial(t.Context(), n.Address(), append(options, dcerpc.WithDialer(n), dcerpc.WithTimeout(nodes.Patience))...)
		if failed != nil {
			t.Fatal(failed)
		}
		t.Cleanup(func() { _ = conn.Close(context.Background()) })
		return conn
	}
	activator, err := iactivation.NewActivationClient(logon(), dial(dcerpc.WithEndpoint("ncacn_ip_tcp:[135]")), dcerpc.WithSign())
	if err != nil {
		return object, err
	}
	made, err := activator.RemoteActivation(t.Context(), &iactivation.RemoteActivationRequest{
		ORPCThis: csvpThis(), ClassID: class.GUID(), IIDs: []*dcom.IID{iid}, RequestedProtocolSequences: []uint16{7},
	})
	if err != nil {
		return object, err
	}
	if made.HResult != 0 {
		return object, csvpResult(made.HResult)
	}
	conn := dial(made.OXIDBindings.EndpointsByProtocol("ncacn_ip_tcp")[0])
	return bind(logon(), conn, dcom.WithIPID(made.InterfaceData[0].IPID()), dcerpc.WithSeal())
}

// generateLog calls IClusterLog as the read-only user, and returns the path.
func generateLog(t *testing.T, n *nodes.Node) string {
	t.Helper()
	log, err := activateCSVP(t, n, reader, csvp.ClusterLogClassID, log1.ClusterLogIID, log1.NewClusterLogClient)
	if err != nil {
		t.Fatal(err)
	}
	out, err := log.GenerateTimeSpanLog(t.Context(), &log1.GenerateTimeSpanLogRequest{This: csvpThis(), SpanMinutes: 60})
	if err != nil {
		t.Fatal(err)
	}
	return out.LogFilePath.Data
}

// testFetchedLog fetches the log from the path that the node names, as Get-ClusterLog does.
func testFetchedLog(t *testing.T, c *nodes.Cluster, n *nodes.Node) {
	t.Helper()
	need.Programs(t, "smbd", "smbclient")
	share, file, _ := strings.Cut(generateLog(t, n), `\`)
	nodes.Wait(t, func() error { // smbd may still be starting
		out, err := runClient(t, c, "", "smbclient", "--configfile=/dev/null", "-U", reader+"%"+nodes.Password,
			"//"+n.Address()+"/"+share, "-c", "get "+file+" -")
		if err == nil && !strings.Contains(out, "INFO  [RPC] serving") {
			t.Errorf("the file lacks the node's log:\n%s", out)
		}
		return err
	})
}

func testClusterLogs(t *testing.T, n *nodes.Node) {
	t.Helper()
	check := func(path, kind string, state, serving bool) {
		t.Helper()
		name := n.Name + "_" + kind + ".log"
		text, err := os.ReadFile(filepath.Join(n.StateDir(), "reports", name))
		if err != nil || path != `ClusterLogs\`+name || strings.Contains(string(text), "[=== Cluster ===]") != state ||
			strings.Contains(string(text), "INFO  [RPC] serving") != serving {
			t.Errorf("%s: %v\n%s", path, err, text)
		}
	}
	check(generateLog(t, n), "cluster", true, true)

	ctx := t.Context()
	ex3, err := activateCSVP(t, n, reader, csvp.ClusterLogClassID, logex3.ClusterLogEx3IID, logex3.NewClusterLogEx3Client)
	if err != nil {
		t.Fatal(err)
	}
	both, err := ex3.GenerateLogEx2(ctx, &logex3.GenerateLogEx2Request{This: csvpThis(), Flags: 2, NoCollate: true})
	if err != nil {
		t.Fatal(err)
	}
	check(both.LongFilePath.Data, "cluster", false, true)
	check(both.SemicolonSeperatedLogFilesPath.Data, "cluster", false, true)

	ex2 := ex3.ClusterLogEx2()
	if _, err = ex2.GenerateLogEx(ctx, &logex2.GenerateLogExRequest{This: csvpThis(), Type: 4, SpanMinutes: 5, Flags: 1}); err != nil {
		t.Fatal(err)
	}
	count, err := ex2.GetCountLogs(ctx, &logex2.GetCountLogsRequest{This: csvpThis()})
	if err != nil || count.Count != 1 {
		t.Fatalf("count: %+v, %v", count, err)
	}
	first, err := ex2.GetLogFilePath(ctx, &logex2.GetLogFilePathRequest{This: csvpThis()})
	if err != nil {
		t.Fatal(err)
	}
	check(first.LogFilePath.Data, "netft", true, false)

	ex := ex2.ClusterLogEx()
	network, err := ex.GenerateClusterNetworkLog(ctx, &logex.GenerateClusterNetworkLogRequest{This: csvpThis(), NetworkDiagnosticsLevel: 1, Flags: 2})
	if err != nil {
		t.Fatal(err)
	}
	check(network.LogFilePath.Data, "network", false, false)
	if out, err := ex.GenerateClusterSetLog(ctx, &logex.GenerateClusterSetLogRequest{This: csvpThis()}); out == nil || csvpResult(out.Return) != csvpNotSupported {
		t.Errorf("log of a cluster set: %+v, %v", out, err)
	}
}

// cleanUpNode calls CleanUpEvictedNode and expects the result want, which is nil for success. The
// node's database must have been renamed if and only if renamed is not "".
func cleanUpNode(t *testing.T, n *nodes.Node, user string, want error, renamed string) {
	t.Helper()
	object, err := activateCSVP(t, n, user, csvp.ClusterCleanupClassID, cleanup.ClusterCleanupIID, cleanup.NewClusterCleanupClient)
	if err == nil {
		var out *cleanup.CleanupEvictedNodeResponse
		out, err = object.CleanupEvictedNode(t.Context(), &cleanup.CleanupEvictedNodeRequest{This: csvpThis(), Timeout: 80000})
		if out != nil && out.Return != 0 {
			err = csvpResult(out.Return)
		}
	}
	if !errors.Is(err, want) {
		t.Fatalf("cleanup of %s by %s: got %v, want %v", n, user, err, want)
	}
	db := filepath.Join(n.StateDir(), "db")
	_, kept := os.Stat(db)
	_, moved := os.Stat(db + "." + renamed + "-1")
	if (kept == nil) != (renamed == "") || (moved == nil) != (renamed != "") {
		t.Fatalf("the database of %s: %v; renamed as %q: %v", n, kept, renamed, moved)
	}
}

func evictNode(t *testing.T, c *nodes.Cluster, n *nodes.Node) {
	t.Helper()
	c.Must(t, func(cl *client.Client) error { return cl.With(client.Nodes, n.Name, (*client.Object).Evict) })
}

// controlService stops or starts the node's service ClusSvc, and leaves its process running.
func controlService(t *testing.T, c *nodes.Cluster, n *nodes.Node, action string) {
	t.Helper()
	const script = `import sys
from impacket.dcerpc.v5 import scmr, transport
host, user, password, action = sys.argv[1:]
rpc = transport.DCERPCTransportFactory("ncacn_ip_tcp:" + host)
rpc.set_credentials(user, password)
dce = rpc.get_dce_rpc()
dce.set_auth_level(6)
dce.connect()
dce.bind(scmr.MSRPC_UUID_SCMR)
service = scmr.hROpenServiceW(dce, scmr.hROpenSCManagerW(dce)["lpScHandle"], "ClusSvc")["lpServiceHandle"]
scmr.hRStartServiceW(dce, service) if action == "start" else scmr.hRControlService(dce, service, scmr.SERVICE_CONTROL_STOP)
`
	if _, err := runClient(t, c, script, python, "-", n.Address(), nodes.User, nodes.Password, action); err != nil {
		t.Fatal(err)
	}
}

func deleteGroup(t *testing.T, c *nodes.Cluster, name string) {
	t.Helper()
	c.OfflineGroup(t, name)
	c.WaitGroup(t, name, "Offline")
	c.Must(t, func(cl *client.Client) error { return cl.With(client.Groups, name, cl.DeleteWhole) })
}

func sleeperGroup(t *testing.T, c *nodes.Cluster, name string) {
	t.Helper()
	c.Group(t, name, nodes.Resource{Name: name + " app", Type: "Generic Application", Properties: []string{"CommandLine=/bin/sleep 1000"}})
	c.OnlineGroup(t, name)
	c.WaitOnline(t, name, nil)
}

// TestRemoveNodeAndCluster makes the calls of Remove-ClusterNode, Clear-ClusterNode and
// Remove-Cluster.
func TestRemoveNodeAndCluster(t *testing.T) {
	need.Programs(t, python)
	c := start(t, nodes.Options{Nodes: 4, Stay: true})
	gone, next, rest := c.Nodes[3], c.Nodes[2], c.Nodes[:2]
	sleeperGroup(t, c, "Shop")
	c.Move(t, "Shop", gone)
	c.WaitOnline(t, "Shop", gone)

	cleanUpNode(t, gone, reader, csvpDenied, "")
	cleanUpNode(t, gone, nodes.User, csvpMember, "")
	c.WaitOnline(t, "Shop", gone)
	audit, err := gone.Clusd("", "audit", "--refused")
	if err != nil || !strings.Contains(audit, "activate ClusterCleanup") || !strings.Contains(audit, "evict it first") {
		t.Errorf("the audit lacks the refusals: %v\n%s", err, audit)
	}

	const late = "late" // has never logged on to the node that is evicted
	if _, err = rest[0].Clusd(nodes.Password+"\n", "user", "add", late); err != nil {
		t.Fatal(err)
	}
	evictNode(t, c, gone)
	nodes.Wait(t, func() error { _, e := os.Stat(filepath.Join(gone.StateDir(), "db.evicted-1")); return e })
	cleanUpNode(t, gone, late, nil, "evicted")
	cleanUpNode(t, gone, nodes.User, nil, "evicted") // Clear-ClusterNode
	cleanUpNode(t, gone, reader, csvpDenied, "evicted")
	c.WaitElsewhere(t, "Shop", gone)
	generateLog(t, gone)
	if _, err = gone.Clusd("", "form", "--name", "OTHER"); err == nil { // must end the old process
		err = gone.AwaitExit()
	}
	if err != nil || !gone.ExitState().Success() {
		t.Fatalf("a new cluster on the evicted node: %v", err)
	}

	evictNode(t, c, next)
	cleanUpNode(t, next, nodes.User, nil, "evicted") // waits for the node to stop

	deleteGroup(t, c, "Shop")
	controlService(t, c, rest[1], "stop") // its cluster runs on
	cleanUpNode(t, rest[1], nodes.User, csvpMember, "")
	controlService(t, c, rest[1], "start")
	nodes.Wait(t, func() error { return rest[1].CheckStatus(rest[1].Name + ": active, term") })

	c.Must(t, (*client.Client).Shutdown)
	for _, n := range rest {
		cleanUpNode(t, n, reader, csvpDenied, "")
		cleanUpNode(t, n, nodes.User, nil, "removed")
		if has, err := n.Host.Has(clusterAddress.Addr()); has || err != nil {
			t.Errorf("%s still has the cluster's address: %v", n, err)
		}
	}
}

// TestCleanupKeepsRoles checks that not even a cluster that was shut down is removed while it has a
// role. Without roles, its only node is stopped and cleaned up.
func TestCleanupKeepsRoles(t *testing.T) {
	c := start(t, nodes.Options{Nodes: 1, Stay: true})
	n := c.Nodes[0]
	sleeperGroup(t, c, "Shop")
	cleanUpNode(t, n, nodes.User, csvpMember, "")
	c.Must(t, (*client.Client).Shutdown)
	cleanUpNode(t, n, nodes.User, csvpMember, "")

	if err := errors.Join(n.Stop(), n.Start()); err != nil {
		t.Fatal(err)
	}
	c.WaitOnline(t, "Shop", n)
	deleteGroup(t, c, "Shop")
	cleanUpNode(t, n, nodes.User, nil, "removed")
	if has, err := n.Host.Has(clusterAddress.Addr()); has || err != nil {
		t.Errorf("the node still has the cluster's address: %v", err)
	}

	// The removal can be undone as the manual says.
	db := filepath.Join(n.StateDir(), "db")
	if err := errors.Join(n.Stop(), os.Rename(db+".removed-1", db), os.Rename(db+".removed-1.key", db+".key"), n.Start()); err != nil {
		t.Fatal(err)
	}
	c.WaitOnline(t, "Cluster Group", n)
}
