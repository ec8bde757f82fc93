package admin

import (
	"cmp"
	"context"
	"crypto/rand"
	"slices"
	"strings"
	"sync"
	"time"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/internal/api/clones"
	"clusd/internal/api/control"
	"clusd/internal/api/postgres"
	"clusd/internal/cluster/clonestore"
	"clusd/opnums/property"
	"clusd/opnums/win32"
)

// This file asks the nodes of a database about a repository of backups.

// repositoryTimeout limits all calls of one operation. A client waits 30 s for an answer.
const repositoryTimeout = postgres.BackupCallTime + 4*time.Second

// backupHost is a node of a database.
type backupHost struct {
	schema.Node
	instance string // the ID of its instance, if that is online
	primary  bool
	mayBeOld bool // its instance reports like one of an earlier release
	added    bool // it has no instance yet
	down     bool
}

// backupHosts describes some nodes of a database. c is nil if the clone does not exist yet.
func (s *Session) backupHosts(tx *registry.Tx, c *clonestore.Clone, nodes []schema.Node) (hosts []backupHost, err error) {
	db := &clones.Clone{}
	if c != nil {
		list, failed := s.describeClones(tx, c.Name)
		db, err = cmp.Or(clones.Find(list, c.Name), db), failed
	}
	for _, n := range nodes {
		state, failed := s.nodeState(tx, n)
		i := db.InstanceOn(n.Name)
		h := backupHost{Node: n, added: i == nil, down: state != NodeUp && state != NodePaused}
		if i != nil && i.Database != nil && !h.down {
			stored, _ := c.On(n.ID)
			h.instance, h.primary, h.mayBeOld = stored.Resource, i.Promoted, i.Database.Settings == ""
		}
		hosts, err = append(hosts, h), cmp.Or(err, failed)
	}
	return hosts, err
}

// backupScope has what the calls about the repositories of one database need.
type backupScope struct {
	*Session
	values databaseValues // with the keys
	config postgres.BackupConfig
	hosts  []backupHost
}

// storedScope reads the scope of an existing database.
func (s *Session) storedScope(name string) (*backupScope, error) {
	b := &backupScope{Session: s}
	return b, s.read(func(tx *registry.Tx) error {
		c, values, err := s.openDatabase(tx, name)
		if err != nil {
			return err
		}
		nodes, err := schema.Nodes(tx)
		return cmp.Or(err, b.fill(tx, c, values, slices.DeleteFunc(nodes, func(n schema.Node) bool { return !c.Wants(n.ID) })))
	})
}

// plannedScope returns the scope that a database will have after the change.
func (e *databaseEdit) plannedScope() (*backupScope, error) {
	b := &backupScope{Session: e.Session}
	return b, e.View(func(tx *registry.Tx) error {
		c, err := clonestore.Find(tx, e.Change.Name)
		values, unread := valuesWithKeys(tx, e.Change.Name, e.properties[property.Private])
		return cmp.Or(err, unread, b.fill(tx, c, values, e.hosts))
	})
}

func (b *backupScope) fill(tx *registry.Tx, c *clonestore.Clone, values databaseValues, nodes []schema.Node) (err error) {
	b.values = values
	if b.config, err = values.backupConfig(); err == nil {
		b.hosts, err = b.backupHosts(tx, c, nodes)
	}
	return err
}

// callOne asks one node. The Fault of the answer also says if there was none.
func (b *backupScope) callOne(ctx context.Context, h backupHost, call postgres.BackupCall) (answer postgres.BackupAnswer) {
	call.Node, call.BinDirectory = h.Name, b.values.text(postgres.PropBinDirectory)
	call.User = cmp.Or(b.values.text(postgres.PropUser), postgres.DefaultUser)
	code := uint32(control.CallPostgreSQLBackup)
	if h.instance == "" {
		code = control.CallPostgreSQLRepository
	}
	if fault := b.askNode(ctx, h.ID, h.instance, postgres.Type, code, call, &answer); fault != "" {
		return postgres.BackupAnswer{Fault: fault}
	}
	return answer
}

// callAll asks some nodes in parallel. The error names those that cannot use the repository.
func (b *backupScope) callAll(ctx context.Context, hosts []backupHost, call postgres.BackupCall) ([]postgres.BackupAnswer, error) {
	answers := make([]postgres.BackupAnswer, len(hosts))
	var wg sync.WaitGroup
	for i, h := range hosts {
		wg.Go(func() { answers[i] = b.callOne(ctx, h, call) })
	}
	wg.Wait()
	byFault := map[string][]string{}
	for i, a := range answers {
		byFault[a.Fault] = append(byFault[a.Fault], hosts[i].Name)
	}
	var faults []string
	for fault, nodes := range byFault {
		if fault != "" {
			faults = append(faults, strings.Join(nodes, ", ")+": "+fault)
		}
	}
	if slices.Sort(faults); faults != nil {
		return answers, refusef(win32.ErrInvalidState, "the repository %s cannot be used on %s", call.Repository.Location, strings.Join(faults, "; "))
	}
	return answers, nil
}

