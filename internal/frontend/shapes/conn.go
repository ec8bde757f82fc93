package shapes

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"reflect"
	"strconv"
	"time"

	"github.com/oiweiwei/go-msrpc/midl/uuid"

	"clusd/msrpc"
	"clusd/msrpc/auth"
	"clusd/msrpc/ndr"
	"clusd/opnums/client"
	"clusd/opnums/win32"
)

// Server says where and as whom to connect. An account with read access is enough.
type Server struct {
	Host                   string // with the port of the endpoint mapper if that is not 135
	User, Domain, Password string
	Tickets                *client.Tickets // if set, they replace the password
	Timeout                time.Duration   // for connecting and for each call; default 30 s
}

const defaultTimeout = 30 * time.Second

// conn is a sealed connection for version 3 of ClusAPI. It makes one call at a time.
type conn struct {
	rpc     *msrpc.Client
	timeout time.Duration
	calls   int
}

func dial(ctx context.Context, s Server) (*conn, error) {
	c := &conn{timeout: cmp.Or(s.Timeout, defaultTimeout)}
	ctx, cancel := context.WithTimeout(ctx, c.timeout)
	defer cancel()
	host, mapper, err := net.SplitHostPort(s.Host)
	if err != nil {
		host, mapper = s.Host, "135"
	}
	clusapi := msrpc.SyntaxID{ID: *uuid.MustParse("b97db8b2-4c63-11cf-bff6-08002be23f2f"), Major: 3}
	port, err := msrpc.MapEndpoint(ctx, net.JoinHostPort(host, mapper), clusapi)
	if err != nil {
		return nil, fmt.Errorf("find the port of the cluster service: %w", err)
	}
	logon := auth.NewSPNEGOClient(s.User, s.Domain, s.Password) // [MS-CMRP] 2.1
	if s.Tickets != nil {
		if logon, err = s.Tickets.Initiator(host); err != nil {
			return nil, err
		}
	}
	if c.rpc, err = msrpc.Dial(ctx, net.JoinHostPort(host, strconv.Itoa(int(port)))); err != nil {
		return nil, err
	}
	defer context.AfterFunc(ctx, c.close)()
	results, err := c.rpc.Bind(&msrpc.Bind{
		Contexts: []msrpc.Context{{Abstract: clusapi, Transfer: []msrpc.SyntaxID{msrpc.SyntaxNDR}}},
		Auth:     logon, AuthType: auth.TypeSPNEGO, Level: auth.LevelPrivacy,
	})
	if err == nil && (len(results) != 1 || results[0].Result != 0) {
		err = errors.New("the server does not offer version 3 of ClusAPI")
	}
	if err != nil {
		c.close()
		return nil, fmt.Errorf("log on: %w", err)
	}
	return c, nil
}

// close ends the connection, and with it a call that waits.
func (c *conn) close() { _ = c.rpc.Close() }

// reply is the outcome of a call that the server has answered.
type reply struct {
	out    any          // points to the response; nil after a fault, or if it cannot be decoded
	status win32.Status // of out
	fault  msrpc.Fault
}

func (r reply) succeeded() bool { return r.out != nil && r.status == 0 }

// call is the only function that sends a request. After an error, no more calls can be made.
func (c *conn) call(request any) (reply, error) {
	if err := permit(request); err != nil {
		return reply{}, err
	}
	m, format := methodOf(request), ndr.Format{Version: 3}
	stub, err := ndr.Append(nil, format, request)
	if err != nil {
		return reply{}, fmt.Errorf("encode %s: %w", nameOf(m), err)
	}
	if err = c.rpc.Conn().SetDeadline(time.Now().Add(c.timeout)); err != nil {
		return reply{}, fmt.Errorf("call %s: %w", nameOf(m), err)
	}
	c.calls++
	stub, err = c.rpc.Call(0, m.Opnum, stub)
	if fault, ok := errors.AsType[msrpc.Fault](err); ok {
		return reply{fault: fault}, nil
	}
	if err != nil {
		return reply{}, fmt.Errorf("call %s: %w", nameOf(m), err)
	}
	out := reflect.New(reflect.TypeOf(m.Out))
	if _, err = ndr.Decode(stub, format, out.Interface()); err != nil {
		return reply{}, nil // a difference like any other
	}
	status := win32.Status(out.Elem().FieldByName("Status").Uint())
	if status == win32.ErrClusterNodeNotReady || status == win32.ErrClusterNodeShuttingDown {
		return reply{}, fmt.Errorf("call %s: %w; try again, or ask another node", nameOf(m), status)
	}
	return reply{out: out.Interface(), status: status}, nil
}
