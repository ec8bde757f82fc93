package httpapi

import (
	"cmp"
	"encoding/json"
	"fmt"
	"math"
	"slices"
	"strconv"
	"time"

	"clusd/clusdb/schema"
	"clusd/failover/query"
	"clusd/internal/api/control"
	"clusd/internal/api/output"
	"clusd/internal/frontend/httpapi/state"
	"clusd/internal/frontend/wording"
	"clusd/opnums/admin"
	"clusd/opnums/client"
)

// historySize is the number of decisions that a cluster keeps.
const historySize = 1024

// control sends a control code whose input and output are JSON.
func (c *call) control(r admin.ControlRequest, in, out any) (err error) {
	if r.Input, err = json.Marshal(in); err != nil {
		return err
	}
	data, err := c.Control(r)
	if err != nil {
		return err
	}
	return json.Unmarshal(data, out)
}

// ask sends a question to the failover engine.
func (c *call) ask(question, answer any) error {
	return c.control(admin.ControlRequest{Code: admin.ControlAsk}, question, answer)
}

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
	if err := c.ask(query.Question{Kind: control.AskWhy, Group: groupID}, &answer); err != nil {
		return nil, err
	}
	return wording.Explain(group, &answer, cmp.Or(answer.Detail, &query.Detail{}), nodeNamer(now, nil)), nil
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
	if onlyMoves {
		q.Limit = historySize
	}
	if name := c.r.URL.Query().Get("group"); name != "" {
		group, failed := c.find(schema.ClassGroup, name)
		if failed != nil {
			return nil, failed
		}
		q.Group = group.ID
	}
	if name := c.r.URL.Query().Get("node"); name != "" {
		if q.Node, err = c.nodeNumber(name); err != nil {
			return nil, err
		}
	}
	var answer struct{ History []client.HistoryEntry }
	if err = c.ask(q, &answer); err != nil {
		return nil, err
	}
	now, err := c.s.state.Current(c.Session)
	if err != nil {
		return nil, err
	}
	past := slices.DeleteFunc(answer.History, func(e client.HistoryEntry) bool { return onlyMoves && e.Action.Move == nil })
	entries := make([]historyEntry, min(len(past), limit))
	for i := range entries {
		entries[i] = newHistoryEntry(now, &past[i])
	}
	return entries, nil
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

// outputPage is the schema Output.
type outputPage struct {
	Node    string        `json:"node"`
	Lines   []output.Line `json:"lines"`
	Next    string        `json:"next"`
	More    bool          `json:"more"`
	Problem string        `json:"problem,omitempty"`
}

const cursorFormat = "%d.%d"

func getOutput(c *call, resource admin.Named) (any, error) {
	tail, err := c.number("tail", 200, 0, math.MaxInt32)
	if err != nil {
		return nil, err
	}
	q := output.Query{Tail: &tail}
	if from := c.r.URL.Query().Get("from"); from != "" {
		q.Tail = nil
		if _, err = fmt.Sscanf(from, cursorFormat+"\n", &q.From.Segment, &q.From.Offset); err != nil {
			return nil, invalid("from takes the field next of an earlier page, not %.40q", from)
		}
	}
	now, err := c.ResourceState(resource.Object)
	if err != nil {
		return nil, err
	}
	node, err := c.find(schema.ClassNode, cmp.Or(c.r.URL.Query().Get("node"), now.Node))
	if err != nil {
		return nil, err
	}
	var page output.Page
	err = c.control(admin.ControlRequest{Target: resource.Object, Node: &node.Object, Code: admin.ControlReadOutput}, q, &page)
	return outputPage{
		Node: node.Name, Lines: append([]output.Line{}, page.Lines...), More: page.More, Problem: page.Problem,
		Next: fmt.Sprintf(cursorFormat, page.Next.Segment, page.Next.Offset),
	}, err
}
