package domainjoin

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/rs/zerolog"

	"clusd/clusdb"
	"clusd/clusdb/registry"
	"clusd/internal/api/reason"
	"clusd/internal/host/directory"
	"clusd/internal/host/kdc"
	"clusd/opnums/win32"
)

// Time limits.
const (
	controllerTimeout = 5 * time.Second  // for a logon at one controller
	checkTimeout      = 15 * time.Second // for the search for a controller that answers
	connectTimeout    = 30 * time.Second // for that search in an operation
	changeTimeout     = 90 * time.Second // for a whole operation
)

// The statuses of refusals ([MS-ERREF] 2.2).
const (
	statusNoController = win32.Status(1311) // ERROR_NO_LOGON_SERVERS
	statusLogon        = win32.Status(1326) // ERROR_LOGON_FAILURE
	statusNoDomain     = win32.Status(1355) // ERROR_NO_SUCH_DOMAIN
	statusDirectory    = win32.Status(8224) // ERROR_DS_OPERATIONS_ERROR
	statusNoObject     = win32.Status(8240) // ERROR_DS_NO_SUCH_OBJECT
	statusNoRight      = win32.Status(8344) // ERROR_DS_INSUFF_ACCESS_RIGHTS
)

// Errors that callers branch on.
var (
	ErrNotJoined    = reason.Errorf(statusNoDomain, "the cluster has not joined a domain")
	ErrNoController = errors.New("no domain controller answers")
)

// Config holds the dependencies of a Service.
type Config struct {
	DB     *clusdb.DB
	Member *Member // it must be attached to DB

	// Controllers returns the names or addresses of a domain's controllers, in order of preference.
	Controllers func(ctx context.Context, realm string) ([]string, error)
	// NameServers returns the servers of a domain's zone, for the case that a controller is none. It
	// may be nil.
	NameServers func(ctx context.Context, realm string) ([]string, error)
}

// Service changes the membership through one node. It is safe for concurrent use, also with the
// services of other nodes.
type Service struct {
	cfg      Config
	changes  turns                  // for changes in the directory
	reads    turns                  // for questions, which must not delay a change
	answered atomic.Pointer[string] // the controller that answered last
}

// New returns a Service. It starts nothing.
func New(cfg Config) *Service {
	return &Service{
		cfg:     cfg,
		changes: turns{make(chan struct{}, 1), changeTimeout, "another change of the domain's accounts is still running"},
		reads:   turns{make(chan struct{}, maxReads), checkTimeout, "too many questions to the domain are running"},
	}
}

// maxReads is how many questions of clients a node asks the domain at a time.
const maxReads = 8

// turns limits the operations of one kind on this node.
type turns struct {
	taken    chan struct{} // a semaphore
	patience time.Duration // how long an operation waits for its turn
	busy     string        // the reason why it gets none
}

// take waits for a turn. The caller must call release, unless there is an error.
func (t *turns) take(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, t.patience)
	defer cancel()
	select {
	case t.taken <- struct{}{}:
		return nil
	case <-ctx.Done():
		return reason.Errorf(win32.ErrBusy, "%s: try again", t.busy)
	}
}

func (t *turns) release() { <-t.taken }

// load returns the latest record, or ErrNotJoined.
func (s *Service) load(ctx context.Context) (r *record, err error) {
	err = s.cfg.DB.View(ctx, func(tx *registry.Tx) (failed error) {
		r, failed = read(tx)
		return failed
	})
	if err == nil && !r.joined() {
		err = ErrNotJoined
	}
	return r, err
}

// loginWith returns a function that tries passwords in order. It stores the one that works in used.
func loginWith(realm, name string, passwords []*password, used **password) loginFunc {
	return func(ctx context.Context, addr string) (*kdc.Session, error) {
		for _, p := range passwords {
			keyed, err := p.withKeys(name, realm)
			if err != nil {
				return nil, err
			}
			session, err := kdc.LoginWithKeys(ctx, name+"$", realm, keyed.Keys, addr)
			if !errors.Is(err, kdc.ErrWrongKey) {
				*used = keyed
				return session, err
			}
		}
		if len(passwords) == 0 {
			if err := kdc.FindAccount(ctx, name+"$", realm, addr); err != nil {
				return nil, err
			}
		}
		return nil, kdc.ErrWrongKey
	}
}

// verify logs on as a computer, and returns the controller that has accepted it.
func (s *Service) verify(ctx context.Context, realm, name string, passwords []*password) (controller string, err error) {
	return s.logOn(ctx, realm, name, passwords, new(*password))
}

// logOn is like verify, and stores the password that works in used.
func (s *Service) logOn(ctx context.Context, realm, name string, passwords []*password, used **password) (controller string, err error) {
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	err = s.eachController(ctx, realm, name+"$", loginWith(realm, name, passwords, used), func(host string, _ *kdc.Session) error {
		controller = host
		return nil
	})
	return controller, err
}

