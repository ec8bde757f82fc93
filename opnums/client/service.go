package client

import (
	"cmp"
	"context"
	"errors"
	"net"
	"strconv"

	"github.com/oiweiwei/go-msrpc/midl/uuid"

	"clusd/msrpc"
	"clusd/msrpc/auth"
	"clusd/msrpc/ndr"
)

// The methods of the service control manager ([MS-SCMR] 3.1.4).
const (
	opControlService = 1
	opQueryService   = 6
	opOpenManager    = 15
	opOpenService    = 16
	opStartService   = 19
)

type (
	serviceOut struct {
		Handle ndr.Handle
		Status uint32
	}
	serviceStatusOut struct {
		Service [7]uint32 // the second is the state
		Status  uint32
	}
	serviceArgument struct {
		Text *string `ndr:"unique"`
	}
)

// StartService starts the cluster service at a host, with options such as "/pq". It does not wait,
// and succeeds if the service runs already. It takes only the account and the timeout from cfg.
func StartService(ctx context.Context, cfg Config, host string, options []string) error {
	const mayStart, alreadyRunning = 0x10, Status(1056)
	return withService(ctx, cfg, host, mayStart, alreadyRunning, func(c *Client, service ndr.Handle) error {
		var arguments []serviceArgument
		for i := range options {
			arguments = append(arguments, serviceArgument{&options[i]})
		}
		_, err := call[struct{ Status uint32 }](c, opStartService, &struct {
			Service   ndr.Handle
			Count     uint32
			Arguments []serviceArgument `ndr:"unique,size=Count"`
		}{service, uint32(len(arguments)), arguments})
		return err
	})
}

// StopService is like StartService, but stops the service.
func StopService(ctx context.Context, cfg Config, host string) error {
	const mayStop, stop, notActive = 0x20, 1, Status(1062)
	return withService(ctx, cfg, host, mayStop, notActive, func(c *Client, service ndr.Handle) error {
		_, err := call[serviceStatusOut](c, opControlService, &struct {
			Service ndr.Handle
			Control uint32
		}{service, stop})
		return err
	})
}

// withService opens the service ClusSvc and calls do. The status done counts as success.
func withService(ctx context.Context, cfg Config, host string, access uint32, done Status, do func(*Client, ndr.Handle) error) error {
	const mayConnect = 1
	cfg.Timeout, cfg.Reasons = cmp.Or(cfg.Timeout, defaultTimeout), false
	ctx, cancel := context.WithTimeout(ctx, cfg.Timeout)
	defer cancel()
	c := &Client{cfg: cfg, hosts: []string{host}}
	defer func() { _ = c.Close() }()
	if err := c.bindServices(ctx, host); err != nil {
		return err
	}
	manager, err := call[serviceOut](c, opOpenManager, &struct {
		Machine, Database *string `ndr:"unique"`
		Access            uint32
	}{Access: mayConnect})
	if err != nil {
		return err
	}
	service, err := call[serviceOut](c, opOpenService, &struct {
		Manager ndr.Handle
		Name    string
		Access  uint32
	}{manager.Handle, "ClusSvc", access})
	if err != nil {
		return err
	}
	err = do(c, service.Handle)
	if s, ok := statusOf(err); ok && s == done {
		return nil
	}
	return err
}

// bindServices connects to the service control manager of a host.
func (c *Client) bindServices(ctx context.Context, host string) error {
	mapper := mapperPort
	if h, p, err := net.SplitHostPort(host); err == nil {
		host, mapper = h, p
	}
	svcctl := msrpc.SyntaxID{ID: *uuid.MustParse("367abb81-9844-35f1-ad32-98f038001003"), Major: 2}
	port, err := msrpc.MapEndpoint(ctx, net.JoinHostPort(host, mapper), svcctl)
	if err != nil {
		return err
	}
	initiator, kind, err := c.initiator(host)
	if err != nil {
		return err
	}
	rpc, err := msrpc.Dial(ctx, net.JoinHostPort(host, strconv.Itoa(int(port))))
	if err != nil {
		return err
	}
	c.rpc = rpc
	context.AfterFunc(ctx, func() { _ = rpc.Close() }) // unblocks pending calls
	results, err := rpc.Bind(&msrpc.Bind{
		Contexts: []msrpc.Context{{Abstract: svcctl, Transfer: []msrpc.SyntaxID{msrpc.SyntaxNDR}}},
		Auth:     initiator, AuthType: kind, Level: auth.LevelPrivacy,
	})
	if err == nil && (len(results) != 1 || results[0].Result != 0) {
		err = errors.New("the server has no service control manager")
	}
	return err
}
