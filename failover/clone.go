package failover

import (
	"maps"
	"slices"
)

// A clone runs an instance of one resource on each node. Each instance is an ordinary resource in a
// group that never moves. This file has the state of clones and binds the instances to their nodes.
// role.go promotes instances, and notice.go tells them of each other.

// CloneConfig is a clone.
type CloneConfig struct {
	Name        string            `json:"name"`
	PromotedMax int               `json:"promotedMax"` // 0: not promotable
	Notify      bool              `json:"notify"`
	Instances   map[uint32]string `json:"instances"` // resource ids by node

	// These come from the agent. With ReplicasStopFirst, the primary is demoted after the replicas
	// have stopped. With RepairsPrimary, the start of a crashed primary runs it as one for a moment.
	ReplicasStopFirst bool `json:"replicasStopFirst,omitempty"`
	RepairsPrimary    bool `json:"repairsPrimary,omitempty"`
	// ComparesReplicas means that the agent promotes the running replica that has received the most.
	ComparesReplicas bool `json:"comparesReplicas,omitempty"`
	// ScoresLate means that the agent gives a replica a score only when there is no primary.
	ScoresLate bool `json:"scoresLate,omitempty"`

	PromoteByScore bool `json:"promoteByScore,omitempty"` // an instance that was away may be promoted
	// KeepsRecord means that the type knows which instance has the data; see decline.go. Such a clone
	// has PromoteByScore, and neither Notify nor a lineage.
	KeepsRecord bool `json:"keepsRecord,omitempty"`
	// Disk means that it is a replicated disk; see replicateddisk.go.
	Disk bool `json:"disk,omitempty"`

	ID      string  `json:"id,omitempty"` // differs for a clone that is created again under its name
	Lineage Lineage `json:"lineage,omitzero"`
	// NoLineage is set while an older node may lead, which would not keep the lineage up to date.
	NoLineage bool `json:"noLineage,omitempty"`
	// DetectionTime is how long the death of an instance may go unnoticed, in milliseconds.
	DetectionTime uint32 `json:"detectionTime,omitempty"`

	Check *CheckConfig `json:"check,omitempty"` // set for a connectivity check; never modified
}

// CloneLive is the volatile state of a clone. It outlasts the clone's configuration while a role may
// be running.
type CloneLive struct {
	Scores       map[uint32]int32 `json:"scores,omitempty"`       // promotion scores of nodes that are up
	ScoreVersion uint64           `json:"scoreVersion,omitempty"` // counts the changes of Scores
	// Objections says why the instances of a clone with a record have no score, by node.
	Objections map[uint32]string `json:"objections,omitempty"`
	// Prospects says what becomes of those instances, by node.
	Prospects map[uint32]Prospect `json:"prospects,omitempty"`
	// Answers has the last answer of each instance that prepares moves, by node; see prepare.go.
	Answers map[uint32]string `json:"answers,omitempty"`
	// SwitchedFrom is the node that the role of such a clone has left on purpose, until the next
	// promotion has ended.
	SwitchedFrom uint32 `json:"switchedFrom,omitempty"`

	Roles []string `json:"roles,omitempty"` // the roles that may be running, even if they were deleted
	Last  string   `json:"last,omitempty"`  // the role that started last
	// An instance has been promoted, and some instance has been online ever since.
	Led bool `json:"led,omitempty"`

	// Both are replaced, never modified.
	Succession *Succession `json:"succession,omitempty"`
	Named      *Naming     `json:"named,omitempty"`

	// The nodes that the instances were told are active and promoted, sorted.
	Active     []uint32    `json:"active,omitempty"`
	Promoted   []uint32    `json:"promoted,omitempty"`
	Transition *Transition `json:"transition,omitempty"`
	Progress   *Progress   `json:"progress,omitempty"`
	Repairing  string      `json:"repairing,omitempty"` // the instance that got Notice.Repair, until its start has ended
}

// CloneRun ties a running instance or role to its clone. It does not change with the configuration.
type CloneRun struct {
	Clone string `json:"clone"`

	// These describe a role.
	Instance     string `json:"instance,omitempty"`     // the instance that it promotes
	ScoreVersion uint64 `json:"scoreVersion,omitempty"` // CloneLive.ScoreVersion at its start
	DemoteFailed bool   `json:"demoteFailed,omitempty"` // Terminate failed, so the instance is stopped
	Withdrawn    bool   `json:"withdrawn,omitempty"`    // the instance has lost its score meanwhile
}

// CloneInstancesOnly in the Flags of a request for a clone leaves the groups of its roles alone.
const CloneInstancesOnly = 1

