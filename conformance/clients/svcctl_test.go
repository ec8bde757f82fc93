//go:build system || long

package clients

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/oiweiwei/go-msrpc/dcerpc"
	"github.com/oiweiwei/go-msrpc/msrpc/cmrp/clusapi3/v3"
	"github.com/oiweiwei/go-msrpc/msrpc/epm/epm/v3"
	"github.com/oiweiwei/go-msrpc/msrpc/scmr/svcctl/v2"
	"github.com/oiweiwei/go-msrpc/ssp"
	"github.com/oiweiwei/go-msrpc/ssp/credential"
	"github.com/oiweiwei/go-msrpc/ssp/gssapi"

	"clusd/internal/testkit/testnode"
	"clusd/opnums/proplist"
)

const (
	serviceAll     = 0xf01ff // SERVICE_ALL_ACCESS
	serviceStopped = 1
	serviceRunning = 4
	controlStop    = 1
)

// dialService finds the service control manager through the endpoint mapper, as Windows does, and
// opens ClusSvc.
func dialService(t *testing.T, c *cluster, syntax dcerpc.BindOption) (context.Context, svcctl.SvcctlClient, *svcctl.Handle, *svcctl.Handle) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	t.Cleanup(cancel)
	conn, err := dcerpc.Dial(ctx, c.address, epm.EndpointMapper(ctx, c.address, dcerpc.WithInsecure()))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close(context.Background()) })
	secure := gssapi.NewSecurityContext(ctx,
		gssapi.WithCredential(credential.NewFromPassword(user, password)),
		gssapi.WithMechanismFactory(ssp.SPNEGO),
		gssapi.WithMechanismFactory(ssp.NTLM))
	cli, err := svcctl.NewSvcctlClient(secure, conn, dcerpc.WithSeal(), syntax)
	if err != nil {
		t.Fatal(err)
	}
	m, err := cli.OpenSCMW(ctx, &svcctl.OpenSCMWRequest{DatabaseName: "ServicesActive", DesiredAccess: 5})
	if err != nil {
		t.Fatal(err)
	}
	s, err := cli.OpenServiceW(ctx, &svcctl.OpenServiceWRequest{ServiceManager: m.SCM, ServiceName: "ClusSvc", DesiredAccess: serviceAll})
	if err != nil {
		t.Fatal(err)
	}
	return ctx, cli, m.SCM, s.Service
}

func TestServiceControlManager(t *testing.T) {
	for name, syntax := range syntaxes() {
		t.Run(name, func(t *testing.T) {
			ctx, cli, manager, service := dialService(t, demo, syntax)
			st, err := cli.QueryServiceStatus(ctx, &svcctl.QueryServiceStatusRequest{Service: service})
			if err != nil || st.ServiceStatus.CurrentState != serviceRunning {
				t.Fatalf("status %+v: %v", st, err)
			}
			ex, err := cli.QueryServiceStatusEx(ctx, &svcctl.QueryServiceStatusExRequest{Service: service, BufferLength: 36})
			if err != nil || binary.LittleEndian.Uint32(ex.Buffer[4:]) != serviceRunning || binary.LittleEndian.Uint32(ex.Buffer[28:]) == 0 {
				t.Fatalf("status of the process %+v: %v", ex, err)
			}
			cfg, err := cli.QueryServiceConfigW(ctx, &svcctl.QueryServiceConfigWRequest{Service: service, BufferLength: 8192})
			if err != nil || cfg.ServiceConfig.StartType != 2 || filepath.Base(cfg.ServiceConfig.BinaryPathName) != filepath.Base(demo.cmd.Path) {
				t.Fatalf("configuration %+v: %v", cfg, err)
			}
			enum, err := cli.EnumServicesStatusExW(ctx, &svcctl.EnumServicesStatusExWRequest{
				ServiceManager: manager, ServiceType: 0x30, ServiceState: 3, BufferLength: 128 << 10,
			})
			// With windows.management, the list also has the machine's services.
			if err != nil || enum.ServicesReturned == 0 || !bytes.Contains(enum.Buffer, proplist.AppendText(nil, "ClusSvc")) {
				t.Fatalf("the enumeration lacks ClusSvc: %v", err)
			}
			wantNames(ctx, t, cli, manager)
			if _, err = cli.CloseService(ctx, &svcctl.CloseServiceRequest{ServiceObject: service}); err != nil {
				t.Fatal(err)
			}
		})
	}
}

