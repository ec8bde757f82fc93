package failover

import (
	"maps"
	"slices"
	"time"
)

// An agent cannot know that its node was away, so a score does not show that an instance has the
// data. This file records which instances may be promoted. DESIGN.md has the proof.

// Lineage lists the instances of a clone that may be promoted, also after a restart. They are
// resource ids, so the new instance of a node that has joined again inherits nothing. Its slice is
// replaced, never modified.
type Lineage struct {
	// Primary is the instance whose promotion was ordered last. If it is empty, nothing is known and
	// every instance may be promoted.
	Primary string   `json:"primary,omitempty"`
	Heirs   []string `json:"heirs,omitempty"` // the replicas that were online when it ended, or are now; sorted
}

// PrimaryUnknown as Lineage.Primary means that the clone has had a primary, but that no instance
// counts as the last one.
const PrimaryUnknown = "unknown"

// Succession is the volatile part of the record. It is replaced, never modified.
type Succession struct {
	Lineage
	Of       string             `json:"of,omitempty"`       // CloneConfig.ID
	Replicas map[string]Replica `json:"replicas,omitempty"` // by instance
}

// Replica describes one run of an instance beside a primary.
type Replica struct {
	Run uint64 `json:"run"`
	// Current means that the primary was alive after this run had come online.
	Current bool `json:"current,omitempty"`
	// Until then, the replica or the primary may have died without the planner knowing.
	Until time.Duration `json:"until,omitempty"`
}

// keepsLineage reports whether the planner records the lineage of a clone. Several primaries have
// to reconcile their data themselves.
func (c *CloneConfig) keepsLineage() bool {
	return c != nil && c.PromotedMax == 1 && !c.NoLineage && !c.KeepsRecord
}

// succession returns the record of a clone. The registry's copy counts only after a cold start and
// for a new clone, because a client may have written an old one back.
func (s *State) succession(name string) Succession {
	c := s.Config.Clones[name]
	if !c.keepsLineage() {
		return Succession{}
	}
	if x := s.cloneLive(name).Succession; x != nil && x.Of == c.ID {
		return *x
	}
	return Succession{Lineage: c.Lineage, Of: c.ID}
}

// editSuccession applies a change to a copy of the record, and stores that if it differs.
func (s *State) editSuccession(name string, change func(x *Succession)) {
	if !s.Config.Clones[name].keepsLineage() {
		return
	}
	old := s.succession(name)
	x := Succession{Lineage: Lineage{old.Primary, slices.Clone(old.Heirs)}, Of: old.Of, Replicas: map[string]Replica{}}
	maps.Copy(x.Replicas, old.Replicas)
	change(&x)
	stored := s.cloneLive(name).Succession
	if !x.equal(old.Lineage) || !maps.Equal(x.Replicas, old.Replicas) || x.Primary != "" && stored == nil || stored != nil && stored.Of != x.Of {
		s.editClone(name).Succession = &x
	}
}

func (l Lineage) equal(other Lineage) bool {
	return l.Primary == other.Primary && slices.Equal(l.Heirs, other.Heirs)
}

func (l *Lineage) addHeir(instance string) {
	if at, found := slices.BinarySearch(l.Heirs, instance); !found {
		l.Heirs = slices.Insert(l.Heirs, at, instance)
	}
}

func (l *Lineage) dropHeir(instance string) {
	l.Heirs = slices.DeleteFunc(l.Heirs, func(heir string) bool { return heir == instance })
}

// Allows reports whether an instance may be promoted while there is no primary.
func (x Succession) Allows(instance string) bool {
	return x.Primary == "" || x.Primary == instance || slices.Contains(x.Heirs, instance) || x.Replicas[instance].Current
}

// ruledOut reports whether the lineage would rule an instance out if the primary were lost now.
func (s *State) ruledOut(name, instance string) bool {
	return !s.succession(name).Allows(instance) && !s.Config.Clones[name].PromoteByScore
}