func (s *State) editClone(name string) *CloneLive {
	s.edits++
	if s.Changed.Clones == nil {
		s.Changed.Clones = map[string]bool{}
	}
	s.Changed.Clones[name] = true
	if s.Live.Clones == nil {
		s.Live.Clones = map[string]*CloneLive{}
	}
	if s.Live.Clones[name] == nil {
		s.Live.Clones[name] = &CloneLive{}
	}
	return s.Live.Clones[name]
}

// cloneLive returns the record of a clone for reading. A clone without one has an empty record.
func (s *State) cloneLive(name string) *CloneLive {
	if l := s.Live.Clones[name]; l != nil {
		return l
	}
	return &CloneLive{}
}

func (l *CloneLive) deepen() {
	l.Scores, l.Objections, l.Roles = maps.Clone(l.Scores), maps.Clone(l.Objections), slices.Clone(l.Roles)
	l.Prospects, l.Answers = maps.Clone(l.Prospects), maps.Clone(l.Answers)
	l.Transition, l.Progress = l.Transition.clone(), clonePointer(l.Progress)
}

// instanceOn returns the instance of a clone on a node, or "".
func (s *State) instanceOn(clone string, n uint32) string {
	if c := s.Config.Clones[clone]; c != nil {
		if r := s.Config.Resources[c.Instances[n]]; r != nil && r.Clone == clone && !r.Role {
			return c.Instances[n]
		}
	}
	return ""
}

// instances returns the instances of a clone in the order of their nodes.
func (s *State) instances(clone string) (list []string) {
	for _, n := range s.index.nodes {
		if r := s.instanceOn(clone, n); r != "" {
			list = append(list, r)
		}
	}
	return list
}

// homeOf returns the node of an instance, or NodeNone if its clone does not list it.
func (s *State) homeOf(r string) uint32 {
	for _, n := range s.index.nodes {
		if s.instanceOn(s.Config.Resources[r].Clone, n) == r {
			return n
		}
	}
	return NodeNone
}

// bound reports whether a group holds an instance, and so stays on the instance's node. home is
// NodeNone if the instance has no node.
func (s *State) bound(g string) (home uint32, ok bool) {
	if len(s.index.cloned) == 0 {
		return NodeNone, false
	}
	for _, r := range s.members(g) {
		if c := s.Config.Resources[r]; c.Clone != "" && !c.Role {
			return s.homeOf(r), true
		}
	}
	return NodeNone, false
}

func (s *State) isBound(g string) bool {
	_, ok := s.bound(g)
	return ok
}

// awayFromHome reports whether a group holds an instance of another node than n.
func (s *State) awayFromHome(g string, n uint32) bool {
	home, ok := s.bound(g)
	return ok && home != n
}

// planHome gives a group with an instance to the instance's node, even if that is down.
func (s *State) planHome(g string, home uint32) {
	l := s.Live.Groups[g]
	if l.Move != nil || l.Queued != nil || l.Failback != nil {
		l = s.editGroup(g)
		l.Move, l.Queued, l.Failback = nil, nil, nil
		s.reconsiderFailures(g)
	}
	if home != NodeNone && l.Owner != home && s.stopped(g) {
		s.transfer(g, home, &Move{Kind: MoveColdStart, Reason: s.reason("the group holds this node's instance of a clone", "")})
	}
	if !s.up(l.Owner) && l.Start != nil { // the node's return starts it
		s.editGroup(g).Start = nil
	}
	if l.Parked && (!s.up(l.Owner) || !s.misplaced(g)) {
		s.editGroup(g).Parked = false
	}
}

// concernClones extends the step to all groups of the clones that it concerns, and returns those
// clones, sorted.
func (s *State) concernClones() []string {
	if len(s.index.cloned)+len(s.Live.Clones) == 0 {
		return nil
	}
	s.asks = map[string]map[Operation][]string{}
	found := map[string]bool{}
	var addClone func(name string)
	addGroup := func(g string) {
		for _, r := range s.members(g) {
			addClone(s.Config.Resources[r].Clone)
			if run := s.Live.Resources[r].Clone; run != nil {
				addClone(run.Clone)
			}
		}
	}
	addClone = func(name string) {
		if name == "" || found[name] {
			return
		}
		found[name] = true
		for _, r := range slices.Concat(s.index.cloned[name], s.cloneLive(name).Roles) {
			if c := s.Config.Resources[r]; c != nil {
				s.concern(c.Group)
				addGroup(c.Group)
				if c.Role { // its instances decide whether a follower can expect it
					s.concernNeighbours(c.Group)
				}
			}
		}
	}
	s.eachConcerned(addGroup)
	for name := range s.Changed.Clones {
		addClone(name)
	}
	for name := range s.Live.Clones {
		if s.all || s.reviewedClones[name] {
			addClone(name)
		}
	}
	names := sortedKeys(found)
	for _, name := range names { // the event may have ended a run, and the plan may begin the next
		s.followReplicas(name)
		s.reviewNaming(name)
	}
	return names
}

