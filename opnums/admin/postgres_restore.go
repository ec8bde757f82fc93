package admin

import (
	"cmp"
	"crypto/rand"
	"fmt"
	"slices"
	"strings"
	"time"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/internal/api/bulk"
	"clusd/internal/api/postgres"
	"clusd/opnums/win32"
)

// This file prepares a new database that is restored from backups.

// flushTimeout limits the wait until the original has archived its newest commits.
const flushTimeout = 15 * time.Second

// restoreProperties returns the properties that the field Restore of the request stands for.
func (d *newDatabase) restoreProperties(tx *registry.Tx) ([]bulk.Property, error) {
	r := d.req.Restore
	if r == nil {
		return nil, nil
	}
	source := r.Repository
	if r.From == "" && strings.TrimSpace(source.Location) == "" || r.From != "" && source != (postgres.Repository{}) {
		return nil, refusef(win32.ErrInvalidParameter, "a restore takes either the original database or a repository")
	}
	if r.From != "" {
		var err error
		if source, err = d.inherit(tx, r.From); err != nil {
			return nil, err
		}
	}
	texts := repositoryTexts(postgres.ForRestore, source)
	texts[postgres.PropRestoreTime] = r.Time
	return givenTexts(texts)
}

// inherit makes the nodes and the settings of the original the defaults of the new database. It
// returns the repository of the original.
func (d *newDatabase) inherit(tx *registry.Tx, original string) (source postgres.Repository, err error) {
	c, values, err := d.openDatabase(tx, original)
	if err != nil {
		return source, err
	}
	config, err := values.backupConfig()
	if err != nil || config.Repository.Location == "" {
		return source, cmp.Or(err, errNoRepository(c.Name))
	}
	nodes, err := schema.Nodes(tx)
	if err != nil {
		return source, err
	}
	nodes = slices.DeleteFunc(nodes, func(n schema.Node) bool { return !c.Wants(n.ID) })
	if len(d.req.Nodes) == 0 && len(c.Nodes) > 0 {
		for _, n := range nodes {
			d.req.Nodes = append(d.req.Nodes, n.Name)
		}
	}
	if d.heritage, err = d.heritageOf(values.savedProperties(), cmp.Or(len(d.req.Nodes), len(nodes))); err != nil {
		return source, err
	}
	template, err := cloneTemplate(tx, c.Name, c.Type)
	if err != nil {
		return source, err
	}
	authority, err := template.asOwner().Value(tx, postgres.PropTLSSecret)
	if err != nil {
		return source, err
	}
	own, err := givenTexts(map[string]string{
		postgres.PropTLSSecret: authority, postgres.PropUser: values.text(postgres.PropUser),
		postgres.PropBinDirectory: values.text(postgres.PropBinDirectory),
	})
	d.heritage.defaults = append(d.heritage.defaults, own...)
	return config.Repository, err
}

// prepareRepositories checks the repositories of a new clone, and completes the archive that it is
// restored from. The warning says why that archive may lack the newest commits.
func (e *databaseEdit) prepareRepositories(found []nodeSurvey, dryRun bool) (warning string, err error) {
	hasData := e.fromClusterBackup() || slices.ContainsFunc(found, func(s nodeSurvey) bool { return s.adopts || s.Managed })
	if err = e.proveRepository(!hasData); err != nil || hasData || e.values.text(postgres.PropRestoreRepository) == "" {
		return "", err
	}
	b, err := e.plannedScope()
	if err != nil {
		return "", err
	}
	if err = b.checkSource(); err != nil || dryRun || e.InDryRun() {
		return "", err
	}
	var original string
	err = e.View(func(tx *registry.Tx) error {
		others, failed := otherDatabases(tx, e.Change.Name)
		original = repositoryHolder(others, b.config.Source)
		return failed
	})
	if err != nil || original == "" {
		return "", err
	}
	return e.completeArchive(original), nil
}

// completeArchive is flushArchive with a warning as its result.
func (s *Session) completeArchive(name string) (warning string) {
	if fault := s.flushArchive(name); fault != "" {
		return fmt.Sprintf("the archive of database %q may lack its newest commits: %s", name, fault)
	}
	return ""
}

// checkSource refuses a restore unless every node finds a backup for its time.
func (b *backupScope) checkSource() error {
	ctx, cancel := b.limitedContext(repositoryTimeout)
	defer cancel()
	answers, err := b.callAll(ctx, b.hosts, postgres.BackupCall{Action: postgres.ListBackups, Repository: b.config.Source})
	if err != nil {
		return err
	}
	for i, a := range answers {
		if _, err = postgres.ChooseBackup(a.Backups, b.config.Target, time.Now()); err != nil {
			return refusef(win32.ErrInvalidParameter, "%s cannot restore from %s: %v", b.hosts[i].Name, b.config.Source.Location, err)
		}
	}
	return nil
}

// flushArchive has a database archive all its commits. It returns a clause if that fails.
func (s *Session) flushArchive(name string) string {
	b, err := s.storedScope(name)
	if err != nil {
		return err.Error()
	}
	ctx, cancel := s.limitedContext(flushTimeout)
	defer cancel()
	call := postgres.BackupCall{Action: postgres.FlushArchive, Token: rand.Text()}
	for {
		switch answer := b.callPrimary(ctx, call); { // a pending answer takes some seconds
		case ctx.Err() != nil:
			return fmt.Sprintf("it has not archived them within %v", flushTimeout)
		case !answer.Pending:
			return answer.Fault
		}
	}
}
