package client

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode/utf16"

	"clusd/msrpc/ndr"
	"clusd/opnums/proplist"
	"clusd/opnums/wire"
)

// GroupList lists the groups with their states and owners in one call, by name.
func (c *Client) GroupList() ([]wire.GroupEnumEntry, error) {
	out, err := call[wire.CreateGroupEnumOut](c, opGroupEnum, &wire.CreateGroupEnumIn{Cluster: c.cluster})
	if err != nil {
		return nil, fmt.Errorf("list of groups: %w", err)
	}
	if out.List == nil {
		return nil, nil
	}
	slices.SortFunc(out.List.Entries, func(a, b wire.GroupEnumEntry) int { return byName(a.Name, b.Name) })
	return out.List.Entries, nil
}

// byName orders names as people look for them.
func byName(a, b string) int {
	return cmp.Or(cmp.Compare(strings.ToLower(a), strings.ToLower(b)), cmp.Compare(a, b))
}

// ResourceList lists the resources with the groups that they are in, and writable common properties of theirs, in one call, by name.
func (c *Client) ResourceList(properties ...string) ([]wire.ResourceEnumEntry, error) {
	in := &wire.CreateResourceEnumIn{Cluster: c.cluster}
	if len(properties) > 0 {
		for _, p := range properties {
			in.Properties = proplist.AppendText(in.Properties, p)
		}
		in.Properties = append(in.Properties, 0, 0)
		in.PropertiesSize = uint32(len(in.Properties))
	}
	out, err := call[wire.CreateResourceEnumOut](c, opResourceEnum, in)
	if err != nil {
		return nil, fmt.Errorf("list of resources: %w", err)
	}
	if out.List == nil {
		return nil, nil
	}
	slices.SortFunc(out.List.Entries, func(a, b wire.ResourceEnumEntry) int { return byName(a.Name, b.Name) })
	return out.List.Entries, nil
}

// Listed is the text of the one property that ResourceList was asked for, "" when a resource has none.
func Listed(r *wire.ResourceEnumEntry) (string, error) {
	props, err := decode(r.Properties)
	if err != nil || len(props) == 0 {
		return "", err
	}
	return props[0].Text(), nil
}

// ClusterName tells the cluster's name, and which node answers.
func (c *Client) ClusterName() (cluster, node string, err error) {
	out, err := call[wire.GetClusterNameOut](c, opClusterName, &wire.GetClusterNameIn{})
	if err != nil {
		return "", "", err
	}
	return out.ClusterName, out.NodeName, nil
}

// Version is the version that the cluster reports.
func (c *Client) Version() (*wire.GetClusterVersion2Out, error) {
	return call[wire.GetClusterVersion2Out](c, opVersion2, &wire.GetClusterVersion2In{})
}

// Text asks a control code whose answer is a string.
func (o *Object) Text(function uint32) (string, error) {
	b, err := o.Control(function, nil)
	return text(b), err
}

// GetResourceType is the function of CLUSCTL_RESOURCE_GET_RESOURCE_TYPE.
const GetResourceType = 0x2d

// CreateGroup makes a group, of a CLUSGROUP_TYPE if that is not 0.
func (c *Client) CreateGroup(name string, kind uint32) (err error) {
	if kind == 0 {
		_, err = call[createOut](c, Groups.create, &nameIn{name})
	} else {
		_, err = call[wire.CreateGroupExOut](c, 129, &wire.CreateGroupExIn{GroupName: name, GroupInfo: &wire.CreateGroupInfo{Version: 1, GroupType: kind}})
	}
	if err != nil {
		return fmt.Errorf("group %q: %w", name, err)
	}
	return nil
}

// CreateResource makes a resource of a type in a group.
func (c *Client) CreateResource(group, name, kind string) error {
	return c.With(Groups, group, func(g *Object) error {
		_, err := call[wire.CreateResourceOut](c, 9, &wire.CreateResourceIn{Group: wire.HGroup(g.h), ResourceName: name, ResourceType: kind})
		if err != nil {
			return fmt.Errorf("resource %q of type %q: %w", name, kind, err)
		}
		return nil
	})
}

// with makes a method that takes this object and another one.
func (o *Object) with(opnum uint16, other *Object) error {
	_, err := call[wire.Result](o.c, opnum, &struct{ A, B ndr.Handle }{o.h, other.h})
	return err
}

// AddDependency lets a resource depend on another one.
func (o *Object) AddDependency(on *Object) error {
	err := o.with(19, on)
	if err == invalidParameter { //nolint:errorlint // as with returns it
		return errors.New("both must be in one group (ERROR_INVALID_PARAMETER, 87): see clusctl resource regroup")
	}
	return err
}

// RemoveDependency ends that.
func (o *Object) RemoveDependency(on *Object) error { return o.with(20, on) }

// AddOwner lets a node be an owner of a resource; RemoveOwner ends that.
func (o *Object) AddOwner(node *Object) error { return o.with(23, node) }

// RemoveOwner takes a node out of the possible owners of a resource.
func (o *Object) RemoveOwner(node *Object) error {
	return inWords(o.with(24, node), invalidState, "it runs there (ERROR_INVALID_STATE, 5023): move its group to another node first with clusctl group move")
}

