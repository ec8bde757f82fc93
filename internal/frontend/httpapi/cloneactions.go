package httpapi

import (
	"net/http"

	"clusd/clusdb/schema"
	"clusd/failover"
	"clusd/internal/api/clones"
	"clusd/internal/api/forecast"
	"clusd/internal/api/reason"
	"clusd/opnums/admin"
)

// followClone returns a probe for await that judges a clone.
func (c *call) followClone(name string, goal clones.Goal) func() (admin.Progress, error) {
	observer := &admin.CloneObserver{Name: name, Goal: goal}
	return func() (admin.Progress, error) { return c.ObserveClone(observer) }
}

func awaitClone(c *call) (any, error) {
	name := c.r.URL.Query().Get("goal")
	goal := map[string]clones.Goal{"online": clones.Started, "offline": clones.Stopped}[name]
	if goal == nil {
		return nil, invalid("goal takes online or offline, not %.40q", name)
	}
	return c.onlyAwait(c.followClone(c.pathName(), goal))
}

// actOnClone starts an action that has a goal.
func (c *call) actOnClone(change clones.Change, goal clones.Goal) (any, error) {
	if _, err := outcomeOf(c.ChangeClone(change)); err != nil {
		return nil, err
	}
	return c.await(pending, c.followClone(change.Name, goal))
}

func setCloneState(verb clones.Verb, goal clones.Goal) handler {
	return func(c *call) (any, error) { return c.actOnClone(clones.Change{Verb: verb, Name: c.pathName()}, goal) }
}

func switchoverClone(c *call) (any, error) {
	var in struct{ Node string }
	name := c.pathName()
	if err := c.decode(&in); err != nil {
		return nil, err
	}
	to, err := c.target(in.Node)
	if err != nil {
		return nil, err
	}
	observer, err := c.SwitchOver(name, to)
	if err != nil {
		return nil, err
	}
	return c.await(pending, func() (admin.Progress, error) { return c.ObserveClone(observer) })
}

func promoteClone(c *call) (any, error) {
	var in struct {
		Node           string
		AcceptDataLoss bool
	}
	name := c.pathName()
	switch err := c.decode(&in); {
	case err != nil:
		return nil, err
	case in.Node == "":
		return nil, invalid("the body needs the field node")
	case !in.AcceptDataLoss && !c.rehearsal:
		return nil, invalid("every write that %.64q lacks would be lost: set acceptDataLoss, or use switchover to replace a running primary", in.Node)
	}
	node, err := c.find(schema.ClassNode, in.Node)
	if err != nil {
		return nil, err
	}
	return c.actOnClone(clones.Change{Verb: clones.Promote, Name: name, Node: node.Name}, clones.PromotedOn(node.Name))
}

// cloneForecast is the schema CloneForecast.
type cloneForecast struct {
	Forecast *forecastBody `json:"forecast"`
	Warning  string        `json:"warning,omitempty"`
}

func whatIfClone(c *call) (any, error) {
	var in struct{ Action, Node string }
	if err := c.decode(&in); err != nil {
		return nil, err
	}
	clone, err := c.FindClone(c.pathName())
	if err != nil {
		return nil, err
	}
	to, err := c.target(in.Node)
	if err != nil {
		return nil, err
	}
	r, err := c.SupposeClone(clone, in.Action, to)
	if why := reason.Of(err); why != nil && httpStatus(why.Status) == http.StatusConflict {
		return cloneForecast{Forecast: &forecastBody{forecast.New(), refusal(err)}}, nil
	}
	if err != nil {
		return nil, err
	}
	var out cloneForecast
	if r.Kind == failover.RequestNamePrimary && clone.InstanceOn(to.Name) != nil {
		out.Warning = clone.PromotionRisk(clone.InstanceOn(to.Name))
	}
	r.ID, r.Who = supposedRequest, c.caller.Who.User
	out.Forecast, err = c.predict(nil, &failover.Event{Kind: failover.EventRequest, Request: &r})
	return out, err
}
