package guard

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/go-plugin"
	"github.com/hashicorp/go-plugin/runner"
	"golang.org/x/sys/unix"
	"google.golang.org/grpc"

	"clusd/resmon/link"
	"clusd/resmon/pb"
	"clusd/resmon/scope"
)

// Handshake returns the go-plugin handshake between the guardian and a host.
func Handshake() plugin.HandshakeConfig {
	return plugin.HandshakeConfig{ProtocolVersion: 1, MagicCookieKey: "CLUSD_RESOURCE_HOST_COOKIE", MagicCookieValue: "3a1f7c05"}
}

// Plugin adapts a resource host to go-plugin.
type Plugin struct {
	plugin.NetRPCUnsupportedPlugin
	Impl pb.HostServer // nil on the client's side
}

// GRPCServer registers the host with its gRPC server.
func (p *Plugin) GRPCServer(_ *plugin.GRPCBroker, s *grpc.Server) error {
	pb.RegisterHostServer(s, p.Impl)
	return nil
}

// GRPCClient returns the pb.HostClient.
func (p *Plugin) GRPCClient(_ context.Context, _ *plugin.GRPCBroker, conn *grpc.ClientConn) (any, error) {
	return pb.NewHostClient(conn), nil
}

// hostStart limits the start-up time of a host.
const hostStart = 30 * time.Second

// host is a resource host, a child of the guardian. It is immutable once startHost returns.
type host struct {
	HostReply
	client pb.HostClient
	link   *link.Conn    // carries its requests; closing it tells the host that the guardian is dead
	gone   chan struct{} // closed when the process has been reaped
	reason string        // how it exited; valid once gone is closed
}

// startHost starts a host and returns when it answers.
func (g *guardian) startHost(name string) (*host, error) {
	ours, theirs, err := pair()
	if err != nil {
		return nil, err
	}
	defer theirs.Close() //nolint:errcheck // a socket
	settings, err := json.Marshal(HostSettings{Name: name, Root: g.root, Memory: g.HostMemory, Dir: g.Dir})
	if err != nil {
		return nil, err
	}
	h := &host{HostReply: HostReply{Name: name}, gone: make(chan struct{})}
	child := &child{guardian: g, host: h, extra: theirs}
	client := plugin.NewClient(&plugin.ClientConfig{
		HandshakeConfig:  Handshake(),
		Plugins:          plugin.PluginSet{"host": &Plugin{}},
		AllowedProtocols: []plugin.Protocol{plugin.ProtocolGRPC},
		Logger:           hclog.NewNullLogger(),
		StartTimeout:     hostStart,
		UnixSocketConfig: &plugin.UnixSocketConfig{TempDir: g.socketDir()},
		SyncStderr:       &logWriter{guardian: g, host: name},
		RunnerFunc: func(_ hclog.Logger, spec *exec.Cmd, dir string) (runner.Runner, error) {
			child.dir = dir
			return child, child.prepare(append(spec.Env, EnvHost+"="+string(settings)))
		},
	})
	protocol, err := client.Client()
	if err != nil {
		ours.Close()
		return nil, fmt.Errorf("start a resource host: %w", err)
	}
	raw, err := protocol.Dispense("host")
	if err != nil {
		_ = child.Kill(context.Background()) // kill never fails
		return nil, fmt.Errorf("start a resource host: %w", err)
	}
	h.client = raw.(pb.HostClient)
	h.Socket = client.ReattachConfig().Addr.String()
	h.link = link.New(ours)
	go func() { _ = h.link.Serve(func(m link.Message) { g.fromHost(h, m) }) }() // ends with the host
	go func() {
		<-h.gone
		client.Kill() // frees what the client holds
		_ = os.RemoveAll(child.dir)
	}()
	return h, nil
}

// socketDir returns the directory for the hosts' sockets. It falls back to /run if the node's
// directory is not writable, because resources must be stopped in that case too.
func (g *guardian) socketDir() string {
	dir := filepath.Join(g.Dir, "h")
	_ = os.MkdirAll(dir, 0o700) // on failure, the probe fails too
	probe, err := os.MkdirTemp(dir, "")
	if err != nil {
		return "/run"
	}
	_ = os.Remove(probe) // otherwise removed with the directory
	return dir
}

// pair returns two connected sockets, the second one for a child process.
func pair() (net.Conn, *os.File, error) {
	fds, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return nil, nil, fmt.Errorf("create a socket pair: %w", err)
	}
	f := os.NewFile(uintptr(fds[0]), "link")
	defer f.Close() //nolint:errcheck // a socket, which FileConn duplicates
	conn, err := net.FileConn(f)
	theirs := os.NewFile(uintptr(fds[1]), "link")
	if err != nil {
		_ = theirs.Close() // a socket
		return nil, nil, fmt.Errorf("create a socket pair: %w", err)
	}
	return conn, theirs, nil
}

// child is a host's process as go-plugin's client sees it. The reaper starts it, and only the
// reaper waits for it.
type child struct {
	guardian       *guardian
	host           *host
	cmd            *exec.Cmd
	extra          *os.File
	dir            string // holds its socket
	stdout, stderr io.ReadCloser
}

var _ runner.Runner = (*child)(nil)

func (c *child) prepare(env []string) (err error) {
	program := c.guardian.Program
	c.guardian.mu.Lock()
	args := c.guardian.HostArgs
	c.guardian.mu.Unlock()
	c.cmd = exec.Command(program[0], append(program[1:len(program):len(program)], "resource-host", c.host.Name)...)
	c.cmd.Args = append(c.cmd.Args, args...)
	c.cmd.Env = env
	c.cmd.ExtraFiles = []*os.File{c.extra}
	if c.stdout, err = c.cmd.StdoutPipe(); err != nil {
		return err
	}
	c.stderr, err = c.cmd.StderrPipe()
	return err
}

func (c *child) Start(context.Context) error {
	pid, ended, err := c.guardian.reaper.start(c.cmd)
	if err != nil {
		return err
	}
	c.host.Process = pid
	go func() {
		c.host.reason = <-ended
		close(c.host.gone)
	}()
	return nil
}

func (c *child) Wait(context.Context) error { <-c.host.gone; return nil }

func (c *child) Kill(context.Context) error {
	c.guardian.reaper.kill(c.host.Process)
	return nil
}

func (c *child) Stdout() io.ReadCloser { return c.stdout }

func (c *child) Stderr() io.ReadCloser {
	return struct {
		io.Reader
		io.Closer
	}{io.TeeReader(c.stderr, &logWriter{guardian: c.guardian, host: c.host.Name}), c.stderr}
}

func (c *child) Name() string                    { return c.host.Name }
func (c *child) ID() string                      { return strconv.Itoa(c.host.Process) }
func (c *child) Diagnose(context.Context) string { return "" }

func (c *child) PluginToHost(network, addr string) (string, string, error) {
	return network, addr, nil
}

func (c *child) HostToPlugin(network, addr string) (string, string, error) {
	return network, addr, nil
}

// logWriter forwards a host's standard error to clusd's log, with a rate limit.
type logWriter struct {
	guardian *guardian
	host     string
	pace     scope.Pace
}

func (w *logWriter) Write(b []byte) (int, error) {
	w.pace.Wait(len(b))
	text := strings.TrimSpace(string(b[:min(len(b), 1024)]))
	if text != "" {
		w.guardian.log("warn", text, map[string]string{"host": w.host})
	}
	return len(b), nil
}

var errStopping = errors.New("everything is being stopped")
