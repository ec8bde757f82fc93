// Package client is a client of clusapi, the protocol of failover clusters ([MS-CMRP]). It knows what travels, and
// nothing of terminals. It works with every server of version 3 of the protocol, Windows' among them.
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

	"github.com/oiweiwei/go-msrpc/midl/uuid"

	"clusd/msrpc"
	"clusd/msrpc/auth"
	"clusd/msrpc/ndr"
	"clusd/opnums/wire"
)

// Config says whom to talk to.
type Config struct {
	Nodes          []string // hosts or host:port of the endpoint mapper, tried in turn; names or addresses of nodes or of the cluster
	User, Password string
	Domain         string
	Tickets        *Tickets      // instead of an account and its password
	Timeout        time.Duration // of a connection and of each call; 0: 30 s
	Stay           bool          // the client is there for long: it asks at first where else the cluster can be reached
}

const (
	defaultTimeout = 30 * time.Second
	soon           = 2 * time.Second // in which a node answers that is there, or the next one is asked
	mapperPort     = "135"
)

// Client is a sealed connection to one node of a cluster. When that is lost it goes on at another node, where it opens anew
// what it has open ([MS-CMRP] 3.2.4.6). It serves one goroutine. A connection ends with the context that it was made in, and so does what waits.
type Client struct {
	cfg     Config
	hosts   []string // of cfg, then what the cluster says of itself
	at      int      // of hosts
	rpc     *msrpc.Client
	cluster wire.HCluster
	root    wire.HKey // of the registry, once it was needed
	stub    []byte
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
	if cfg.Stay {
		return c, c.learn()
	}
	return c, nil
}

// Close ends the connection; the server runs the handles down.
func (c *Client) Close() error {
	if c.rpc == nil {
		return nil
	}
	rpc := c.rpc
	c.rpc = nil
	return rpc.Close()
}

// Hosts are where the cluster can be reached, as far as the client knows, the one that it talks to first.
func (c *Client) Hosts() []string { return slices.Concat(c.hosts[c.at:], c.hosts[:c.at]) }

// Node is the host that the client talks to.
func (c *Client) Node() string { return c.hosts[c.at] }

// connect tries each node, the present one first. One that does not answer soon, as when it has no power, gets its time after the others.
func (c *Client) connect(ctx context.Context) error {
	type visit struct {
		host int
		most time.Duration
	}
	most := min(soon, c.cfg.Timeout)
	if len(c.hosts) == 1 {
		most = c.cfg.Timeout
	}
	var visits []visit
	for i := range c.hosts {
		visits = append(visits, visit{(c.at + i) % len(c.hosts), most})
	}
	var errs []error
	denials := 0
	for len(visits) > 0 {
		v := visits[0]
		visits = visits[1:]
		c.at = v.host
		err := c.try(ctx, v.most)
		if errors.Is(err, errLate) {
			visits = append(visits, visit{v.host, c.cfg.Timeout})
			continue
		}
		if err == nil {
			rpc := c.rpc
			context.AfterFunc(ctx, func() { _ = rpc.Close() })
			return nil
		}
		errs = append(errs, fmt.Errorf("%s: %w", c.Node(), advise(err)))
		if denied(err) {
			denials++ // accounts are a node's own; and it may have an old keytab, a wrong clock, or no way to its domain
		} else if Refused(err) {
			break // the other nodes have the same rights
		}
		if c.cfg.Domain != "" && denials == 2 {
			break // domains count wrong passwords, and lock the account
		}
	}
	if len(errs) == 1 {
		return errs[0]
	}
	return fmt.Errorf("no node takes calls:\n%w", errors.Join(errs...))
}

// advise adds what to do about a host that cannot be reached.
func advise(err error) error {
	var name *net.DNSError
	var op *net.OpError
	switch {
	case errors.As(err, &name):
		return fmt.Errorf("%w: is the name right?", err)
	case errors.As(err, &op), errors.Is(err, context.DeadlineExceeded):
		return fmt.Errorf("%w: does clusd run there, and are ports 135 and 3346 open?", err)
	case errors.Is(err, msrpc.ErrNotRegistered):
		return fmt.Errorf("%w: the node is starting, or was stopped by a client: start it there with systemctl restart clusd", err)
	}
	return err
}

// errLate says that a host was not waited for as long as it may take.
var errLate = errors.New("no answer yet")