// callPrimary asks the instance of the primary about its own repository.
func (b *backupScope) callPrimary(ctx context.Context, call postgres.BackupCall) postgres.BackupAnswer {
	for _, h := range b.hosts {
		if h.primary {
			return b.callOne(ctx, h, call)
		}
	}
	return postgres.BackupAnswer{Fault: "it has no primary"}
}

// assignsRepository reports whether the change affects how the nodes reach the repository.
func (e *databaseEdit) assignsRepository() bool {
	return slices.ContainsFunc(append(repositoryProperties(postgres.ForBackup), postgres.PropUser), func(name string) bool {
		return assignmentOf(e.properties[property.Private], name) != nil
	})
}

// repositoryHolder returns the database that is backed up to a repository, or "".
func repositoryHolder(databases map[string]databaseValues, r postgres.Repository) string {
	for name, values := range databases {
		if own, err := postgres.ParseRepository(postgres.ForBackup, values.text); err == nil && own.Location != "" && own.Place() == r.Place() {
			return name
		}
	}
	return ""
}

// proveRepository refuses a change after which a node could not use the repository of the backups.
// With unused, it also refuses one that has backups.
func (e *databaseEdit) proveRepository(unused bool) error {
	if e.values.text(postgres.PropBackupRepository) == "" || e.fromClusterBackup() {
		return nil
	}
	b, err := e.plannedScope()
	if err != nil || b.config.Repository.Location == "" {
		return err
	}
	if !e.assignsRepository() && !slices.ContainsFunc(b.hosts, func(h backupHost) bool { return h.added }) {
		return nil
	}
	if b.config.Repository.Passphrase != "" && !e.db.AllKnow(registry.RoutineVersion) {
		return refusef(win32.ErrClusterUpgradeIncompatible, "a node with an earlier release of clusd would not encrypt the backups: upgrade all nodes first")
	}
	var up []backupHost
	for _, h := range b.hosts {
		if !h.down {
			up = append(up, h)
		} else if !e.Force && (h.added || e.assignsRepository()) {
			return refusef(win32.ErrInvalidState, "%s is down, and cannot prove that it can use the repository: start it, or force the change", h.Name)
		}
	}
	ctx, cancel := e.limitedContext(repositoryTimeout)
	defer cancel()
	if err = b.exchangeProofs(ctx, up); err != nil || !unused {
		return err
	}
	list, err := b.listFromAny(ctx, b.config.Repository)
	if len(list) > 0 {
		return refusef(win32.ErrInvalidState, "%s has the backups of another database: name an empty repository", b.config.Repository.Location)
	}
	return err
}

// exchangeProofs has every node write a file, see those of the others, and remove them. So it finds
// a directory that exists on all nodes, but is not shared.
func (b *backupScope) exchangeProofs(ctx context.Context, hosts []backupHost) error {
	call := postgres.BackupCall{Action: postgres.WriteProof, Repository: b.config.Repository, Token: rand.Text()}
	answers, err := b.callAll(ctx, hosts, call)
	var writers []backupHost
	for i, h := range hosts {
		if answers[i].Fault != "" {
			continue
		}
		writers, call.Nodes = append(writers, h), append(call.Nodes, h.Name)
		// A reload upgrades a node, but leaves its running instances in the earlier release.
		if err == nil && call.Repository.Passphrase != "" && !answers[i].Encrypts {
			err = refusef(win32.ErrClusterUpgradeIncompatible,
				"the instance on %s still runs an earlier release of clusd, and would not encrypt the backups: restart that instance", h.Name)
		}
	}
	if err == nil {
		call.Action = postgres.ReadProofs
		_, err = b.callAll(ctx, writers, call)
	}
	call.Action = postgres.RemoveProofs
	for one := range slices.Chunk(writers, 1) { // a removal fails if another node removes a file first
		_, kept := b.callAll(ctx, one, call)
		err = cmp.Or(err, kept)
	}
	return err
}

// listFromAny returns the backups as the first node that can read them sees them. This node is asked
// first, because a call to another is a write to the cluster database.
func (b *backupScope) listFromAny(ctx context.Context, r postgres.Repository) (list []postgres.Backup, err error) {
	hosts := slices.DeleteFunc(slices.Clone(b.hosts), func(h backupHost) bool { return h.down })
	own := max(0, slices.IndexFunc(hosts, func(h backupHost) bool { return registry.SameName(h.Name, b.nodeName) }))
	for _, h := range slices.Concat(hosts[own:], hosts[:own]) {
		answers, failed := b.callAll(ctx, []backupHost{h}, postgres.BackupCall{Action: postgres.ListBackups, Repository: r})
		if failed == nil {
			return answers[0].Backups, nil
		}
		err = cmp.Or(err, failed)
	}
	return nil, cmp.Or(err, refusef(win32.ErrInvalidState, "no node of the database is up to read its repository"))
}
