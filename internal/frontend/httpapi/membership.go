package httpapi

import (
	"context"
	"fmt"
	"slices"
	"strconv"

	"clusd/clusdb/schema"
	"clusd/internal/api/forecast"
	"clusd/internal/api/health"
	"clusd/opnums/admin"
)

func (s *Server) membershipRoutes() []route {
	const node = schema.ClassNode
	return slices.Concat(quorumRoutes(), joinRoutes(), logRoutes(), []route{
		readsObject(0, "GET /cluster/timing", "getTiming", getTiming),
		changesObject(0, "PUT /cluster/timing", "setTiming", setTiming).withBody().rehearsable(),
		changesObject(0, "PUT /cluster/name", "renameCluster", renameCluster).withBody().rehearsable(),
		changesObject(0, "POST /cluster/shutdown", "shutDownCluster", shutDownCluster).withDryRun(),
		changesObject(node, "POST /nodes/{id}/evict", "evictNode", evictNode).withQuery("force").detached().withDryRun(),
		reads("GET /nodes/{id}/fence", "getFencing", on(node, getFencing)),
		changesObject(node, "POST /nodes/{id}/fence", "fenceNode", fenceNode).rehearsable().waiting(),
		changesObject(node, "POST /nodes/{id}/cancel-drain", "cancelDrain", cancelDrain),
		changesObject(node, "POST /nodes/{id}/clear-quarantine", "clearQuarantine", clearQuarantine),
	})
}

// withDryRun adds the parameter dryRun to a route whose handler honours call.rehearsal itself.
func (r route) withDryRun() route {
	handle := r.handle
	r.handle = func(c *call) (_ any, err error) {
		if c.rehearsal, err = c.flag("dryRun"); err != nil {
			return nil, err
		}
		return handle(c)
	}
	return r.withQuery("dryRun")
}

// detached lets a slow change of several steps go on when its client disconnects. The change itself
// may end the connection, by moving the cluster's address.
func (r route) detached() route {
	handle := r.handle
	r.handle = func(c *call) (any, error) {
		if err := c.leaveTurn(); err != nil {
			return nil, err
		}
		request := c.ctx
		ctx, cancel := context.WithTimeout(context.WithoutCancel(request), requestTimeout)
		defer cancel()
		defer context.AfterFunc(c.s.stopping, cancel)()
		c.ctx = ctx
		defer func() { c.ctx = request }()
		if err := c.admit(r.need); err != nil {
			return nil, err
		}
		return handle(c)
	}
	return r
}

// membershipForecast is the schema MembershipForecast.
type membershipForecast struct {
	*forecast.Forecast
	Quorum *quorumForecast `json:"quorum,omitempty"`
}

func renameCluster(c *call, _ admin.Named) (any, error) {
	var in struct{ Name string }
	if err := c.decode(&in); err != nil {
		return nil, err
	}
	if in.Name == "" {
		return nil, invalid("the body needs the field name")
	}
	return outcomeOf(c.SetName(in.Name))
}

func shutDownCluster(c *call, _ admin.Named) (any, error) {
	if c.rehearsal {
		f, err := c.DryRun(c.ShutDown)
		if err != nil {
			return nil, err
		}
		f.KeepsQuorum = false
		return &membershipForecast{Forecast: f}, nil
	}
	if err := c.leaveTurn(); err != nil {
		return nil, err
	}
	return pending, c.ShutDown() // the groups are offline, and the nodes stop next
}

// numberOf returns the ID of a node as the database knows it. 0 is no node.
func numberOf(node admin.Named) uint32 {
	number, _ := strconv.ParseUint(node.ID, 10, 32)
	return uint32(number)
}

func evictNode(c *call, node admin.Named) (any, error) {
	force, err := c.flag("force")
	if err != nil {
		return nil, err
	}
	evict := func() error {
		if force {
			return c.ForceEvictNode(node.Object)
		}
		return c.EvictNode(node.Object)
	}
	if !c.rehearsal {
		return c.removal(numberOf(node), evict())
	}
	votes, err := c.VotesWithout(numberOf(node))
	if err != nil {
		return nil, err
	}
	return c.predictMembership(evict, votes)
}

// removal returns the answer to the removal of a voter.
func (c *call) removal(node uint32, err error) (any, error) {
	c.warnings = append(c.warnings, c.Warnings()...)
	if err != nil || !c.MayStillVote(node) {
		return nil, err
	}
	return pending, nil
}

func getFencing(c *call, node admin.Named) (any, error) { return c.Fencing(node.Object) }

func fenceNode(c *call, node admin.Named) (any, error) {
	if err := c.FenceNode(node.Object); err != nil {
		return nil, err
	}
	return c.await(pending, func() (admin.Progress, error) {
		p := admin.Progress{Subject: fmt.Sprintf("the fencing of node %q", node.Name)}
		s, err := c.Fencing(node.Object)
		switch {
		case s.Running:
			p.Result, p.State = health.Pending, "running"
		case s.Problem() != "":
			p.Result, p.State, p.Cause = health.Failed, "incomplete", "the node "+s.Problem()
		default:
			p.Result, p.State = health.Reached, "fenced"
		}
		return p, err
	})
}

func cancelDrain(c *call, node admin.Named) (any, error) {
	return outcomeOf(c.CancelDrain(node.Object))
}

func clearQuarantine(c *call, node admin.Named) (any, error) {
	return outcomeOf(c.ClearQuarantine(node.Object))
}
