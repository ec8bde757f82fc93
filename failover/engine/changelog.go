package engine

import (
	"cmp"
	"maps"
	"slices"

	"github.com/rs/zerolog"

	"clusd/failover"
)

// changeLog writes a log line for each change of state or owner, each failure and each decision.
// It belongs to one planner, so the lines are in the log of the leader. It looks only at the
// records that a step has changed, and holds the lines back until their plan is committed.
type changeLog struct {
	groups    map[string]uint32 // state by group id
	resources map[string]loggedResource
	pending   []logLine
}

// loggedResource is what the log last showed of a resource.
type loggedResource struct {
	state            uint32
	sequence         uint64
	maintenance      uint32
	failure, blocked string
}

// logLine is a line that waits for its commit. fields holds pairs of key and value.
type logLine struct {
	level   zerolog.Level
	message string
	fields  []string
}

// The names of states in the log.
var (
	groupStateNames = map[uint32]string{
		failover.GroupOnline: "Online", failover.GroupOffline: "Offline", failover.GroupFailed: "Failed",
		failover.GroupPartialOnline: "PartialOnline", failover.GroupPending: "Pending",
	}
	resourceStateNames = map[uint32]string{
		failover.ResourceInitializing: "Initializing", failover.ResourceOnline: "Online", failover.ResourceOffline: "Offline",
		failover.ResourceFailed: "Failed", failover.ResourceOnlinePending: "OnlinePending", failover.ResourceOfflinePending: "OfflinePending",
	}
)

func loggedOf(l *failover.ResourceLive) loggedResource {
	return loggedResource{l.State, l.Sequence, l.Maintenance, l.Failure, l.Blocked}
}

// begin records the states that the planner has loaded. Only the first call has an effect.
func (c *changeLog) begin(s *failover.State) {
	if c.groups != nil {
		return
	}
	c.groups, c.resources = map[string]uint32{}, map[string]loggedResource{}
	for id, l := range s.Live.Groups {
		c.groups[id] = l.State
	}
	for id, l := range s.Live.Resources {
		c.resources[id] = loggedOf(l)
	}
}

// observe queues the lines for one step. Causes come before their effects: failures,
// decisions, and then the new states.
func (c *changeLog) observe(s *failover.State, e failover.Event, actions []failover.Action) {
	c.begin(s)
	resources := slices.Sorted(maps.Keys(s.Changed.Resources))
	for _, id := range resources {
		c.failure(s, e, id)
	}
	for i := range actions {
		c.action(&s.Config, &actions[i])
	}
	for _, id := range resources {
		c.resource(s, id)
	}
	for _, id := range slices.Sorted(maps.Keys(s.Changed.Groups)) {
		c.group(s, id)
	}
}

// flush writes the queued lines. Call it after their plan was committed.
func (c *changeLog) flush(log zerolog.Logger) {
	for _, l := range c.pending {
		line := log.WithLevel(l.level)
		for pair := range slices.Chunk(l.fields, 2) {
			if pair[1] != "" {
				line = line.Str(pair[0], pair[1])
			}
		}
		line.Msg(l.message)
	}
	c.pending = nil
}

func (c *changeLog) add(level zerolog.Level, message string, fields ...string) {
	c.pending = append(c.pending, logLine{level, message, fields})
}

// failure logs a new failure of a resource, and a new reason why it cannot be stopped.
func (c *changeLog) failure(s *failover.State, e failover.Event, id string) {
	was, l := c.resources[id], s.Live.Resources[id]
	if l == nil {
		return
	}
	failed := l.State == failover.ResourceFailed && (was.state != l.State || was.sequence != l.Sequence || was.failure != l.Failure)
	// A resource that is already stopped can fail and restart within one step.
	restarted := e.Resource == id && e.Text != "" && e.Text == l.Failure && l.Sequence > was.sequence+1
	if failed || restarted {
		c.add(zerolog.WarnLevel, "resource failed", append(resourceFields(s, id), "cause", cmp.Or(l.Failure, "unknown"))...)
	}
	if l.Blocked != "" && l.Blocked != was.blocked {
		c.add(zerolog.ErrorLevel, "resource cannot be stopped", append(resourceFields(s, id), "cause", l.Blocked)...)
	}
}

// resource logs a new state or maintenance mode of a resource. The state Failed is logged by failure.
func (c *changeLog) resource(s *failover.State, id string) {
	l := s.Live.Resources[id]
	if l == nil {
		delete(c.resources, id)
		return
	}
	was, known := c.resources[id]
	if !known {
		was.state = failover.ResourceOffline
	}
	c.resources[id] = loggedOf(l)
	if l.Maintenance != 0 && was.maintenance == 0 {
		c.add(zerolog.InfoLevel, "maintenance began", append(resourceFields(s, id), "scope", maintenanceScope(l.Maintenance))...)
	} else if l.Maintenance == 0 && was.maintenance != 0 {
		c.add(zerolog.InfoLevel, "maintenance ended", resourceFields(s, id)...)
	}
	if l.State == was.state || l.State == failover.ResourceFailed {
		return
	}
	fields := append(resourceFields(s, id), "state", resourceStateNames[l.State], "was", resourceStateNames[was.state])
	if l.Op != nil && l.Why != nil {
		fields = append(fields, "cause", l.Why.Reason.Cause)
	}
	c.add(zerolog.InfoLevel, "resource changed state", fields...)
}

