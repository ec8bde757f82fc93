package failover

import (
	"maps"
	"slices"
	"strings"
	"time"
)

// NodeEvent names what happened to a node, in an ActionNote.
type NodeEvent string

// The events of nodes.
const (
	NodeJoined          NodeEvent = "joined" // it became a member
	NodeCameUp          NodeEvent = "up"
	NodeLost            NodeEvent = "lost"
	NodeStopping        NodeEvent = "stopping"
	NodeStopped         NodeEvent = "stopped" // in order
	NodeWasPaused       NodeEvent = "paused"
	NodeWasResumed      NodeEvent = "resumed"
	NodeDrainStarted    NodeEvent = "drain-started"
	NodeDrained         NodeEvent = "drained"
	NodeDrainFailed     NodeEvent = "drain-failed" // groups remain
	NodeDrainCancelled  NodeEvent = "drain-cancelled"
	NodeQuarantined     NodeEvent = "quarantined"
	NodeQuarantineEnded NodeEvent = "quarantine-ended"
	NodeEvicting        NodeEvent = "evicting"
	NodeEvicted         NodeEvent = "evicted"
)

// nodeEventTexts holds the texts of the events whose name, with spaces, is not their text.
var nodeEventTexts = map[NodeEvent]string{ //nolint:exhaustive // see above
	NodeCameUp: "came up", NodeDrained: "drain ended", NodeDrainFailed: "drain ended", NodeQuarantined: "quarantine", NodeEvicting: "eviction started",
}

// CauseRestarted is the Text of an EventNodeDown that became known through the node's return.
const CauseRestarted = "clusd or the machine restarted unexpectedly"

// noteNode adds an event of a node to the history. The current event is its cause.
func (s *State) noteNode(n uint32, event NodeEvent, rule string) {
	s.recordNode(n, event, s.reason(rule, ""))
}

func (s *State) recordNode(n uint32, event NodeEvent, why Reason) {
	text := or(nodeEventTexts[event], strings.ReplaceAll(string(event), "-", " "))
	s.out = append(s.out, Action{Kind: ActionNote, Node: n, Name: s.nodeName(n), Event: event, Who: s.who, Text: text, Reason: why})
}

// noteDown records when and why a node went down.
func (s *State) noteDown(e Event) {
	event, why := NodeLost, Reason{Cause: or(e.Text, s.cause), Rule: "the node is Down"}
	if e.Clean {
		event, why.Cause = NodeStopped, "clusd was shut down in order"
	}
	l := s.editNode(e.Node)
	l.DownSince, l.DownCause = max(s.Now, 1), why.Cause
	if s.Config.Nodes[e.Node] != nil { // otherwise its eviction is in the history
		s.recordNode(e.Node, event, why)
	}
}

// rebootTime is how long a large machine may take to boot.
const rebootTime = 10 * time.Minute

// MayReboot reports whether a node that is down may still return by itself. l may be nil.
func MayReboot(l *NodeLive, cluster ClusterLive, now time.Duration) bool {
	return now < rebootEnd(l, cluster)
}

func rebootEnd(l *NodeLive, cluster ClusterLive) time.Duration {
	if l == nil {
		return cluster.Started + rebootTime
	}
	return max(cluster.Started, l.DownSince) + rebootTime
}

// noteMembers records the nodes that the next configuration adds or removes. A planner that has
// just been loaded has no configuration to compare it with.
func (s *State) noteMembers(next *Config) {
	if len(s.Config.Nodes) == 0 || next == nil {
		return
	}
	note := func(event NodeEvent, verb, rule string, nodes, others map[uint32]*NodeConfig) {
		for _, n := range slices.Sorted(maps.Keys(nodes)) {
			if nodes[n] == nil || others[n] != nil {
				continue
			}
			a := Action{Kind: ActionNote, Node: n, Name: nodes[n].Name, Event: event, Text: string(event)}
			a.Reason = Reason{Cause: "node " + a.Name + " was " + verb, Rule: rule}
			if s.who != "" && s.who != a.Name { // a node joins under its own name, with a token
				a.Who = s.who
				a.Reason.Cause += " by " + s.who
			}
			s.out = append(s.out, a)
		}
	}
	note(NodeEvicted, "evicted", "it is no longer a member", s.Config.Nodes, next.Nodes)
	note(NodeJoined, "added", "it is a member", next.Nodes, s.Config.Nodes)
}
