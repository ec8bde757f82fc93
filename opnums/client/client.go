// Package client is a Go client for the failover cluster management protocol ([MS-CMRP], also
// called clusapi). It works with any server that speaks version 3 of the protocol, including
// Windows. See docs/reference/go-client.md for an introduction.
package client

import (
	"context"
	"errors"
	"fmt"
	"net"
	"reflect"
	"slices"
	"strconv"
	"time"

	"clusd/internal/api/reason"

	"github.com/oiweiwei/go-msrpc/midl/uuid"

	"clusd/msrpc"
	"clusd/msrpc/auth"
	"clusd/msrpc/ndr"
	"clusd/opnums/wire"
)

// Config selects the cluster and the credentials.
type Config struct {
	Nodes          []string // nodes or the cluster, as host or host:port of the endpoint mapper; tried in order
	User, Password string
	Domain         string
	Tickets        *Tickets      // Kerberos tickets, used instead of User and Password
	Timeout        time.Duration // limit for connecting and for each call; default 30 s
	Stay           bool          // discover the other nodes when dialing; for long-lived clients

	// Reasons asks clusd for the reason of each refusal. The error then has that reason as its
	// message and wraps the Status, so test it with errors.Is or errors.As.
	Reasons bool

	// Local, if set, opens a connection to a node that already knows the caller, such as clusd on its
	// control socket. The client then uses no credentials and no other node. Nodes holds one name
	// for messages.
	Local func(ctx context.Context) (net.Conn, error)
}

const (
	defaultTimeout  = 30 * time.Second
	firstTryTimeout = 2 * time.Second // wait for a node before trying the next one
	mapperPort      = "135"
)

// Client is an encrypted connection to one node of a cluster. If the connection is lost, Do
// continues at another node ([MS-CMRP] 3.2.4.6). A Client is not safe for concurrent use. When the
// context of Dial or Do that opened the connection ends, the connection closes and pending calls
// return.
type Client struct {
	cfg     Config
	hosts   []string // the hosts of cfg, then the discovered ones
	at      int      // index of the current host
	rpc     *msrpc.Client
	cluster wire.HCluster
	root    wire.HKey // registry root, opened on first use
	stub    []byte
	dryRun  *uuid.UUID // set inside WithinDryRun
}

// Dial connects to the first node that answers.
func Dial(ctx context.Context, cfg Config) (*Client, error) {
	if len(cfg.Nodes) == 0 {
		return nil, errors.New("no node to connect to")
	}
	if cfg.Timeout == 0 {
		cfg.Timeout = defaultTimeout
	}
	c := &Client{cfg: cfg, hosts: slices.Clone(cfg.Nodes)}
	if err := c.connect(ctx); err != nil {
		return c, err
	}
	if cfg.Stay && cfg.Local == nil {
		return c, c.discoverHosts()
	}
	return c, nil
}

// Close closes the connection. The server then releases its handles.
func (c *Client) Close() error {
	if c.rpc == nil {
		return nil
	}
	rpc := c.rpc
	c.rpc = nil
	return rpc.Close()
}

// Hosts returns the known addresses of the cluster, starting with the current one.
func (c *Client) Hosts() []string { return slices.Concat(c.hosts[c.at:], c.hosts[:c.at]) }

// Node returns the host that the client is connected to.
func (c *Client) Node() string { return c.hosts[c.at] }

// connect tries each host, starting with the current one. A host that does not answer within
// firstTryTimeout, for example because it is powered off, is retried with the full timeout after
// the others.
func (c *Client) connect(ctx context.Context) error {
	type attempt struct {
		host  int
		limit time.Duration
	}
	limit := min(firstTryTimeout, c.cfg.Timeout)
	if len(c.hosts) == 1 {
		limit = c.cfg.Timeout
	}
	var attempts []attempt
	for i := range c.hosts {
		attempts = append(attempts, attempt{(c.at + i) % len(c.hosts), limit})
	}
	var errs []error
	denials := 0
	for len(attempts) > 0 {
		v := attempts[0]
		attempts = attempts[1:]
		c.at = v.host
		err := c.try(ctx, v.limit)
		if errors.Is(err, errLate) {
			attempts = append(attempts, attempt{v.host, c.cfg.Timeout})
			continue
		}
		if err == nil {
			rpc := c.rpc
			context.AfterFunc(ctx, func() { _ = rpc.Close() })
			return nil
		}
		if c.cfg.Local != nil {
			return err
		}
		errs = append(errs, fmt.Errorf("%s: %w", c.Node(), advise(err)))
		if denied(err) {
			denials++ // try the next node: this one may have other accounts, an old keytab, a wrong clock or no route to its domain
		} else if Refused(err) {
			break // all nodes share one access list
		}
		if c.cfg.Domain != "" && denials == 2 {
			break // domains count wrong passwords, and lock the account
		}
	}
	if len(errs) == 1 {
		return errs[0]
	}
	return fmt.Errorf("no node accepts calls:\n%w", errors.Join(errs...))
}