// Restart takes a resource offline, with what depends on it, and back to the state that is wanted of it.
func (o *Object) Restart() error {
	_, err := call[wire.Result](o.c, 146, &wire.RestartResourceIn{Resource: wire.HRes(o.h)})
	return err
}

// OnlineAtBest brings a group or a resource online. While nothing of the group runs, that is on the node that is best for it: a new group is where
// its client was connected, whatever its preferred owners are.
func (o *Object) OnlineAtBest() error {
	const bestForGroup, bestForResource = 4, 8
	if o.Class == Groups {
		_, err := call[wire.Result](o.c, 130, &wire.OnlineGroupExIn{Group: wire.HGroup(o.h), OnlineFlags: bestForGroup})
		return err
	}
	_, err := call[wire.Result](o.c, 135, &wire.OnlineResourceExIn{Resource: wire.HRes(o.h), OnlineFlags: bestForResource})
	return err
}

// Offline takes a group or a resource offline. A resource that has failed is not recovered any more, which its server reports as its failure.
func (o *Object) Offline() error {
	if o.Class == Groups {
		return o.Do(opOfflineGroup)
	}
	err := o.Do(18)
	if errors.Is(err, resourceFailed) {
		return nil
	}
	return err
}

// ChangeGroup puts a resource into another group.
func (o *Object) ChangeGroup(group *Object) error { return o.with(25, group) }

// Dependencies is what a resource depends on, as an expression of names. On the wire it is one of ids.
func (o *Object) Dependencies() (string, error) {
	out, err := call[wire.GetResourceDependencyExpressionOut](o.c, 110, &handleIn{o.h})
	if err != nil {
		return "", err
	}
	return o.c.translate(out.DependencyExpression, func(r *wire.ResourceEnumEntry) (from, to string) { return r.ID, r.Name })
}

// SetDependencies sets what a resource depends on: "[A] and ([B] or [C])", names or ids; "" for nothing.
func (o *Object) SetDependencies(expression string) error {
	expression, err := o.c.translate(expression, func(r *wire.ResourceEnumEntry) (from, to string) { return r.Name, r.ID })
	if err != nil {
		return err
	}
	_, err = call[wire.Result](o.c, 109, &wire.SetResourceDependencyExpressionIn{Resource: wire.HRes(o.h), DependencyExpression: expression})
	return inWords(err, resourceOnline, "it is starting, or it runs and what it is to depend on does not (ERROR_RESOURCE_ONLINE, 5019): bring that online first")
}

// translate replaces what stands in brackets. What is not known stays as it is: the server will say what it thinks of it.
func (c *Client) translate(expression string, pair func(r *wire.ResourceEnumEntry) (from, to string)) (string, error) {
	if !strings.Contains(expression, "[") {
		return expression, nil
	}
	list, err := c.ResourceList()
	if err != nil {
		return "", err
	}
	words := map[string]string{}
	for i := range list {
		from, to := pair(&list[i])
		words[strings.ToLower(from)] = to
	}
	var b strings.Builder
	for {
		before, name, after, found := cutName(expression, words)
		if !found {
			return b.String() + expression, nil
		}
		b.WriteString(before + "[" + name + "]")
		expression = after
	}
}

// Pause pauses a node; drain moves its groups away first.
func (o *Object) Pause(drain bool) error {
	in := &wire.PauseNodeExIn{Node: wire.HNode(o.h)}
	if drain {
		in.Drain = 1
	}
	_, err := call[wire.Result](o.c, 126, in)
	return err
}

// Resume lets a node work again. failback: 0 nothing moves back, 1 the groups that were drained do, 2 those that fit its policy.
func (o *Object) Resume(failback uint32) error {
	_, err := call[wire.Result](o.c, 128, &wire.ResumeNodeExIn{Node: wire.HNode(o.h), FailbackType: failback})
	return err
}

// Evict removes a node from the cluster. It is answered when its groups have left it, however long that takes.
func (o *Object) Evict() error {
	_, err := callWithin[wire.Result](o.c, 0, 71, &handleIn{o.h})
	return err
}

// RenameCluster gives the cluster another name.
func (c *Client) RenameCluster(name string) error {
	_, err := call[wire.Result](c, 2, &wire.SetClusterNameIn{NewClusterName: name})
	return err
}

// Members lists the resources of a group.
func (o *Object) Members() ([]string, error) { return o.enum(53, 1) }

// Owners lists the possible owners of a resource, or the preferred owners of a group.
func (o *Object) Owners() ([]string, error) {
	if o.Class == Groups {
		return o.enum(53, 2)
	}
	const nodes = 4
	return o.enum(22, nodes)
}

func (o *Object) enum(opnum uint16, kind uint32) ([]string, error) {
	out, err := call[wire.CreateEnumOut](o.c, opnum, &struct {
		Handle ndr.Handle
		Type   uint32
	}{o.h, kind})
	if err != nil {
		return nil, err
	}
	var names []string
	if out.Enum != nil {
		for _, e := range out.Enum.Entries {
			names = append(names, e.Name)
		}
	}
	return names, nil
}

