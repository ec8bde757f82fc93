package node

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"hash/fnv"
	"os"
	"path/filepath"
	"sync"
	"syscall"
	"time"

	"github.com/rs/zerolog"

	"clusd/clusdb"
	"clusd/clusdb/tick"
	"clusd/cmd/clusd/internal/config"
	"clusd/cmd/clusd/internal/logging"
	"clusd/failover/checkpoint"
	"clusd/failover/engine"
	"clusd/resmon"
	"clusd/resmon/guard"
	"clusd/resmon/types/all"
)

// How long a node takes at most to find what was left running, to empty itself, as long as somebody decides about its groups, and to stop by force
// what it runs at the end. A guest or a database may need minutes to end by itself, and systemd gives the service five.
const (
	guardTimeout   = 60 * time.Second
	leaveTimeout   = 210 * time.Second
	noLeaseTimeout = 10 * time.Second
	haltTimeout    = guard.LastStop + 10*time.Second
)

// nodeEngine is the monitor of this node's resources with the engine that works it.
type nodeEngine struct {
	db          *clusdb.DB
	tempDir     string // directory outside of the node's, to be removed at a clean end; or ""
	engine      *engine.Engine
	monitor     *resmon.Monitor
	log         zerolog.Logger
	reloads     chan chan error
	next        *engine.Succession // not nil: the next program goes on with what runs
	failed      chan error         // gets the result of Run when that ends by itself
	cancel      context.CancelFunc
	wg          sync.WaitGroup
	checkpoints sync.WaitGroup // the checkpoints, which end after the monitor
}

// startFailover starts the guardian, which stops what an earlier run has left, and the engine.
func startFailover(ctx context.Context, c *config.Config, db *clusdb.DB, logs *logging.Loggers, previous *handover) (*nodeEngine, error) {
	n := &nodeEngine{db: db, log: logs.For("failover"), failed: make(chan error, 1), reloads: make(chan chan error)}
	peers, changed, err := guardianPeers(db)
	if err != nil {
		return nil, err
	}
	options, err := MonitorOptions(c)
	if err != nil {
		return nil, err
	}
	options.Node, options.Peers, options.Alone, options.Log, options.Adopt = db.NodeID(), peers.Peers, peers.Alone, monitorLog(logs.For("resmon")), previous != nil
	begin, cancel := context.WithTimeout(ctx, guardTimeout)
	defer cancel()
	n.monitor, err = resmon.Start(begin, options)
	var next *engine.Succession
	switch {
	case err != nil || previous == nil:
	case db.Succeed(n.monitor.Status().Guardian == previous.Guardian):
		next = previous.Engine
	default: // the incarnation is over: nothing of it may run on
		if err = n.monitor.Detach(begin); err == nil {
			options.Adopt = false
			n.monitor, err = resmon.Start(begin, options)
		}
	}
	if err != nil {
		return nil, fmt.Errorf("start the guardian: %w", err)
	}
	files := checkpoint.New(n.monitor, db, n.log)
	n.engine, err = engine.New(engine.Config{DB: db, Monitor: files, NodeID: db.NodeID(), Logger: n.log, Trace: c.Dir, Former: next})
	if err != nil {
		return nil, errors.Join(err, n.monitor.Stop(begin))
	}
	if options.Spare {
		n.tempDir = options.Dir
	}
	run, end := context.WithCancel(context.WithoutCancel(ctx)) // the end of ctx begins an orderly one
	n.cancel = end
	n.checkpoints.Go(func() { files.Run(run) })
	n.wg.Go(func() {
		if err := n.engine.Run(run); err != nil {
			n.failed <- err
		}
	})
	n.wg.Go(func() { n.publishTypes(run) })
	n.wg.Go(func() { n.keepPeers(run, peers, changed) })
	n.wg.Go(func() { keepStopBudget(run, db, n.monitor.StopBudget) })
	return n, nil
}

// MonitorOptions are those that the configuration gives.
func MonitorOptions(c *config.Config) (resmon.Options, error) {
	dir, err := guardDir(c)
	if err != nil {
		return resmon.Options{}, err
	}
	types, err := all.New(c.ResourceDirs)
	return resmon.Options{
		Dir: dir, Spare: filepath.Dir(dir) != c.Dir, Types: types, SelfFence: c.SelfFence, SuspendLimit: c.SuspendLimit, Watchdog: c.Watchdog,
		HostArgs: []string{"--" + OCFFlag + "=" + c.ResourceDirs.OCF, "--" + TypesFlag + "=" + c.ResourceDirs.Plugin},
	}, err
}

// leave has the node's groups go elsewhere; when the cluster was stopped there are none, and nobody might be left to decide it. A node
// without a database, such as one that was evicted, has no say.
func (n *nodeEngine) leave() {
	select {
	case <-n.engine.Halted():
		return
	case <-n.db.Done():
		return
	default:
	}
	ctx, cancel := context.WithTimeout(context.Background(), leaveTimeout)
	defer cancel()
	go func() {
		defer cancel()
		n.awaitLeaseLoss(ctx)
	}()
	if err := n.engine.Leave(ctx); err != nil {
		n.log.Warn().Err(err).Msg("groups could not be moved off, they are stopped")
	}
}

