package lifecycle

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"clusd/cmd/clusctl/internal/module"
	naming "clusd/internal/api/names"
	"clusd/internal/api/service"
	"clusd/internal/frontend/exit"
	"clusd/internal/frontend/ops"
	"clusd/opnums/client"
	"clusd/opnums/win32"
)

// noLimit applies to a stop without a Wait. The timeouts of the resources end it.
const noLimit = time.Duration(math.MaxInt64)

// awaitStopped waits until none of the nodes is in one of the states. A node that runs without
// --stay no longer answers then.
func (c *Cluster) awaitStopped(ctx context.Context, nodes []*Node, limit time.Duration, states ...service.State) error {
	return poll(ctx, limit, func() (string, error) {
		c.look(ctx, nodes...)
		nodes = inState(nodes, states...)
		return still(nodes, "stopping"), nil
	})
}

// StopNode stops a node unless the cluster needs its vote, waits, and returns its facts.
func (c *Cluster) StopNode(ctx context.Context, n *Node, w Wait) (module.Row, error) {
	c.look(ctx, c.All...)
	before := c.describe(ctx, n, "Unknown")
	if unreachable(n.err) && before["State"] == "Down" {
		return before, nil
	}
	if n.err != nil {
		return nil, n.err
	}
	if n.State != service.Stopped && n.State != service.Stopping {
		if err := c.checkQuorum(ctx, n); err != nil {
			return nil, err
		}
		if err := c.checkDisks(ctx, n); err != nil {
			return nil, err
		}
		if err := c.send(ctx, n, service.Stop, service.Options{}); err != nil {
			return nil, err
		}
	}
	if w.none() && n.State != service.Stopped {
		return before, nil
	}
	if err := c.awaitDown(ctx, n, w.or(noLimit)); err != nil {
		return nil, err
	}
	c.awaitVotes(ctx)
	before["State"] = "Down"
	return before, nil
}

// awaitDown waits until a node has stopped, and the cluster knows that.
func (c *Cluster) awaitDown(ctx context.Context, n *Node, limit time.Duration) error {
	return poll(ctx, limit, func() (string, error) {
		switch c.look(ctx, n); {
		case n.State == service.Starting, n.State == service.Running:
			return "", fmt.Errorf("%s was started again", n.Name)
		case n.State == service.Stopping, joined(c.describe(ctx, n, "Down")):
			return still([]*Node{n}, "stopping"), nil
		}
		return "", nil
	})
}

// checkQuorum first waits for other nodes that are stopping, because the cluster still counts their
// votes.
func (c *Cluster) checkQuorum(ctx context.Context, n *Node) error {
	for _, other := range inState(c.All, service.Stopping, service.Stopped) {
		if err := c.awaitDown(ctx, other, usualLimit); err != nil {
			return fmt.Errorf("%s was not stopped: %w", n.Name, err)
		}
	}
	if !c.readable() {
		return fmt.Errorf("%s was not stopped, because no running node can be asked whether the cluster needs its vote: "+
			"run the command on such a node, or use systemctl stop clusd", n.Name)
	}
	return c.connect(ctx, func(api *client.Client) error {
		survives, err := api.Survives(client.CheckVoterDown, fmt.Sprint(n.ID))
		if err == nil && !survives {
			err = fmt.Errorf("without %s the cluster would lose quorum: to stop all nodes, use Stop-Cluster", n.Name)
		}
		return err
	})
}

// checkDisks refuses a node that runs a replicated disk whose other copy cannot take over.
func (c *Cluster) checkDisks(ctx context.Context, n *Node) error {
	return c.connect(ctx, func(api *client.Client) error {
		list, err := ops.Clones(api)
		if errors.Is(err, ops.ErrNoClones) {
			return nil
		}
		for i := range list {
			err = errors.Join(err, list[i].CheckCopyCanLeave(n.Name))
		}
		return err
	})
}

// shuttingDown reports whether the cluster has accepted a shutdown.
func (c *Cluster) shuttingDown(ctx context.Context) bool {
	return errors.Is(c.connect(ctx, func(api *client.Client) error {
		_, err := ops.DryRun(api, (*client.Client).Shutdown)
		return err
	}), win32.ErrShutdownCluster)
}

// Stop takes all groups offline, and waits until the nodes have stopped.
func (c *Cluster) Stop(ctx context.Context, w Wait) error {
	began, limit := time.Now(), w.or(noLimit)
	c.look(ctx, c.All...)
	running := inState(c.All, service.Running, service.Stopping)
	switch done, err := c.shutDown(ctx, limit); {
	case err != nil || w.none():
		return err
	case !done:
		return exit.Errorf(exit.Timeout, "after %s, groups are still stopping; the shutdown continues", limit)
	}
	left := min(limit-time.Since(began), usualLimit).Round(time.Second)
	return c.awaitStopped(ctx, running, left, service.Running, service.Starting, service.Stopping)
}

// WatchShutdown looks up the named nodes of a cluster that is about to be shut down. The returned
// function waits until they have stopped, or warns. It skips the nodes whose service does not
// answer, as on Windows.
func WatchShutdown(ctx context.Context, a Access, names []string) (await func()) {
	const callLimit, stopLimit = 2 * time.Second, 30 * time.Second
	a.Timeout, a.Nodes = callLimit, a.Nodes[:1] // the lookup must not hold up the shutdown
	c, err := Find(ctx, &a)
	if err != nil {
		return func() {}
	}
	nodes := slices.DeleteFunc(slices.Clone(c.All), func(n *Node) bool {
		return !slices.ContainsFunc(names, func(name string) bool { return naming.Equal(name, n.Name) })
	})
	return func() {
		if failed := c.awaitStopped(ctx, nodes, stopLimit, service.Running, service.Starting, service.Stopping); failed != nil {
			c.Warn("the groups are offline, but %v", failed)
		}
	}
}

// shutDown reports whether the groups have stopped within limit. It never returns before the cluster
// has accepted or refused the request.
func (c *Cluster) shutDown(ctx context.Context, limit time.Duration) (done bool, err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	request := ops.Repeatable(win32.ErrShutdownCluster, func(api *client.Client, _ *client.Object, _ []string) error { return api.Shutdown() })
	result := make(chan error, 1)
	go func() { result <- c.connect(ctx, func(api *client.Client) error { return request(api, nil, nil) }) }()
	for next := max(limit, pollInterval); ; next = pollInterval {
		select {
		case err = <-result:
			return true, err
		case <-time.After(next):
		}
		if c.shuttingDown(ctx) {
			cancel()
			<-result //nolint:errcheck // it is the error of the cancellation
			return false, nil
		}
	}
}
