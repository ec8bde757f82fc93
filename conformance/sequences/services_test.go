//go:build system || long

package sequences

import (
	"context"
	"fmt"
	"time"

	"clusd/conformance/internal/judge"
	"clusd/conformance/nodes"
)

// services returns the applications with their clients. testdata/estate.yaml has the addresses.
func (c *cluster) services() []judge.Service {
	return []judge.Service{
		{Group: groupName(1), Number: 1, Suspendable: true, Client: c.clientOf("10.79.0.101:8001")},
		{Group: groupName(2), Number: 2, Client: c.clientOf("10.79.0.102:8002")},
		{Group: groupName(3), Number: 3, Client: c.clientOf("10.79.0.103:8003")},
		{Group: web, Suspendable: true, Client: c.clientOf("10.79.0.104:8004")},
		{Group: primary, Clone: instance, Client: c.clientOf("10.79.0.105:8005")},
	}
}

// clientOf returns a client that connects to an address ten times a second.
func (c *cluster) clientOf(address string) func(context.Context, func(judge.Answer)) {
	return func(ctx context.Context, answered func(judge.Answer)) {
		for ; ctx.Err() == nil; nodes.Sleep(ctx, 100*time.Millisecond) {
			if a, err := c.askService(ctx, address); err == nil {
				answered(a)
			}
		}
	}
}

func (c *cluster) askService(ctx context.Context, address string) (a judge.Answer, _ error) {
	ctx, cancel := context.WithTimeout(ctx, nodes.ShortTimeout)
	defer cancel()
	conn, err := c.Members[0].DialContext(ctx, "tcp", address)
	if err != nil {
		return a, err
	}
	context.AfterFunc(ctx, func() { conn.Close() })
	var namespace int64
	_, err = fmt.Fscanln(conn, &a.Process, &namespace)
	a.Node = c.Number(c.estate.nodes[namespace])
	return a, err
}
