package peer

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"time"

	"clusd/clusdb/peer/pb"
)

// MaxCall bounds what Call sends and gets, in bytes.
const MaxCall = 4 << 10

// Call sends one request to a node over a separate connection, with this node's certificate. It is
// for a process beside clusd that has no Transport, and does not disturb that Transport's
// connections. The node at addr must be of the same cluster and epoch. Its Config.CallHandler
// answers. ctx should have a deadline. A refusal is a *Refused.
func Call(ctx context.Context, cred *Credentials, epoch uint64, addr string, req []byte) ([]byte, error) {
	return CallOver(ctx, nil, cred, epoch, addr, req)
}

// CallOver is Call with a dial function like Config.Dial.
func CallOver(
	ctx context.Context, dial func(context.Context, string) (net.Conn, error), cred *Credentials, epoch uint64, addr string, req []byte,
) ([]byte, error) {
	if len(req) > MaxCall {
		return nil, ErrTooLarge
	}
	if dial == nil {
		dial = dialTCP
	}
	reply, err := call(ctx, dial, cred, epoch, addr, req)
	if err != nil {
		return nil, fmt.Errorf("call %s: %w", addr, ctxError(ctx, err))
	}
	return reply, nil
}

func call(
	ctx context.Context, dial func(context.Context, string) (net.Conn, error), cred *Credentials, epoch uint64, addr string, req []byte,
) ([]byte, error) {
	nc, err := dial(ctx, addr)
	if err != nil {
		return nil, err
	}
	raw := &rawConn{Conn: nc}
	defer context.AfterFunc(ctx, func() { _ = raw.Close() })()
	defer func() { _ = raw.Close() }()
	var who Identity
	tc := tls.Client(raw, &tls.Config{
		MinVersion:         tls.VersionTLS13,
		Certificates:       []tls.Certificate{cred.cert},
		NextProtos:         []string{protoCall},
		InsecureSkipVerify: true, // names do not matter: VerifyConnection checks the chain and the cluster
		VerifyConnection: func(cs tls.ConnectionState) (e error) {
			if cs.NegotiatedProtocol != protoCall {
				return refuse(ErrIncompatible, "the node does not speak %s", protoCall)
			}
			who, e = cred.verify(cs.PeerCertificates, x509.ExtKeyUsageServerAuth, time.Now())
			return e
		},
	})
	if err = tc.HandshakeContext(ctx); err != nil {
		return nil, err
	}
	c := newConn(raw, tc, addr)
	hello := &pb.Hello{
		Version: newestVersion, Oldest: oldestVersion, Cluster: cred.Cluster, Epoch: epoch, From: uint64(cred.Copy), To: uint64(who.Copy),
		Lane: pb.Lane_LANE_CALL, Run: rand.Uint64(), //nolint:gosec // no secret
	}
	if err = writeMessage(tc, frameHello, hello); err != nil {
		return nil, err
	}
	var reply pb.HelloReply
	if err = c.in.message(frameHelloReply, maxHello, &reply); err != nil {
		return nil, err
	}
	if reply.GetCode() != pb.Code_CODE_OK {
		return nil, refusedBy(reply.GetCode(), reply.GetText(), 0)
	}
	if err = writeFrame(tc, frameData, req); err != nil {
		return nil, err
	}
	return c.callReply()
}

func (c *conn) callReply() ([]byte, error) {
	k, body, err := c.in.next(MaxCall)
	switch {
	case err != nil:
		return nil, err
	case k == frameData:
		return bytes.Clone(body), nil
	case k != frameHelloReply:
		return nil, ErrProtocol
	}
	var refused pb.HelloReply
	if err := unmarshal(body, &refused); err != nil {
		return nil, err
	}
	return nil, refusedBy(refused.GetCode(), refused.GetText(), 0)
}

// receiveCall answers the single request of a connection, within the handshake timeout.
func (t *Transport) receiveCall(ctx context.Context, c *conn, who Identity, reply *pb.Hello) {
	if t.cfg.CallHandler == nil {
		t.sendRefusal(c, who.Copy, reply, refuse(ErrBadRequest, "this node accepts no calls"))
		return
	}
	if t.answer(c, reply, nil) != nil {
		return
	}
	k, req, err := c.in.next(MaxCall)
	if err != nil || k != frameData {
		return
	}
	out, err := t.cfg.CallHandler(ctx, who, bytes.Clone(req))
	if err == nil && len(out) > MaxCall {
		err = errors.New("reply is too long")
	}
	if err != nil {
		err = t.answer(c, nil, err)
	} else {
		err = writeFrame(c.tls, frameData, out)
	}
	if err == nil {
		c.linger(t.cfg.DialTimeout)
	}
}