// behind reports whether the instance on a node may lack data of the last primary. A new replica
// may be the target of a switchover, because the demotion will show that the primary was alive.
func (s *State) behind(name string, n uint32) bool {
	instance := s.instanceOn(name, n)
	if !s.ruledOut(name, instance) {
		return false
	}
	_, beside := s.succession(name).Replicas[instance]
	return !beside || len(s.cloneLive(name).Roles) == 0
}

// lastPrimary returns the node whose promotion was ordered last, or NodeNone. It outlasts a cold start.
func (s *State) lastPrimary(name string) uint32 {
	if c := s.Config.Resources[s.succession(name).Primary]; c != nil && c.Clone == name {
		return s.homeOf(s.succession(name).Primary)
	}
	return NodeNone
}

// awaitedNodes returns the nodes whose instances may be promoted, the last primary first. ok is
// false if the lineage rules no instance out.
func (s *State) awaitedNodes(name string) (nodes []uint32, ok bool) {
	if s.succession(name).Primary == "" || s.Config.Clones[name].PromoteByScore {
		return nil, false
	}
	last := s.lastPrimary(name)
	if last != NodeNone {
		nodes = append(nodes, last)
	}
	for _, n := range s.index.nodes {
		if n != last && s.instanceOn(name, n) != "" && !s.behind(name, n) {
			nodes = append(nodes, n)
		}
	}
	return nodes, true
}

// doubtEnd returns the time by which the planner knows of every failure that has happened by now.
func (s *State) doubtEnd(name string) time.Duration {
	return s.Now + millis(s.Config.Clones[name].DetectionTime)
}

// recordPromotion records that the promotion of an instance is ordered. It may accept writes from
// now on, whatever result is reported. So only those that are online remain heirs.
func (s *State) recordPromotion(name, primary string) {
	s.editSuccession(name, func(x *Succession) {
		next := Succession{Lineage: Lineage{Primary: primary}, Of: x.Of, Replicas: map[string]Replica{}}
		if replica := x.Replicas[primary]; replica.Until != 0 { // it may have died before the last primary
			next.Primary, next.Replicas[primary] = PrimaryUnknown, replica
		}
		for _, r := range s.instances(name) {
			// Those that an administrator or a score has passed over may have other data.
			if r == primary || !s.online(r) || !x.Allows(r) || !x.Allows(primary) {
				continue
			}
			old, known := x.Replicas[r]
			next.Replicas[r] = Replica{Run: s.Live.Resources[r].Run, Current: true, Until: old.Until}
			if !known || slices.Contains(x.Heirs, r) {
				next.addHeir(r)
			}
		}
		*x = next
	})
}

// recordEnd records that a role is proved stopped. A replica whose loss is noticed soon afterwards
// may have died first.
func (s *State) recordEnd(name string) {
	s.editSuccession(name, func(x *Succession) {
		for r, replica := range x.Replicas {
			if replica.Until = s.doubtEnd(name); replica.Current {
				x.Replicas[r] = replica
			} else {
				delete(x.Replicas, r)
			}
		}
	})
}

// recordResult records what the result of an action shows about an instance or a role. Any result
// of a role shows that its node is alive. A successful Offline shows that its instance was alive.
func (s *State) recordResult(r string, orderlyStop bool) {
	run := s.Live.Resources[r].Clone
	if run == nil {
		return
	}
	s.editSuccession(run.Clone, func(x *Succession) {
		if _, promoted := x.Replicas[run.Instance]; promoted {
			x.confirm(run.Instance)
		}
		if orderlyStop && x.Replicas[r].Current { // its stop was ordered after the primary's end
			x.addHeir(r)
			delete(x.Replicas, r)
		}
		if orderlyStop && run.Instance == x.Primary {
			for other, replica := range x.Replicas {
				replica.Current = true
				x.Replicas[other] = replica
			}
		}
	})
}

