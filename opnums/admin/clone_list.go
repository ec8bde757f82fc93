package admin

import (
	"cmp"
	"errors"
	"maps"
	"slices"
	"strconv"
	"strings"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/failover"
	"clusd/failover/engine"
	"clusd/internal/api/bulk"
	"clusd/internal/api/clones"
	"clusd/internal/cluster/clonestore"
	"clusd/internal/workload/all"
	"clusd/resmon/types"
)

// Clones describes all clones, in the order of their names.
func (s *Session) Clones() (list []clones.Clone, err error) {
	err = s.read(func(tx *registry.Tx) (failed error) {
		list, failed = s.describeClones(tx)
		return failed
	})
	return list, err
}

// FindClone describes one clone.
func (s *Session) FindClone(name string) (found *clones.Clone, err error) {
	err = s.read(func(tx *registry.Tx) error {
		c, failed := findClone(tx, name)
		if failed != nil {
			return failed
		}
		list, failed := s.describeClones(tx, c.Name)
		found = clones.Find(list, c.Name)
		return failed
	})
	return found, err
}

// ClonePath returns the path of the registry key that holds the settings of a clone.
func ClonePath(tx *registry.Tx, name string) (string, error) {
	_, err := findClone(tx, name)
	return clonestore.KeyClones + `\` + name, err
}

// listClones implements control.ListClones.
func listClones(s *Session, tx *registry.Tx) ([]clones.Clone, error) { return s.describeClones(tx) }

// describeClones describes the named clones, or all if none is named.
func (s *Session) describeClones(tx *registry.Tx, names ...string) ([]clones.Clone, error) {
	list := []clones.Clone{}
	stored, err := clonestore.List(tx)
	if len(stored) == 0 {
		return list, err
	}
	l := &cloneLister{lister: lister{Session: s, tx: tx}, nodes: map[uint32]schema.Node{}, internal: internalAttributes(stored)}
	nodes, err := s.allNodes(tx)
	l.ok(err)
	for _, n := range nodes {
		l.nodes[n.ID] = n
	}
	roles, err := s.rolesByClone(tx)
	l.ok(err)
	for _, c := range stored {
		if len(names) == 0 || contains(names, c.Name) {
			list = append(list, l.clone(c, roles[registry.FoldName(c.Name)]))
		}
	}
	return list, l.err
}

// rolesByClone returns all primary roles, by the folded name of their clone.
func (s *Session) rolesByClone(tx *registry.Tx) (map[string][]*entry, error) {
	resources, err := s.catalog(tx, schema.ClassResource)
	if err != nil {
		return nil, err
	}
	roles := map[string][]*entry{}
	for r := range resources.entries() {
		if !registry.SameName(r.kind, clones.RoleType) {
			continue
		}
		p, _, err := engine.Provider(tx, r.id)
		if err != nil {
			return nil, err
		}
		name := registry.FoldName(p.Properties.Text(clones.RoleProperty))
		roles[name] = append(roles[name], r)
	}
	return roles, nil
}

// cloneLister describes clones.
type cloneLister struct {
	lister
	nodes    map[uint32]schema.Node
	internal map[string]bool // see internalAttributes
}

// internalAttributes returns the names of the attributes that instances write for clusd itself.
func internalAttributes(list []*clonestore.Clone) map[string]bool {
	names := map[string]bool{}
	for _, c := range list {
		if w := all.Find(c.Type); w != nil {
			names[w.ReportAttribute(c.Name)] = true
			names[types.ObjectionPrefix+strings.ToLower(c.Name)] = true
			names[types.PreparedPrefix+strings.ToLower(c.Name)] = true
		}
	}
	return names
}

// nodeName returns the name of a node, or its number if it was evicted.
func (l *cloneLister) nodeName(id uint32) string {
	return cmp.Or(l.nodes[id].Name, strconv.FormatUint(uint64(id), 10))
}

func (l *cloneLister) clone(c *clonestore.Clone, roles []*entry) clones.Clone {
	out := clones.Clone{
		Name: c.Name, Type: c.Type, Promotable: c.PromotedMax > 0, PromotedMax: c.PromotedMax, Notify: c.Notify, Wanted: c.Online,
		Nodes: []string{}, Promoted: []string{}, Instances: []clones.Instance{}, Roles: []clones.Member{}, NeedsClones: c.NeedsClones,
		NeedsAttributes: c.NeedsAttributes,
	}
	for _, id := range c.Nodes {
		out.Nodes = append(out.Nodes, l.nodeName(id))
	}
	if key, err := l.tx.OpenKey(c.Key, clonestore.KeyTemplate); !errors.Is(err, registry.ErrNotFound) && l.ok(err) {
		out.Stored, out.Concealed = l.stored(schema.ClassResource, &entry{key: key, id: bulk.CloneOwner(c.Name), kind: c.Type})
	}
	for _, r := range roles {
		role := l.cloneMember(r)
		if out.Roles = append(out.Roles, role); role.State == clones.Online {
			out.Promoted = append(out.Promoted, role.Node)
		}
	}
	slices.Sort(out.Promoted)
	slices.SortFunc(out.Roles, func(a, b clones.Member) int { return registry.CompareNames(a.Resource, b.Resource) })
	live, err := engine.ViewClone(l.tx, c.Name)
	l.ok(err)
	for _, i := range c.Instances {
		for _, r := range l.entries(schema.ClassResource, []string{i.Resource}) {
			instance := l.instance(c, l.nodes[i.Node], r)
			instance.Node = l.nodeName(i.Node)
			instance.Promoted = slices.Contains(out.Promoted, instance.Node)
			if score, has := live.Scores[i.Node]; has {
				instance.Score = &score
			}
			l.addReport(c, i, &instance)
			out.Instances = append(out.Instances, instance)
		}
	}
	addLineage(&out, c, live, l.nodes)
	if out.State = out.Summarize(); live.Transition != nil {
		out.State = clones.Pending
	}
	return out
}

func (l *cloneLister) instance(c *clonestore.Clone, n schema.Node, r *entry) clones.Instance {
	out := clones.Instance{Member: l.cloneMember(r)}
	excluded := l.excludedInstance(r)
	state, err := l.nodeState(l.tx, n)
	l.ok(err)
	able, err := l.canHost(l.tx, n, r)
	if errors.Is(err, MissingStatus(schema.ClassResourceType).Unknown) {
		err = nil
	}
	l.ok(err)
	out.Available = state == NodeUp && able && l.lackingClone(c, n.ID) == "" && !excluded
	switch {
	case out.State != clones.Offline || !out.Wanted || out.Available || excluded:
	case state == NodePaused:
		out.Reason = "its node is paused"
	case state != NodeUp:
		out.Reason = "its node is down"
	case able:
		out.Reason = "its node has no instance of clone " + l.lackingClone(c, n.ID)
	default:
		out.Reason = "its node does not have the type, or is not a possible owner"
	}
	reboot, shown, err := engine.NodeAttributes(l.tx, n.ID)
	if l.ok(err) {
		maps.Copy(shown, reboot)
		maps.DeleteFunc(shown, func(name, _ string) bool { return l.internal[name] || !strings.Contains(name, strings.ToLower(c.Name)) })
		out.Attributes = shown
	}
	return out
}

// addReport lets the workload of a clone complete the description of an instance.
func (l *cloneLister) addReport(c *clonestore.Clone, i clonestore.Instance, out *clones.Instance) {
	w := all.Find(c.Type)
	if w == nil {
		return
	}
	report := ""
	if out.State == clones.Online {
		attributes, _, err := engine.NodeAttributes(l.tx, i.Node)
		l.ok(err)
		report = attributes[w.ReportAttribute(c.Name)]
	}
	resource, _, err := engine.Provider(l.tx, i.Resource)
	l.ok(err)
	record, err := c.Record(l.tx)
	l.ok(err)
	w.Describe(report, record, resource.Properties, out)
}

var memberStates = map[uint32]string{
	failover.ResourceOnline: clones.Online, failover.ResourceFailed: clones.Failed,
	failover.ResourceOnlinePending: clones.OnlinePending, failover.ResourceOfflinePending: clones.OfflinePending,
}

func (l *cloneLister) cloneMember(r *entry) clones.Member {
	live, err := l.liveResource(l.tx, r)
	l.ok(err)
	wanted, err := l.tx.DWord(r.key, schema.ValPersistentState, 0)
	l.ok(err)
	m := clones.Member{Resource: r.name, State: cmp.Or(memberStates[live.State], clones.Offline), Wanted: wanted == schema.PersistentOnline, Reason: live.Waits}
	if live.State == failover.ResourceFailed {
		m.Reason, m.Retries = live.Failure, live.Bounce || live.RestartAt != 0 && !live.Retried
	}
	if v := live.PresentVerdict(); !v.Serves() {
		m.Unserved, m.Overdue = v.Describe(r.name), v.State == failover.VerdictOverdue
	}
	if g, held, err := l.holder(l.tx, schema.ClassGroup, r.id); l.ok(err) && held {
		owner, failed := l.owner(l.tx, g)
		l.ok(failed)
		m.Group, m.Node = g.name, owner.Name
		if group, unread := l.liveGroup(l.tx, g); l.ok(unread) && group.Unmet != nil {
			m.Reason = cmp.Or(m.Reason, group.Unmet.Reason)
		}
	}
	return m
}
