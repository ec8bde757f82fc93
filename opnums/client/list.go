package client

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode/utf16"

	"clusd/internal/api/control"
	"clusd/internal/api/names"
	"clusd/internal/api/reason"
	"clusd/msrpc/ndr"
	"clusd/opnums/proplist"
	"clusd/opnums/win32"
	"clusd/opnums/wire"
)

// GroupList returns the groups with their states and owners, sorted by name. It makes one call.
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

// byName compares names alphabetically, ignoring case first.
func byName(a, b string) int {
	return cmp.Or(cmp.Compare(strings.ToLower(a), strings.ToLower(b)), cmp.Compare(a, b))
}

// ResourceList returns the resources with their groups and the named writable common properties,
// sorted by name. It makes one call.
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

// Listed returns the text of the first property that was passed to ResourceList, or "" if the
// resource does not have it.
func Listed(r *wire.ResourceEnumEntry) (string, error) {
	props, err := decode(r.Properties)
	if err != nil || len(props) == 0 {
		return "", err
	}
	return props[0].Text(), nil
}

// ClusterName returns the names of the cluster and of the connected node.
func (c *Client) ClusterName() (cluster, node string, err error) {
	out, err := call[wire.GetClusterNameOut](c, opClusterName, &wire.GetClusterNameIn{})
	if err != nil {
		return "", "", err
	}
	return out.ClusterName, out.NodeName, nil
}

// Version returns the version that the cluster reports.
func (c *Client) Version() (*wire.GetClusterVersion2Out, error) {
	return call[wire.GetClusterVersion2Out](c, opVersion2, &wire.GetClusterVersion2In{})
}

// Text sends a control code that returns a string.
func (o *Object) Text(function uint32) (string, error) {
	b, err := o.Control(function, nil)
	return text(b), err
}

// GetResourceType is the function of CLUSCTL_RESOURCE_GET_RESOURCE_TYPE.
const GetResourceType = 0x2d

// CreateGroup creates a group. A kind other than 0 is its CLUSGROUP_TYPE.
func (c *Client) CreateGroup(name string, kind uint32) (err error) {
	if err = Groups.CheckName(name); err != nil {
		return err
	}
	var out *createOut
	if kind == 0 {
		out, err = call[createOut](c, Groups.create, &nameIn{name})
	} else {
		out, err = call[createOut](c, 129, &wire.CreateGroupExIn{GroupName: name, GroupInfo: &wire.CreateGroupInfo{Version: 1, GroupType: kind}})
	}
	if err != nil {
		return reason.About(fmt.Sprintf("group %q", name), err)
	}
	c.release(Groups, out.Handle)
	return nil
}

// release closes the handle of a new object. The object exists whether or not that succeeds, and
// the server releases a leftover handle when the connection closes.
func (c *Client) release(class *Class, h ndr.Handle) {
	_, _ = call[closeOut](c, class.close, &handleIn{h})
}

// CreateResource creates a resource of type kind in a group.
func (c *Client) CreateResource(group, name, kind string) error {
	if err := Resources.CheckName(name); err != nil {
		return err
	}
	return c.With(Groups, group, func(g *Object) error {
		out, err := call[wire.CreateResourceOut](c, 9, &wire.CreateResourceIn{Group: wire.HGroup(g.h), ResourceName: name, ResourceType: kind})
		if err != nil {
			return fmt.Errorf("resource %q of type %q: %w", name, kind, c.ExplainType(kind, err))
		}
		c.release(Resources, ndr.Handle(out.Resource))
		return nil
	})
}

// with calls a method that takes this object and another one.
func (o *Object) with(opnum uint16, other *Object) error {
	_, err := call[wire.Result](o.c, opnum, &struct{ A, B ndr.Handle }{o.h, other.h})
	return err
}

// AddDependency makes the resource depend on another resource.
func (o *Object) AddDependency(on *Object) error {
	return reword(o.with(19, on), invalidParameter, "both must be in one group (ERROR_INVALID_PARAMETER, 87): see clusctl resource regroup")
}

