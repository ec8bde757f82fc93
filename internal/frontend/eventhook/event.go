// Package eventhook sends the cluster's events to webhooks, scripts and mail servers.
//
// Every node derives the same events, with the same IDs, from the changes of the database, and queues
// them. Only the leader sends. It records the last event that it has dealt with in a volatile record,
// and the other nodes drop theirs up to that one. A new leader therefore continues where the old one
// stopped. It repeats an event only if the old leader could not record it.
//
// The leader also writes the beginning and the end of each problem of status to the database, so
// that they become events in the same way. A node that cannot do that, such as one without quorum,
// sends an event about that by itself. The recorded incidents join the events of their problems, or
// get events of their own.
package eventhook

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/failover"
	"clusd/failover/detect"
	"clusd/internal/api/application"
	"clusd/internal/api/health"
	"clusd/internal/api/output"
	"clusd/internal/frontend/wording"
	"clusd/opnums/client"
)

// Prefixes of the engine's volatile records.
const (
	groupRecord    = "f/g/"
	resourceRecord = "f/r/"
	historyRecord  = "f/h/"
)

// The kinds of the events that the leader announces.
const (
	endedSuffix       = "-ended"
	kindProblem       = "problem"
	kindProblemEnded  = kindProblem + endedSuffix
	kindIncident      = "incident"
	kindIncidentEnded = kindIncident + endedSuffix
)

// Event is what a receiver gets, in JSON.
type Event struct {
	ID        string      `json:"id"` // the same on every node and in every attempt
	Time      time.Time   `json:"time"`
	Cluster   string      `json:"cluster"`
	Kind      string      `json:"kind"`
	Severity  string      `json:"severity"` // info, warning or error
	Text      string      `json:"text"`     // one line for people
	Node      string      `json:"node,omitempty"`
	From      string      `json:"from,omitempty"` // the node that a group has left
	Group     string      `json:"group,omitempty"`
	Resource  string      `json:"resource,omitempty"`
	Interface string      `json:"interface,omitempty"`
	Reason    string      `json:"reason,omitempty"`
	Problem   health.Kind `json:"problem,omitempty"`
	Key       string      `json:"key,omitempty"` // the same for the beginning and the end of a problem
	Was       string      `json:"was,omitempty"` // the former severity for Key, if that has changed

	// Repeats marks the event of a problem whose outage another event has told.
	Repeats       bool                   `json:"repeats,omitempty"`
	Incidents     []application.Incident `json:"incidents,omitempty"`
	MoreIncidents int                    `json:"moreIncidents,omitempty"` // that Incidents leaves out

	at position
}

func (e *Event) isEnd() bool { return e.Kind == kindProblemEnded || e.Kind == kindIncidentEnded }

// position orders events. It holds the epoch, the index of the change, and the number of the
// operation in it.
type position [3]uint64

func (p position) after(other position) bool { return slices.Compare(p[:], other[:]) > 0 }

// source derives events from changes. A volatile record changes without its former value, so source
// remembers what it has reported.
type source struct {
	failedGroups     map[string]bool
	failedInterfaces map[string]bool
	failures         map[string]time.Duration // by resource: the time of its last failure
}

func newSource() *source {
	return &source{map[string]bool{}, map[string]bool{}, map[string]time.Duration{}}
}

// load takes the present state as reported.
func (s *source) load(tx *registry.Tx) error {
	*s = *newSource()
	for _, prefix := range []string{groupRecord, resourceRecord, schema.VolatileInterface} {
		for v, err := range tx.Volatiles(prefix) {
			if err != nil {
				return err
			}
			s.ofRecord(names{tx}, v.Name, v.Data)
		}
	}
	return nil
}

// events returns the events of a change. tx only supplies names.
func (s *source) events(tx *registry.Tx, epoch uint64, change *registry.Change, now time.Time) (list []Event) {
	n := names{tx}
	for i := range change.Ops {
		e := s.ofOp(n, &change.Ops[i])
		if e == nil {
			continue
		}
		e.at, e.Time = position{epoch, change.Index, uint64(i)}, change.Time.UTC()
		if e.Time.Unix() <= 0 { // commands of the leases carry no time
			e.Time = now.UTC()
		}
		e.ID = fmt.Sprintf("%d-%d-%d", epoch, change.Index, i)
		e.Cluster, _ = schema.ClusterName(tx) // an event without it is better than none
		e.Reason, _ = output.Split(e.Reason)  // the output of a resource may hold secrets
		e.Text, e.Reason = output.Escape(e.Text), output.Escape(e.Reason)
		list = append(list, *e)
	}
	return list
}

func (s *source) ofOp(n names, op *registry.ChangeOp) *Event {
	switch op.Kind { //nolint:exhaustive // changes of the configuration are in the audit log
	case registry.NodeUp:
		node := n.node(op.Node)
		return &Event{Kind: "node-up", Severity: "info", Node: node, Text: "node " + node + " is up"}
	case registry.NodeDown:
		node := n.node(op.Node)
		return &Event{Kind: "node-down", Severity: "error", Node: node, Text: "node " + node + " is down"}
	case registry.VolatilesCleared:
		*s = *newSource()
	case registry.VolatileSet, registry.VolatileDeleted:
		return s.ofRecord(n, op.Value.Name, op.Value.Data)
	}
	return nil
}

