package failover

import (
	"slices"
	"time"
)

// This file holds the rule that says whether a group serves: its resources are online, and their
// owner has no objection. See "Serving" in DESIGN.md.

// ValueCheckPassed is the registry value of a resource that keeps the checksum of the health check
// that has last passed on some node.
const ValueCheckPassed = "HealthCheckPassed"

// Verdict is the owner's word on an online resource. The zero Verdict means that the owner cannot
// tell, as without a health check. The resource then counts as serving.
type Verdict struct {
	State VerdictState `json:"state,omitempty"`
	Why   string       `json:"why,omitempty"`   // why it does not serve
	Check uint32       `json:"check,omitempty"` // the checksum of the health check that says so, or 0
}

// VerdictState says whether an online resource serves its clients.
type VerdictState string

// The states.
const (
	VerdictPassing  VerdictState = "passing"
	VerdictStarting VerdictState = "starting" // it has yet to pass its check, and still has time
	VerdictFailing  VerdictState = "failing"  // it has stopped passing, and still has time
	VerdictOverdue  VerdictState = "overdue"  // its time is over, or its type says that it cannot serve
)

// Serves reports whether the resource counts as serving.
func (v Verdict) Serves() bool { return v.State == "" || v.State == VerdictPassing }

// Unserved says why a group does not serve, although the resource is online.
type Unserved struct {
	Resource string `json:"resource"` // a member, or the instance of a clone that the group needs
	Why      string `json:"why"`
	Overdue  bool   `json:"overdue,omitempty"`
	Stays    string `json:"stays,omitempty"` // why the cluster does nothing about an overdue check
}

// onVerdict records the owner's verdict on the present run of a resource.
func (s *State) onVerdict(e Event) {
	l, c := s.Live.Resources[e.Resource], s.Config.Resources[e.Resource]
	placed := l != nil && c != nil && l.At != nil
	if !placed || *l.At != (Place{e.Node, e.Incarnation}) || l.Run != e.Number {
		return
	}
	s.setVerdict(e.Resource, e.Verdict, e.Ago)
	if e.Verdict.State == VerdictPassing && c.CheckPassed != e.Verdict.Check {
		c.CheckPassed = e.Verdict.Check
		s.editResource(e.Resource)
		s.out = append(s.out, Action{
			Kind: ActionPersist, Resource: e.Resource, Name: ValueCheckPassed, Value: c.CheckPassed,
			Reason: s.reason("a health check that has passed on one node is trusted on all", ""),
		})
	}
}

func (s *State) setVerdict(r string, v Verdict, ago time.Duration) {
	was := s.Live.Resources[r].Verdict
	if v == was {
		return
	}
	l := s.editResource(r)
	l.Verdict = v
	if v.Serves() != was.Serves() {
		l.VerdictSince = max(s.Now-ago, 1)
	}
}

// PresentVerdict returns the verdict that counts now. Only an online resource that is checked has one.
func (l *ResourceLive) PresentVerdict() Verdict {
	if l.State == ResourceOnline && l.Maintenance == 0 {
		return l.Verdict
	}
	return Verdict{}
}

func (s *State) presentVerdict(r string) Verdict { return s.Live.Resources[r].PresentVerdict() }

// trusted reports whether the verdict on a resource comes from a check that has passed on some node.
func (s *State) trusted(r string) bool {
	check := s.Live.Resources[r].Verdict.Check
	return check != 0 && check == s.Config.Resources[r].CheckPassed
}

// expected reports whether an administrator expects a resource to be online.
func (s *State) expected(r string) bool {
	l := s.Live.Resources[r]
	return l != nil && (s.Config.Resources[r].Online || l.Wish == WishOnline)
}

// neededInstances returns the instances on a node of the clones that a group needs.
func (s *State) neededInstances(g string, n uint32) (list []string) {
	for _, name := range s.Config.Groups[g].NeedsClones {
		if r := s.instanceOn(name, n); r != "" {
			list = append(list, r)
		}
	}
	return list
}

// servingParts returns the resources that must serve for a group to serve. These are its expected
// members, and the instances that it needs on its owner. An instance that is not online is left
// out, because it stops the members.
func (s *State) servingParts(g string) []string {
	parts := slices.DeleteFunc(slices.Clone(s.members(g)), func(r string) bool { return !s.expected(r) })
	for _, r := range s.neededInstances(g, s.Live.Groups[g].Owner) {
		if len(parts) > 0 && s.Live.Resources[r].State == ResourceOnline {
			parts = append(parts, r)
		}
	}
	return parts
}

// findUnserved returns the worst verdict among the parts of a group, or nil if they all serve.
func (s *State) findUnserved(g string) (worst *Unserved) {
	for _, r := range s.servingParts(g) {
		v := s.presentVerdict(r)
		overdue := v.State == VerdictOverdue
		worse := worst == nil || overdue && !worst.Overdue
		if !v.Serves() && !s.spared(r) && worse {
			worst = &Unserved{Resource: r, Why: v.Describe(s.resourceName(r)), Overdue: overdue}
		}
	}
	return worst
}

// Describe says why the named resource does not serve.
func (v Verdict) Describe(resource string) string {
	if v.State == VerdictStarting {
		return "resource " + resource + " has not passed its health check yet"
	}
	return "resource " + resource + " cannot serve" + suffix(0, v.Why)
}

// setUnserved records why a group does not serve. u may be nil.
func (s *State) setUnserved(g string, u *Unserved) {
	was := s.Live.Groups[g].Unserved
	if (u == nil) == (was == nil) && (u == nil || *u == *was) {
		return
	}
	s.editGroup(g).Unserved = u
	if u.stays() && !was.stays() {
		s.note(g, "stays, although it does not serve", Reason{Rule: u.Stays, Cause: u.Why})
	}
}

// stays reports whether the cluster has given up helping the group. u may be nil.
func (u *Unserved) stays() bool { return u != nil && u.Stays != "" }

// overdue reports whether the group has had its time. u may be nil.
func (u *Unserved) overdue() bool { return u != nil && u.Overdue }