// awaitLeaseLoss returns when this node has had no run lease for a while: then no leader decides about its groups.
func (n *nodeEngine) awaitLeaseLoss(ctx context.Context) {
	look := time.NewTicker(time.Second)
	defer look.Stop()
	for led := time.Now(); time.Since(led) < noLeaseTimeout; {
		select {
		case <-ctx.Done():
			return
		case <-look.C:
		}
		if _, until := n.db.RunLease(); int64(until) > guard.Now() {
			led = time.Now()
		}
	}
}

// stop stops what runs yet, to start elsewhere, and says so: then the database can leave the cluster cleanly. Just before that it calls stopNetmon:
// a node that is Up and not heard makes networks look broken, and one that is Down and heard looks isolated.
func (n *nodeEngine) stop(stopNetmon func()) error {
	inc, _ := n.db.RunLease()
	n.cancel()
	n.wg.Wait()
	ctx, cancel := context.WithTimeout(context.Background(), haltTimeout)
	defer cancel()
	if err := n.monitor.Stop(ctx); err != nil {
		return fmt.Errorf("stop resources: %w", err)
	}
	n.checkpoints.Wait()
	stopNetmon()
	n.db.ReportLeft(inc) // closing the database follows
	if n.tempDir == "" {
		return nil
	}
	return os.RemoveAll(n.tempDir)
}

// peersRetryInterval is when a guardian that could not be told is told again.
const peersRetryInterval = time.Second

// keepPeers tells the guardian where the other nodes are, as soon as that changes: a leader that dies before its guardian knows a new
// node costs a lease.
func (n *nodeEngine) keepPeers(ctx context.Context, told guard.Peers, changed <-chan struct{}) {
	for ctx.Err() == nil {
		select {
		case <-ctx.Done():
			return
		case <-changed:
		}
		now, next, err := guardianPeers(n.db)
		if err == nil && now != told {
			err = n.monitor.Peers(ctx, now)
		}
		if err == nil {
			told, changed = now, next
			continue
		}
		if ctx.Err() == nil {
			n.log.Warn().Err(err).Msg("the guardian does not know where the other nodes are")
		}
		select {
		case <-ctx.Done():
		case <-time.After(peersRetryInterval):
		}
	}
}

// stopBudgetInterval is how often a node checks whether the properties of the cluster have changed the leases.
const stopBudgetInterval = time.Second

// keepStopBudget tells the guardian how long before the end of a lease it has to begin to stop everything.
func keepStopBudget(ctx context.Context, db *clusdb.DB, tell func(time.Duration)) {
	next := tick.New(stopBudgetInterval)
	defer next.Stop()
	for {
		tell(db.Constants().Stop)
		select {
		case <-ctx.Done():
			return
		case <-next.C:
		}
	}
}

// guardianPeers is what the guardian needs to tell the other nodes that this one has stopped, and a channel that is closed when
// it may have changed.
func guardianPeers(db *clusdb.DB) (guard.Peers, <-chan struct{}, error) {
	info, changed := db.GuardianInfo()
	data, err := json.Marshal(info)
	return guard.Peers{Peers: string(data), Alone: info.Alone}, changed, err
}

// guardDir is where the guardian has its sockets, whose paths must be short: in the node's directory or, if that has a long name, in
// one of its own that nobody else can have made. That of root is not in /tmp, from which systemd removes what was not used for ten days.
func guardDir(c *config.Config) (string, error) {
	dir := filepath.Join(c.Dir, "run")
	if len(dir) <= guard.MaxDir {
		return dir, nil
	}
	h := fnv.New64a()
	_, _ = h.Write([]byte(c.Dir)) // never fails
	base := "/run"
	if os.Getuid() != 0 {
		base = "/tmp"
	}
	dir = fmt.Sprintf("%s/clusd-guard-%d-%x", base, os.Getuid(), h.Sum64())
	if err := os.Mkdir(dir, 0o700); err != nil && !errors.Is(err, os.ErrExist) {
		return "", fmt.Errorf("make the directory of the guardian: %w", err)
	}
	info, err := os.Lstat(dir)
	if err != nil {
		return "", err
	}
	if s, ok := info.Sys().(*syscall.Stat_t); !ok || !info.IsDir() || int(s.Uid) != os.Getuid() || info.Mode().Perm() != 0o700 {
		return "", fmt.Errorf("%s is not ours alone: it cannot hold the sockets of the guardian", dir)
	}
	return dir, nil
}

// monitorLog writes what the monitor has to say.
func monitorLog(log zerolog.Logger) func(level, text string, fields map[string]string) {
	return func(level, text string, fields map[string]string) {
		l, err := zerolog.ParseLevel(level)
		if err != nil {
			l = zerolog.InfoLevel
		}
		e := log.WithLevel(l)
		for k, v := range fields {
			e = e.Str(k, v)
		}
		e.Msg(text)
	}
}

// By these flags a resource host knows the folders of its node.
const (
	OCFFlag   = "ocf"
	TypesFlag = "types"
)
