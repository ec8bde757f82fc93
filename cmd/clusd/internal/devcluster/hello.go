package devcluster

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"os"
	"strings"
	"time"

	"golang.org/x/net/netutil"

	"clusd/cmd/clusd/internal/exit"
	"clusd/internal/api/reason"
	"clusd/opnums/client"
	"clusd/opnums/proplist"
)

// The demo's service is an ordinary Generic Application.
const (
	helloGroup    = "Hello"
	helloResource = "Hello Service"
	greeting      = "Hello from " // precedes the node's name
)

// nodeVariable is the environment variable with a node's name. The node's resources inherit it.
const nodeVariable = "DEMO_NODE"

// requestTimeout limits a request to the service or to a node.
const requestTimeout = 2 * time.Second

// ServeHello answers HTTP requests with the name of the node that started this process, until ctx
// is done. It has no accounts, so it accepts only a loopback address.
func ServeHello(ctx context.Context, address string) error {
	const maxConns, maxHeaderBytes = 64, 64 << 10
	if at, err := netip.ParseAddrPort(address); err != nil || !at.Addr().IsLoopback() {
		return exit.Errorf(exit.Usage, "%q is not allowed; allowed: a loopback address with a port", address)
	}
	name := os.Getenv(nodeVariable)
	if name == "" {
		return exit.Errorf(exit.Usage, "%s is not set: only a node of clusd demo can run this service", nodeVariable)
	}
	l, err := net.Listen("tcp", address)
	if err != nil {
		return err
	}
	server := &http.Server{
		Handler:     http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprintln(w, greeting+name) }),
		ReadTimeout: requestTimeout, WriteTimeout: requestTimeout, MaxHeaderBytes: maxHeaderBytes,
	}
	defer context.AfterFunc(ctx, func() { _ = server.Close() })()
	if err = server.Serve(netutil.LimitListener(l, maxConns)); !errors.Is(err, http.ErrServerClosed) {
		return err
	}
	return nil
}

func helloURL(at netip.AddrPort) string { return "http://" + at.String() + "/" }

// helloClient asks the demo's service.
type helloClient struct {
	at        netip.AddrPort
	transport http.RoundTripper
}

// newHelloClient returns a client for the service of a cluster. Nodes with network namespaces have
// separate loopback interfaces, so it tries each of them.
func newHelloClient(d *Cluster, at netip.AddrPort) helloClient {
	if d.offer == nil {
		return helloClient{at, http.DefaultTransport}
	}
	dial := func(context.Context, string, string) (conn net.Conn, err error) {
		for i := 0; i < len(d.offer.nodes) && conn == nil; i++ {
			err = d.onNode(i, func() (failed error) {
				conn, failed = net.DialTimeout("tcp", at.String(), requestTimeout)
				return failed
			})
		}
		return conn, err
	}
	return helloClient{at, &http.Transport{DialContext: dial}}
}

// ask returns the service's answer.
func (h helloClient) ask(ctx context.Context) (string, error) {
	const maxAnswerBytes = 64
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, helloURL(h.at), nil)
	if err != nil {
		return "", err
	}
	resp, err := h.transport.RoundTrip(req)
	if err != nil {
		return "", fmt.Errorf("the service does not answer: %w", err)
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(io.LimitReader(resp.Body, maxAnswerBytes))
	if err != nil {
		return "", fmt.Errorf("read the service's answer: %w", err)
	}
	answer := strings.TrimSpace(string(text))
	if !strings.HasPrefix(answer, greeting) {
		return "", fmt.Errorf("another program answers on %s", h.at)
	}
	return answer, nil
}

// deployHello creates the service unless it exists, and asks the cluster to start it. The nodes
// share a machine, so the service has the same address on each without an IP Address resource.
func deployHello(c *client.Client, at netip.AddrPort) error {
	self, err := os.Executable()
	if err != nil {
		return fmt.Errorf("find this program: %w", err)
	}
	command := client.Property{Name: "CommandLine", Private: true, Syntax: proplist.SyntaxSZ}
	if err = command.SetText(reason.ShellQuote(self) + " demo serve " + at.String()); err != nil {
		return err
	}
	if err = c.CreateGroup(helloGroup, 0); err != nil && !client.Exists(err) {
		return fmt.Errorf("create its group: %w", err)
	}
	if err = c.CreateResource(helloGroup, helloResource, "Generic Application"); err != nil && !client.Exists(err) {
		return fmt.Errorf("create its resource: %w", err)
	}
	err = c.With(client.Resources, helloResource, func(o *client.Object) error { return o.SetProperties([]client.Property{command}) })
	if err != nil && !errors.Is(err, client.Later) {
		return fmt.Errorf("set its command line: %w", err)
	}
	err = c.With(client.Groups, helloGroup, func(o *client.Object) error { return o.Do(opOnlineGroup) })
	if err != nil && !errors.Is(err, client.Pending) {
		return fmt.Errorf("bring it online: %w", err)
	}
	return nil
}

// opOnlineGroup is ApiOnlineGroup. It starts a new group on the node that created it.
const opOnlineGroup = 49