// logonError returns the refusal for an error of eachController, or nil for nil.
func logonError(user string, err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, ErrNoController):
		return reason.Errorf(statusNoController, "%w", err)
	case errors.Is(err, kdc.ErrWrongKey): // its text is about keytabs
		return reason.Errorf(statusLogon, "the domain refuses the password of %s", user)
	}
	return reason.Errorf(statusLogon, "log on to the domain as %s: %w", user, err)
}

// directoryConn is a *directory.Conn, or a stand-in in tests.
type directoryConn interface {
	Domain() (directory.Domain, error)
	Container(dn string) (string, error)
	MayCreate(container string) (bool, error)
	Computer(name string) (*directory.Computer, error)
	ServiceOwner(service string) (string, error)

	Create(container string, s directory.Settings) error
	Reset(a *directory.Computer, s directory.Settings) error
	SetPassword(a *directory.Computer, password string) error
	Delete(a *directory.Computer) error
	Vacate(a *directory.Computer, services []string, description string) error
	AddService(a *directory.Computer, service string) error
	RemoveService(a *directory.Computer, service string) error
	GrantControl(a, to *directory.Computer) error
	GrantCreation(container string, to *directory.Computer) error
	DeleteTombstone(name, zone string) error
	Close()
}

// operation is a change or a question with its connection to a controller.
type operation struct {
	*Service
	ctx        context.Context
	who        registry.Who
	conn       directoryConn
	controller string // the name in DNS of the controller behind conn
	host       string // the name or address at which this node reaches it

	loaded *record   // the record at the beginning
	used   *password // with which the cluster's account can log on

	keyFiles []string       // Wanted.KeyFiles
	log      zerolog.Logger // discards, except in the keeper
}

// begin waits for one of the turns. The caller must call end.
func (s *Service) begin(ctx context.Context, who registry.Who, t *turns) (op *operation, end func(), _ error) {
	ctx, cancel := context.WithTimeout(ctx, changeTimeout)
	if err := t.take(ctx); err != nil {
		cancel()
		return nil, nil, err
	}
	op = &operation{Service: s, ctx: ctx, who: who, log: zerolog.Nop()}
	return op, func() {
		if op.conn != nil {
			op.conn.Close()
		}
		cancel()
		t.release()
	}, nil
}

// connect opens op.conn. Dead controllers must not use up the time of the operation, because a
// forced leave goes on without them.
func (op *operation) connect(realm, user string, login loginFunc) error {
	ctx, cancel := context.WithTimeout(op.ctx, connectTimeout)
	defer cancel()
	return logonError(user, op.eachController(ctx, realm, user, login, func(host string, as *kdc.Session) error {
		conn, err := directory.Dial(op.ctx, host, as)
		if err == nil {
			op.conn, op.controller, op.host = conn, conn.Controller, host
		}
		return err
	}))
}

// connectAsCluster loads the record, and connects with the cluster's account.
func (op *operation) connectAsCluster() (err error) {
	if op.loaded, err = op.load(op.ctx); err != nil {
		return err
	}
	return op.connectAsLoaded()
}

// connectAsLoaded connects with the cluster's account in op.loaded.
func (op *operation) connectAsLoaded() error {
	realm, a := op.loaded.Realm, op.loaded.Cluster
	return op.connect(realm, a.Name+"$", loginWith(realm, a.Name, a.candidates(time.Now()), &op.used))
}

// asCluster runs fn in a change that the cluster's account makes.
func (s *Service) asCluster(ctx context.Context, who registry.Who, fn func(*operation) error) error {
	return s.inTurn(ctx, who, &s.changes, fn)
}

// ask is like asCluster for a function that changes nothing.
func (s *Service) ask(ctx context.Context, fn func(*operation) error) error {
	return s.inTurn(ctx, registry.Who{}, &s.reads, fn)
}

func (s *Service) inTurn(ctx context.Context, who registry.Who, t *turns, fn func(*operation) error) error {
	op, end, err := s.begin(ctx, who, t)
	if err != nil {
		return err
	}
	defer end()
	if err = op.connectAsCluster(); err != nil {
		return err
	}
	return fn(op)
}

// update changes the record. It fails if the cluster has left the domain of realm. fn may run
// several times.
func (s *Service) update(ctx context.Context, who registry.Who, realm string, fn func(*registry.Tx, *record) error) error {
	return s.cfg.DB.Update(ctx, who, func(tx *registry.Tx) error {
		r, err := read(tx)
		if err != nil {
			return err
		}
		if r == nil || r.Realm != realm {
			return ErrNotJoined
		}
		if err = fn(tx, r); err != nil {
			return err
		}
		return r.write(tx)
	})
}

// directoryError returns the refusal for an error of the directory, or nil for nil.
func directoryError(err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, directory.ErrNoAccess):
		return reason.Errorf(statusNoRight, "%w", err)
	case errors.Is(err, directory.ErrNotFound):
		return reason.Errorf(statusNoObject, "%w", err)
	}
	return reason.Errorf(statusDirectory, "%w", err)
}