// wantNames looks up the service by both names, as .NET's ServiceController does, because it cannot
// tell the key name from the display name.
func wantNames(ctx context.Context, t *testing.T, cli svcctl.SvcctlClient, manager *svcctl.Handle) {
	t.Helper()
	const doesNotExist, room = 1060, 255
	key := func(of string) *svcctl.GetServiceKeyNameWResponse {
		out, err := cli.GetServiceKeyNameW(ctx, &svcctl.GetServiceKeyNameWRequest{ServiceManager: manager, DisplayName: of, BufferLength: room})
		if out == nil {
			t.Fatal(err)
		}
		return out
	}
	if got := key("ClusSvc"); got.Return != doesNotExist {
		t.Errorf("key name for the display name ClusSvc: %+v", got)
	}
	got, err := cli.GetServiceDisplayNameW(ctx, &svcctl.GetServiceDisplayNameWRequest{ServiceManager: manager, ServiceName: "ClusSvc", BufferLength: room})
	if err != nil || got.DisplayName != "Cluster Service" || got.BufferLength != 15 {
		t.Fatalf("display name %+v: %v", got, err)
	}
	if got := key(got.DisplayName); got.Return != 0 || got.ServiceName != "ClusSvc" || got.BufferLength != 7 {
		t.Errorf("name %+v", got)
	}
}

// TestServiceStop stops a node through its service, and checks that the process exits successfully.
func TestServiceStop(t *testing.T) {
	c, err := startCluster(demo.cmd.Path, filepath.Join(t.TempDir(), "state"), 31)
	if err != nil {
		t.Fatal(err)
	}
	ctx, cli, _, service := dialService(t, c, dcerpc.WithNDR20())
	st, err := cli.ControlService(ctx, &svcctl.ControlServiceRequest{Service: service, Control: controlStop})
	if err != nil || st.ServiceStatus.CurrentState != 3 {
		t.Errorf("stop: %+v, %v", st, err)
	}
	waitEnd(t, c)
}

// TestServiceStart stops a node and starts it again over the same connection, as Start-ClusterNode
// does.
func TestServiceStart(t *testing.T) {
	c, err := startCluster(demo.cmd.Path, filepath.Join(t.TempDir(), "state"), 51)
	if err != nil {
		t.Fatal(err)
	}
	if err = c.stop(); err != nil {
		t.Fatal(err)
	}
	socket := "@clusd-start-" + rand.Text()
	notify, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: socket, Net: "unixgram"})
	if err != nil {
		t.Fatal(err)
	}
	defer notify.Close()
	c.cmd = exec.Command(demo.cmd.Path, "run", "--stay", "--config", filepath.Join(c.dir, "node1", "clusd.yaml"))
	c.cmd.Env = append(os.Environ(), "NOTIFY_SOCKET="+socket)
	c.cmd.Stderr = os.Stderr
	c.cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGTERM}
	if err = c.cmd.Start(); err != nil {
		t.Fatal(err)
	}
	c.dev.Cmd = c.cmd // for stop
	c.rpc = awaitReady(t, notify)

	restartService(t, c, notify)
	restartService(t, c, notify, "ClusSvc", "/fq", "/confirm:NODE1")
	(&member{number: 1, address: c.address, rpc: c.rpc}).connect(t)
	got, err := output(t, "curl", "-sS", "http://"+c.address+":3345/metrics")
	if err != nil || !strings.Contains(got, `clusd_rpc_calls_total{interface="svcctl"`) {
		t.Errorf("the metrics have no calls of svcctl: %v", err)
	}
	aside, err := filepath.Glob(filepath.Join(c.dir, "node1", "*old-epoch*"))
	if err != nil || len(aside) != 1 {
		t.Errorf("renamed databases: %q, %v", aside, err)
	}
	if err = c.stop(); err != nil {
		t.Error(err)
	}
}