// recordAnswer records that an instance has answered the notice before a promotion. So it has
// outlived the last primary.
func (s *State) recordAnswer(name, instance string) {
	s.editSuccession(name, func(x *Succession) {
		if replica := x.Replicas[instance]; replica.Current && len(s.cloneLive(name).Roles) == 0 {
			replica.Until = 0
			x.Replicas[instance] = replica
		}
	})
}

// confirm makes the instance whose promotion was ordered the last primary.
func (x *Succession) confirm(instance string) {
	x.Primary = instance
	delete(x.Replicas, instance)
}

// followReplicas brings the record of a clone up to date with its instances.
func (s *State) followReplicas(name string) {
	if !s.Config.Clones[name].keepsLineage() {
		return
	}
	role := ""
	if roles := s.cloneLive(name).Roles; len(roles) > 0 {
		role = roles[0]
	}
	if role != "" && s.succession(name).Primary == "" { // an earlier version has promoted it
		s.recordPromotion(name, s.Live.Resources[role].Clone.Instance)
	}
	s.editSuccession(name, func(x *Succession) {
		s.dropReplicas(name, x)
		alive := s.online(role) && s.online(x.Primary) && !s.Live.Nodes[s.nodeOf(role)].Suspect
		for _, r := range s.instances(name) {
			if _, known := x.Replicas[r]; !known && alive && r != x.Primary && s.online(r) {
				x.Replicas[r] = Replica{Run: s.Live.Resources[r].Run, Until: s.doubtEnd(name)}
			}
		}
		demoting := role != "" && s.doing(role, ActionOffline, *s.Live.Resources[role].At)
		for r, replica := range x.Replicas {
			switch {
			case !replica.Current && !alive && !demoting:
				delete(x.Replicas, r)
			case role != "" && r == s.Live.Resources[role].Clone.Instance && replica.Until <= s.Now:
				x.confirm(r)
			case replica.Until <= s.Now && (replica.Current || alive):
				x.Replicas[r] = Replica{Run: replica.Run, Current: true}
				x.addHeir(r)
			}
		}
	})
}

// dropReplicas removes the replicas whose run has ended. If the primary goes on, its agent may rely
// on another replica next, which may be dead already. So a cold start must not trust those for a while.
func (s *State) dropReplicas(name string, x *Succession) {
	writes := len(s.cloneLive(name).Roles) > 0 || s.roleMayRun(name)
	left := false
	for r, replica := range x.Replicas {
		l := s.Live.Resources[r]
		runs := s.Config.Resources[r] != nil && l != nil && l.At != nil && l.Run == replica.Run
		if runs && (s.online(r) || !writes && l.State != ResourceFailed && s.doing(r, ActionOffline, *l.At)) {
			continue
		}
		delete(x.Replicas, r)
		if left = true; writes || replica.Until != 0 {
			x.dropHeir(r)
		}
	}
	if left && writes {
		x.Heirs = nil
		for r, replica := range x.Replicas {
			replica.Until = s.doubtEnd(name)
			x.Replicas[r] = replica
		}
	}
}

// roleMayRun reports whether a role of a clone may run outside of the plan.
func (s *State) roleMayRun(name string) bool {
	return slices.ContainsFunc(s.index.cloned[name], func(r string) bool {
		l := s.Live.Resources[r]
		return s.Config.Resources[r].Role && (l.Writer != NodeNone || len(l.Strays) > 0)
	})
}

// persistLineage stores the lineage in the registry, in the same command as the step's actions.
func (s *State) persistLineage(name string) {
	if c, now := s.Config.Clones[name], s.succession(name).Lineage; c.keepsLineage() && !c.Lineage.equal(now) {
		c.Lineage = now
		s.out = append(s.out, Action{
			Kind: ActionPersist, Clone: name, Lineage: &now,
			Reason: s.reason("a cold start must know which instances may be promoted", ""),
		})
	}
}