// try connects to the present host, whose endpoint mapper is to answer within a time.
func (c *Client) try(ctx context.Context, most time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, c.cfg.Timeout)
	defer cancel()
	host, mapper := c.Node(), ""
	if h, p, err := net.SplitHostPort(host); err == nil {
		host, mapper = h, p
	}
	if mapper == "" {
		mapper = mapperPort
	}
	clusapi := msrpc.SyntaxID{ID: *uuid.MustParse("b97db8b2-4c63-11cf-bff6-08002be23f2f"), Major: 3}
	mapping, end := context.WithTimeout(ctx, most)
	port, err := msrpc.MapEndpoint(mapping, net.JoinHostPort(host, mapper), clusapi)
	end()
	if slow := net.Error(nil); errors.As(err, &slow) && slow.Timeout() && most < c.cfg.Timeout && ctx.Err() == nil {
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

// initiator is what the client logs on to a host with, and its type.
func (c *Client) initiator(host string) (auth.Initiator, uint8, error) {
	if c.cfg.Tickets == nil {
		return auth.NewNTLMClient(c.cfg.User, c.cfg.Domain, c.cfg.Password), auth.TypeNTLM, nil
	}
	i, err := c.cfg.Tickets.initiator(host)
	return i, auth.TypeSPNEGO, err
}

// open logs on and opens the cluster.
func (c *Client) open(ctx context.Context, rpc *msrpc.Client, host string, iface msrpc.SyntaxID) error {
	initiator, kind, err := c.initiator(host)
	if err != nil {
		return err
	}
	defer context.AfterFunc(ctx, func() { _ = rpc.Close() })() // which ends what waits
	results, err := rpc.Bind(&msrpc.Bind{
		Contexts: []msrpc.Context{{Abstract: iface, Transfer: []msrpc.SyntaxID{msrpc.SyntaxNDR}}},
		Auth:     initiator,
		AuthType: kind,
		Level:    auth.LevelPrivacy,
		Flags:    msrpc.PFCConcMpx, // for many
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
		return c.notAccepted(err) // the server says only now what it thinks of the password
	}
	c.cluster, c.root = out.Cluster, wire.HKey{}
	return nil
}

func (c *Client) notAccepted(err error) error {
	switch {
	case !denied(err):
		return err
	case c.cfg.Tickets != nil:
		return fmt.Errorf("the ticket of %s is not accepted, and the log of the node says why: %w", c.cfg.Tickets.User(), err)
	}
	return fmt.Errorf("the account or password is not accepted (on the node, clusd user list shows its accounts, and clusd user passwd changes a password): %w", err)
}

// call makes one call on the present connection. Its error is a Status when the method said so.
func call[Out, In any](c *Client, opnum uint16, in *In) (*Out, error) {
	return callWithin[Out](c, c.cfg.Timeout, opnum, in)
}

// callWithin is call with a timeout of its own; 0: for ever, which is for what waits for events, or until groups have stopped.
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
	answer, err := c.rpc.Call(0, opnum, c.stub)
	if err != nil {
		if f := msrpc.Fault(0); errors.As(err, &f) {
			return nil, err
		}
		return nil, &lost{err}
	}
	return outputs[Out](opnum, answer)
}

// outputs reads the answer of a method. The error is a Status when the method said so.
func outputs[Out any](opnum uint16, answer []byte) (*Out, error) {
	out := new(Out)
	if _, err := ndr.Decode(answer, ndr.Format{Version: 3}, out); err != nil {
		return nil, fmt.Errorf("answer of method %d: %w", opnum, err)
	}
	if s := Status(reflect.ValueOf(out).Elem().FieldByName("Status").Uint()); s != 0 {
		return out, s
	}
	return out, nil
}

// lost is the error of a connection that is of no use any more.
type lost struct{ err error }

func (l *lost) Error() string { return "connection lost: " + l.err.Error() }
func (l *lost) Unwrap() error { return l.err }

// denied tells whether a server did not accept who the caller says he is: by a fault, or already when the connection was bound.
func denied(err error) bool {
	const badToken, unknownMechanism = 9, 8 // [MS-RPCE] 2.2.2.5
	if nak := (*msrpc.BindNak)(nil); errors.As(err, &nak) {
		return nak.Reason == badToken || nak.Reason == unknownMechanism
	}
	f := msrpc.Fault(0)
	return errors.As(err, &f) && f == msrpc.FaultAccessDenied
}

// Refused tells whether the server does not let the caller in, or not do this.
func Refused(err error) bool {
	var s Status
	return denied(err) || errors.As(err, &s) && s == accessDenied
}
