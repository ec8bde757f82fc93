// Package csvp implements the log and cleanup interfaces of the failover cluster setup and
// validation protocol ([MS-CSVP]) as DCOM classes. It refuses the classes that form, join and
// validate clusters.
//
// The package checks access and audits. The Node decides whether a cleanup is safe.
package csvp

import (
	"context"
	"encoding/json"
	"sync"
	"time"

	"github.com/rs/zerolog"

	"clusd/internal/cluster/audit"
	"clusd/internal/winproto/dcom"
	"clusd/internal/winproto/refusal"
	"clusd/msrpc/auth"
	"clusd/opnums/admin"
)

// Node is the machine that is served. It may be running, stopped or evicted.
type Node interface {
	// Access returns the level that the cluster grants to a caller.
	Access(ctx context.Context, id *auth.Identity) admin.Level

	// Log returns the JSON log lines from a time on, oldest first.
	Log(since time.Time) []json.RawMessage

	// State describes the cluster as the node sees it.
	State() string

	// CleanUp returns nil once the machine is no longer a member of a cluster. It returns an error
	// that wraps ErrMember if the cluster may still need the node. With mayStop it may stop the node.
	CleanUp(ctx context.Context, mayStop bool) error
}

// Config configures a Server.
type Config struct {
	Node     Node
	NodeName string
	Dir      string // receives the log files
	Share    string // the SMB share that offers Dir
	Logger   zerolog.Logger
	Audit    zerolog.Logger
	Refusals *refusal.Log
}

// Server provides the classes and interfaces. It is safe for concurrent use.
type Server struct {
	cfg      Config
	writing  chan struct{} // held while a log file is written
	cleanups chan struct{} // one element for each cleanup in progress

	ctx    context.Context // of the cleanups, which outlive their calls
	cancel context.CancelFunc
	mu     sync.Mutex // orders wg.Go before Close
	wg     sync.WaitGroup
}

// New creates a server.
func New(cfg Config) *Server {
	s := &Server{cfg: cfg, writing: make(chan struct{}, 1), cleanups: make(chan struct{}, maxCleanups)}
	s.ctx, s.cancel = context.WithCancel(context.Background())
	return s
}

// Close cancels the cleanups that are still waiting, and waits for them to end.
func (s *Server) Close() {
	s.mu.Lock()
	s.cancel()
	s.mu.Unlock()
	s.wg.Wait()
}

// The Win32 errors of the methods, as HRESULTs.
const (
	errWriteFault   dcom.HRESULT = 0x8007001d
	errNotSupported dcom.HRESULT = 0x80070032
	errBusy         dcom.HRESULT = 0x800700aa
	errTimeout      dcom.HRESULT = 0x80070102

	// ErrMember is ERROR_CLUSTER_NODE_ALREADY_MEMBER.
	ErrMember dcom.HRESULT = 0x800713c9
)

// Classes returns the classes of [MS-CSVP] 1.9.
func (s *Server) Classes() []dcom.Class {
	return []dcom.Class{
		s.class("ClusterLog", "88e7ac6d-c561-4f03-9a60-39dd768f867d", admin.LevelRead, func() dcom.Object {
			return dcom.Object{Value: &logObject{Server: s}, Interfaces: []dcom.GUID{iidLog, iidLogEx, iidLogEx2, iidLogEx3}}
		}),
		s.class("ClusterCleanup", "a6d3e32b-9814-4409-8de3-cfa673e6d3de", admin.LevelAll, func() dcom.Object {
			return dcom.Object{Value: s, Interfaces: []dcom.GUID{iidCleanup}}
		}),
		s.refusedClass("ClusterSetup", "04d55210-b6ac-4248-9e69-2a569d1d2ab6"),
		s.refusedClass("ClusterStorage2", "c72b09db-4d53-4f41-8dcc-2d752ab56f7c"),
		s.refusedClass("ClusterNetwork2", "e1568352-586d-43e4-933f-8e6dc4de317a"),
		s.refusedClass("ClusterFirewall", "3cfee98c-fb4b-44c6-bd98-a1db14abca3f"),
		s.refusedClass("ClusterUpdate", "4142dd5d-3472-4370-8641-de7856431fb0"),
	}
}

// Interfaces returns the interfaces of the classes that are served.
func (*Server) Interfaces() []*dcom.Interface { return append(logInterfaces(), cleanupInterface()) }

func (s *Server) class(name, clsid string, need admin.Level, create func() dcom.Object) dcom.Class {
	return dcom.Class{Name: name, CLSID: dcom.MustGUID(clsid), New: func(c *dcom.Call) (dcom.Object, error) {
		if err := s.require(c, "activate "+name, need); err != nil {
			return dcom.Object{}, err
		}
		return create(), nil
	}}
}

// refusedClass is a class that New-Cluster, Add-ClusterNode or Test-Cluster needs.
func (s *Server) refusedClass(name, clsid string) dcom.Class {
	return dcom.Class{Name: name, CLSID: dcom.MustGUID(clsid), New: func(c *dcom.Call) (dcom.Object, error) {
		if err := s.require(c, "activate "+name, admin.LevelRead); err != nil {
			return dcom.Object{}, err
		}
		return dcom.Object{}, s.unsupported(c, refusal.Class, name)
	}}
}

func (s *Server) unsupported(c *dcom.Call, kind refusal.Kind, what string) dcom.HRESULT {
	s.cfg.Refusals.Add(kind, "MS-CSVP "+what, refusal.Host(c.Remote))
	return errNotSupported
}

// require checks the caller's access, and audits a denial. Each method checks again, because an
// object can outlive its account's rights.
func (s *Server) require(c *dcom.Call, method string, need admin.Level) error {
	if s.cfg.Node.Access(c.Context(), c.Identity) >= need {
		return nil
	}
	audit.Write(&s.cfg.Audit, &audit.Record{Who: audit.Caller(c.Identity, c.Remote, method), Outcome: audit.Denied, What: "node " + s.cfg.NodeName})
	return dcom.AccessDenied
}
