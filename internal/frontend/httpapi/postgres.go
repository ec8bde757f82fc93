package httpapi

import (
	"cmp"
	"crypto/rand"
	"fmt"

	"clusd/internal/api/clones"
	"clusd/internal/api/health"
	"clusd/internal/api/postgres"
	"clusd/opnums/admin"
)

func databaseRoutes() []route {
	return append([]route{
		creates("POST /postgresql", "createPostgreSQL", createPostgreSQL).rehearsable(),
		cloneItem.changes("POST /postgresql/{id}/restart", "restartPostgreSQL", restartPostgreSQL).waiting(),
		cloneItem.changes("PATCH /postgresql/{id}/settings", "changeDatabaseSettings", changeDatabaseSettings).withBody().waiting(),
		cloneItem.changes("POST /postgresql/{id}/readers", "addDatabaseReaders", addDatabaseReaders).withBody(),
		reads("GET /postgresql/{id}/certificate", "getDatabaseCertificate", getDatabaseCertificate),
		reads("GET /postgresql/{id}/history", "getDatabaseHistory", getDatabaseHistory),
		reads("GET /postgresql/{id}/backups", "listDatabaseBackups", listDatabaseBackups),
		cloneItem.changes("PATCH /postgresql/{id}/backups", "setDatabaseBackups", setDatabaseBackups).withBody().withQuery("force"),
		cloneItem.changes("POST /postgresql/{id}/backups/off", "stopDatabaseBackups", stopDatabaseBackups),
		changes("POST /postgresql/{id}/backups", "backUpDatabase", backUpDatabase).withBody().waiting(),
		changes("POST /postgresql/{id}/backups/test", "testDatabaseRestore", testDatabaseRestore).withBody().waiting(),
	}, replaceRoutes()...)
}

// newDatabase is the body of createPostgreSQL.
type newDatabase struct {
	Name       string   `json:"name"`
	Address    string   `json:"address"`
	Allow      []string `json:"allow"`
	Adopt      string   `json:"adopt"`
	Nodes      []string `json:"nodes"`
	Port       uint32   `json:"port"`
	Durability string   `json:"durability"`
	Password   string   `json:"password"`
	Common     values   `json:"common"`
	Private    values   `json:"private"`

	EmptyUnlogged bool `json:"emptyUnlogged"`
	postgres.CreateOptions
}

func createPostgreSQL(c *call) (any, error) {
	var in newDatabase
	if err := c.decode(&in); err != nil {
		return nil, err
	}
	c.mention(in.Name)
	properties, err := c.plannedProperties(resourceOfType(postgres.Type), in.Common, in.Private)
	if err != nil {
		return nil, err
	}
	return c.CreatePostgreSQL(postgres.CreateRequest{
		Name: in.Name, Address: in.Address, Allow: in.Allow, Adopt: in.Adopt, Nodes: in.Nodes, Port: in.Port,
		Durability: in.Durability, Password: in.Password, Properties: properties, EmptyUnlogged: in.EmptyUnlogged, CreateOptions: in.CreateOptions,
	})
}

func restartPostgreSQL(c *call) (any, error) {
	restart, err := c.BeginRestart(c.pathName())
	if err != nil {
		return nil, err
	}
	if c.InDryRun() {
		return c.AdvanceRestart(restart)
	}
	if err = c.alwaysWait(); err != nil {
		return nil, err
	}
	return c.awaitSteps("the cluster finishes the present step, but restarts no further server: repeat the request",
		func() (admin.Progress, error) { return c.AdvanceRestart(restart) })
}

func changeDatabaseSettings(c *call) (any, error) {
	var in struct {
		Set, Reset, AddRules, RemoveRules []string
		First                             bool
	}
	if err := c.decode(&in); err != nil {
		return nil, err
	}
	change := postgres.SettingsChange{
		Name: c.pathName(), Set: in.Set, Reset: in.Reset, AddRules: in.AddRules, RemoveRules: in.RemoveRules, First: in.First,
	}
	if err := c.ChangeSettings(change); err != nil {
		return nil, err
	}
	return c.await(pending, func() (admin.Progress, error) { return c.ObserveSettings(change.Name) })
}

func addDatabaseReaders(c *call) (any, error) {
	var in struct{ Address string }
	if err := c.decode(&in); err != nil {
		return nil, err
	}
	return done, c.AddDatabaseReaders(postgres.ReadersRequest{Name: c.pathName(), Address: in.Address})
}

func getDatabaseCertificate(c *call) (any, error) {
	db, err := c.FindClone(c.pathName())
	if err != nil {
		return nil, err
	}
	pem, err := db.Authority()
	return map[string]string{"certificate": pem}, err
}

func listDatabaseBackups(c *call) (any, error) {
	if err := c.leaveTurn(); err != nil {
		return nil, err
	}
	return c.DatabaseBackups(c.pathName())
}

func setDatabaseBackups(c *call) (any, error) {
	var in struct {
		Repository                             postgres.Repository
		Schedule, FullSchedule, VerifySchedule string
		Keep                                   *uint32
		KeepTime                               string
	}
	force, err := c.flag("force")
	if err = cmp.Or(err, c.decode(&in)); err != nil {
		return nil, err
	}
	p := postgres.BackupPolicy{
		Name: c.pathName(), Repository: in.Repository, Force: force,
		Schedule: in.Schedule, FullSchedule: in.FullSchedule, VerifySchedule: in.VerifySchedule, KeepTime: in.KeepTime,
	}
	if in.Keep != nil {
		if p.Keep = *in.Keep; p.Keep == 0 {
			return nil, invalid("keep takes a number from 1 to %d", postgres.MaxBackupKeep)
		}
	}
	return done, c.SetDatabaseBackup(p)
}

func stopDatabaseBackups(c *call) (any, error) {
	return done, c.SetDatabaseBackup(postgres.BackupPolicy{Name: c.pathName(), Off: true})
}

func backUpDatabase(c *call) (any, error) {
	var in struct{ Full bool }
	if err := c.decode(&in); err != nil {
		return nil, err
	}
	if err := c.leaveTurn(); err != nil {
		return nil, err
	}
	req := postgres.BackupRequest{Name: c.pathName(), Token: rand.Text(), Full: in.Full}
	if answer, err := c.BackUpDatabase(req); err != nil || !answer.Pending {
		return done, err
	}
	return c.await(pending, func() (admin.Progress, error) {
		p := admin.Progress{Subject: fmt.Sprintf("the backup of %q", req.Name), State: clones.Pending}
		switch answer, err := c.BackUpDatabase(req); {
		case answer.Fault != "" && c.ctx.Err() == nil:
			p.Result, p.State, p.Cause = health.Failed, clones.Failed, answer.Fault
		case answer.Fault != "": // the wait has ended during the call
		case err != nil:
			return p, err
		case !answer.Pending:
			p.Result, p.State = health.Reached, ""
		}
		return p, nil
	})
}
