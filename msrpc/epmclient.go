package msrpc

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/oiweiwei/go-msrpc/midl/uuid"

	"clusd/msrpc/ndr"
)

// ErrNotRegistered means that the endpoint mapper has no endpoint for the interface.
var ErrNotRegistered = errors.New("interface is not registered with the endpoint mapper")

// MapEndpoint asks the endpoint mapper at addr (host:port) for the TCP port of an interface ([C706]
// appendix O, ept_map). It returns ErrNotRegistered if there is none, or any error of Dial, Bind
// and Call.
func MapEndpoint(ctx context.Context, addr string, iface SyntaxID) (port uint16, err error) {
	return mapTower(ctx, addr, ipTower{iface: iface, transfer: SyntaxNDR})
}

// MapDatagramEndpoint is like MapEndpoint, but returns the UDP port of the interface. It asks over
// TCP, so that it learns at once if there is none.
func MapDatagramEndpoint(ctx context.Context, addr string, iface SyntaxID) (port uint16, err error) {
	return mapTower(ctx, addr, ipTower{iface: iface, transfer: SyntaxNDR, udp: true})
}

func mapTower(ctx context.Context, addr string, ask ipTower) (port uint16, err error) {
	c, err := Dial(ctx, addr)
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, c.Close()) }()
	stop := context.AfterFunc(ctx, func() { _ = c.Conn().SetDeadline(time.Unix(1, 0)) }) // interrupts pending I/O
	defer stop()
	results, err := c.Bind(&Bind{Contexts: []Context{{Abstract: syntaxMapper, Transfer: []SyntaxID{SyntaxNDR}}}})
	if err == nil && (len(results) != 1 || results[0].Result != 0) {
		err = fmt.Errorf("endpoint mapper rejected the bind: %+v", results)
	}
	if err != nil {
		return 0, err
	}
	in, err := ndr.Append(nil, ndr.Format{}, &eptMapIn{Object: &uuid.UUID{}, Tower: newTwr(&ask), MaxTowers: 1})
	if err != nil {
		return 0, err
	}
	stub, err := c.Call(0, eptMap, in)
	if err != nil {
		return 0, fmt.Errorf("query the endpoint mapper: %w", err)
	}
	var out eptMapOut
	if _, err = ndr.Decode(stub, ndr.Format{}, &out); err != nil {
		return 0, fmt.Errorf("decode the endpoint mapper's response: %w", err)
	}
	for _, t := range out.Towers {
		if t == nil {
			continue
		}
		if tower, err := parseIPTower(t.Octets); err == nil && tower.port != 0 && tower.udp == ask.udp {
			return tower.port, nil
		}
	}
	return 0, ErrNotRegistered
}
