package manifest

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strings"

	"clusd/clusdb/regf"
	"clusd/internal/api/attribute"
	"clusd/internal/api/bulk"
	"clusd/internal/api/clones"
	"clusd/internal/api/names"
	"clusd/internal/api/topology"
	"clusd/opnums/client"
	"clusd/opnums/proplist"
)

// Saved is the configuration that a copy of a cluster's registry holds.
type Saved struct {
	configuration
	fileTypes map[string]bool   // by folded name: the types that are OCF agents or plugins
	networks  map[string]string // names by folded ID
	sealed    map[string][]byte // see AddSecrets
	notes     []note            // the parts of the registry that configuration lacks
}

// configuration describes a cluster, whether it is running or saved.
type configuration struct {
	nodes      []string
	properties []bulk.Property // of the cluster
	groups     []bulk.Group
	sets       []bulk.Set
	rules      []topology.Rule
	clones     []clones.Clone
	attributes []attribute.Node
}

// note is a remark about an object, or about the cluster if of is zero.
type note struct {
	of     bulk.Ref
	text   string
	subKey bool // it says that a sub-key of the object is left out
}

func (n note) String() string {
	if n.of.Class == "" {
		return "cluster: " + n.text
	}
	return fmt.Sprintf("%s %q: %s", n.of.Class, n.of.Name, n.text)
}

// Manifest returns what Export returned for the whole cluster when the registry was copied, except
// for fault domains. The registry has only persistent states, so a resource that ran without one is
// declared offline.
func (s *Saved) Manifest() *Manifest {
	m := manifestOf(slices.DeleteFunc(slices.Clone(s.groups), func(g bulk.Group) bool { return g.Core }), s.sets, len(s.nodes))
	m.declareClones(s.clones, true)
	m.declareNodes(s.attributes, s.clones)
	m.declareRules(s.rules)
	return m
}

// FromRegistry reads the objects of a cluster from its registry, in the layout of clusd or of
// Windows. The tree may be hostile. Its only error is a tree that is not a cluster's registry.
func FromRegistry(root *regf.Key) (*Saved, error) {
	if root.Find("Groups") == nil || root.Find("Resources") == nil {
		return nil, errors.New(`it is not the registry of a cluster: the keys Groups and Resources must be at its root, as in HKLM\Cluster`)
	}
	r := &registryReader{Saved: &Saved{fileTypes: map[string]bool{}, networks: map[string]string{}}}
	top := r.open(root, bulk.Ref{})
	r.readSurroundings(top)
	r.groupKeys = r.container(top.subKey("Groups"), bulk.ClassGroup, "Name")
	r.resourceKeys = r.container(top.subKey("Resources"), bulk.ClassResource, "Name")
	r.setKeys = r.container(top.subKey("GroupSets"), bulk.ClassSet, "Name")
	r.readWindowsDependencies(top.subKey("Dependencies"))
	for _, k := range r.groupKeys.keys {
		r.groups = append(r.groups, r.group(k))
	}
	for _, k := range r.resourceKeys.keys {
		if !k.placed {
			k.notef("left out, because it is in no group")
		}
	}
	for _, k := range r.setKeys.keys {
		r.sets = append(r.sets, bulk.Set{
			Name: k.Name, Groups: k.names("Groups", r.groupKeys), Providers: k.names("DependsOn", r.setKeys), Stored: k.properties(setScope, scope{}),
		})
	}
	slices.SortFunc(r.groups, func(a, b bulk.Group) int { return strings.Compare(fold(a.Name), fold(b.Name)) })
	slices.SortFunc(r.sets, func(a, b bulk.Set) int { return strings.Compare(fold(a.Name), fold(b.Name)) })
	r.readRules(top)
	r.readClones(top)
	r.readAttributes()
	r.properties = top.properties(clusterScope, scope{})
	return r.Saved, nil
}

type registryReader struct {
	*Saved
	nodeKeys, groupKeys, resourceKeys, setKeys container
}

