package suite

import (
	"bytes"
	"context"
	"errors"
	"net"
	"strconv"
	"sync"
	"time"

	"clusd/msrpc"
	"clusd/msrpc/auth"
)

// transport carries the calls of a Session. Calls may overlap.
type transport interface {
	// send starts a call, whose response must arrive within timeout.
	send(opnum uint16, stub []byte, timeout time.Duration) (id uint32, err error)
	// ReceiveResponse returns the next response, whichever call it belongs to.
	ReceiveResponse() (id uint32, stub []byte, err error)
	RemoteAddr() net.Addr
	Close() error
}

// connection is the transport over TCP.
type connection struct{ *msrpc.Client }

func (c connection) send(opnum uint16, stub []byte, timeout time.Duration) (uint32, error) {
	if err := c.Conn().SetDeadline(time.Now().Add(timeout)); err != nil {
		return 0, err
	}
	c.CallID++
	return c.CallID, c.SendRequest(c.CallID, 0, opnum, nil, stub)
}

func (c connection) RemoteAddr() net.Addr { return c.Conn().RemoteAddr() }

// datagrams is the transport over UDP. Each call has a goroutine, like a thread of a Windows client.
type datagrams struct {
	*msrpc.DatagramClient
	ctx       context.Context // ends with Close
	cancel    context.CancelFunc
	calls     sync.WaitGroup
	lastID    uint32
	responses chan response
}

type response struct {
	id uint32
	answered
}

// dialDatagrams returns a transport with signed calls, as clients of version 2 make them
// ([MS-CMRP] 2.1).
func dialDatagrams(ctx context.Context, target *Target, host, mapper string, iface msrpc.SyntaxID, a Account) (*datagrams, error) {
	port, err := msrpc.MapDatagramEndpoint(ctx, net.JoinHostPort(host, mapper), iface)
	if errors.Is(err, msrpc.ErrNotRegistered) {
		return nil, ErrDialect
	}
	if err != nil {
		return nil, err
	}
	address := net.JoinHostPort(host, strconv.Itoa(int(port)))
	if target.Relay != nil {
		address = target.Relay(address)
	}
	rpc, err := msrpc.DialDatagrams(ctx, address, msrpc.DatagramBinding{
		Interface: iface, Level: auth.LevelIntegrity, User: a.User, Domain: a.Domain, Password: a.Password,
	})
	if err != nil {
		return nil, err
	}
	d := &datagrams{DatagramClient: rpc, responses: make(chan response)}
	d.ctx, d.cancel = context.WithCancel(context.WithoutCancel(ctx))
	return d, nil
}

func (d *datagrams) send(opnum uint16, stub []byte, timeout time.Duration) (uint32, error) {
	d.lastID++
	r, stub := response{id: d.lastID}, bytes.Clone(stub)
	d.calls.Go(func() {
		ctx, cancel := context.WithTimeout(d.ctx, timeout)
		defer cancel()
		r.stub, r.err = d.Call(ctx, opnum, stub)
		select {
		case d.responses <- r:
		case <-d.ctx.Done():
		}
	})
	return r.id, nil
}

func (d *datagrams) ReceiveResponse() (id uint32, stub []byte, err error) {
	select {
	case r := <-d.responses:
		return r.id, r.stub, r.err
	case <-d.ctx.Done():
		return 0, nil, net.ErrClosed
	}
}

func (d *datagrams) Close() error {
	d.cancel()
	d.calls.Wait()
	return d.DatagramClient.Close()
}
