// Package guestcluster runs the nodes N1, N2 and N3 in a test's process, for the tests of the front
// ends that migrate and save guests. The databases and engines are real. The guests are simulated,
// and each offers both kinds of migration.
package guestcluster

import (
	"encoding/json"
	"errors"
	"io"
	"sync"
	"testing"

	"clusd/clusdb/registry"
	"clusd/failover"
	"clusd/failover/engine"
	"clusd/failover/engine/fakemon"
	"clusd/internal/api/migration"
	"clusd/internal/testkit/diskcluster"
	"clusd/internal/testkit/testnode"
	"clusd/resmon"
	"clusd/resmon/types"
)

// Cluster is the three nodes.
type Cluster struct {
	Nodes [3]*diskcluster.Node

	reports sync.WaitGroup

	mu        sync.Mutex // guards the following
	outcomes  Outcomes
	offer     migration.Offer
	boots     int
	stopInput []byte
	resource  string // the last one that has started
}

// Outcomes says what becomes of the steps of migrations. In the zero value, all succeed at once.
type Outcomes struct {
	Refusal      string // the target's
	Send, Resume fakemon.Behaviour
}

// Kept returns a Send that fails and leaves the guest running, if need be after Release.
func Kept(hold bool) Outcomes {
	return Outcomes{Send: fakemon.Behaviour{Fail: true, Retry: types.RetryKept, Hold: hold}}
}

// Start returns a cluster without guests.
func Start(tb testing.TB) *Cluster {
	tb.Helper()
	c := &Cluster{offer: migration.Offer{Live: true, Quick: true, MemoryMiB: 64}}
	tb.Cleanup(c.reports.Wait)
	c.Nodes = diskcluster.StartWith(tb, "N", func(n *diskcluster.Node, config *engine.Config) {
		config.Relay, config.RunDir = noRelay{}, tb.TempDir()
		n.Monitor.Script(func(command resmon.Command) fakemon.Behaviour { return c.script(n, command) })
		n.Monitor.Answer(c.answer)
	})
	return c
}

// noRelay carries nothing, because simulated guests have no memory.
type noRelay struct{}

func (noRelay) Accept(string, uint32, string) (io.Closer, error)  { return io.NopCloser(nil), nil }
func (noRelay) Forward(string, uint32, string) (io.Closer, error) { return io.NopCloser(nil), nil }

func (c *Cluster) script(n *diskcluster.Node, command resmon.Command) (b fakemon.Behaviour) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if command.Resource.Type != "Virtual Machine" {
		return b
	}
	switch ordered := migration.IsOrder(command.In); {
	case command.Kind == resmon.Offline && ordered:
		return c.outcomes.Send
	case command.Kind == resmon.Offline:
		c.stopInput = command.In
	case command.Kind == resmon.Online && ordered:
		b = c.outcomes.Resume
	case command.Kind == resmon.Online:
		c.boots++
	}
	if command.Kind == resmon.Online && !b.Fail {
		c.resource = command.Resource.ID
		c.reports.Go(func() { c.Report(n, 0) }) // the monitor's lock puts that after the start
	}
	return b
}

func (c *Cluster) answer(resmon.ControlRequest) ([]byte, uint32) {
	c.mu.Lock()
	defer c.mu.Unlock()
	out, err := json.Marshal(migration.Reply{Refusal: c.outcomes.Refusal, Guest: []byte("{}"), Socket: "/libvirt"})
	if err != nil {
		return nil, 1
	}
	return out, 0
}

// Set replaces the outcomes of later steps.
func (c *Cluster) Set(o Outcomes) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.outcomes = o
}

// SetOffer replaces the offer in later reports.
func (c *Cluster) SetOffer(o migration.Offer) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.offer = o
}

// Report makes the guest that has started last report its offer and its progress on a node.
func (c *Cluster) Report(n *diskcluster.Node, percent uint32) {
	c.mu.Lock()
	id, facts := c.resource, &migration.Facts{Offer: c.offer, Percent: percent}
	c.mu.Unlock()
	n.Monitor.Report(resmon.Event{Kind: resmon.StatusText, Resource: id, Facts: &types.Facts{Migration: facts}})
}

// Boots returns the number of starts that did not continue from a memory.
func (c *Cluster) Boots() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.boots
}

// StopInput returns the input of the last stop that did not keep a memory.
func (c *Cluster) StopInput() []byte {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.stopInput
}

// Release ends the steps that are held.
func (c *Cluster) Release() {
	for _, n := range c.Nodes {
		n.Monitor.Release()
	}
}

// AwaitOffer waits until a guest runs in a settled group, and the planner has its present offer.
func (c *Cluster) AwaitOffer(tb testing.TB) {
	tb.Helper()
	c.await(tb, "the offer", func(r *failover.ResourceLive, g *failover.GroupLive, offer migration.Offer) bool {
		return g.State == failover.GroupOnline && r.Offer != nil && *r.Offer == offer
	})
}

// AwaitSend waits until a node has got the Send that the outcomes hold.
func (c *Cluster) AwaitSend(tb testing.TB, n *diskcluster.Node) {
	tb.Helper()
	c.await(tb, "the send", func(r *failover.ResourceLive, _ *failover.GroupLive, _ migration.Offer) bool {
		for _, command := range n.Monitor.Done() {
			if o, err := migration.ParseOrder(command.In); err == nil && r.Ticket != nil && o.Ticket == r.Ticket.ID && o.Step == migration.Send {
				return true
			}
		}
		return false
	})
}

func (c *Cluster) await(tb testing.TB, what string, done func(*failover.ResourceLive, *failover.GroupLive, migration.Offer) bool) {
	tb.Helper()
	first := c.Nodes[0]
	testnode.Wait(tb, func() error {
		c.mu.Lock()
		id, offer := c.resource, c.offer
		c.mu.Unlock()
		return first.DB.View(tb.Context(), func(tx *registry.Tx) error {
			r, err := first.Engine.ViewResource(tx, id)
			if r == nil {
				return errors.Join(err, errors.New("no guest has started"))
			}
			g, err := first.Engine.ViewGroup(tx, r.Group)
			if g == nil || !done(r, g, offer) {
				return errors.Join(err, errors.New("it waits for "+what))
			}
			return nil
		})
	})
}
