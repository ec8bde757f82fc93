package httpapi

import (
	"cmp"
	"strconv"

	"clusd/clusdb/schema"
	"clusd/failover"
	"clusd/opnums/win32"
)

// groupsSupposition is the schema GroupsWhatIf.
type groupsSupposition struct {
	Action, Node string
	Groups       []string
	guestChoice
}

// groupsForecast is the schema GroupsForecast.
type groupsForecast struct {
	Forecast *forecastBody  `json:"forecast"`
	Refusals []groupRefusal `json:"refusals"`
}

type groupRefusal struct {
	ID      string `json:"id"`
	Group   string `json:"group"`
	Message string `json:"message"`
}

// whatIfGroups predicts an action on several groups. Separate forecasts would each choose the same
// emptiest node.
func whatIfGroups(c *call) (any, error) {
	var in groupsSupposition
	if err := c.decode(&in); err != nil {
		return nil, err
	}
	r, err := c.supposeForGroups(in)
	if err != nil {
		return nil, err
	}
	if r.Migration, err = in.kind(in.Action == "move", in.Action == "offline"); err != nil {
		return nil, err
	}
	ids, names := []string{}, map[string]string{}
	for _, name := range in.Groups {
		g, failed := c.find(schema.ClassGroup, name)
		if failed != nil {
			return nil, failed
		}
		if names[g.ID] != "" {
			return nil, invalid("group %q is listed twice", g.Name)
		}
		ids, names[g.ID] = append(ids, g.ID), g.Name
	}
	var answer *failover.Forecast
	err = c.holding(c.s.questions, func() (failed error) {
		answer, failed = c.ForecastGroups(r, ids)
		return failed
	})
	if err != nil {
		return nil, err
	}
	answer.Summary.Refused = nil // each group has its own
	return groupsForecast{newForecast(answer.Summary), refusedGroups(answer, names)}, nil
}

// supposeForGroups returns the request that each group would get.
func (c *call) supposeForGroups(in groupsSupposition) (*failover.Request, error) {
	kind, known := map[string]failover.RequestKind{
		"online": failover.RequestOnlineGroup, "offline": failover.RequestOfflineGroup, "move": failover.RequestMoveGroup,
	}[in.Action]
	switch {
	case !known:
		return nil, invalid("action takes online, offline or move, not %.40q", in.Action)
	case len(in.Groups) == 0:
		return nil, invalid("the body needs the field groups")
	case in.Node == "":
		return &failover.Request{Kind: kind, Who: c.caller.Who.User}, nil
	case kind != failover.RequestMoveGroup:
		return nil, invalid("only the action move takes a node")
	}
	node, err := c.find(schema.ClassNode, in.Node)
	if err != nil {
		return nil, err
	}
	id, err := strconv.ParseUint(node.ID, 10, 32)
	return &failover.Request{Kind: failover.RequestMoveGroupTo, Node: uint32(id), Who: c.caller.Who.User}, err
}

// refusedGroups lists the refusals in a forecast. names has the groups of the question by ID.
func refusedGroups(f *failover.Forecast, names map[string]string) []groupRefusal {
	list := []groupRefusal{}
	for i := range f.Actions {
		a := &f.Actions[i]
		if code := win32.Status(a.Code); names[a.Request] != "" && code != 0 && code != win32.ErrIOPending {
			list = append(list, groupRefusal{a.Request, names[a.Request], cmp.Or(a.Reason.Rule, code.Error())})
		}
	}
	return list
}