// concern extends the step to a group.
func (s *State) concern(g string) {
	if s.partners == nil {
		s.partners = map[string]bool{}
	}
	s.partners[g] = true
}

// planClone updates the record of a clone after all its groups were planned.
func (s *State) planClone(name string) {
	s.followReplicas(name)
	s.persistLineage(name)
	if s.full() { // some of its groups may not have been planned
		return
	}
	l := s.cloneLive(name)
	if s.Config.Clones[name] == nil {
		if l.Transition != nil {
			s.editClone(name).Transition = nil
		}
		if s.Live.Clones[name] != nil && len(l.Roles) == 0 {
			s.editClone(name)
			delete(s.Live.Clones, name)
		}
		return
	}
	led := slices.ContainsFunc(l.Roles, s.online) || l.Led && slices.ContainsFunc(s.instances(name), s.online)
	if led != l.Led {
		s.editClone(name).Led = led
	}
	if l.SwitchedFrom != NodeNone && slices.ContainsFunc(l.Roles, s.online) {
		s.editClone(name).SwitchedFrom = NodeNone
	}
	s.planNotices(name)
}

// beginCloneRun records the start of an instance or a role.
func (s *State) beginCloneRun(r string, node uint32) {
	c := s.Config.Resources[r]
	if c.Clone == "" {
		return
	}
	l := s.editResource(r)
	l.Clone, l.Assigned = &CloneRun{Clone: c.Clone}, false
	if c.Role {
		clone := s.editClone(c.Clone)
		clone.Roles, clone.Last = append(clone.Roles, r), r
		l.Clone.Instance, l.Clone.ScoreVersion = s.instanceOn(c.Clone, node), clone.ScoreVersion
		s.recordPromotion(c.Clone, l.Clone.Instance)
		if s.named(r, node) {
			named := *clone.Named
			named.Ordered, clone.Named = true, &named
		}
	}
}

// endCloneRun records that an instance or a role is proved stopped.
func (s *State) endCloneRun(r string) {
	if run := s.Live.Resources[r].Clone; run != nil {
		s.editResource(r).Clone = nil
		clone := s.editClone(run.Clone)
		clone.Roles = slices.DeleteFunc(clone.Roles, func(role string) bool { return role == r })
		if run.Instance != "" {
			clone.SwitchedFrom = NodeNone
			s.recordEnd(run.Clone)
		}
	}
}

// dropRoleDependencies removes the dependencies of instances that lead to a role. A role stops before
// its instance, so the two could wait for each other forever.
func (c *Config) dropRoleDependencies() {
	known := map[string]bool{}
	var leadsToRole func(id string) bool
	leadsToRole = func(id string) bool {
		if _, seen := known[id]; !seen {
			r := c.Resources[id]
			known[id] = r.Role || slices.ContainsFunc(slices.Concat(r.Providers...), leadsToRole)
		}
		return known[id]
	}
	var cyclic []*ResourceConfig
	for id, r := range c.Resources {
		if r.Clone != "" && !r.Role && leadsToRole(id) {
			cyclic = append(cyclic, r)
		}
	}
	for _, r := range cyclic {
		r.Providers = nil
	}
}

// setCloneState brings all groups of a clone online, or takes them offline. Unlike a request for a
// group, it accepts groups that are pending, and confirms nothing about lost nodes.
func (s *State) setCloneState(r *Request) answer {
	if a, refused := refusal(
		check{s.Config.Clones[r.Object] == nil, plain(CodeGroupNotAvailable, "there is no such clone")},
		check{s.Live.Cluster.Shutdown != nil, shuttingDown},
	); refused {
		return a
	}
	groups := map[string]bool{}
	for _, member := range s.index.cloned[r.Object] {
		if c := s.Config.Resources[member]; !c.Role || r.Flags&CloneInstancesOnly == 0 {
			groups[c.Group] = true
		}
	}
	for _, g := range sortedKeys(groups) {
		if s.locked(g) {
			return s.refuseLocked(s.members(g)...)
		}
	}
	for _, g := range sortedKeys(groups) {
		if r.Kind == RequestOfflineClone {
			s.stopGroup(g, nil)
			continue
		}
		s.persistGroup(g, true)
		s.permit(s.members(g)...)
		s.resetFailovers(g, s.members(g)...)
		for _, m := range s.members(g) {
			s.persistResource(m, true)
			s.requestOnline(m, WishNone, nil)
		}
		l := s.editGroup(g)
		l.NoStart, l.Parked = false, s.up(l.Owner) && s.stopped(g) && s.misplaced(g)
		if l.Started == 0 && l.Start == nil {
			l.Start = &Start{Since: s.Now, Providers: true}
		}
	}
	return plain(CodeOK, "accepted")
}