// advise adds a troubleshooting hint to a connection error.
func advise(err error) error {
	var name *net.DNSError
	var op *net.OpError
	switch {
	case errors.As(err, &name):
		return fmt.Errorf("%w: check the host name", err)
	case errors.As(err, &op), errors.Is(err, context.DeadlineExceeded):
		return fmt.Errorf("%w: does clusd run there, and are ports 135 and 3346 open? clusd status there says whether it waits", err)
	case errors.Is(err, msrpc.ErrNotRegistered):
		return fmt.Errorf("%w: the node is starting, or was stopped by a client: start it there with systemctl restart clusd", err)
	}
	return err
}

// errLate means that a host did not answer within firstTryTimeout and should be retried.
var errLate = errors.New("no answer yet")

// try connects to the current host. Its endpoint mapper must answer within limit.
func (c *Client) try(ctx context.Context, limit time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, c.cfg.Timeout)
	defer cancel()
	clusapi := msrpc.SyntaxID{ID: *uuid.MustParse("b97db8b2-4c63-11cf-bff6-08002be23f2f"), Major: 3}
	if c.cfg.Local != nil {
		return c.tryLocal(ctx, clusapi)
	}
	host, mapper := c.Node(), ""
	if h, p, err := net.SplitHostPort(host); err == nil {
		host, mapper = h, p
	}
	if mapper == "" {
		mapper = mapperPort
	}
	mapping, end := context.WithTimeout(ctx, limit)
	port, err := msrpc.MapEndpoint(mapping, net.JoinHostPort(host, mapper), clusapi)
	end()
	if slow := net.Error(nil); errors.As(err, &slow) && slow.Timeout() && limit < c.cfg.Timeout && ctx.Err() == nil {
		return errLate
	}
	if err != nil {
		return err
	}
	rpc, err := msrpc.Dial(ctx, net.JoinHostPort(host, strconv.Itoa(int(port))))
	if err != nil {
		return err
	}
	if err := c.open(ctx, rpc, host, clusapi); err != nil {
		return errors.Join(err, rpc.Close())
	}
	return nil
}

// tryLocal connects through Config.Local.
func (c *Client) tryLocal(ctx context.Context, iface msrpc.SyntaxID) error {
	conn, err := c.cfg.Local(ctx)
	if err != nil {
		return err
	}
	if err = c.open(ctx, msrpc.NewClient(conn), "", iface); err != nil {
		_ = conn.Close() // open may have closed it
	}
	return err
}

// initiator returns the authentication mechanism for a host and its RPC authentication type.
func (c *Client) initiator(host string) (auth.Initiator, uint8, error) {
	if c.cfg.Local != nil {
		return nil, auth.TypeNone, nil
	}
	if c.cfg.Tickets == nil {
		return auth.NewNTLMClient(c.cfg.User, c.cfg.Domain, c.cfg.Password), auth.TypeNTLM, nil
	}
	i, err := c.cfg.Tickets.Initiator(host)
	return i, auth.TypeSPNEGO, err
}

