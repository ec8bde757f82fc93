package admin

import (
	"cmp"
	"errors"
	"maps"
	"path"
	"slices"
	"strconv"
	"strings"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/internal/api/bulk"
	"clusd/internal/api/clones"
	"clusd/internal/api/postgres"
	"clusd/internal/api/restypes"
	"clusd/internal/cluster/claimindex"
	"clusd/internal/cluster/clonestore"
	"clusd/opnums/property"
	"clusd/opnums/proplist"
	"clusd/opnums/win32"
)

// This file has the rules for the clones of type PostgreSQL, whichever operation changes them.

// databaseRules implements workloadRules.
type databaseRules struct{}

func (databaseRules) edit(e *cloneEdit) workloadEdit { return &databaseEdit{plainEdit: plainEdit{e}} }

// databaseEdit implements workloadEdit. configure sets its fields.
type databaseEdit struct {
	plainEdit
	values    databaseValues
	footprint postgres.SurveyRequest
	hosts     []schema.Node
}

// needsSecret gives an existing or adopted database TLS only on request, because it may have
// certificates of its own.
func (e *databaseEdit) needsSecret(tx *registry.Tx, template registry.KeyID, name string) (bool, error) {
	if name != postgres.PropTLSSecret {
		return true, nil
	}
	values, err := databaseValuesOf(tx, template, nil)
	isNew := e.Verb == clones.Create && values.text(postgres.PropAdopt) == "" && !e.fromClusterBackup()
	return values.text(postgres.PropTLS) != "" || isNew && e.db.AllKnow(registry.DatabaseVersion), err
}

// footprintOf returns what a database needs of its nodes after some private properties are stored.
// key is that of a template or an instance, or 0.
func footprintOf(tx *registry.Tx, clone string, key registry.KeyID, list []property.Assignment) (postgres.SurveyRequest, error) {
	values, err := databaseValuesOf(tx, key, list)
	return values.footprint(clone), err
}

func (v databaseValues) footprint(clone string) postgres.SurveyRequest {
	return postgres.SurveyRequest{
		Clone: clone, Port: cmp.Or(v.number(postgres.PropPort), postgres.DefaultPort), User: cmp.Or(v.text(postgres.PropUser), postgres.DefaultUser),
		DataDirectory: path.Clean(cmp.Or(v.text(postgres.PropDataDirectory), postgres.DefaultDirectory(clone))),
		BinDirectory:  v.text(postgres.PropBinDirectory), Adopt: v.text(postgres.PropAdopt), WALDirectory: v.text(postgres.PropWALDirectory),
	}
}

// assignmentOf returns the last assignment to a property, or nil.
func assignmentOf(list []property.Assignment, name string) *property.Assignment {
	for i := range slices.Backward(list) {
		if registry.SameName(list[i].Name, name) {
			return &list[i]
		}
	}
	return nil
}

// fixedWhileRunning lists the properties that a running database cannot follow.
var fixedWhileRunning = []string{postgres.PropDataDirectory, postgres.PropAdopt, postgres.PropUser, postgres.PropPort, postgres.PropWALDirectory}

// checkDatabaseProperties refuses new private properties that would break an existing database. key
// is that of its template or of an instance. moves reports a change of fixedWhileRunning.
func (s *Session) checkDatabaseProperties(tx *registry.Tx, c *clonestore.Clone, key registry.KeyID, list []property.Assignment) (moves bool, err error) {
	if a := assignmentOf(list, postgres.PropReplicationPassword); a != nil && a.Data == nil {
		return false, refusef(win32.ErrInvalidParameter, "the standbys of database %q log on with %s: set another value instead of removing it", c.Name, a.Name)
	}
	was, errWas := footprintOf(tx, c.Name, key, nil)
	will, errWill := footprintOf(tx, c.Name, key, list)
	if was.BinDirectory != will.BinDirectory && strings.Contains(will.BinDirectory, ":/") && !s.db.AllKnow(registry.RoutineVersion) {
		return false, refusef(win32.ErrClusterUpgradeIncompatible,
			"a node with an earlier release of clusd takes only one directory in %s: upgrade all nodes first", postgres.PropBinDirectory)
	}
	at := slices.Index([]bool{
		was.DataDirectory != will.DataDirectory, was.Adopt != will.Adopt, was.User != will.User, was.Port != will.Port,
		was.WALDirectory != will.WALDirectory,
	}, true)
	if err = cmp.Or(errWas, errWill); err != nil || at < 0 {
		return false, err
	}
	running := c.Online
	for _, i := range c.Instances {
		err = s.mustBeCleanedUp(tx, &entry{id: i.Resource, name: c.Name})
		if errors.Is(err, win32.ErrResourceOnline) && (running || !errors.As(err, new(cleanupError))) {
			running = true
		} else if err != nil {
			return false, err
		}
	}
	if running {
		return false, refusef(win32.ErrResourceOnline, "%s cannot change while database %q may be running: take the clone offline first",
			fixedWhileRunning[at], c.Name)
	}
	return true, nil
}

