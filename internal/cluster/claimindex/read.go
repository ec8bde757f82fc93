package claimindex

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"maps"
	"net"
	"slices"
	"strconv"
	"strings"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/internal/api/claims"
	"clusd/internal/cluster/clonestore"
)

// This file reads claims from the registry. Clients can write anything there, so a malformed value
// counts as unset. An error means that the store has failed.

const (
	// valueRunsWith is stored when the properties of a running resource lose claims. It holds the
	// number of the run, a space, and the claims that last until the run ends. They are JSON, or
	// the key of one disk or guest if an earlier release wrote them.
	valueRunsWith = "RunsWith"
	// valueUnique lists the sets of unique parameters in the key of an agent's type. Commas
	// separate the names in a set.
	valueUnique = "UniqueParameters"
)

// content is the claims of a database. IDs are in lower case.
type content struct {
	stored  claims.Table      // the claims of the properties
	kept    claims.Table      // the claims in valueRunsWith
	keptRun map[string]uint64 // their run, by resource
	nodes   claims.Table
	groupOf map[string]string // by resource
	typeOf  map[string]string // by resource, if its type has claims

	devices      map[string][]string // see Index.Devices; nil until that is called
	checkpointed map[string]bool     // likewise for Index.WithCheckpoints
}

// reader reads values, and keeps the first error.
type reader struct {
	tx  *registry.Tx
	err error
}

func (r *reader) note(err error) {
	if r.err == nil && !errors.Is(err, registry.ErrNotFound) && !errors.Is(err, registry.ErrInvalidName) {
		r.err = err
	}
}