// RemoveDependency removes the resource's dependency on another resource.
func (o *Object) RemoveDependency(on *Object) error { return o.with(20, on) }

// AddOwner adds a node to the resource's possible owners.
func (o *Object) AddOwner(node *Object) error { return o.with(23, node) }

// RemoveOwner removes a node from the resource's possible owners.
func (o *Object) RemoveOwner(node *Object) error {
	return reword(o.with(24, node), invalidState, "it runs there (ERROR_INVALID_STATE, 5023): move its group to another node first with clusctl group move")
}

// Restart takes the resource and its dependents offline, and then returns them to their persistent
// states.
func (o *Object) Restart() error {
	_, err := call[wire.Result](o.c, 146, &wire.RestartResourceIn{Resource: wire.HRes(o.h)})
	return err
}

// OnlineAtBest brings a group or a resource online. If the group is not running, it starts on the
// most suitable node. Otherwise a new group would start on the node that created it, regardless of
// its preferred owners.
func (o *Object) OnlineAtBest() error { return o.OnlineWith(OnlineOptions{BestNode: true}) }

// Offline takes a group or a resource offline. For a failed resource this stops recovery. The
// server then returns ERROR_RESOURCE_FAILED, which Offline treats as success.
func (o *Object) Offline() error {
	if o.Class == Groups {
		return o.Do(opOfflineGroup)
	}
	return exceptFailed(o.Do(18))
}

func exceptFailed(err error) error {
	if errors.Is(err, resourceFailed) {
		return nil
	}
	return err
}

// ChangeGroup moves the resource to another group.
func (o *Object) ChangeGroup(group *Object) error { return o.with(25, group) }

// Dependencies returns the resource's dependency expression, with resource names instead of the IDs
// that the server sends.
func (o *Object) Dependencies() (string, error) {
	out, err := call[wire.GetResourceDependencyExpressionOut](o.c, 110, &handleIn{o.h})
	if err != nil {
		return "", err
	}
	return o.c.translate(out.DependencyExpression, func(r *wire.ResourceEnumEntry) (from, to string) { return r.ID, r.Name })
}

// SetDependencies sets the resource's dependency expression, such as "[A] and ([B] or [C])". It
// accepts names and IDs. An empty expression removes all dependencies.
func (o *Object) SetDependencies(expression string) error {
	expression, err := o.c.translate(expression, func(r *wire.ResourceEnumEntry) (from, to string) { return r.Name, r.ID })
	if err != nil {
		return err
	}
	_, err = call[wire.Result](o.c, 109, &wire.SetResourceDependencyExpressionIn{Resource: wire.HRes(o.h), DependencyExpression: expression})
	return reword(err, resourceOnline, "the resource is starting, or it is online and a new provider is not (ERROR_RESOURCE_ONLINE, 5019): bring the provider online first")
}

// translate replaces the bracketed names in an expression. It leaves unknown names for the server
// to reject.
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
		words[names.Fold(from)] = to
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

// Pause pauses a node. With drain, the node's groups move to other nodes.
func (o *Object) Pause(drain bool) error {
	in := &wire.PauseNodeExIn{Node: wire.HNode(o.h)}
	if drain {
		in.Drain = 1
	}
	_, err := call[wire.Result](o.c, 126, in)
	return err
}

// DrainOrFail pauses and drains a node. A group that no other node can run stays, and the drain fails.
func (o *Object) DrainOrFail() error { return o.DrainTo(nil, true) }

// Resume resumes a paused node. failback selects the groups that move back: 0 none, 1 the drained
// groups, 2 the groups whose failback policy allows it.
func (o *Object) Resume(failback uint32) error {
	_, err := call[wire.Result](o.c, 128, &wire.ResumeNodeExIn{Node: wire.HNode(o.h), FailbackType: failback})
	return err
}

