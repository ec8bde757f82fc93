package admin

import (
	"cmp"
	"slices"

	"clusd/clusdb/registry"
	"clusd/internal/api/control"
	"clusd/internal/api/postgres"
	"clusd/opnums/win32"
)

// TestDatabaseRestore has one node restore the backups of a database into a scratch directory, or
// asks for the outcome. It waits some seconds at most. A dry run only chooses the node.
func (s *Session) TestDatabaseRestore(req postgres.RestoreTest) (answer postgres.RestoreTestAnswer, err error) {
	s.ask("%s", describeRestoreTest(&req))
	if err = s.requireAll(); err != nil {
		return answer, err
	}
	if _, err = req.Target(); err != nil {
		return answer, refusef(win32.ErrInvalidParameter, "%v", err)
	}
	b, err := s.storedScope(req.Name)
	if err != nil {
		return answer, err
	}
	if b.config.Repository.Location == "" {
		return answer, errNoRepository(req.Name)
	}
	h, err := b.restoreTester(req.Name, req.Node)
	if err != nil || s.InDryRun() {
		return postgres.RestoreTestAnswer{Node: h.Name}, err
	}
	answer = b.pursueRestoreTest(h, req)
	if answer.Fault != "" {
		return postgres.RestoreTestAnswer{}, refusef(win32.ErrInvalidState, "the test of a restore of database %q has failed on %s: %s",
			req.Name, h.Name, answer.Fault)
	}
	answer.Node = h.Name
	return answer, nil
}

func describeRestoreTest(req *postgres.RestoreTest) string {
	return "test a restore of database " + req.Name
}

// restoreTester returns the node with a name. Without a name, it prefers a standby.
func (b *backupScope) restoreTester(database, node string) (backupHost, error) {
	running := slices.DeleteFunc(slices.Clone(b.hosts), func(h backupHost) bool {
		return h.instance == "" || node != "" && !registry.SameName(h.Name, node)
	})
	if len(running) == 0 {
		return backupHost{}, refusef(win32.ErrInvalidState, "database %q does not run on %s, so no restore can be tested there",
			database, cmp.Or(node, "any node"))
	}
	db, err := b.FindClone(database)
	if err != nil {
		return backupHost{}, err
	}
	standby := slices.IndexFunc(running, func(h backupHost) bool {
		i := db.InstanceOn(h.Name)
		return i != nil && i.Database != nil && i.Database.State == postgres.Streaming
	})
	primary := slices.IndexFunc(running, func(h backupHost) bool { return h.primary })
	if standby >= 0 {
		return running[standby], nil
	}
	return running[max(primary, 0)], nil
}

// pursueRestoreTest asks for the state of a test. Before one begins, the primary archives all its
// commits.
func (b *backupScope) pursueRestoreTest(h backupHost, req postgres.RestoreTest) postgres.RestoreTestAnswer {
	req.Begin, req.Warning = false, ""
	if answer := b.askRestoreTest(h, req); !answer.Unknown {
		return answer
	}
	req.Warning = b.completeArchive(req.Name)
	req.Begin = true
	return b.askRestoreTest(h, req)
}

func (b *backupScope) askRestoreTest(h backupHost, req postgres.RestoreTest) (answer postgres.RestoreTestAnswer) {
	ctx, cancel := b.limitedContext(repositoryTimeout)
	defer cancel()
	if fault := b.askNode(ctx, h.ID, h.instance, postgres.Type, control.TestPostgreSQLRestore, req, &answer); fault != "" {
		return postgres.RestoreTestAnswer{Fault: fault}
	}
	return answer
}
