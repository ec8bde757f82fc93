package peer

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
)

// ErrHangs means that an address accepted a connection but did not answer in time, as that of a
// suspended node does.
var ErrHangs = errors.New("accepts connections but does not answer")

// Identify returns the identity that the node at addr claims. It needs no credentials and verifies
// nothing, so the result must not be used to grant anything. It ends the handshake before the node
// can log or react. ctx should have a deadline.
func Identify(ctx context.Context, addr string) (Identity, error) {
	return IdentifyOver(ctx, nil, addr)
}

// IdentifyOver is Identify with a dial function like Config.Dial.
func IdentifyOver(ctx context.Context, dial func(context.Context, string) (net.Conn, error), addr string) (Identity, error) {
	if dial == nil {
		dial = dialTCP
	}
	nc, err := dial(ctx, addr)
	if err != nil {
		return Identity{}, err
	}
	defer func() { _ = nc.Close() }()
	var who Identity
	err = tls.Client(nc, &tls.Config{
		MinVersion:         tls.VersionTLS13,
		NextProtos:         []string{protoCall},
		InsecureSkipVerify: true, // no data is exchanged
		VerifyConnection: func(cs tls.ConnectionState) (e error) {
			if who, e = identityOf(cs.PeerCertificates[0]); e != nil { // a TLS 1.3 server must send one
				return e
			}
			return ErrClosed
		},
	}).HandshakeContext(ctx)
	switch {
	case who.Copy != 0:
		return who, nil
	case ctx.Err() != nil:
		return Identity{}, fmt.Errorf("%s %w", addr, ErrHangs)
	}
	return Identity{}, err
}