// container holds the objects of one class.
type container struct {
	keys []*objectKey
	byID map[string]*objectKey // folded
}

// objectKey is the key of an object. Its methods mark the values and sub-keys that they read, so
// that properties can list all others as left out.
type objectKey struct {
	bulk.Ref
	saved       *Saved
	key         *regf.Key
	usedValues  []string
	usedSubKeys []*regf.Key

	index  int      // in its container
	placed bool     // of a resource: a group contains it
	needs  []string // of a resource: terms of a dependency expression, from the key Dependencies
}

func (r *registryReader) open(key *regf.Key, ref bulk.Ref) *objectKey {
	return &objectKey{Ref: ref, saved: r.Saved, key: key}
}

func (k *objectKey) notef(format string, args ...any) {
	k.saved.notes = append(k.saved.notes, note{of: k.Ref, text: fmt.Sprintf(format, args...)})
}

// subKey returns a sub-key, or an empty key if there is none.
func (k *objectKey) subKey(name string) *regf.Key {
	sub := cmp.Or(k.key.Find(name), &regf.Key{})
	k.usedSubKeys = append(k.usedSubKeys, sub)
	return sub
}

// take returns the data of a value, or nil if it is missing or has another type.
func (k *objectKey) take(name string, syntax proplist.Syntax) []byte {
	v, ok := k.key.Value(name)
	if !ok || (&client.Value{Type: v.Type}).Property().Syntax != syntax {
		return nil
	}
	k.usedValues = append(k.usedValues, v.Name)
	return v.Data
}

func (k *objectKey) text(name string) string {
	return textOf(bulk.Property{Syntax: proplist.SyntaxSZ, Data: k.take(name, proplist.SyntaxSZ)})
}

func (k *objectKey) list(name string) []string {
	return (&client.Property{Data: k.take(name, proplist.SyntaxMultiSZ)}).List()
}

func (k *objectKey) number(name string, absent uint32) uint32 {
	if data := k.take(name, proplist.SyntaxDWord); len(data) == 4 {
		return binary.LittleEndian.Uint32(data)
	}
	return absent
}

// resolve returns the objects with the given IDs, without repetitions. value names their source.
func (k *objectKey) resolve(value string, ids []string, in container) (found []*objectKey) {
	seen := map[*objectKey]bool{}
	for _, id := range ids {
		switch other := in.byID[fold(id)]; {
		case other == nil:
			k.notef("%q in %s is left out: no object has that ID", id, value)
		case !seen[other]:
			seen[other], found = true, append(found, other)
		}
	}
	return found
}

// names returns the names of the objects whose IDs a value lists.
func (k *objectKey) names(value string, in container) []string {
	return namesOf(k.resolve(value, k.list(value), in))
}

func namesOf(keys []*objectKey) (names []string) {
	for _, k := range keys {
		names = append(names, k.Name)
	}
	return names
}

