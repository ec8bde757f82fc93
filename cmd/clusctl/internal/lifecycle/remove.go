package lifecycle

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"syscall"

	"clusd/cmd/clusctl/internal/assemble"
	"clusd/internal/api/service"
	"clusd/internal/frontend/exit"
	"clusd/opnums/client"
)

// CheckRemoval returns the first reason why Remove would refuse.
func (c *Cluster) CheckRemoval(ctx context.Context) error {
	if len(c.All) == 0 {
		return errors.New("the node has left its cluster, or is still joining it")
	}
	_ = c.sendAll(ctx, c.All, service.CheckRemoval) // all nodes report a role
	for _, n := range c.All {
		if unreachable(n.err) {
			return fmt.Errorf("the cluster cannot be removed: %w, or evict that node", n.err)
		}
		if n.err != nil {
			return fmt.Errorf("the cluster cannot be removed: %w", n.err)
		}
	}
	return nil
}

// Remove shuts down a cluster without roles, and has each node set its database aside.
func (c *Cluster) Remove(ctx context.Context) error {
	if err := c.CheckRemoval(ctx); err != nil {
		return err
	}
	if err := c.Stop(ctx, Wait{}); err != nil {
		return err
	}
	// The node that this client uses comes last, so that the others can still be found.
	entry := c.Named(c.Node)
	err := c.sendAll(ctx, slices.DeleteFunc(slices.Clone(c.All), func(n *Node) bool { return n == entry }), service.CleanUp)
	if err == nil && entry != nil {
		err = c.send(ctx, entry, service.CleanUp, service.Options{})
	}
	if err != nil {
		return fmt.Errorf("the cluster is stopped, but these nodes and %s keep their databases: use Clear-ClusterNode for each\n%w", c.Node, err)
	}
	return nil
}

// Clear makes sure that a machine has no database of a cluster that it has left. former is that
// cluster, and direct leads to the machine's service. Both may be nil.
func Clear(ctx context.Context, machine assemble.Target, former *Cluster, direct *Access) error {
	if former != nil {
		switch n := former.Named(machine.Host); {
		case n != nil && former.State == service.Running:
			return fmt.Errorf("%s is a node of cluster %s: use Remove-ClusterNode or Remove-Cluster", n.Name, former.Cluster)
		case n != nil:
			if err := former.send(ctx, n, service.CleanUp, service.Options{}); !unreachable(err) {
				return err
			}
		}
	}
	var unanswered error
	if direct != nil {
		err := direct.cleanUp(ctx, former)
		if !unreachable(err) && exit.Code(err) != exit.Refused && !errors.Is(err, client.ErrEarlierService) {
			return explain(machine.Host, err)
		}
		unanswered = err
	}
	// clusd exits when it has left its cluster, but silence does not prove that.
	err := assemble.Clear(ctx, machine, former.hasEvicted)
	if !errors.Is(err, assemble.ErrUnchecked) {
		return err
	}
	if errors.Is(unanswered, syscall.ECONNREFUSED) || client.Lost(unanswered) {
		direct.Warn("clusd has ended on %s, as it does after an eviction, but %v", machine.Host, err)
		return nil
	}
	return errors.Join(err, unanswered)
}

// At returns the way to another host, with the same account and port.
func (a *Access) At(host string) *Access {
	if _, port, err := net.SplitHostPort(a.Nodes[0]); err == nil {
		host = net.JoinHostPort(host, port)
	}
	other := *a
	other.Nodes = []string{host}
	return &other
}

// hasEvicted reports whether a node belongs to this cluster, which runs and no longer lists it. c may
// be nil.
func (c *Cluster) hasEvicted(clusterID, node string) bool {
	return c != nil && c.State == service.Running && clusterID != "" && strings.EqualFold(c.ClusterID, clusterID) && c.Named(node) == nil
}

// cleanUp starts a node that was evicted while it was stopped, so that the cluster tells it so.
func (a *Access) cleanUp(ctx context.Context, former *Cluster) error {
	status, err := a.ask(ctx, a.Nodes[0], &service.Request{Action: service.Describe})
	if err != nil {
		return err
	}
	r := &service.Request{Action: service.CleanUp, ClusterID: status.ClusterID, Node: status.Node}
	if status.State == service.Stopped && former.hasEvicted(status.ClusterID, status.Node) {
		start := *r
		start.Action, start.PreventQuorum = service.Start, true
		_, _ = a.ask(ctx, a.Nodes[0], &start) // refused if the database is gone; the cleanup tells
	}
	_, err = a.ask(ctx, a.Nodes[0], r)
	return err
}
