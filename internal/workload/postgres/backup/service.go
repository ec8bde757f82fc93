package backup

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

// Instance is the instance whose WAL and data are saved. Any goroutine may call its methods.
type Instance interface {
	// Snapshot returns what the loop knew after its last tick, and the settings of that time.
	Snapshot() (*task.Snapshot, *Settings)
	// Settings returns the newest settings.
	Settings() *Settings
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

// Config has the parts of an instance that stay the same while it runs.
type Config struct {
	Dir      pgdata.Directory
	Run      pgdata.RunDirectory
	Findings *task.Findings
	Changes  *task.Notifier
}

// Settings are the properties of an instance that concern archiving and backups. A change of any
// property makes new ones, so two pointers are equal while nothing has changed.
type Settings struct {
	Policy
	Clone, Node  string // the node is in lower case
	Port         int
	BacklogLimit uint64 // in bytes, or 0
	Properties   string // encoded, for a restore on another cluster
}

// Policy says when and where backups are taken, and how many stay.
type Policy struct {
	postgres.BackupConfig
	Keep uint32
}

// situation is a snapshot with the settings of its time.
type situation struct {
	*task.Snapshot
	config *Settings
}

// Service archives the WAL of an instance and takes its backups. Its fields are what the loop, the
// tasks and the controls tell each other.
type Service struct {
	instance Instance
	dir      pgdata.Directory
	run      pgdata.RunDirectory
	findings *task.Findings
	changes  *task.Notifier

	parameters atomic.Pointer[[]postgres.Setting] // from the loop: those of archiving
	handOver   atomic.Pointer[chan struct{}]      // from the loop
	plan       atomic.Pointer[archivePlan]        // from the archivist
	ledger     atomic.Pointer[ledger]             // from the archivist
	ownCommand atomic.Bool                        // from the archivist
	ownArchive atomic.Bool                        // from the archivist
	asideFault atomic.Pointer[string]             // from runAside
	seen       atomic.Pointer[sighting]           // from the scheduler
	order      atomic.Pointer[backupOrder]        // from a control, until the scheduler has answered
	orders     sync.Map                           // of *backupOrder by token, until the answer is fetched

	settingAside sync.Mutex
}

// New returns the service of an instance. It starts nothing.
func New(c Config, instance Instance) *Service {
	return &Service{instance: instance, dir: c.Dir, run: c.Run, findings: c.Findings, changes: c.Changes}
}

func (s *Service) situation() *situation {
	now, settings := s.instance.Snapshot()
	return &situation{now, settings}
}

func (s *Service) log(format string, args ...any) { s.instance.Log(fmt.Sprintf(format, args...)) }

// HasRepository reports whether a repository has been set up for the WAL of an epoch.
func (s *Service) HasRepository(epoch string) bool {
	l := s.ledger.Load()
	return l != nil && l.Epoch == epoch && l.Place != ""
}

// HasOwnArchive reports whether the administrator archives the WAL too.
func (s *Service) HasOwnArchive() bool { return s.ownArchive.Load() }

// Tool returns pgBackRest for the present repository and epoch. work is a directory of its own.
func (s *Service) Tool(work pgdata.Directory) backrest.Tool { return s.toolOf(s.situation(), work) }

func (s *Service) toolOf(now *situation, work pgdata.Directory) backrest.Tool {
	return backrest.Tool{Work: work, Repository: now.config.Repository, Stanza: postgres.StanzaOf(now.Record.Epoch), Options: []string{
		"pg1-path=" + s.dir.Path(), fmt.Sprint("pg1-port=", now.config.Port), "pg1-socket-path=" + s.run.Sockets(), "pg1-user=" + postgres.Role,
	}}
}

func (s *Service) identity(now *situation) (backrest.Identity, error) {
	origin, err := s.dir.Read(backrest.OriginFile)
	self := backrest.RepositoryOwner{Clone: strings.ToLower(now.config.Clone), System: now.Record.System, Origin: origin, Epoch: now.Record.Epoch}
	return backrest.Identity{RepositoryOwner: self, Earlier: now.Record.Earlier}, pgdata.IgnoreMissing(err)
}
