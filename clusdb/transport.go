package clusdb

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"net"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/rs/zerolog"

	"clusd/clusdb/internal/disk"
	"clusd/clusdb/internal/raftlog"
	"clusd/clusdb/peer"
	"clusd/clusdb/registry"
)

// peersFile holds the addresses of the other nodes until a new replica has received the database.
const peersFile = "peers.json"

// link implements Wire with package peer.
type link struct {
	t         *peer.Transport
	log       zerolog.Logger
	listeners []net.Listener
	db        atomic.Pointer[DB] // nil while it is being opened
	until     atomic.Int64       // expiry of the node's certificate, in Unix seconds
	revision  atomic.Uint64      // counts the changes of the credentials
	streams   atomic.Pointer[StreamHandler]
	refusals  refusals
	later     laterReplicas
}

// openLinked opens a database whose node talks to others at the addresses of o.Listen.
func openLinked(o Options, in internals) (*DB, error) {
	l := &link{log: o.Logger}
	if _, err := os.Stat(filepath.Join(o.Dir, logDir)); err != nil {
		return nil, fmt.Errorf("no cluster database in %s: %w", o.Dir, err)
	}
	id, err := raftlog.ReadID(filepath.Join(o.Dir, logDir)) // first, so that general damage is not reported as a missing key
	if err != nil {
		return nil, err
	}
	cred, err := loadCredentials(o.Dir)
	if errors.Is(err, registry.ErrNoKey) || disk.IsTransient(err) {
		return nil, err
	}
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrDamaged, err)
	}
	l.until.Store(cred.NotAfter.Unix())
	l.t, err = peer.NewTransport(peer.Config{
		Credentials: cred, Epoch: logEpoch(id), Dial: o.Dial,
		Now:         func() time.Time { return l.db.Load().Now() },
		Handler:     func(from peer.ID, frame []byte) { l.db.Load().Receive(uint64(from), frame) },
		BulkHandler: l.receiveBulk,
		JoinHandler: func(ctx context.Context, r *peer.JoinRequest) (*peer.JoinReply, error) {
			return l.db.Load().answerJoin(ctx, r)
		},
		CallHandler: func(ctx context.Context, from peer.Identity, req []byte) ([]byte, error) {
			return l.db.Load().handleCall(ctx, from, req)
		},
		StreamHandler: l.receiveStream,
		Revoked:       func(id peer.ID) bool { return l.db.Load().members.Load().Revoked(uint64(id)) },
		Serving:       func() bool { return l.db.Load().holding.isServing() },
		Admit:         func(h peer.Hello) error { return l.db.Load().admitPeer(h) },
		OnReachable: func(id peer.ID, _ peer.Hello) {
			l.refusals.forget(id)
			l.db.Load().Reachable(uint64(id))
		},
		OnUnreachable: func(id peer.ID, err error) {
			l.log.Debug().Err(err).Uint64("copy", uint64(id)).Msg("connection lost")
			l.db.Load().onConnectionLost(uint64(id), err)
		},
		OnNewEpoch: func(epoch uint64) { l.db.Load().onNewEpoch(epoch) },
		OnRefused:  l.refused,
		RareProbes: func() bool { return l.db.Load().AllKnow(registry.SecretsVersion) },
		MaxSilence: func() time.Duration { return l.db.Load().pos.Load().State.Constants.Length / 4 },
	})
	if err != nil {
		return nil, err
	}
	o.Wire = l
	db, err := open(o, in)
	if err != nil {
		return nil, errors.Join(err, l.t.Close())
	}
	db.link = l
	l.db.Store(db)
	if err = l.t.Reset(logEpoch(id), db.thisRun.encode()); err == nil {
		err = l.serve(o, db)
	}
	if err == nil && o.Machine.Address != "" { // only now: a copy beside its original finds the port taken
		err = BindMachine(o.Dir, o.Machine)
	}
	if err != nil {
		return nil, errors.Join(err, db.halt())
	}
	db.run("certificates", db.renewCertificates)
	db.run("dial check", db.checkDials)
	return db, nil
}

// refused handles a refused connection in either direction. It is called for each attempt.
func (l *link) refused(r peer.Refusal) {
	if !r.ByUs && errors.Is(r.Err, peer.ErrRevoked) {
		l.db.Load().stop(l.db.Load().revokedBy(r.Addr))
		return
	}
	l.db.Load().noteClockRefusal(r)
	if !r.ByUs && errors.Is(r.Err, peer.ErrBarred) {
		l.db.Load().stop(ErrSetBack)
		return
	}
	l.later.note(l.db.Load(), r)
	level := zerolog.DebugLevel
	if l.refusals.isNew(r) {
		level = zerolog.WarnLevel
	}
	l.log.WithLevel(level).Err(r.Err).Uint64("copy", uint64(r.Peer)).Str("address", r.Addr).Bool("by us", r.ByUs).Msg("connection refused")
}

