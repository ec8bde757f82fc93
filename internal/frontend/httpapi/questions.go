package httpapi

import (
	"cmp"
	"errors"
	"slices"
	"strconv"
	"time"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/failover/query"
	"clusd/internal/api/control"
	"clusd/internal/api/output"
	"clusd/internal/frontend/httpapi/state"
	"clusd/internal/frontend/wording"
	"clusd/opnums/admin"
	"clusd/opnums/client"
	"clusd/opnums/win32"
)

// historySize is the number of decisions that a cluster keeps.
const historySize = 1024

// nodeNamer returns a function that names a node. former holds the names of evicted nodes.
func nodeNamer(now *state.Snapshot, former map[uint32]string) func(uint32) string {
	return func(id uint32) string {
		number := strconv.FormatUint(uint64(id), 10)
		if n := now.Nodes.Get(number); n != nil {
			return n.Name
		}
		if id == 0 {
			return "no node"
		}
		return cmp.Or(former[id], "node "+number)
	}
}

func (c *call) explain(now *state.Snapshot, groupID, group string) (*wording.Explanation, error) {
	var answer client.Answer
	if err := c.Ask(query.Question{Kind: control.AskWhy, Group: groupID}, &answer); err != nil {
		return nil, err
	}
	x := wording.Explain(group, &answer, cmp.Or(answer.Detail, &query.Detail{}), nodeNamer(now, nil))
	if g := now.Groups.Get(groupID); g != nil {
		x.Status = g.Status
	}
	return x, nil
}

// explanation is the schema Explanation.
type explanation struct {
	*wording.Explanation
	Waits string `json:"waits,omitempty"`
}

// why explains a group, or only its resource with the ID member.
func (c *call) why(groupID, group, member string) (any, error) {
	now, err := c.s.state.Current(c.Session)
	if err != nil {
		return nil, err
	}
	x, err := c.explain(now, groupID, group)
	if err != nil {
		return nil, err
	}
	if member != "" {
		x = x.Only(member)
	}
	return explanation{x, x.Waits}, nil
}

func explainGroup(c *call, group admin.Named) (any, error) { return c.why(group.ID, group.Name, "") }

func explainResource(c *call, o admin.Named) (any, error) {
	r, err := readObject(c, o, (*state.Reader).Resource)
	if err != nil {
		return nil, err
	}
	return c.why(r.GroupID, r.Group, r.ID)
}

// historyEntry is the schema HistoryEntry.
type historyEntry struct {
	Time       time.Time `json:"time"`
	Kind       string    `json:"kind"`
	What       string    `json:"what"`
	Group      string    `json:"group,omitempty"`
	GroupID    string    `json:"groupId,omitempty"`
	Resource   string    `json:"resource,omitempty"`
	Node       string    `json:"node,omitempty"`
	Event      string    `json:"event,omitempty"`
	Account    string    `json:"account,omitempty"`
	Move       *move     `json:"move,omitempty"`
	Cause      string    `json:"cause"`
	Rule       string    `json:"rule"`
	Considered string    `json:"considered,omitempty"`
	Output     []string  `json:"output,omitempty"`
}

type move struct {
	From string `json:"from,omitempty"`
	To   string `json:"to"`
	Kind string `json:"kind"`
}

// nodeNumber returns the ID of a node as the planner knows it.
func (c *call) nodeNumber(name string) (uint32, error) {
	node, err := c.find(schema.ClassNode, name)
	if err != nil {
		return 0, err
	}
	number, err := strconv.ParseUint(node.ID, 10, 32)
	return uint32(number), err
}

func getHistory(c *call) (any, error) {
	limit, err := c.number("limit", 100, 1, historySize)
	if err != nil {
		return nil, err
	}
	onlyMoves, err := c.flag("moves")
	if err != nil {
		return nil, err
	}
	q := query.Question{Kind: control.AskHistory, Limit: limit}
	if name := c.r.URL.Query().Get("node"); name != "" {
		if q.Node, err = c.nodeNumber(name); err != nil {
			return nil, err
		}
	}
	var gone error // the history may still know a deleted group by its name
	name := c.r.URL.Query().Get("group")
	if name != "" {
		var group admin.Named
		if group, gone = c.find(schema.ClassGroup, name); gone != nil && !errors.Is(gone, win32.ErrGroupNotFound) {
			return nil, gone
		}
		q.Group = group.ID
	}
	if onlyMoves || gone != nil {
		q.Limit = historySize
	}
	entries, err := c.history(q)
	if err != nil {
		return nil, err
	}
	entries = slices.DeleteFunc(entries, func(e historyEntry) bool {
		return onlyMoves && e.Move == nil || gone != nil && !registry.SameName(e.Group, name)
	})
	if len(entries) == 0 && gone != nil {
		return nil, gone
	}
	return entries[:min(len(entries), limit)], nil
}

func (c *call) history(q query.Question) ([]historyEntry, error) {
	var answer struct{ History []client.HistoryEntry }
	if err := c.Ask(q, &answer); err != nil {
		return nil, err
	}
	now, err := c.s.state.Current(c.Session)
	if err != nil {
		return nil, err
	}
	entries := make([]historyEntry, len(answer.History))
	for i := range entries {
		entries[i] = newHistoryEntry(now, &answer.History[i])
	}
	return entries, nil
}

// nodeExplanation is the schema NodeExplanation.
type nodeExplanation struct {
	Node   state.Node     `json:"node"`
	Events []historyEntry `json:"events"`
}

func explainNode(c *call, o admin.Named) (any, error) {
	node, err := readObject(c, o, (*state.Reader).Node)
	if err != nil {
		return nil, err
	}
	number, err := c.nodeNumber(o.ID)
	if err != nil {
		return nil, err
	}
	var answer struct{ Down *query.Down } // has causes that the database lacks, such as a wrong clock
	if err = c.Ask(query.Question{Kind: control.AskHistory, Node: number, Limit: 1}, &answer); err != nil {
		return nil, err
	}
	if answer.Down != nil && node.DownReason != "" {
		node.DownReason = answer.Down.Cause
	}
	past, err := c.history(query.Question{Kind: control.AskHistory, Node: number, Limit: historySize})
	return nodeExplanation{node, past}, err
}

// newHistoryEntry uses the current names, and the recorded ones for deleted objects.
func newHistoryEntry(now *state.Snapshot, e *client.HistoryEntry) historyEntry {
	a, node := &e.Action, nodeNamer(now, e.NodeNames)
	h := historyEntry{
		Time: e.Time, Kind: a.Kind, Group: cmp.Or(e.GroupName, a.Group), GroupID: a.Group, Resource: cmp.Or(e.ResourceName, a.Resource),
		Rule: a.Reason.Rule, Event: a.Event, Account: a.Who,
	}
	if g := now.Groups.Get(a.Group); g != nil {
		h.Group = g.Name
	}
	if r := now.Resources.Get(a.Resource); r != nil {
		h.Resource = r.Name
	}
	if a.Node != 0 {
		h.Node = node(a.Node)
	}
	if a.Move != nil {
		h.Move = &move{To: node(a.Move.To), Kind: a.Move.Kind}
		if a.Move.From != 0 {
			h.Move.From = node(a.Move.From)
		}
	}
	h.What = wording.Describe(a, h.Group, h.Resource, node)
	h.Cause, h.Output = output.Split(a.Reason.Cause)
	h.Considered, _ = output.Split(a.Reason.Considered)
	return h
}
