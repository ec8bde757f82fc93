package devcluster

import (
	"context"
	"fmt"
	"net"
	"path/filepath"
	"slices"

	"clusd/internal/host/controlsock"
	"clusd/opnums/client"
)

// observer is a client of the cluster. It uses the nodes' control sockets, so it is independent of
// ports and passwords. It is not safe for concurrent use.
type observer struct {
	dirs   []string // of the nodes
	at     int      // index of the node to use
	client *client.Client
	close  context.CancelFunc // closes client
}

// call calls fn with a connection to the current node. The connection lasts until ctx is done or a
// call fails.
func (o *observer) call(ctx context.Context, fn func(*client.Client) error) (err error) {
	if o.client == nil {
		socket := filepath.Join(o.dirs[o.at], controlsock.Name)
		ctx, o.close = context.WithCancel(ctx)
		o.client, err = client.Dial(ctx, client.Config{
			Nodes: []string{socket}, Timeout: requestTimeout, Reasons: true,
			Local: func(ctx context.Context) (net.Conn, error) { return controlsock.OpenClusAPI(ctx, socket) },
		})
	}
	if err == nil {
		err = fn(o.client)
	}
	if err != nil {
		o.close()
		o.client = nil
	}
	return err
}

// facts returns a sentence on each node and one on the service's group, from any node that answers.
func (o *observer) facts(ctx context.Context) []string {
	for range o.dirs {
		var facts []string
		if o.call(ctx, func(c *client.Client) (err error) { facts, err = readFacts(c); return err }) == nil {
			return facts
		}
		o.at = (o.at + 1) % len(o.dirs)
	}
	return nil
}

func readFacts(c *client.Client) (facts []string, err error) {
	// The group is read first, so that a failover is never seen without the loss that caused it.
	group := fmt.Sprintf("group %s does not exist", helloGroup)
	err = c.With(client.Groups, helloGroup, func(o *client.Object) error {
		g, failed := o.GroupState()
		if failed == nil {
			group = fmt.Sprintf("group %s is %s on %s", helloGroup, client.Groups.StateName(g.State), g.NodeName)
		}
		return failed
	})
	if err != nil && !client.Groups.Missing(err) {
		return nil, err
	}
	err = c.Each(client.Nodes, func(o *client.Object) error {
		state, _, failed := o.State()
		facts = append(facts, o.Name+" is "+state)
		return failed
	})
	slices.Sort(facts)
	return append(facts, group), err
}
