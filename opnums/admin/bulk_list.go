package admin

import (
	"encoding/json"
	"slices"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/internal/api/bulk"
	"clusd/opnums/property"
	"clusd/opnums/win32"
)

// listingSoftLimitBytes is the size at which a listing takes no further group.
const listingSoftLimitBytes = 1 << 20

// listInBulk implements control.ListObjects.
func listInBulk(x *controlOp, req bulk.ListRequest) ([]byte, error) {
	if len(req.Groups) > bulk.MaxObjects {
		return nil, win32.ErrInvalidParameter
	}
	var out struct { // a bulk.Listing whose groups are encoded one by one, to measure them
		Groups []json.RawMessage `json:"groups,omitempty"`
		Sets   []bulk.Set        `json:"sets,omitempty"`

		Relations bool `json:"relations,omitempty"`
	}
	out.Relations = req.Relations && x.db.AllKnow(registry.SecretsVersion)
	l := &lister{Session: x.Session, tx: x.tx}
	for i, size := 0, 0; i < len(req.Groups) && size < listingSoftLimitBytes; i++ {
		g, err := x.lookup(x.tx, schema.ClassGroup, req.Groups[i])
		if err != nil {
			return nil, err
		}
		encoded, err := json.Marshal(l.group(g))
		if err != nil {
			return nil, err
		}
		out.Groups, size = append(out.Groups, encoded), size+len(encoded)
	}
	if req.Sets {
		out.Sets = l.sets()
	}
	if l.err != nil {
		return nil, l.err
	}
	return json.Marshal(out)
}

// lister describes objects for a listing. It keeps the first error, so that its methods need not
// return one.
type lister struct {
	*Session
	tx  *registry.Tx
	err error
}

// ok records err and reports whether it is nil.
func (l *lister) ok(err error) bool {
	if l.err == nil {
		l.err = err
	}
	return err == nil
}

// entries returns the objects with the given IDs. It omits those that do not exist.
func (l *lister) entries(class schema.Class, ids []string) (list []*entry) {
	if len(ids) == 0 {
		return nil
	}
	cat, err := l.catalog(l.tx, class)
	if !l.ok(err) {
		return nil
	}
	for _, id := range ids {
		if e, found := cat.id(id); found {
			list = append(list, e)
		}
	}
	return list
}

// names returns the names of the objects whose IDs the function of returns for e.
func (l *lister) names(class schema.Class, e *entry, of func(*registry.Tx, *entry) ([]string, error)) (names []string) {
	ids, err := of(l.tx, e)
	l.ok(err)
	for _, other := range l.entries(class, ids) {
		names = append(names, other.name)
	}
	return names
}

func (l *lister) group(g *entry) bulk.Group {
	out := bulk.Group{
		ID: g.id, Name: g.name, PreferredOwners: l.names(schema.ClassNode, g, preferredOwnerIDs),
		Providers: l.names(schema.ClassGroup, g, providers), NeedsClones: g.clones, Follows: l.leaderNames(g),
	}
	out.Stored, out.Concealed = l.stored(schema.ClassGroup, g)
	if set := l.names(schema.ClassGroupSet, g, providerSet); len(set) > 0 {
		out.ProviderSet = set[0]
	}
	live, err := l.liveGroup(l.tx, g)
	l.ok(err)
	host, err := l.hostOf(l.tx, g, live)
	l.ok(err)
	out.State, out.Status, out.Owner = live.State, uint64(live.Status), host.Name
	out.Type, err = l.tx.DWord(g.key, schema.ValGroupType, schema.GroupTypeUnknown)
	l.ok(err)
	out.Core, err = isCore(l.tx, g)
	l.ok(err)
	for _, r := range l.entries(schema.ClassResource, g.members) {
		out.Resources = append(out.Resources, l.resource(r))
	}
	return out
}

func preferredOwnerIDs(tx *registry.Tx, g *entry) ([]string, error) {
	return tx.Strings(g.key, schema.ValPreferredOwners)
}

func (l *lister) resource(r *entry) bulk.Resource {
	out := bulk.Resource{ID: r.id, Name: r.name, Type: r.kind}
	out.Stored, out.Concealed = l.stored(schema.ClassResource, r)
	var err error
	out.State, err = l.resourceState(l.tx, r)
	l.ok(err)
	out.Wanted = slices.ContainsFunc(out.Stored, func(p bulk.Property) bool {
		return !p.Private && p.Name == schema.ValPersistentState && property.Number(p.Data) == schema.PersistentOnline
	})
	out.Dependencies, err = l.tx.String(r.key, schema.ValDependencies)
	l.ok(err)
	owners, err := l.possibleOwners(l.tx, r)
	l.ok(err)
	for _, n := range owners {
		out.PossibleOwners = append(out.PossibleOwners, n.Name)
	}
	checkpoints, _, err := (&controlOp{tx: l.tx, entry: r}).numbered(schema.KeyRegSync)
	l.ok(err)
	for _, v := range checkpoints {
		out.Checkpoints = append(out.Checkpoints, registry.DecodeSZ(v.Data))
	}
	return out
}

func (l *lister) sets() (list []bulk.Set) {
	cat, err := l.catalog(l.tx, schema.ClassGroupSet)
	if !l.ok(err) {
		return nil
	}
	for set := range cat.entries() {
		stored, concealed := l.stored(schema.ClassGroupSet, set)
		list = append(list, bulk.Set{
			Name: set.name, Stored: stored, Concealed: concealed,
			Groups: l.names(schema.ClassGroup, set, memberIDs), Providers: l.names(schema.ClassGroupSet, set, providers),
		})
	}
	return list
}

func memberIDs(_ *registry.Tx, e *entry) ([]string, error) { return e.members, nil }

// stored returns the writable properties of an object that have a value in the registry, and names
// those whose values the caller does not get.
func (l *lister) stored(class schema.Class, e *entry) (list []bulk.Property, concealed []bulk.Concealed) {
	p, err := l.propertiesOf(l.tx, class, e)
	if l.ok(err) {
		list, concealed, err = l.storedOf(p, e)
		l.ok(err)
	}
	return list, concealed
}