// Evict removes a node from the cluster. It waits without a timeout until the node's groups have
// left it.
func (o *Object) Evict() error {
	_, err := callWithin[wire.Result](o.c, 0, 71, &handleIn{o.h})
	return err
}

// ForceEvict is Evict for a node that may have the only current copy of a clone's data.
func (o *Object) ForceEvict() error {
	_, err := callWithin[wire.ControlResult](o.c, 0, Nodes.control, &controlIn{Handle: o.h, Code: control.ForceEvict})
	if errors.Is(err, win32.ErrInvalidFunction) { // such a server does not protect the copy
		return o.Evict()
	}
	return err
}

// RenameCluster renames the cluster.
func (c *Client) RenameCluster(name string) error {
	_, err := call[wire.Result](c, 2, &wire.SetClusterNameIn{NewClusterName: name})
	if invalid := Clusters.CheckName(name); invalid != nil && errors.Is(err, win32.ErrInvalidName) { // other servers allow more
		return invalid
	}
	return err
}

// Members lists the resources of a group.
func (o *Object) Members() ([]string, error) { return o.enum(53, 1) }

// Dependents lists the resources that depend directly on a resource.
func (o *Object) Dependents() ([]string, error) { return o.enum(22, 2) }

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

// PreferredOwners returns the group's configured preferred owners, in order of preference. Unlike
// Owners, it omits the other nodes that some servers append.
func (o *Object) PreferredOwners() ([]string, error) {
	owners, err := o.Owners()
	if err != nil || len(owners) == 0 {
		return nil, err
	}
	id, err := o.ID()
	if err != nil {
		return nil, err
	}
	values, err := o.c.ValuesOf(o.Class.key + `\` + id)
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

// SetPreferredOwners sets the group's preferred owners, in order of preference. An empty list
// removes the preference.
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

// Core reports whether the object is a core object of the cluster, such as "Cluster Group".
func (o *Object) Core() (bool, error) {
	const getFlags, coreFlag = 0x9, 1
	b, err := o.Control(getFlags, nil)
	return len(b) > 0 && b[0]&coreFlag != 0, err
}

// Stored returns the writable properties that have a value in the registry. It omits those that use
// their default.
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
		values, err := o.c.ValuesOf(path)
		if err != nil {
			return nil, err
		}
		for i := range values {
			stored[private][names.Fold(values[i].Name)] = true
		}
	}
	return slices.DeleteFunc(all, func(p Property) bool {
		return p.ReadOnly || !stored[p.Private][names.Fold(p.Name)]
	}), nil
}

// ValuesOf returns the stored values of a key, or none if the key does not exist.
func (c *Client) ValuesOf(path string) ([]Value, error) {
	k, err := c.OpenKey(path)
	if Gone(err) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	values, err := k.storedValues(path)
	if err == nil {
		err = k.Close()
	}
	return values, err
}

// Missed reports whether an offline group should be online: it has resources, and no administrator
// took it offline.
func (o *Object) Missed() (bool, error) {
	list, err := o.list(getCommon)
	if err != nil || slices.ContainsFunc(list, func(p Property) bool { return p.Name == "PersistentState" && p.Text() == "0" }) {
		return false, err
	}
	members, err := o.Members()
	return len(members) > 0, err
}

// DeleteWhole takes a group offline and deletes it with its resources. The server checks everything
// before it stops anything.
func (c *Client) DeleteWhole(group *Object) error {
	return group.WhenIdle(offlineTimeout, func() error {
		_, err := callWithin[wire.Result](c, offlineTimeout, Groups.remove, &wire.DeleteGroupIn{Group: wire.HGroup(group.h), Force: 1})
		return err
	})
}

// CancelMove cancels the group's queued move or its migration. It returns Pending while a migration
// is being aborted.
func (o *Object) CancelMove() error {
	_, err := call[wire.Result](o.c, 134, &wire.CancelClusterGroupOperationIn{Group: wire.HGroup(o.h)})
	return err
}