// ofRecord returns the event of a volatile record, or nil. data is empty if the record was deleted.
func (s *source) ofRecord(n names, name string, data []byte) *Event {
	if id, ok := strings.CutPrefix(name, groupRecord); ok {
		return s.ofGroup(n, id, data)
	}
	if id, ok := strings.CutPrefix(name, resourceRecord); ok {
		return s.ofResource(n, id, data)
	}
	if id, ok := strings.CutPrefix(name, schema.VolatileInterface); ok {
		return s.ofInterface(n, id, data)
	}
	if strings.HasPrefix(name, problemRecord) {
		return ofProblem(data)
	}
	if strings.HasPrefix(name, historyRecord) {
		return ofDecision(n, data)
	}
	return nil
}

func (s *source) ofGroup(n names, id string, data []byte) *Event {
	var live struct{ Owner, State uint32 } // of a failover.GroupLive
	if json.Unmarshal(data, &live) != nil {
		delete(s.failedGroups, id)
		return nil
	}
	var e Event
	switch {
	case live.State == failover.GroupFailed && !s.failedGroups[id]:
		s.failedGroups[id] = true
		e = Event{Kind: "group-failed", Severity: "error", Text: "has failed"}
	case live.State == failover.GroupOnline && s.failedGroups[id]:
		delete(s.failedGroups, id)
		e = Event{Kind: "group-recovered", Severity: "info", Text: "is online again"}
	default:
		return nil
	}
	e.Group, e.Node = n.of(schema.KeyGroups, id), n.node(live.Owner)
	e.Text = fmt.Sprintf("group %s %s on %s", e.Group, e.Text, e.Node)
	return &e
}

func (s *source) ofResource(n names, id string, data []byte) *Event {
	var live struct { // of a failover.ResourceLive
		Group, Failure string
		FailedAt       time.Duration
		FailedOn       uint32
	}
	if json.Unmarshal(data, &live) != nil || live.FailedAt == 0 {
		delete(s.failures, id)
		return nil
	}
	if s.failures[id] == live.FailedAt {
		return nil
	}
	s.failures[id] = live.FailedAt
	e := &Event{
		Kind: "resource-failed", Severity: "warning", Reason: live.Failure,
		Resource: n.of(schema.KeyResources, id), Group: n.of(schema.KeyGroups, live.Group), Node: n.node(live.FailedOn),
	}
	e.Text = fmt.Sprintf("resource %s has failed on %s", e.Resource, e.Node)
	return e
}

func (s *source) ofInterface(n names, id string, data []byte) *Event {
	if len(data) != 1 {
		delete(s.failedInterfaces, id)
		return nil
	}
	var e Event
	switch now := detect.InterfaceState(data[0]); {
	case (now == detect.InterfaceFailed || now == detect.InterfaceUnreachable) && !s.failedInterfaces[id]:
		s.failedInterfaces[id] = true
		e = Event{Kind: "interface-failed", Severity: "warning", Text: "cannot reach other nodes"}
	case now == detect.InterfaceUp && s.failedInterfaces[id]:
		delete(s.failedInterfaces, id)
		e = Event{Kind: "interface-recovered", Severity: "info", Text: "is up again"}
	default:
		return nil
	}
	e.Interface = n.of(schema.KeyNetworkInterfaces, id)
	e.Text = fmt.Sprintf("interface %s %s", e.Interface, e.Text)
	return &e
}

// ofDecision returns the event of an entry of the history. The first placement of a group has none,
// and neither has what node-up and node-down report.
func ofDecision(n names, data []byte) *Event {
	var entry struct { // of an engine.Entry
		client.HistoryEntry
		Observed *struct{} // set if it is no decision
	}
	a := &entry.Action
	if json.Unmarshal(data, &entry) != nil || entry.Observed != nil {
		return nil
	}
	if a.Move != nil && a.Move.From == 0 {
		return nil
	}
	if x := failover.NodeEvent(a.Event); x == failover.NodeCameUp || x == failover.NodeLost || x == failover.NodeStopped {
		return nil
	}
	node := func(id uint32) string { return cmp.Or(entry.NodeNames[id], n.node(id)) }
	e := &Event{Kind: "decision", Severity: "info", Group: entry.GroupName, Resource: entry.ResourceName, Node: node(a.Node)}
	e.Text = wording.Describe(a, e.Group, e.Resource, node)
	cause, _ := output.Split(a.Reason.Cause)
	e.Reason = client.Reason{Cause: cause, Rule: a.Reason.Rule}.String()
	if a.Move != nil {
		e.Kind, e.From, e.Node = "group-moved", node(a.Move.From), node(a.Move.To)
		if kind := failover.MoveKind(a.Move.Kind); kind == failover.MoveFailover || kind == failover.MoveNodeLoss {
			e.Severity = "warning"
		}
	}
	return e
}

// names looks up the names of objects. An object that no longer exists is named by its ID.
type names struct{ tx *registry.Tx }

func (n names) of(class, id string) string {
	if id == "" {
		return ""
	}
	key, err := n.tx.OpenKey(registry.Root, class+`\`+id)
	if err != nil {
		return id
	}
	name, _ := schema.ObjectName(n.tx, key, id)
	if class == schema.KeyNodes {
		name, _ = n.tx.String(key, schema.ValNodeName)
	}
	return cmp.Or(name, id)
}

func (n names) node(id uint32) string {
	if id == 0 {
		return ""
	}
	return n.of(schema.KeyNodes, strconv.FormatUint(uint64(id), 10))
}