// refusals remembers why connections were refused, so that only the first refusal and changes of
// the reason are logged.
type refusals struct {
	mu   sync.Mutex // protects last
	last map[refusal]lastRefusal
}

type lastRefusal struct {
	reason error
	at     time.Time // time of the last refusal, logged or not
}

type refusal struct {
	copy peer.ID
	host string // without the port, which differs for each incoming connection
	byUs bool
}

const (
	maxRefusals  = 1000            // limits the memory that unknown hosts can use
	refusalPause = 5 * time.Minute // a refusal after this long is logged again
)

// isNew records a refusal and reports whether it should be logged.
func (rs *refusals) isNew(r peer.Refusal) bool {
	host, _, _ := net.SplitHostPort(r.Addr)
	key, why := refusal{r.Peer, host, r.ByUs}, &peer.Refused{}
	if !errors.As(r.Err, &why) {
		return true
	}
	rs.mu.Lock()
	defer rs.mu.Unlock()
	last, now := rs.last[key], time.Now()
	if rs.last == nil || last.reason == nil && len(rs.last) >= maxRefusals {
		rs.last = make(map[refusal]lastRefusal)
	}
	rs.last[key] = lastRefusal{why.Reason, now}
	return last.reason != why.Reason || now.Sub(last.at) > refusalPause //nolint:errorlint // one of the reasons of package peer, as it is
}

// forget drops the refusals of a replica that has connected again.
func (rs *refusals) forget(id peer.ID) {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	maps.DeleteFunc(rs.last, func(r refusal, _ lastRefusal) bool { return r.copy == id })
}

// serve begins to listen and to connect.
func (l *link) serve(o Options, db *DB) error {
	if o.NewListener == nil {
		o.NewListener = peer.Listen
	}
	for _, addr := range o.Listen {
		ln, err := o.NewListener(db.ctx, addr)
		if err != nil {
			for _, open := range l.listeners {
				_ = open.Close()
			}
			return fmt.Errorf("listen for other nodes: %w", err)
		}
		l.listeners = append(l.listeners, ln)
	}
	for _, ln := range l.listeners {
		db.wg.Go(func() {
			if err := l.t.Serve(db.ctx, ln); err != nil && db.ctx.Err() == nil {
				db.stop(fmt.Errorf("listen for other nodes: %w", err))
			}
		})
	}
	if len(db.members.Load().List) > 0 {
		db.membership.updateTransport()
		return nil
	}
	addresses, err := readPeersFile(o.Dir)
	if len(addresses) > 0 {
		l.SetMembers(addresses)
	}
	return err
}

// readPeersFile returns the addresses that an empty replica knows, by raft ID.
func readPeersFile(dir string) (addresses map[uint64][]string, err error) {
	b, err := os.ReadFile(filepath.Join(dir, peersFile))
	if err == nil {
		err = json.Unmarshal(b, &addresses)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("read the addresses of the other nodes: %w", err)
	}
	return addresses, nil
}

func (l *link) Send(to uint64, urgent bool, frame []byte) bool {
	if urgent && len(frame) <= 64<<10 {
		return l.t.SendUrgent(peer.ID(to), frame)
	}
	return l.t.Send(peer.ID(to), frame)
}

func (l *link) SendSnapshot(ctx context.Context, to uint64, message []byte, r io.Reader) error {
	return l.t.SendBulk(ctx, peer.ID(to), message, r, nil)
}

func (l *link) SetMembers(addresses map[uint64][]string) {
	if l.db.Load() == nil {
		return // still opening: serve does it
	}
	peers := make(map[peer.ID]peer.Addrs, len(addresses))
	for id, a := range addresses {
		peers[peer.ID(id)] = a
	}
	l.later.addTo(peers, l.db.Load().members.Load())
	l.t.SetPeers(peers)
}

func (l *link) receiveBulk(_ context.Context, from peer.ID, header []byte, r *peer.BulkReader) error {
	return l.db.Load().ReceiveSnapshot(uint64(from), header, r)
}

// onNewEpoch stops the database because a member is in a later epoch.
func (db *DB) onNewEpoch(epoch uint64) {
	e := &OldEpochError{Epoch: epoch, Peers: map[uint64][]string{}}
	for _, p := range db.members.Load().List {
		e.Peers[p.Copy] = p.Addresses
	}
	if len(e.Peers) == 0 { // this replica is still empty
		b, err := os.ReadFile(filepath.Join(db.o.Dir, peersFile))
		if err == nil {
			err = json.Unmarshal(b, &e.Peers)
		}
		if err != nil {
			db.log.Warn().Err(err).Msg("failed to read the addresses of the other nodes")
			return
		}
	}
	db.stop(e)
}