// group logs a new state of a group.
func (c *changeLog) group(s *failover.State, id string) {
	l := s.Live.Groups[id]
	if l == nil {
		delete(c.groups, id)
		return
	}
	was, known := c.groups[id]
	if !known {
		was = failover.GroupOffline
	}
	c.groups[id] = l.State
	if l.State == was {
		return
	}
	level := zerolog.InfoLevel
	if l.State == failover.GroupFailed {
		level = zerolog.WarnLevel
	}
	c.add(level, "group changed state",
		"group", groupName(&s.Config, id), "owner", optionalNode(&s.Config, l.Owner), "state", groupStateNames[l.State], "was", groupStateNames[was])
}

// nodeLines holds the events of nodes that have a message of their own.
var nodeLines = map[failover.NodeEvent]logLine{ //nolint:exhaustive // the others are logged as decisions
	failover.NodeCameUp:       {level: zerolog.InfoLevel, message: "node came up"},
	failover.NodeStopped:      {level: zerolog.InfoLevel, message: "node left"},
	failover.NodeLost:         {level: zerolog.WarnLevel, message: "node lost"},
	failover.NodeWasPaused:    {level: zerolog.InfoLevel, message: "node paused"},
	failover.NodeWasResumed:   {level: zerolog.InfoLevel, message: "node resumed"},
	failover.NodeDrainStarted: {level: zerolog.InfoLevel, message: "drain started"},
	failover.NodeDrainFailed:  {level: zerolog.WarnLevel, message: "drain failed"},

	failover.NodeDrainCancelled: {level: zerolog.WarnLevel, message: "drain failed"},
}

// action logs the actions that the history records. The field "node" is taken by the node that
// writes the log, so a node as the subject is called "member".
func (c *changeLog) action(config *failover.Config, a *failover.Action) {
	add := func(level zerolog.Level, message string, fields ...string) {
		c.add(level, message, append(fields, "cause", a.Reason.Cause, "rule", a.Reason.Rule, "considered", a.Reason.Considered)...)
	}
	switch line, own := nodeLines[a.Event]; {
	case own:
		add(line.level, line.message, "member", a.Name)
	case a.Kind == failover.ActionMoved && a.Move.From == failover.NodeNone:
		add(zerolog.InfoLevel, "group placed", "group", groupName(config, a.Group), "to", nodeName(config, a.Move.To))
	case a.Kind == failover.ActionMoved:
		level := zerolog.InfoLevel
		if a.Move.Kind == failover.MoveFailover || a.Move.Kind == failover.MoveNodeLoss {
			level = zerolog.WarnLevel
		}
		add(level, "group moved", "group", groupName(config, a.Group),
			"from", nodeName(config, a.Move.From), "to", nodeName(config, a.Move.To), "kind", string(a.Move.Kind))
	case a.Kind == failover.ActionNote:
		add(zerolog.InfoLevel, "decision", "group", groupName(config, a.Group), "member", cmp.Or(a.Name, optionalNode(config, a.Node)), "what", a.Text)
	case a.Kind == failover.ActionFence:
		add(zerolog.ErrorLevel, "node asked to fence itself", "member", nodeName(config, a.Place.Node), "resource", resourceName(config, a.Resource))
	}
}

// resourceFields returns the fields that name a resource, its group and its node.
func resourceFields(s *failover.State, id string) []string {
	l, owner := s.Live.Resources[id], failover.NodeNone
	if l.At != nil {
		owner = l.At.Node
	} else if g := s.Live.Groups[l.Group]; g != nil {
		owner = g.Owner
	}
	return []string{"resource", resourceName(&s.Config, id), "group", groupName(&s.Config, l.Group), "owner", optionalNode(&s.Config, owner)}
}

// groupName returns the name of a group, or its id if it is deleted.
func groupName(c *failover.Config, id string) string {
	if g := c.Groups[id]; g != nil {
		return g.Name
	}
	return id
}

// resourceName returns the name of a resource, or its id if it is deleted.
func resourceName(c *failover.Config, id string) string {
	if r := c.Resources[id]; r != nil {
		return r.Name
	}
	return id
}

// optionalNode is like nodeName, but returns "" for failover.NodeNone.
func optionalNode(c *failover.Config, id uint32) string {
	if id == failover.NodeNone {
		return ""
	}
	return nodeName(c, id)
}
