package admin

import (
	"cmp"
	"errors"
	"fmt"
	"net/netip"
	"slices"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/internal/api/bulk"
	"clusd/internal/api/clones"
	"clusd/internal/api/postgres"
	"clusd/internal/cluster/claimindex"
	"clusd/opnums/property"
	"clusd/opnums/proplist"
	"clusd/opnums/win32"
)

// CreatePostgreSQL creates a replicated database in one transaction: a clone of type PostgreSQL,
// its secrets, and a group with its primary role and an address. All of them are to be online. It
// first asks each node whether it can run the database, and does not wait for the start.
func (s *Session) CreatePostgreSQL(req postgres.CreateRequest) (*postgres.CreateResult, error) {
	s.ask("%s", describeDatabase(&req))
	if err := s.requireAll(); err != nil {
		return nil, err
	}
	var password, ownerPassword string
	if !req.DryRun {
		password, ownerPassword = req.GeneratePasswords()
	}
	d := &newDatabase{Session: s, req: &req}
	found, err := d.try()
	if err == nil && d.keepAdopted(found) {
		found, err = d.try()
	}
	if err != nil {
		return nil, err
	}
	inherits, err := d.inheritFromRepository(found)
	if inherits {
		found, err = d.try()
	}
	if err != nil {
		return nil, err
	}
	// All nodes must agree, because a cloud answers the others for an address that it gives to one.
	if len(found) > 0 && !slices.ContainsFunc(found, func(n nodeSurvey) bool { return n.AddressHolder == "" }) {
		return nil, refusef(win32.ErrInvalidParameter, "%s is in use by another machine (%s): choose a free address", d.address.Addr(), found[0].AddressHolder)
	}
	database, unlogged := d.clone.values.text(postgres.PropDatabase), d.clone.refuseUnlogged(found)
	result := &postgres.CreateResult{
		Name: req.Name, Address: d.address.Addr().String(), Port: d.clone.footprint.Port, Unconfirmed: d.judgeLeftovers(found),
		Unlogged: unlogged != nil, Database: database, Owner: cmp.Or(d.clone.values.text(postgres.PropOwner), database),
		NotRestored: d.heritage.missing,
	}
	if err = refuseUnfit(req.Name, found); err != nil || result.Unlogged && !req.EmptyUnlogged {
		return nil, cmp.Or(err, unlogged)
	}
	if result.Warning, err = d.clone.prepareRepositories(found, req.DryRun); err == nil && !req.DryRun {
		err = s.commit(d.store, false)
	}
	if err != nil {
		return nil, err
	}
	if !s.db.AllKnow(registry.DatabaseVersion) && d.clone.footprint.Adopt == "" {
		result.Warning = "the database has no TLS, because a node has an earlier release: set TLS=offered after the upgrade"
	}
	result.SetPassword(password)
	result.SetOwnerPassword(ownerPassword)
	return result, nil
}

// try makes the checks of the cluster, and then asks the nodes. It stores nothing.
func (d *newDatabase) try() ([]nodeSurvey, error) {
	if err := d.View(d.plan); err != nil {
		return nil, err
	}
	if err := d.commit(d.store, true); err != nil {
		return nil, err
	}
	d.clone.footprint.Address = d.address.Addr()
	return d.clone.survey()
}

// describeDatabase leaves out the password and the properties.
func describeDatabase(r *postgres.CreateRequest) string {
	details := []string{"address " + r.Address}
	if r.Adopt != "" {
		details = append(details, "adopt "+r.Adopt)
	}
	if r.Restore != nil {
		details = append(details, "restore "+cmp.Or(r.Restore.From, "from a repository"))
	}
	if r.DryRun {
		details = append(details, "dry run")
	}
	return withDetails("create database "+r.Name, details)
}

func hasProperty(list []bulk.Property, names ...string) bool {
	return slices.ContainsFunc(list, func(p bulk.Property) bool { return contains(names, p.Name) })
}

// newDatabase is the state of one CreatePostgreSQL.
type newDatabase struct {
	*Session
	req     *postgres.CreateRequest
	address netip.Prefix
	clone   *databaseEdit
	primary *creation // the group of the primary role
	// defaults are the properties that it takes from an adopted directory, unless the request has them.
	defaults []bulk.Property
	heritage heritage // likewise from the original of a restore
}

// plan turns the request into a clone and a group, and validates both.
func (d *newDatabase) plan(tx *registry.Tx) error {
	placed, subnet, err := placeAddress(tx, d.req.Address)
	if err != nil {
		return err
	}
	d.address = placed
	change := &clones.Change{Verb: clones.Create, Name: d.req.Name, Type: postgres.Type, InstancesOnly: true}
	if change.Properties, err = d.cloneProperties(tx, subnet); err != nil {
		return err
	}
	if len(d.req.Nodes) > 0 {
		change.Nodes = &d.req.Nodes
	}
	role, address := clones.RoleName(d.req.Name), postgres.AddressName(d.req.Name)
	e := &cloneEdit{Session: d.Session, Change: change, online: true, reserved: []string{role, address}}
	d.clone = &databaseEdit{plainEdit: plainEdit{e}}
	e.workload = d.clone
	if err = d.clone.validate(tx); err != nil {
		return err
	}
	if _, missing := d.clone.find(tx); missing == nil {
		return refusef(win32.ErrObjectAlreadyExists, "clone %q already exists", d.req.Name)
	}
	d.primary = &creation{Session: d.Session}
	for _, o := range []*bulk.Object{
		{Ref: bulk.Ref{Class: bulk.ClassGroup, Name: role}},
		{
			Ref: bulk.Ref{Class: bulk.ClassResource, Name: role}, Group: role, Type: clones.RoleType,
			Properties: []bulk.Property{textProperty(clones.RoleProperty, d.req.Name)},
		},
		addressResource(address, role, d.address, [][]string{{role}}),
	} {
		d.primary.objects = append(d.primary.objects, &newObject{Object: o, id: schema.NewID()})
	}
	return d.primary.validate(tx)
}

