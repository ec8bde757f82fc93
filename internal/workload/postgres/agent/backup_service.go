package agent

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"

	"clusd/internal/api/postgres"
	"clusd/internal/workload/postgres/backrest"
	"clusd/internal/workload/postgres/pgclient"
	"clusd/internal/workload/postgres/pgdata"
	"clusd/internal/workload/postgres/task"
	"clusd/resmon/types"
)

// backupHost is the instance whose WAL and data are saved. Any goroutine may call its methods.
type backupHost interface {
	// Snapshot returns what the loop knew after its last tick, and the settings of that time.
	Snapshot() (*task.Snapshot, *backupSettings)
	// Settings returns the newest settings.
	Settings() *backupSettings
	// Suspended reports whether the guardian has frozen the server.
	Suspended() bool
	InMaintenance() bool

	// Wake has the loop take its next step at once.
	Wake()
	Log(line string)
	// SetAttribute publishes an attribute of this node, or removes it if value is nil.
	SetAttribute(ctx context.Context, name string, value *string) error

	LocalSession() *pgclient.Session
	SessionOn(p types.PeerView) *pgclient.Session
	// Launch starts a program as PostgreSQL's account, and keeps its output.
	Launch(path string, args []string) (*pgdata.Process, error)
	Scope() types.Scope
}

// backupParts are the parts of an instance that stay the same while it runs.
type backupParts struct {
	dir      pgdata.Directory
	run      pgdata.RunDirectory
	findings *task.Findings
	changes  *task.Notifier
}

// backupSettings are the properties of an instance that concern archiving and backups. A change of any
// property makes new ones, so two pointers are equal while nothing has changed.
type backupSettings struct {
	backupConfig
	clone, node  string // the node is in lower case
	port         int
	backlogLimit uint64 // in bytes, or 0
	properties   string // encoded, for a restore on another cluster
}

// backupConfig says when and where backups are taken, and how many stay.
type backupConfig struct {
	postgres.BackupConfig
	keep uint32
}

// backupView is a snapshot with the settings of its time.
type backupView struct {
	*task.Snapshot
	config *backupSettings
}

// backups archives the WAL of an instance and takes its backups. Its fields are what the loop, the
// tasks and the controls tell each other.
type backups struct {
	instance backupHost
	dir      pgdata.Directory
	run      pgdata.RunDirectory
	findings *task.Findings
	changes  *task.Notifier

	parameters atomic.Pointer[[]postgres.Setting] // from the loop: those of archiving
	handOver   atomic.Pointer[chan struct{}]      // from the loop
	plan       atomic.Pointer[archivePlan]        // from the archivist
	ledger     atomic.Pointer[ledger]             // from the archivist
	ownCommand atomic.Bool                        // from the archivist
	asideFault atomic.Pointer[string]             // from runAside
	seen       atomic.Pointer[sighting]           // from the scheduler
	order      atomic.Pointer[backupOrder]        // from a control, until the scheduler has answered
	orders     sync.Map                           // of *backupOrder by token, until the answer is fetched

	settingAside sync.Mutex
}

// newBackups returns the service of an instance. It starts nothing.
func newBackups(c backupParts, instance backupHost) *backups {
	return &backups{instance: instance, dir: c.dir, run: c.run, findings: c.findings, changes: c.changes}
}

func (s *backups) situation() *backupView {
	now, settings := s.instance.Snapshot()
	return &backupView{now, settings}
}

func (s *backups) log(format string, args ...any) { s.instance.Log(fmt.Sprintf(format, args...)) }

// hasRepository reports whether a repository has been set up for the WAL of an epoch.
func (s *backups) hasRepository(epoch string) bool {
	l := s.ledger.Load()
	return l != nil && l.Epoch == epoch && l.Place != ""
}

// tool returns pgBackRest for the present repository and epoch. work is a directory of its own.
func (s *backups) tool(work pgdata.Directory) backrest.Tool { return s.backRestOf(s.situation(), work) }

func (s *backups) backRestOf(now *backupView, work pgdata.Directory) backrest.Tool {
	return backrest.Tool{Work: work, Repository: now.config.Repository, Stanza: backrest.StanzaOf(now.Record.Epoch), Options: []string{
		"pg1-path=" + s.dir.Path(), fmt.Sprint("pg1-port=", now.config.port), "pg1-socket-path=" + s.run.Sockets(), "pg1-user=" + postgres.Role,
	}}
}

func (s *backups) tenancy(now *backupView) (backrest.Identity, error) {
	origin, err := s.dir.Read(backrest.OriginFile)
	self := backrest.RepositoryOwner{Clone: strings.ToLower(now.config.clone), System: now.Record.System, Origin: origin, Epoch: now.Record.Epoch}
	return backrest.Identity{RepositoryOwner: self, Earlier: now.Record.Earlier}, pgdata.IgnoreMissing(err)
}