// checkProperties applies checkDatabaseProperties to a single instance. It also refuses defaults
// of the type that would move all databases at once.
func (databaseRules) checkProperties(x *controlOp, p *property.Object, list []property.Assignment) error {
	if x.class == schema.ClassResourceType {
		for _, a := range list {
			if a.Data != nil && contains(slices.Concat(fixedWhileRunning, sharedProperties, restypes.Find(x.id).Secrets), a.Name) {
				return refusef(win32.ErrInvalidParameter, "%s belongs to one database, so the type has no default for it: set it on the clone", a.Name)
			}
		}
	}
	if x.class != schema.ClassResource {
		return nil
	}
	ofClone := x.key == 0 || x.id == bulk.CloneOwner(x.name)
	if err := x.checkNewerProperties(p, list, ofClone); err != nil || ofClone {
		return err
	}
	name, errName := x.tx.String(x.key, clonestore.ValClone)
	c, err := clonestore.Find(x.tx, name)
	if err = cmp.Or(errName, err); err == nil && c != nil {
		_, err = x.checkDatabaseProperties(x.tx, c, x.key, list)
	}
	return err
}

// configure checks the properties and the nodes that the database is to have.
func (e *databaseEdit) configure(tx *registry.Tx, c *clonestore.Clone, nodes []schema.Node) error {
	list, moves := e.properties[property.Private], true
	template, err := c.Template(tx)
	if err == nil && e.Verb != clones.Create {
		moves, err = e.checkDatabaseProperties(tx, c, template, list)
	}
	if err != nil {
		return err
	}
	if e.values, err = databaseValuesOf(tx, template, list); err != nil {
		return err
	}
	if e.Verb == clones.Create && e.fromClusterBackup() {
		if err = c.NoteData(tx); err != nil {
			return err
		}
		if err = c.EndCreation(tx); err != nil {
			return err
		}
	}
	e.footprint = e.values.footprint(c.Name)
	e.hosts = slices.DeleteFunc(slices.Clone(nodes), func(n schema.Node) bool { return !c.Wants(n.ID) })
	if err = cmp.Or(e.checkTLSSecret(), e.checkNeighbours(tx, moves)); err != nil || !moves && e.Change.Nodes == nil {
		return err
	}
	adopter, _, _ := postgres.ParseAdopt(e.footprint.Adopt) // the type has checked it
	if e.Verb == clones.Create && adopter != "" && !slices.ContainsFunc(e.hosts, func(n schema.Node) bool { return registry.SameName(n.Name, adopter) }) {
		return refusef(win32.ErrInvalidParameter, "the directory to adopt is on %q, which is not a node of the database: name one of its nodes", adopter)
	}
	// It is judged as a new holder, so that old claims are compared on added nodes too.
	change := claimindex.Change{Name: c.Name, Type: c.Type, Clone: c.Name, Owners: []string{}, Set: footprintClaims(e.footprint)}
	for _, n := range e.hosts {
		change.Owners = append(change.Owners, NodeNumber(n))
	}
	return e.takeClaims(tx, change)
}

// footprintClaims returns the properties from which the claims of a database follow.
func footprintClaims(f postgres.SurveyRequest) map[string]string {
	return map[string]string{
		postgres.PropPort:          strconv.FormatUint(uint64(f.Port), 10),
		postgres.PropDataDirectory: f.DataDirectory, postgres.PropAdopt: f.Adopt,
	}
}

// checkNeighbours refuses the repository of another database, and WAL below a data directory, which
// a copy replaces. moves says that the directories may have changed.
func (e *databaseEdit) checkNeighbours(tx *registry.Tx, moves bool) error {
	if !moves && !e.assignsRepository() {
		return nil
	}
	others, err := otherDatabases(tx, e.Change.Name)
	own, _ := postgres.ParseRepository(postgres.ForBackup, e.values.text) // the type has checked it
	if holder := repositoryHolder(others, own); holder != "" {
		return refusef(win32.ErrInvalidParameter, "%s is the repository of database %q: each database needs its own", own.Location, holder)
	}
	for _, name := range slices.Sorted(maps.Keys(others)) {
		other := others[name].footprint(name)
		if holdsWAL(other, e.footprint) || holdsWAL(e.footprint, other) {
			return refusef(win32.ErrInvalidParameter, "of the databases %q and %q, one would keep its WAL in the data directory of the other: "+
				"choose another directory", e.Change.Name, name)
		}
	}
	return err
}

// holdsWAL reports whether a data directory of one database contains the WAL directory of another.
func holdsWAL(one, other postgres.SurveyRequest) bool {
	_, adopted, _ := postgres.ParseAdopt(one.Adopt)
	return slices.ContainsFunc([]string{one.DataDirectory, adopted}, func(dir string) bool {
		return dir != "" && strings.HasPrefix(path.Clean(other.WALDirectory)+"/", dir+"/")
	})
}

// fromClusterBackup reports whether the change brings a clone back from a backup of the cluster.
func (e *databaseEdit) fromClusterBackup() bool {
	return slices.ContainsFunc(e.Change.Properties, func(p bulk.Property) bool { return p.Syntax == proplist.SyntaxSealed })
}
