package client

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"net"
	"time"

	"github.com/oiweiwei/go-msrpc/midl/uuid"

	"clusd/internal/api/service"
	"clusd/msrpc"
	"clusd/msrpc/auth"
	"clusd/msrpc/ndr"
)

// ErrEarlierService means that a node can only be started and stopped, as on Windows.
var ErrEarlierService = errors.New("the node runs an earlier release of clusd, which cannot do that: upgrade it")

// AskService sends a request to the service of a node, which may be stopped. It takes only the
// account from cfg, or else Local, which must lead to the service socket.
func AskService(ctx context.Context, cfg Config, host string, r *service.Request) (service.Status, error) {
	ctx, cancel := context.WithTimeout(ctx, r.Action.Timeout()+time.Second) // after the node's own limit
	defer cancel()
	c := &Client{cfg: cfg}
	rpc, err := c.bindNodeService(ctx, host)
	if errors.Is(err, ErrEarlierService) && cfg.Local == nil {
		return askManager(ctx, cfg, host, r)
	}
	if err != nil {
		return service.Status{}, c.serviceError(err)
	}
	stub, err := json.Marshal(r)
	if err != nil {
		return service.Status{}, err
	}
	if stub, err = rpc.Call(0, service.OpRequest, stub); err != nil {
		return service.Status{}, c.serviceError(err)
	}
	var reply service.Reply
	if err = json.Unmarshal(stub, &reply); err == nil && reply.Failure != nil {
		err = reply.Failure
	}
	return reply.Status, err
}

func (c *Client) serviceError(err error) error {
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return &lost{err}
	}
	return c.notAccepted(err)
}

// bindNodeService returns a connection that closes when ctx ends.
func (c *Client) bindNodeService(ctx context.Context, host string) (*msrpc.Client, error) {
	port := mapperPort
	if h, p, err := net.SplitHostPort(host); err == nil {
		host, port = h, p
	}
	dial := c.cfg.Local
	if dial == nil {
		dial = func(ctx context.Context) (net.Conn, error) {
			return (&net.Dialer{Timeout: service.DialTimeout}).DialContext(ctx, "tcp", net.JoinHostPort(host, port))
		}
	}
	conn, err := dial(ctx)
	if err != nil {
		return nil, err
	}
	context.AfterFunc(ctx, func() { conn.Close() })
	initiator, kind, err := c.initiator(host)
	if err != nil {
		return nil, err
	}
	rpc, syntax := msrpc.NewClient(conn), msrpc.SyntaxID{ID: *uuid.MustParse(service.InterfaceID), Major: 1}
	results, err := rpc.Bind(&msrpc.Bind{
		Contexts: []msrpc.Context{{Abstract: syntax, Transfer: []msrpc.SyntaxID{msrpc.SyntaxNDR}}},
		Auth:     initiator, AuthType: kind, Level: auth.LevelPrivacy,
	})
	if len(results) == 1 && results[0].Result != 0 {
		err = ErrEarlierService
	}
	return rpc, err
}

// askManager is AskService for a node that has only the service control manager.
func askManager(ctx context.Context, cfg Config, host string, r *service.Request) (status service.Status, err error) {
	const mayQuery = 4
	switch r.Action {
	case service.Start:
		return status, StartService(ctx, cfg, host, r.Switches())
	case service.Stop:
		return status, StopService(ctx, cfg, host)
	case service.Describe:
		err = withService(ctx, cfg, host, mayQuery, 0, func(c *Client, h ndr.Handle) error {
			out, failed := call[serviceStatusOut](c, opQueryService, &struct{ Service ndr.Handle }{h})
			if failed == nil {
				status.State = service.State(out.Service[1])
			}
			return failed
		})
		return status, err
	case service.CheckRemoval, service.CleanUp:
	}
	return status, ErrEarlierService
}
