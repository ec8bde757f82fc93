package node

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"time"

	"github.com/rs/zerolog"

	"clusd/clusdb"
	"clusd/clusdb/peer"
	"clusd/cmd/clusd/internal/config"
	"clusd/internal/api/service"
	"clusd/internal/host/controlsock"
	"clusd/msrpc"
	"clusd/msrpc/auth"
	"clusd/opnums/admin"
	"clusd/opnums/svcctl"
)

// serviceControl is what clients can learn and do whether the node runs or not. It implements
// servicerpc.Node.
type serviceControl struct {
	c       *config.Config
	service *svcctl.Service // knows the cluster's security descriptor, also after the node has stopped
	cleanup *cleanup
	stay    bool // the process outlives the node, which a cleanup needs

	running atomic.Pointer[runningNode]    // nil while the node is stopped
	last    atomic.Pointer[service.Status] // applies then
}

func newServiceControl(c *config.Config, svc *svcctl.Service, stay bool) (*serviceControl, error) {
	id, err := clusdb.MemberOf(c.DatabaseDir())
	s := &serviceControl{c: c, service: svc, cleanup: newCleanup(), stay: stay}
	s.last.Store(&service.Status{Node: c.NodeName, ClusterID: id})
	return s, err
}

// attach makes the service use a running node until detach is called.
func (s *serviceControl) attach(r *runningNode) (detach func()) {
	if id, err := clusdb.MemberOf(s.c.DatabaseDir()); err == nil { // a stopped node can get another database
		status := *s.last.Load()
		status.ClusterID = id
		s.last.Store(&status)
	}
	s.running.Store(r)
	return func() {
		s.last.Store(new(s.Status()))
		s.running.Store(nil)
		s.cleanup.noteStop(r, s.c)
	}
}

// Status has no members if the database has stopped by itself, as after an eviction.
func (s *serviceControl) Status() service.Status {
	r := s.running.Load()
	status := *s.last.Load()
	status.State = service.State(s.service.State())
	if r == nil {
		return status
	}
	if r.halted() {
		status.State = service.Stopping
	}
	status.Members = nil
	if now, err := r.db.Status(); err == nil {
		status.Cluster, status.Members = now.Cluster, membersOf(now.Copies)
	}
	return status
}

func membersOf(copies []clusdb.CopyStatus) (members []service.Member) {
	for i := range copies {
		c := &copies[i]
		if c.Witness || c.Leaving {
			continue
		}
		m := service.Member{ID: c.Node, Replica: c.Copy, Name: c.Name}
		for _, address := range c.Addresses {
			if host, _, err := net.SplitHostPort(address); err == nil {
				m.Addresses = append(m.Addresses, host)
			}
		}
		members = append(members, m)
	}
	return members
}

func (s *serviceControl) Access(ctx context.Context, id *auth.Identity) admin.Level {
	return admin.LevelOfAccount(s.service.ClusterSecurity(ctx), id.SID, id.Groups)
}

func (s *serviceControl) Credentials() (*peer.Credentials, error) {
	return clusdb.CredentialsOf(s.c.DatabaseDir())
}

func (s *serviceControl) Do(ctx context.Context, r *service.Request) (changed bool, err error) {
	switch r.Action {
	case service.Start:
		if !HasDatabase(s.c) {
			return false, errors.New("the machine has left its cluster")
		}
		return s.service.StartNode(ctx, svcctl.Options{ClearQuarantine: r.ClearQuarantine, PreventQuorum: r.PreventQuorum}), nil
	case service.Stop:
		return s.service.StopNode()
	case service.CheckRemoval:
		return false, s.checkRemoval(ctx)
	case service.CleanUp:
		return true, s.cleanup.await(ctx, s.running.Load, false)
	case service.Describe:
	}
	return false, fmt.Errorf("this release of clusd has no action %.20q", r.Action)
}

func (s *serviceControl) checkRemoval(ctx context.Context) error {
	r := s.running.Load()
	if r == nil {
		return errors.New("the node is stopped: start it, or evict it")
	}
	if err := r.db.Current(ctx); err != nil {
		return err
	}
	if err := r.vetoRoles(); err != nil {
		return err
	}
	if !s.stay {
		return errors.New("clusd runs without --stay, so it cannot clean up after a shutdown: stop it, and delete its database")
	}
	return awaitEvictions(ctx, r.db)
}

// awaitEvictions waits until the nodes that are being evicted have left. In a shutdown they would
// keep their databases.
func awaitEvictions(ctx context.Context, db *clusdb.DB) error {
	const noticeTime = 2 * time.Second // for a removed node to be told so
	for end := time.Now(); ; {
		status, err := db.Status()
		if slices.ContainsFunc(status.Copies, func(c clusdb.CopyStatus) bool { return c.Leaving }) {
			end = time.Now().Add(noticeTime)
		}
		if err != nil || !time.Now().Before(end) {
			return err
		}
		select {
		case <-ctx.Done():
			return errOthersLeaving
		case <-time.After(cleanupPoll):
		}
	}
}

// serveServiceSocket passes root's connections to server until stop is called. Unlike the control
// socket, this one stays open while the node is stopped.
func serveServiceSocket(c *config.Config, server *msrpc.Server, audit zerolog.Logger) (stop func(), err error) {
	path := filepath.Join(c.Dir, controlsock.ServiceName)
	l, err := listenLocally(path, "service socket")
	if err != nil {
		return nil, err
	}
	mux := http.NewServeMux()
	mux.HandleFunc(controlsock.Route, func(w http.ResponseWriter, _ *http.Request) {
		admitRoot(w, server, localAddr("local:"+c.NodeName), audit)
	})
	upgrades, done := &http.Server{Handler: mux, ReadHeaderTimeout: time.Second}, make(chan struct{})
	go func() {
		defer close(done)
		_ = upgrades.Serve(l) // ends with stop
	}()
	return func() {
		_ = upgrades.Close()
		_ = os.Remove(path) // a leftover socket only refuses connections
		<-done
	}, nil
}