// PreferredOwners lists the nodes that somebody has chosen for a group, the best one first. Some servers add the other nodes to Owners.
func (o *Object) PreferredOwners() ([]string, error) {
	owners, err := o.Owners()
	if err != nil || len(owners) == 0 {
		return nil, err
	}
	id, err := o.ID()
	if err != nil {
		return nil, err
	}
	values, err := o.c.valuesOf(o.Class.key + `\` + id)
	if err != nil {
		return nil, err
	}
	for _, v := range values {
		if strings.EqualFold(v.Name, "PreferredOwners") {
			return owners[:min(len(owners), len(texts(v.Data)))], nil
		}
	}
	return owners, nil
}

// SetPreferredOwners sets the nodes that a group prefers, the best one first; none: no preference.
func (o *Object) SetPreferredOwners(nodes []string) error {
	in := &wire.SetGroupNodeListIn{Group: wire.HGroup(o.h)}
	for _, name := range nodes {
		var id string
		err := o.c.With(Nodes, name, func(n *Object) (err error) {
			id, err = n.ID()
			return err
		})
		if err != nil {
			return err
		}
		in.NodeList = append(append(in.NodeList, utf16.Encode([]rune(id))...), 0)
	}
	in.NodeList = append(in.NodeList, 0)
	in.NodeListSize = uint32(len(in.NodeList))
	_, err := call[wire.Result](o.c, 54, in)
	return err
}

// Core tells whether an object belongs to the cluster itself, as "Cluster Group" does.
func (o *Object) Core() (bool, error) {
	const getFlags, coreFlag = 0x9, 1
	b, err := o.Control(getFlags, nil)
	return len(b) > 0 && b[0]&coreFlag != 0, err
}

// Stored are the properties that were given a value: what the object's key in the registry holds, not its defaults.
func (o *Object) Stored() ([]Property, error) {
	all, err := o.Properties()
	if err != nil {
		return nil, err
	}
	id, err := o.ID()
	if err != nil {
		return nil, err
	}
	path := o.Class.key + `\` + id
	stored := map[bool]map[string]bool{}
	for private, path := range map[bool]string{false: path, true: path + `\Parameters`} {
		stored[private] = map[string]bool{}
		values, err := o.c.valuesOf(path)
		if err != nil {
			return nil, err
		}
		for i := range values {
			stored[private][strings.ToLower(values[i].Name)] = true
		}
	}
	return slices.DeleteFunc(all, func(p Property) bool {
		return p.ReadOnly || !stored[p.Private][strings.ToLower(p.Name)]
	}), nil
}

// valuesOf lists the values of a key; one that is not there has none.
func (c *Client) valuesOf(path string) ([]Value, error) {
	k, err := c.OpenKey(path)
	if Gone(err) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	values, err := k.Values()
	if err == nil {
		err = k.Close()
	}
	return values, err
}

// Missed tells whether an offline group should be online: it has resources, and nobody took it offline.
func (o *Object) Missed() (bool, error) {
	list, err := o.list(getCommon)
	if err != nil || slices.ContainsFunc(list, func(p Property) bool { return p.Name == "PersistentState" && p.Text() == "0" }) {
		return false, err
	}
	members, err := o.Members()
	return len(members) > 0, err
}

// foreign is an error for what belongs to the cluster itself, which nobody deletes.
func (o *Object) foreign() error {
	own, err := o.Core()
	if own {
		return coreResource
	}
	return err
}

// DeleteWhole takes a group offline and deletes it with its resources, those first that others do not depend on.
func (c *Client) DeleteWhole(group *Object) error {
	members, err := group.Members()
	if err == nil {
		err = group.foreign()
	}
	for _, name := range members { // before anything is stopped
		if err == nil {
			err = c.With(Resources, name, (*Object).foreign)
		}
	}
	if err != nil {
		return err
	}
	if err := group.Offline(); err != nil && !errors.Is(err, Pending) {
		return err
	}
	for until := time.Now().Add(offlineTimeout); ; time.Sleep(offlineTimeout / 3000) {
		state, _, err := group.State()
		if err != nil {
			return err
		}
		if state == "Offline" {
			break
		}
		if time.Now().After(until) {
			return fmt.Errorf("it is still %s after %s, and nothing is deleted", state, offlineTimeout)
		}
	}
	for {
		members, err := group.Members()
		if err != nil {
			return err
		}
		if len(members) == 0 {
			return group.Delete()
		}
		deleted := false
		for _, name := range members {
			err = c.With(Resources, name, (*Object).Delete)
			if err != nil && !errors.Is(err, dependentExists) {
				return err
			}
			deleted = deleted || err == nil
		}
		if !deleted {
			return err
		}
	}
}

// offlineTimeout is how long DeleteWhole waits for resources to stop.
const offlineTimeout = 5 * time.Minute

// CancelMove stops a move of a group that is under way.
func (o *Object) CancelMove() error {
	_, err := call[wire.Result](o.c, 134, &wire.CancelClusterGroupOperationIn{Group: wire.HGroup(o.h)})
	return err
}