// key returns the key at a path, or 0.
func (r *reader) key(path ...string) registry.KeyID {
	key, err := r.tx.OpenKey(registry.Root, strings.Join(path, `\`))
	r.note(err)
	return key
}

// children returns the lower-case names of the keys below a top-level key.
func (r *reader) children(container string) (names []string) {
	if top := r.key(container); top != 0 {
		for k, err := range r.tx.SubKeys(top) {
			r.note(err)
			names = append(names, strings.ToLower(k.Name))
		}
	}
	return names
}

func (r *reader) text(key registry.KeyID, name string) string {
	if key == 0 {
		return ""
	}
	v, err := r.tx.Value(key, name)
	r.note(err)
	return Text(v.Type, v.Data)
}

func (r *reader) list(key registry.KeyID, name string) []string {
	return strings.FieldsFunc(r.text(key, name), func(c rune) bool { return c == '\n' })
}

// Text returns a registry value in the form of claims.Resource.Properties.
func Text(t registry.ValueType, data []byte) string {
	switch {
	case t == registry.TypeSZ, t == registry.TypeExpandSZ:
		return registry.DecodeSZ(data)
	case t == registry.TypeMultiSZ:
		return strings.Join(registry.DecodeMultiSZ(data), "\n")
	case t == registry.TypeDWord && len(data) == 4:
		return strconv.FormatUint(uint64(binary.LittleEndian.Uint32(data)), 10)
	}
	return ""
}

// parameters returns the private properties of a resource or type that affect claims.
func (r *reader) parameters(container, id, kind string) map[string]string {
	found := map[string]string{}
	if key := r.key(container, id, schema.KeyParameters); key != 0 {
		for v, err := range r.tx.Values(key) {
			if r.note(err); claims.Reads(kind, v.Name) {
				found[strings.ToLower(v.Name)] = Text(v.Type, v.Data)
			}
		}
	}
	return found
}

// claimsOf returns the claims of a resource with its own properties. Its type supplies defaults.
// key is 0 if the resource does not exist yet.
func (r *reader) claimsOf(key registry.KeyID, kind string, own map[string]string) []claims.Claim {
	resource := claims.Resource{Type: kind, Clone: r.text(key, clonestore.ValClone), Properties: r.parameters(schema.KeyResourceTypes, kind, kind)}
	maps.Copy(resource.Properties, own)
	for _, set := range r.list(r.key(schema.KeyResourceTypes, kind), valueUnique) {
		resource.Unique = append(resource.Unique, strings.Split(set, ","))
	}
	if strings.EqualFold(kind, claims.TypeFileShare) {
		for _, id := range strings.FieldsFunc(r.text(key, schema.ValDependencies), func(c rune) bool { return strings.ContainsRune("[]() ", c) }) {
			if resource.Server == "" && strings.EqualFold(r.text(r.key(schema.KeyResources, id), schema.ValType), "File Server") {
				resource.Server = id
			}
		}
	}
	return claims.Of(resource)
}

// holder returns a resource without its claims.
func (c *content) holder(r *reader, key registry.KeyID, id string) claims.Holder {
	return claims.Holder{
		ID: id, Name: r.text(key, schema.ValName), Group: c.groupOf[id],
		Clone: r.text(key, clonestore.ValClone), Owners: r.list(key, schema.ValPossibleOwners),
	}
}

func (c *content) readAll(tx *registry.Tx) error {
	*c = content{keptRun: map[string]uint64{}, groupOf: map[string]string{}, typeOf: map[string]string{}}
	r := &reader{tx: tx}
	groups, resources := r.children(schema.KeyGroups), r.children(schema.KeyResources)
	return errors.Join(r.err, c.read(tx, slices.Values(groups), slices.Values(resources), true))
}

// read reads some groups and resources again, and the nodes if asked to.
func (c *content) read(tx *registry.Tx, groups, resources iter.Seq[string], nodes bool) error {
	r := &reader{tx: tx}
	for group := range groups {
		for _, id := range r.list(r.key(schema.KeyGroups, group), schema.ValContains) {
			id = strings.ToLower(id)
			was, known := c.groupOf[id]
			if c.groupOf[id] = group; was != group && (known || c.stored.Get(id) != nil) {
				c.readResource(r, id)
			}
		}
	}
	for id := range resources {
		c.readResource(r, id)
	}
	if nodes {
		c.readNodes(r)
	}
	if r.err != nil {
		return fmt.Errorf("read the claims of resources: %w", r.err)
	}
	return nil
}

func (c *content) readResource(r *reader, id string) {
	c.stored.Remove(id)
	c.kept.Remove(id)
	delete(c.keptRun, id)
	delete(c.typeOf, id)
	c.readDevices(r, id)
	c.readCheckpointed(r, id)
	key := r.key(schema.KeyResources, id)
	if key == 0 {
		delete(c.groupOf, id)
	}
	kind := r.text(key, schema.ValType)
	if !claims.Applies(kind) {
		return
	}
	c.typeOf[id] = kind
	stored := c.holder(r, key, id)
	kept := stored
	stored.Claims = r.claimsOf(key, kind, r.parameters(schema.KeyResources, id, kind))
	c.stored.Put(&stored)
	if run, list := parseRunsWith(r.text(key, valueRunsWith)); len(list) > 0 {
		kept.Claims, c.keptRun[id] = list, run
		c.kept.Put(&kept)
	}
}

// parseRunsWith decodes valueRunsWith. It returns no claims if the value is malformed.
func parseRunsWith(value string) (run uint64, list []claims.Claim) {
	number, rest, _ := strings.Cut(value, " ")
	run, err := strconv.ParseUint(number, 10, 64)
	switch {
	case err != nil || rest == "":
		return 0, nil
	case !strings.HasPrefix(rest, "["):
		return run, []claims.Claim{{Key: rest, Text: rest, Reach: claims.Storage, InGroup: true}}
	case json.Unmarshal([]byte(rest), &list) != nil:
		return 0, nil
	}
	return run, list
}

func (c *content) readNodes(r *reader) {
	own, reported := map[string][]string{}, map[string][]string{} // by node
	members, err := r.tx.Members()
	if r.note(err); err != nil {
		return
	}
	for _, m := range members.List {
		node := strconv.FormatUint(uint64(m.GetNode()), 10)
		for _, endpoint := range m.GetAddresses() {
			if host, _, invalid := net.SplitHostPort(endpoint); invalid == nil {
				own[node] = append(own[node], host)
			}
		}
	}
	for _, id := range r.children(schema.KeyNetworkInterfaces) {
		key := r.key(schema.KeyNetworkInterfaces, id)
		node := r.text(key, schema.ValNode)
		reported[node] = slices.Concat(reported[node], r.list(key, schema.ValIPv4Addresses), r.list(key, schema.ValIPv6Addresses))
	}
	c.nodes = claims.Table{}
	for _, id := range r.children(schema.KeyNodes) {
		name := r.text(r.key(schema.KeyNodes, id), schema.ValNodeName)
		c.nodes.Put(&claims.Holder{ID: "node " + id, Name: name, IsNode: true, Claims: claims.OfNode(name, own[id], reported[id])})
	}
}

// SetUnique stores an agent's sets of unique parameters in the key of its type, so that all nodes
// apply the same rule. Unless replace is set, it keeps a stored value.
func SetUnique(tx *registry.Tx, key registry.KeyID, sets [][]string, replace bool) error {
	var want []string
	for _, set := range sets {
		want = append(want, strings.Join(set, ","))
	}
	r := &reader{tx: tx}
	if has := r.list(key, valueUnique); r.err != nil || slices.Equal(has, want) || len(has) > 0 && !replace {
		return r.err
	}
	return tx.SetStrings(key, valueUnique, want)
}