// open authenticates and opens the cluster.
func (c *Client) open(ctx context.Context, rpc *msrpc.Client, host string, iface msrpc.SyntaxID) error {
	initiator, kind, err := c.initiator(host)
	if err != nil {
		return err
	}
	defer context.AfterFunc(ctx, func() { _ = rpc.Close() })() // unblocks pending calls
	results, err := rpc.Bind(&msrpc.Bind{
		Contexts: []msrpc.Context{{Abstract: iface, Transfer: []msrpc.SyntaxID{msrpc.SyntaxNDR}}},
		Auth:     initiator,
		AuthType: kind,
		Level:    auth.LevelPrivacy,
		Flags:    msrpc.PFCConcMpx, // callMany sends concurrent calls
	})
	if err == nil && (len(results) != 1 || results[0].Result != 0) {
		err = errors.New("the server does not speak version 3 of the cluster protocol")
	}
	if err != nil {
		return c.notAccepted(err)
	}
	c.rpc = rpc
	out, err := call[wire.OpenClusterExOut](c, opOpenCluster, &wire.OpenClusterExIn{DesiredAccess: maxAllowed})
	if err != nil {
		c.rpc = nil
		return c.notAccepted(err) // the server reports a wrong password on the first call
	}
	c.cluster, c.root = out.Cluster, wire.HKey{}
	return nil
}

func (c *Client) notAccepted(err error) error {
	switch {
	case !denied(err), c.cfg.Local != nil:
		return err
	case c.cfg.Tickets != nil:
		return fmt.Errorf("the ticket of %s is not accepted, and the node's log gives the reason: %w", c.cfg.Tickets.User(), err)
	}
	return fmt.Errorf("the account or password is not accepted (on the node, clusd user list shows its accounts, and clusd user passwd changes a password): %w", err)
}

// call makes one call on the current connection. If the method fails, the error wraps a Status.
func call[Out, In any](c *Client, opnum uint16, in *In) (*Out, error) {
	return callWithin[Out](c, c.cfg.Timeout, opnum, in)
}

// callWithin is call with its own timeout. A timeout of 0 means no limit, for calls that wait for
// events or for groups to stop.
func callWithin[Out, In any](c *Client, timeout time.Duration, opnum uint16, in *In) (*Out, error) {
	format := ndr.Format{Version: 3}
	var err error
	if c.stub, err = ndr.Append(c.stub[:0], format, in); err != nil {
		return nil, fmt.Errorf("encode: %w", err)
	}
	var until time.Time
	if timeout > 0 {
		until = time.Now().Add(timeout)
	}
	if err = c.rpc.Conn().SetDeadline(until); err != nil {
		return nil, &lost{err}
	}
	answer, err := c.rpc.CallObject(0, opnum, c.object(), c.stub)
	if err != nil {
		if f := msrpc.Fault(0); errors.As(err, &f) {
			return nil, err
		}
		return nil, &lost{err}
	}
	return outputs[Out](opnum, answer)
}

var wantsReasons = uuid.MustParse(reason.Wanted)

// object returns the object UUID of the client's requests, or nil for none.
func (c *Client) object() *uuid.UUID {
	if c.InDryRun() {
		return c.dryRun
	}
	if c.cfg.Reasons {
		return wantsReasons
	}
	return nil
}

// outputs decodes the response of a method. If the method failed, the error wraps a Status.
func outputs[Out any](opnum uint16, answer []byte) (*Out, error) {
	out := new(Out)
	n, err := ndr.Decode(answer, ndr.Format{Version: 3}, out)
	if err != nil {
		return nil, fmt.Errorf("decode the response of method %d: %w", opnum, err)
	}
	if s := Status(reflect.ValueOf(out).Elem().FieldByName("Status").Uint()); s != 0 {
		return out, withReason(s, answer[n:])
	}
	return out, nil
}

// lost wraps the error of a broken connection.
type lost struct{ err error }

func (l *lost) Error() string { return "connection lost: " + l.err.Error() }
func (l *lost) Unwrap() error { return l.err }

// denied reports whether the server rejected the caller's credentials, either with a fault or
// during the bind.
func denied(err error) bool {
	const badToken, unknownMechanism = 9, 8 // [MS-RPCE] 2.2.2.5
	if nak := (*msrpc.BindNak)(nil); errors.As(err, &nak) {
		return nak.Reason == badToken || nak.Reason == unknownMechanism
	}
	f := msrpc.Fault(0)
	return errors.As(err, &f) && f == msrpc.FaultAccessDenied
}

// Refused reports whether the server rejected the caller's credentials or denied the operation.
func Refused(err error) bool {
	var s Status
	return denied(err) || errors.As(err, &s) && s == accessDenied
}
