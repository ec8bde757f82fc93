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
	c, err := Dial(ctx, addr)
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, c.Close()) }()
	stop := context.AfterFunc(ctx, func() { _ = c.Conn().SetDeadline(time.Unix(1, 0)) }) // interrupts pending I/O
	defer stop()
	epm := SyntaxID{ID: *uuid.MustParse("e1af8308-5d1f-11c9-91a4-08002b14a0fa"), Major: 3}
	results, err := c.Bind(&Bind{Contexts: []Context{{Abstract: epm, Transfer: []SyntaxID{SyntaxNDR}}}})
	if err == nil && (len(results) != 1 || results[0].Result != 0) {
		err = fmt.Errorf("endpoint mapper rejected the bind: %+v", results)
	}
	if err != nil {
		return 0, err
	}
	ask := tcpTower{iface: iface, transfer: SyntaxNDR}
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
		if tower, err := parseTCPTower(t.Octets); err == nil && tower.port != 0 {
			return tower.port, nil
		}
	}
	return 0, ErrNotRegistered
}
