package lifecycle

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"clusd/cmd/clusctl/internal/module"
	"clusd/internal/api/service"
	"clusd/opnums/client"
)

// lonelyLimit is how long the start of a node waits while too few others are started. The script's
// next line may start them.
const lonelyLimit = 5 * time.Second

// read returns the facts of an object of the running cluster.
func (c *Cluster) read(ctx context.Context, class *client.Class, name string) (rows []module.Row, err error) {
	err = c.connect(ctx, func(api *client.Client) (failed error) {
		rows, failed = module.Read(api, &module.Query{Ref: module.Ref{Class: class.Noun, Name: name}})
		return failed
	})
	return rows, err
}

// readable reports whether a node that this client can use was last seen running.
func (c *Cluster) readable() bool {
	return slices.ContainsFunc(inState(c.All, service.Running), func(n *Node) bool { return c.Socket == nil || n == c.Named(c.Node) })
}

// describe returns the facts of a node. If the cluster cannot tell them, they are only its name, its
// ID and the given state.
func (c *Cluster) describe(ctx context.Context, n *Node, state string) module.Row {
	if c.readable() {
		if rows, err := c.read(ctx, client.Nodes, n.Name); err == nil {
			return rows[0]
		}
	}
	return module.Row{"Name": n.Name, "NodeName": n.Name, "Id": fmt.Sprint(n.ID), "State": state}
}

func joined(node module.Row) bool { return node["State"] == "Up" || node["State"] == "Paused" }

// finishStops looks at all nodes, and waits for the stops that have begun on the given ones. A node
// that is stopping ignores a start.
func (c *Cluster) finishStops(ctx context.Context, nodes []*Node, w Wait) error {
	limit := max(w.or(usualLimit), usualLimit)
	c.look(ctx, c.All...)
	running := inState(c.All, service.Running)
	err := poll(ctx, limit, func() (string, error) {
		if c.readable() && c.shuttingDown(ctx) {
			c.look(ctx, running...)
			return still(running, "shutting down"), nil
		}
		return "", nil
	})
	if err != nil {
		return err
	}
	c.look(ctx, running...)
	return c.awaitStopped(ctx, inState(nodes, service.Stopping), limit, service.Stopping)
}

// StartNode starts a node, waits until it has joined, and returns its facts.
func (c *Cluster) StartNode(ctx context.Context, n *Node, options service.Options, w Wait) (module.Row, error) {
	if err := c.finishStops(ctx, []*Node{n}, w); err != nil {
		return nil, err
	}
	if err := c.send(ctx, n, service.Start, options); err != nil {
		return nil, err
	}
	if w.none() {
		return c.describe(ctx, n, "Joining"), nil
	}
	started := len(inState(c.All, service.Starting))
	lonely := w.Seconds == nil && len(inState(c.All, service.Running)) == 0 && (2*started <= len(c.All) || options.PreventQuorum)
	var row module.Row
	began := time.Now()
	err := poll(ctx, w.or(usualLimit), func() (string, error) {
		switch c.look(ctx, n); {
		case n.State == service.Stopped:
			return "", fmt.Errorf("%s has stopped again: see journalctl -u clusd there", n.Name)
		case n.State == service.Running:
			c.look(ctx, inState(c.All, service.Starting)...)
			row = c.describe(ctx, n, "Unknown")
			if own := c.Named(c.Node); joined(row) || c.Socket != nil && (own == nil || own.State == service.Stopped) {
				return "", nil
			}
		case n.err != nil:
			return "", n.err
		case lonely && time.Since(began) > lonelyLimit:
			c.Warn("%s is started, and waits for other nodes: start them too, or use Start-Cluster", n.Name)
			row = c.describe(ctx, n, "Joining")
			return "", nil
		}
		return still([]*Node{n}, "joining"), nil
	})
	if err == nil && joined(row) && c.awaitVotes(ctx) {
		row = c.describe(ctx, n, fmt.Sprint(row["State"]))
	}
	return row, err
}

// Start starts all nodes that answer, and warns of the others. It waits until the cluster runs, and
// returns its facts.
func (c *Cluster) Start(ctx context.Context, w Wait) (module.Row, error) {
	if err := c.finishStops(ctx, c.All, w); err != nil {
		return nil, err
	}
	started, missing := c.startStopped(ctx)
	if len(started) == 0 {
		return nil, errors.Join(errors.New("no node was started"), missing)
	}
	if w.none() {
		c.warnOfMissing()
		return nil, nil
	}
	began := time.Now()
	err := poll(ctx, w.or(usualLimit), func() (string, error) {
		if c.look(ctx, started...); c.readable() {
			return "", nil
		}
		return still(started, "without quorum"), nil
	})
	if err != nil {
		if c.Members == nil {
			err = fmt.Errorf("%w; nodes of an earlier release do not list the others, so name a majority, separated by commas", err)
		}
		return nil, errors.Join(err, missing)
	}
	if started, err = c.startUnknown(ctx, started); err != nil {
		return nil, err
	}
	c.warnOfMissing()
	if err = c.awaitJoined(ctx, started, (w.or(usualLimit) - time.Since(began)).Round(time.Second)); err != nil {
		c.Warn("the cluster runs, but %v", err)
	}
	c.awaitVotes(ctx)
	rows, err := c.read(ctx, client.Clusters, "")
	if err != nil {
		return nil, err
	}
	return rows[0], nil
}

// startStopped returns the nodes that are started now, and why the others are not.
func (c *Cluster) startStopped(ctx context.Context) (started []*Node, missing error) {
	_ = c.sendAll(ctx, inState(c.All, service.Stopped), service.Start)
	for _, n := range c.All {
		if missing = errors.Join(missing, n.err); n.err == nil {
			started = append(started, n)
		}
	}
	return started, missing
}

// startUnknown starts the nodes that only the running cluster knows, and returns all started ones.
func (c *Cluster) startUnknown(ctx context.Context, started []*Node) ([]*Node, error) {
	at := c.Access
	at.Nodes = inState(c.All, service.Running)[0].hosts[:1]
	now, err := Find(ctx, &at)
	if err != nil || slices.EqualFunc(now.All, c.All, func(a, b *Node) bool { return a.ID == b.ID }) {
		return started, err
	}
	c.All = now.All
	c.look(ctx, c.All...)
	started, _ = c.startStopped(ctx) // the caller warns
	return started, nil
}

func (c *Cluster) warnOfMissing() {
	for _, n := range c.All {
		if n.err != nil {
			c.Warn("a node was not started: %v", n.err)
		}
	}
}

func (c *Cluster) awaitJoined(ctx context.Context, nodes []*Node, limit time.Duration) error {
	return poll(ctx, limit, func() (string, error) {
		c.look(ctx, nodes...)
		nodes = slices.DeleteFunc(nodes, func(n *Node) bool { return n.State == service.Running && joined(c.describe(ctx, n, "")) })
		return still(nodes, "joining"), nil
	})
}