// properties returns the stored properties, and adds a note for each value and sub-key that is left
// over. Call it last.
func (k *objectKey) properties(common, private scope) (list []bulk.Property) {
	add := func(v regf.Value, in scope, isPrivate bool) {
		if p, objection := asProperty(v, definitions()[in], isPrivate); objection != "" {
			k.notef("value %q is left out: %s", v.Name, objection)
		} else {
			list = append(list, p)
		}
	}
	for _, v := range k.key.Values {
		if !slices.Contains(k.usedValues, v.Name) {
			add(v, common, false)
		}
	}
	parameters := k.subKey("Parameters")
	for _, v := range parameters.Values {
		_, isCommon := definitions()[common][fold(v.Name)]
		_, isPrivate := definitions()[private][fold(v.Name)]
		if foreign := k.Class == bulk.ClassResource && definitions()[private] == nil; isCommon && !isPrivate && !foreign {
			k.notef("private value %q is left out: a common property has that name", v.Name)
			continue
		}
		add(v, private, true)
	}
	for _, sub := range parameters.SubKeys {
		k.noteKey(`Parameters\`, sub)
	}
	for _, sub := range k.key.SubKeys {
		if !slices.Contains(k.usedSubKeys, sub) {
			k.noteKey("", sub)
		}
	}
	return list
}

// noteKey notes that a key is left out, unless it is empty.
func (k *objectKey) noteKey(parent string, sub *regf.Key) {
	if len(sub.Values)+len(sub.SubKeys) > 0 {
		text := fmt.Sprintf("key %#q is left out (values: %d, sub-keys: %d)", parent+sub.Name, len(sub.Values), len(sub.SubKeys))
		k.saved.notes = append(k.saved.notes, note{of: k.Ref, text: text, subKey: true})
	}
}

// container lists the objects below a key. It skips those without a name of their own. An invalid
// name gets the substitute that a running cluster shows.
func (r *registryReader) container(parent *regf.Key, class bulk.Class, nameValue string) container {
	c, taken := container{byID: map[string]*objectKey{}}, map[string]bool{}
	for _, key := range parent.SubKeys {
		k := r.open(key, bulk.Ref{Class: class, Name: key.Name})
		switch name := names.Shown(k.take(nameValue, proplist.SyntaxSZ), key.Name); {
		case name == "":
			k.notef("left out, because it has no valid name")
		case taken[fold(name)]:
			k.notef("left out, because another %s has its name %q", class, name)
		default:
			k.Name, k.index, taken[fold(name)] = name, len(c.keys), true
			c.keys, c.byID[fold(key.Name)] = append(c.keys, k), k
		}
	}
	return c
}

// readSurroundings reads what groups and resources refer to. A manifest does not declare these
// objects, so their keys count as left out.
func (r *registryReader) readSurroundings(top *objectKey) {
	find := func(name string) *regf.Key { return cmp.Or(top.key.Find(name), &regf.Key{}) }
	nodes := &regf.Key{SubKeys: slices.Clone(find("Nodes").SubKeys)}
	slices.SortFunc(nodes.SubKeys, func(a, b *regf.Key) int { // by number
		return cmp.Or(cmp.Compare(len(a.Name), len(b.Name)), strings.Compare(a.Name, b.Name))
	})
	r.nodeKeys = r.container(nodes, "node", "NodeName")
	r.nodes = namesOf(r.nodeKeys.keys)
	for _, key := range find("Networks").SubKeys {
		r.networks[fold(key.Name)] = r.open(key, bulk.Ref{}).text("Name")
	}
	for _, key := range find("ResourceTypes").SubKeys {
		file := r.open(key, bulk.Ref{}).text("DllName")
		r.fileTypes[fold(key.Name)] = file != "" && !strings.HasSuffix(fold(file), ".dll")
	}
}

// readWindowsDependencies reads the key in which Windows keeps dependencies. Its layout is not
// documented. Each sub-key is taken as one set of alternative providers.
func (r *registryReader) readWindowsDependencies(parent *regf.Key) {
	for _, key := range parent.SubKeys {
		k := r.open(key, bulk.Ref{})
		dependent, providers := r.resourceKeys.byID[fold(k.text("Dependent"))], k.list("Provider List")
		if dependent == nil || len(providers) == 0 {
			k.notef("key %#q is left out: it is not recognized as a dependency of a resource", `Dependencies\`+key.Name)
			continue
		}
		if dependent.needs == nil {
			dependent.notef("check its dependencies: the layout of Windows' key Dependencies is not documented")
		}
		dependent.needs = append(dependent.needs, formatExpression([][]string{providers}))
	}
}

func (r *registryReader) group(k *objectKey) bulk.Group {
	const coreFlag, lastCoreType = 1, 2 // CLUS_FLAG_CORE; the types of Cluster Group and Available Storage
	g := bulk.Group{
		ID: k.key.Name, Name: k.Name, Type: k.number("GroupType", ordinaryGroupType),
		PreferredOwners: k.names("PreferredOwners", r.nodeKeys), Providers: k.names("DependsOn", r.groupKeys),
		NeedsClones: k.list("NeedsClones"), Follows: r.leaders(k),
	}
	g.Core = k.number("Flags", 0)&coreFlag != 0 || g.Type > 0 && g.Type <= lastCoreType
	if id := k.text("DependsOnGroupSet"); id != "" {
		g.ProviderSet = strings.Join(namesOf(k.resolve("DependsOnGroupSet", []string{id}, r.setKeys)), "")
	}
	wanted := k.number("PersistentState", 0) == 1
	for _, member := range k.resolve("Contains", k.list("Contains"), r.resourceKeys) {
		if member.placed {
			k.notef("resource %q is left out here: another group contains it too", member.Name)
			continue
		}
		member.placed = true
		g.Resources = append(g.Resources, r.resource(member, wanted))
	}
	g.Stored = k.properties(groupScope, scope{})
	return g
}

func (r *registryReader) resource(k *objectKey, groupWanted bool) bulk.Resource {
	const followsGroup = 0xffffffff
	out := bulk.Resource{ID: k.key.Name, Name: k.Name, Type: k.text("Type"), State: resourceOffline, PossibleOwners: r.nodes}
	state := k.number("PersistentState", followsGroup)
	out.Wanted = state == 1 || state == followsGroup && groupWanted
	if ids := k.list("PossibleOwners"); len(ids) > 0 {
		owners := k.resolve("PossibleOwners", ids, r.nodeKeys)
		slices.SortFunc(owners, func(a, b *objectKey) int { return a.index - b.index })
		out.PossibleOwners = namesOf(owners)
	}
	for _, id := range k.list("DependsOn") { // before Windows Server 2008
		k.needs = append(k.needs, "["+id+"]")
	}
	out.Dependencies = cmp.Or(k.text("DependencyExpression"), strings.Join(k.needs, " and "))
	for _, v := range k.subKey("RegSync").Values {
		out.Checkpoints = append(out.Checkpoints, textOf(bulk.Property{Syntax: proplist.SyntaxSZ, Data: v.Data}))
	}
	k.text("InstanceOfClone") // the key Clones lists the instances
	private := scope{}
	if out.Type != "" {
		private = typeScope(out.Type)
	}
	out.Concealed = k.secrets()
	out.Stored = k.properties(resourceScope, private)
	return out
}

// readConfiguration describes a running cluster.
func readConfiguration(c *client.Client) (*configuration, error) {
	return retryIfGone(func() (*configuration, error) { return readConfigurationOnce(c) })
}

func readConfigurationOnce(c *client.Client) (*configuration, error) {
	var r reads
	var names []string
	for _, g := range read(&r, c.GroupList) {
		names = append(names, g.Name)
	}
	now := &configuration{
		nodes:      read(&r, func() ([]string, error) { return c.Names(client.Nodes) }),
		groups:     read(&r, func() ([]bulk.Group, error) { return readGroups(c, names) }),
		sets:       read(&r, func() ([]bulk.Set, error) { return readSets(c) }),
		properties: read(&r, func() ([]bulk.Property, error) { return readClusterProperties(c) }),
		clones:     read(&r, func() ([]clones.Clone, error) { return readClones(c) }),
		attributes: read(&r, func() ([]attribute.Node, error) { return readAttributes(c) }),
	}
	if config := read(&r, func() (*topology.Config, error) { return readTopology(c) }); config != nil {
		now.rules = config.Rules
	}
	return now, r.err
}

// readClusterProperties returns the stored properties of a running cluster.
func readClusterProperties(c *client.Client) ([]bulk.Property, error) {
	var r reads
	valuesAt := func(path string) (values []regf.Value) {
		for _, v := range read(&r, func() ([]client.Value, error) { return c.ValuesOf(path) }) {
			values = append(values, regf.Value(v))
		}
		return values
	}
	root := &regf.Key{Values: valuesAt(""), SubKeys: []*regf.Key{{Name: "Parameters", Values: valuesAt("Parameters")}}}
	return (&objectKey{saved: &Saved{}, key: root}).properties(clusterScope, scope{}), r.err
}
