// Package smb serves SMB to management tools: named pipes with RPC interfaces, and a read-only
// share of logs. Samba's smbd speaks the protocol.
//
// clusd listens on port 445 itself. For each connection it starts one smbd, as inetd does, and
// relays the messages. A resident smbd would have to restart whenever the cluster's address moves,
// could not delay a logon, and would keep the sessions of removed accounts.
//
// clusd checks Kerberos tickets. It checks passwords too if the node is in a domain, and otherwise
// smbd does. smbd writes each logon to its audit log before it responds. clusd reads that log before
// it passes each response on. It can therefore throttle and audit the logon, and knows the account
// that uses the connection's pipes.
package smb

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/rs/zerolog"

	"clusd/clusdb/sd"
	"clusd/msrpc"
	"clusd/msrpc/auth"
)

// The limits that the server announces to its clients.
const (
	MaxConns    = 32
	IdleTimeout = 15 * time.Minute // of a connection without open files
)

// Further limits on clients. Starting an smbd takes about 0.1 s of CPU time.
const (
	maxConnsPerAddr = 8
	maxPipes        = 256 // open pipes; 25% of them for one address
	startInterval   = 200 * time.Millisecond
	logonTimeout    = 30 * time.Second
	writeTimeout    = 30 * time.Second
	stopTimeout     = 2 * time.Second
)

// runtimeDir holds the files of each smbd. They include password hashes, so they stay in memory.
const runtimeDir = "/run/clusd-smb"

// Accounts are the local accounts.
type Accounts interface {
	auth.Directory
	// All returns every account that Lookup finds.
	All() []*auth.Account
}

// Config configures a Server.
type Config struct {
	Name   string // of the node
	LogDir string // the directory of the share; it also tells the nodes of one machine apart
	SMB1   bool

	Accounts Accounts                             // nil: NTLM is refused
	NTLM     *auth.NTLM                           // checks NTLM logons while the node is in a domain; it needs Accounts and Kerberos
	Kerberos *auth.Handover                       // nil: Kerberos is refused
	Security func(context.Context) *sd.Descriptor // returns the cluster's security descriptor
	Throttle msrpc.Throttle

	// RPC configures the server behind the pipes, except for its limits. Its loggers are used for
	// SMB too.
	RPC msrpc.Config
}

// Server serves SMB on any number of addresses. It is safe for concurrent use.
type Server struct {
	cfg        Config
	log, audit zerolog.Logger
	dir        string
	rpc        *msrpc.Server
	pipes      *pipeListener
	ctx        context.Context
	cancel     context.CancelFunc
	wg         sync.WaitGroup

	mu        sync.Mutex // guards what follows
	stopped   bool
	conns     map[netip.Addr]int // by site
	total     int
	nextStart time.Time
	refused   time.Time             // when a refused connection was last logged
	problems  map[netip.Addr]string // by address; the zero address stands for smbd
}

// Start returns a server that has no address yet.
func Start(cfg Config) (*Server, error) {
	id := sha256.Sum256([]byte(cfg.LogDir))
	s := &Server{
		cfg: cfg, log: cfg.RPC.Logger, audit: cfg.RPC.Audit, dir: filepath.Join(runtimeDir, fmt.Sprintf("%x", id[:8])),
		pipes: newPipeListener(), conns: map[netip.Addr]int{}, problems: map[netip.Addr]string{},
	}
	if os.Geteuid() != 0 {
		return nil, errors.New("smbd needs root")
	}
	// A killed node leaves its files behind.
	if err := errors.Join(os.RemoveAll(s.dir), os.MkdirAll(s.dir, 0o700), os.MkdirAll(cfg.LogDir, 0o700)); err != nil {
		return nil, err
	}
	rpc := cfg.RPC
	rpc.Interfaces, rpc.Limits = behindPipes(rpc.Interfaces), msrpc.Limits{Conns: maxPipes, ConnsPerAddr: maxPipes / 4}
	rpc.Throttle = cfg.Throttle
	var err error
	if s.rpc, err = msrpc.NewServer(rpc); err != nil {
		return nil, err
	}
	s.ctx, s.cancel = context.WithCancel(context.Background())
	s.wg.Go(func() { _ = s.rpc.Serve(s.ctx, s.pipes) }) // this listener cannot fail
	return s, nil
}

// Stop ends all connections with their processes. It waits at most stopTimeout for them.
func (s *Server) Stop() {
	s.mu.Lock()
	s.stopped = true
	s.mu.Unlock()
	ctx, cancel := context.WithTimeout(context.Background(), stopTimeout)
	defer cancel()
	s.cancel()
	_ = s.rpc.Shutdown(ctx) // the error only means that calls were aborted
	done := make(chan struct{})
	go func() { s.wg.Wait(); close(done) }()
	select {
	case <-done:
	case <-ctx.Done():
		s.log.Warn().Msg("an smbd was killed but has not ended")
	}
	_ = os.RemoveAll(s.dir) // the next start tries again
}

// spawn runs fn on a goroutine that Stop waits for. It returns false if the server has stopped.
func (s *Server) spawn(fn func()) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.stopped {
		s.wg.Go(fn)
	}
	return !s.stopped
}

// Problems returns the reasons why SMB is not served on some address, one line each.
func (s *Server) Problems() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Compact(slices.Sorted(maps.Values(s.problems)))
}

// report records the problem of an address, or its end if err is nil. It logs changes.
func (s *Server) report(addr netip.Addr, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err == nil {
		delete(s.problems, addr)
		return
	}
	if s.problems[addr] != err.Error() {
		s.log.Warn().Err(err).Msg("cannot serve SMB")
	}
	s.problems[addr] = err.Error()
}

// admit counts a connection against the limits. Unless it returns nil, the caller must call leave.
func (s *Server) admit(remote net.Addr) (leave func()) {
	const logInterval = 10 * time.Second
	site := msrpc.SiteOf(remote)
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.total >= MaxConns || s.conns[site] >= maxConnsPerAddr {
		if s.cfg.RPC.Refused != nil {
			s.cfg.RPC.Refused("connections")
		}
		if time.Since(s.refused) > logInterval {
			s.refused = time.Now()
			s.log.Warn().Stringer("remote", remote).Msg("refused: too many SMB connections")
		}
		return nil
	}
	s.total++
	s.conns[site]++
	return func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.total--
		if s.conns[site]--; s.conns[site] == 0 {
			delete(s.conns, site)
		}
	}
}

// startDelay reserves the next start of an smbd, and returns the time until then.
func (s *Server) startDelay() time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := time.Now()
	wait := max(s.nextStart.Sub(now), 0)
	s.nextStart = now.Add(wait + startInterval)
	return wait
}

// sleep waits for d. It returns false if ctx has ended.
func sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
	case <-ctx.Done():
	}
	return ctx.Err() == nil
}
