package httpapi

import (
	"cmp"
	"maps"
	"slices"
	"strconv"

	"clusd/clusdb/quorum"
	"clusd/clusdb/schema"
	"clusd/failover"
	"clusd/failover/query"
	"clusd/internal/api/attribute"
	"clusd/internal/api/forecast"
	"clusd/internal/api/migration"
	"clusd/internal/api/reason"
	"clusd/opnums/admin"
	"clusd/opnums/property"
	"clusd/opnums/win32"
)

// supposedRequest is the ID of the request in a what-if question.
const supposedRequest = "whatif"

// supposition is the schema WhatIf.
type supposition struct {
	Event, Node, Group, Resource, Type string
	Common                             values
	Attributes                         map[string]string
	guestChoice
}

// forecastBody is the schema Forecast.
type forecastBody struct {
	*forecast.Forecast
	Refused *apiError `json:"refused,omitempty"`
}

func newForecast(f *forecast.Forecast) *forecastBody {
	if f.Refused != nil {
		return &forecastBody{f, refusal(f.Refused)}
	}
	return &forecastBody{Forecast: f}
}

func whatIf(c *call) (any, error) {
	var in supposition
	if err := c.decode(&in); err != nil {
		return nil, err
	}
	kind, err := in.kind(in.Event == "move", in.Event == "group-offline" || in.Event == "resource-offline")
	switch {
	case err != nil:
		return nil, err
	case in.Event != "set" && (in.Common != nil || in.Type != ""), in.Event != "attribute" && in.Attributes != nil:
		return nil, invalid("only the event set takes common and type, and only the event attribute takes attributes")
	case in.Event == "set":
		return c.predictProperties(&in)
	case in.Event == "attribute":
		return c.predictAttributes(&in)
	case in.Event == "witness-down":
		return c.predictWitnessDown()
	}
	event, err := c.suppose(in, kind)
	if err != nil {
		return nil, err
	}
	if in.Event == "evict" {
		return c.predictEviction(in.Node)
	}
	return c.predict(nil, event)
}

func (c *call) predictEviction(name string) (*forecastBody, error) {
	node, err := c.find(schema.ClassNode, name)
	if err != nil {
		return nil, err
	}
	f, err := c.forecastOrRefusal(c.ForecastEviction(node.Object))
	if err != nil {
		return nil, err
	}
	votes, err := c.Votes()
	f.KeepsQuorum = votes.SurvivesEvict(numberOf(node))
	return f, err
}

func (c *call) predict(set []query.Setting, event *failover.Event) (*forecastBody, error) {
	var answer *failover.Forecast
	err := c.holding(c.s.questions, func() (failed error) {
		answer, failed = c.Forecast(set, event)
		return failed
	})
	if err != nil {
		return nil, err
	}
	return newForecast(answer.Summary), nil
}

func (c *call) predictProperties(in *supposition) (*forecastBody, error) {
	given := map[schema.Class]string{ //nolint:exhaustive // the other classes do not affect placement
		schema.ClassNode: in.Node, schema.ClassGroup: in.Group, schema.ClassResource: in.Resource, schema.ClassResourceType: in.Type,
	}
	maps.DeleteFunc(given, func(_ schema.Class, name string) bool { return name == "" })
	if len(given) > 1 || len(in.Common) == 0 {
		return nil, invalid("the event set needs the field common, and at most one of node, group, resource and type")
	}
	var o admin.Named // the cluster
	var err error
	for class, name := range given {
		if o, err = c.find(class, name); err != nil {
			return nil, err
		}
	}
	list, err := c.propertyList(o, property.Common, in.Common)
	if err != nil {
		return nil, err
	}
	set, err := c.Suppose(o.Object, list)
	if err != nil {
		return nil, err
	}
	if len(set) == 0 { // each value is the one that the cluster derives anyway
		return newForecast(forecast.New()), nil
	}
	return c.predict(set, nil)
}

func (c *call) predictAttributes(in *supposition) (*forecastBody, error) {
	if in.Node == "" || len(in.Attributes) == 0 || len(in.Attributes) > maxValues {
		return nil, invalid("the event attribute needs the field node, and 1 to %d attributes", maxValues)
	}
	node, err := c.find(schema.ClassNode, in.Node)
	if err != nil {
		return nil, err
	}
	var set []query.Setting
	for name, value := range in.Attributes {
		if err = attribute.ValidateName(name); err != nil {
			return nil, invalid("%.300s", err.Error())
		}
		set = append(set, query.Setting{Object: query.NodeAttribute, ID: node.ID, Name: name, Data: []byte(value)})
	}
	return c.predict(set, nil)
}

func (c *call) predictWitnessDown() (*forecastBody, error) {
	votes, err := c.s.cfg.DB.ObservedQuorum()
	if err != nil {
		return nil, err
	}
	if !slices.ContainsFunc(votes.Votes, func(v quorum.Vote) bool { return v.Witness }) {
		return nil, reason.Witness.Cluster().Errorf(win32.ErrResourceNotFound, "the cluster has no witness")
	}
	return newForecast(&forecast.Forecast{Groups: []forecast.Group{}, KeepsQuorum: votes.SurvivesDown(quorum.WitnessNode)}), nil
}

// suppose converts a supposition to an event of the planner.
func (c *call) suppose(in supposition, kind migration.Kind) (*failover.Event, error) {
	var err error
	id := func(class schema.Class, name string) string {
		if name == "" {
			err = cmp.Or(err, invalid("the event %s needs the field %s", in.Event, classes[class].Noun))
			return ""
		}
		o, failed := c.find(class, name)
		err = cmp.Or(err, failed)
		return o.ID
	}
	node := func() uint32 {
		n, _ := strconv.ParseUint(id(schema.ClassNode, in.Node), 10, 32) // 0 is no node
		return uint32(n)
	}
	r := &failover.Request{ID: supposedRequest, Who: c.caller.Who.User, Migration: kind}
	event := &failover.Event{Kind: failover.EventRequest, Request: r}
	switch in.Event {
	case "node-down":
		event = &failover.Event{Kind: failover.EventNodeDown, Node: node()}
	case "drain":
		r.Kind, r.Node, r.Drain = failover.RequestPauseNode, node(), true
	case "evict":
		r.Kind, r.Node = failover.RequestEvictNode, node()
	case "move":
		if r.Kind, r.Object = failover.RequestMoveGroup, id(schema.ClassGroup, in.Group); in.Node != "" {
			r.Kind, r.Node = failover.RequestMoveGroupTo, node()
		}
	case "group-offline":
		r.Kind, r.Object = failover.RequestOfflineGroup, id(schema.ClassGroup, in.Group)
	case "resource-offline":
		r.Kind, r.Object = failover.RequestOfflineResource, id(schema.ClassResource, in.Resource)
	case "resource-fail":
		r.Kind, r.Object = failover.RequestFailResource, id(schema.ClassResource, in.Resource)
	default:
		return nil, invalid("event takes node-down, witness-down, drain, evict, move, group-offline, "+
			"resource-offline, resource-fail, set or attribute, not %.40q", in.Event)
	}
	return event, err
}