// restartService stops a node whose process stays resident, and starts it with arguments.
func restartService(t *testing.T, c *cluster, notify *net.UnixConn, arguments ...string) {
	t.Helper()
	ctx, cli, _, service := dialService(t, c, dcerpc.WithNDR20())
	if _, err := cli.ControlService(ctx, &svcctl.ControlServiceRequest{Service: service, Control: controlStop}); err != nil {
		t.Fatal(err)
	}
	state := func() uint32 {
		t.Helper()
		st, err := cli.QueryServiceStatus(ctx, &svcctl.QueryServiceStatusRequest{Service: service})
		if err != nil {
			t.Fatal(err)
		}
		return st.ServiceStatus.CurrentState
	}
	testnode.Wait(t, func() error {
		if got := state(); got != serviceStopped {
			return fmt.Errorf("state %d after the stop", got)
		}
		return nil
	})
	start := &svcctl.StartServiceWRequest{Service: service, Argc: uint32(len(arguments))}
	for _, a := range arguments {
		start.Argv = append(start.Argv, &svcctl.UnicodeString{StringPointer: a})
	}
	if _, err := cli.StartServiceW(ctx, start); err != nil {
		t.Fatalf("start %q: %v", arguments, err)
	}
	c.rpc = awaitReady(t, notify)
	if got := state(); got != serviceRunning {
		t.Errorf("state %d after the start", got)
	}
}

// awaitReady waits for a node's readiness notification, and returns its RPC port.
func awaitReady(t *testing.T, notify *net.UnixConn) (port string) {
	t.Helper()
	if err := notify.SetReadDeadline(time.Now().Add(patience)); err != nil {
		t.Fatal(err)
	}
	said := make([]byte, 4096)
	for port == "" { // a node that waits sends other notifications first
		n, err := notify.Read(said)
		if err != nil {
			t.Fatalf("the node is not ready: %v", err)
		}
		for line := range strings.Lines(string(said[:n])) {
			if p, ok := strings.CutPrefix(strings.TrimSpace(line), "X_CLUSD_RPC="); ok {
				port = p
			}
		}
	}
	return port
}

// TestClusterShutdown stops three nodes through one of them, and checks that all exit successfully.
func TestClusterShutdown(t *testing.T) {
	c, err := startCluster(demo.cmd.Path, filepath.Join(t.TempDir(), "state"), 41, "--nodes", "3")
	if err != nil {
		t.Fatal(err)
	}
	s := (&member{number: 1, address: c.address, rpc: c.rpc}).connect(t)
	const shutdown = 0x0700004d
	testnode.Wait(t, func() error {
		h, err := s.cli.OpenCluster(s.ctx, &clusapi3.OpenClusterRequest{})
		if h == nil || h.Status != 0 {
			return fmt.Errorf("open the cluster: %w", err)
		}
		out, err := s.cli.ClusterControl(s.ctx, &clusapi3.ClusterControlRequest{Cluster: h.Return, ControlCode: shutdown})
		switch {
		case err == nil && out.Return == notReady:
			return errors.New("CLUSTER_SHUTDOWN: the node is not ready")
		case err != nil || out.Return != 0:
			t.Errorf("CLUSTER_SHUTDOWN: %+v, %v", out, err)
		}
		return nil
	})
	waitEnd(t, c)
}

// waitEnd waits until all nodes of a cluster have exited.
func waitEnd(t *testing.T, c *cluster) {
	t.Helper()
	if err := c.dev.Wait(); err != nil {
		t.Error(err)
	}
}

func TestImpacketServiceControlManager(t *testing.T) {
	wantLines(t, impacket(t, "scmr.py"), "state 4\n", "start type 2\n", "display name Cluster Service\n", "denied: ok\n")
}