func privateProperty(name string, syntax proplist.Syntax, data []byte) bulk.Property {
	return bulk.Property{Name: name, Private: true, Syntax: syntax, Data: data}
}

func textProperty(name, text string) bulk.Property {
	return privateProperty(name, proplist.SyntaxSZ, registry.EncodeSZ(text))
}

// cloneProperties returns the properties of the clone. subnet is the default of Allow if the
// address has no network of its own.
func (d *newDatabase) cloneProperties(tx *registry.Tx, subnet netip.Prefix) ([]bulk.Property, error) {
	list, err := d.givenProperties(tx)
	if err != nil {
		return nil, err
	}
	for _, p := range slices.Concat(d.defaults, d.heritage.defaults) {
		if !hasProperty(list, p.Name) {
			list = append(list, p)
		}
	}
	if hasProperty(list, postgres.PropAllow, postgres.PropAdopt) { // Allow would override the rules of an adopted database
		return list, nil
	}
	if !d.address.IsSingleIP() {
		subnet = d.address.Masked()
	}
	if subnet.IsSingleIP() {
		return nil, refusef(win32.ErrInvalidParameter,
			"the nodes do not know the size of their subnet: add its prefix length, as in %s/24, or name the networks to allow", subnet.Addr())
	}
	return append(list, listProperty(postgres.PropAllow, []string{subnet.String()})), nil
}

// givenProperties returns the properties of the request, and those that its fields stand for.
func (d *newDatabase) givenProperties(tx *registry.Tx) ([]bulk.Property, error) {
	r := d.req
	restore, refused := d.restoreProperties(tx)
	fields, err := givenTexts(map[string]string{
		postgres.PropAdopt: r.Adopt, postgres.PropDurability: r.Durability, postgres.PropPassword: r.Password,
		postgres.PropDatabase: r.Database, postgres.PropOwner: r.Owner, postgres.PropOwnerPassword: r.OwnerPassword,
		postgres.PropTLS: r.TLS, postgres.PropWALDirectory: r.WALDirectory,
	})
	if fields = append(fields, restore...); len(r.Allow) > 0 {
		fields = append(fields, listProperty(postgres.PropAllow, r.Allow))
	}
	if r.Port != 0 {
		fields = append(fields, privateProperty(postgres.PropPort, proplist.SyntaxDWord, registry.EncodeDWord(r.Port)))
	}
	for _, p := range fields {
		if r.Has(p.Name) {
			return nil, refusef(win32.ErrInvalidParameter, "%s is given twice: leave the property out", p.Name)
		}
	}
	return slices.Concat(r.Properties, fields), cmp.Or(refused, err)
}

func (d *newDatabase) store(tx *registry.Tx) error { return d.clone.createWith(tx, d.primary) }

// keepAdopted takes as defaults the networks that an earlier clone admitted to the adopted directory,
// and the place of its WAL. It reports whether there are any.
func (d *newDatabase) keepAdopted(list []nodeSurvey) bool {
	before := len(d.defaults)
	for _, s := range list {
		if s.adopts && len(s.Allow) > 0 {
			d.defaults = append(d.defaults, listProperty(postgres.PropAllow, s.Allow))
		}
		if s.adopts && s.WALDirectory != "" {
			d.defaults = append(d.defaults, textProperty(postgres.PropWALDirectory, s.WALDirectory))
		}
	}
	return len(d.defaults) > before
}

// judgeLeftovers handles the directories that have belonged to a clone before. If the one to adopt
// has, it returns its node. Otherwise each of them is a fault, because the new database would wait.
func (d *newDatabase) judgeLeftovers(list []nodeSurvey) (unconfirmed string) {
	if at := slices.IndexFunc(list, func(s nodeSurvey) bool { return s.adopts && s.Managed }); at >= 0 {
		return list[at].node
	}
	for i := range list {
		if list[i].Managed {
			list[i].Faults = append(list[i].Faults, fmt.Sprintf("%s holds an earlier database: adopt it, or move it away", d.clone.footprint.DataDirectory))
		}
	}
	return ""
}

// commit runs an update. In a dry run, it discards the writes.
func (s *Session) commit(fn func(tx *registry.Tx) error, dryRun bool) error {
	err := s.Update(func(tx *registry.Tx) error {
		if failed := fn(tx); failed != nil || !dryRun {
			return failed
		}
		return errDryRun
	})
	if errors.Is(err, errDryRun) {
		return nil
	}
	return err
}

// addClaims gives a planned database its port and its directory, which have defaults.
func (databaseRules) addClaims(tx *registry.Tx, change *claimindex.Change, list []property.Assignment) error {
	f, err := footprintOf(tx, change.Clone, 0, list)
	change.Set = footprintClaims(f)
	return err
}
