// Package node creates, starts, reloads and stops a node or a witness. It connects the database,
// the failover engine and the RPC servers, and contains both ends of the control socket.
package node

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/rs/zerolog"

	"clusd/clusdb"
	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/cmd/clusd/internal/backup"
	"clusd/cmd/clusd/internal/buildinfo"
	"clusd/cmd/clusd/internal/config"
	"clusd/cmd/clusd/internal/exit"
	"clusd/cmd/clusd/internal/logging"
	"clusd/cmd/clusd/internal/logon"
	"clusd/cmd/clusd/internal/metrics"
	"clusd/internal/cluster/accounts"
	"clusd/internal/cluster/netmon"
	"clusd/internal/frontend/eventlog"
	"clusd/msrpc"
	"clusd/opnums"
	"clusd/opnums/admin"
)

// Limits on how long a stopping node waits for running calls, and then for its database to close.
const (
	stopTimeout  = 5 * time.Second
	closeTimeout = 20 * time.Second
)

// MaxStopTime is the longest that a node takes to stop, if every step runs into its timeout. The
// time that its resources take within their own timeouts comes on top.
const MaxStopTime = stopTimeout + leaveTimeout + haltTimeout + closeTimeout

// runNode starts all parts of a node and serves until ctx is done or a part fails.
func runNode(ctx context.Context, c *config.Config, svc *Service) (err error) {
	logs := logging.New(c)
	if err = checkAddress(c.NodeAddress); err != nil {
		return err
	}
	users, err := LoadUsers(c)
	if err != nil {
		return err
	}
	log := logs.For("msrpc")
	users.OnReloadError = func(err error) {
		log.Error().Err(err).Msg("failed to reload the accounts file; using the last valid version")
	}

	previous := takeHandover(c)
	db, err := openDatabase(c, logs, previous, svc.options.PreventQuorum, &svc.member)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, closeDatabase(db), removePID(c.PIDFile())) }()
	defer svc.member.Attach(db)()
	info, err := backup.Info(c)
	if err != nil {
		return err
	}
	db.SetBackupInfo(info)
	if svc.accounts == nil {
		svc.accounts = accounts.NewDirectory(users, log)
	}
	defer svc.accounts.Attach(db)()
	started := announceIfSlow(c, guardianWait, logs.For("failover"))
	node, err := startFailover(ctx, c, db, logs, previous)
	started()
	if errors.Is(err, context.Canceled) && ctx.Err() != nil { // the node was stopped, and has started nothing
		return nil
	}
	if err != nil {
		return err
	}
	stopNetmon := sync.OnceFunc(netmon.Start(ctx, c.Network(), db, node.monitor, node.engine.ViewResource, logs.For("detect")))
	defer func() {
		defer stopNetmon()
		if node.next == nil { // during a reload the engine has already yielded
			node.leave()
		}
		// A stop request takes precedence over a reload in progress.
		if node.next == nil || ctx.Err() != nil {
			err = errors.Join(err, node.stop(stopNetmon))
			return
		}
		stopNetmon()
		svc.close()
		node.handOver(c)
	}()
	backups := backup.Start(ctx, c, db, logs.For("clusdb"))
	defer backups.Stop()
	defer node.startEvents(ctx, c)()
	defer node.startChecks(ctx, c, svc.accounts, &svc.member, logs)()
	defer svc.recorder.Follow(db)()
	node.answerQuestions(c, backups.Stats, svc, logs)
	defer metrics.Start(c, db, node.engine, node.monitor.Status, backups.Stats, svc.metrics, logs.For("clusdb")).Stop()
	ctl, err := startControl(c, db, node, logs)
	if err != nil {
		return err
	}
	defer ctl.stop()
	defer showWitnessHealth(ctx, db, node.engine, logs.For("failover"))()

	if err = writePID(c.PIDFile()); err != nil {
		return err
	}
	if err = svc.open(c, logs); err != nil {
		return err
	}
	return serve(ctx, c, db, node, svc, backups, logs)
}

// serve answers RPC calls until ctx is done or a part of the node fails.
func serve(ctx context.Context, c *config.Config, db *clusdb.DB, node *nodeEngine, svc *Service, backups *backup.Schedule, logs *logging.Loggers) error {
	log := logs.For("msrpc")
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	self, cluster, err := identify(ctx, c, db)
	if ctx.Err() != nil {
		return nil
	}
	if err != nil {
		return err
	}
	interfaces, objects, err := newInterfaces(c, db, node, self, logs, svc)
	if err != nil {
		return err
	}
	node.events.WatchProblems(objects.Problems)
	defer keepDomain(ctx, objects)()
	defer svc.attachCIM(c, db, objects, logs)()
	if err = svc.metrics.Instrument(interfaces); err != nil {
		return err
	}
	readmit := func(ctx context.Context) { clearQuarantine(ctx, node.engine, self, log) }
	defer svc.service.Run(db, stop, readmit)()
	svc.dcom.useLog(logs)
	defer svc.control.attach(&runningNode{db: db, engine: node.engine, stop: stop})()
	rpc, err := startServer(c, c.RPCPort, "rpc.port", msrpc.Config{
		Interfaces: interfaces,
		Mechanisms: svc.mechanisms, Logger: log, Audit: logs.Audit, Refused: svc.metrics.CountRefusal,
		Observer: unsupported{svc.refusals}, Tracer: svc.recorder,
		Principal: "MSServerClusterMgmtAPI/" + c.NodeName, Throttle: svc.epm.server.Throttle(),
	})
	if err != nil {
		return err
	}
	udp, stopUDP := startDatagrams(c, svc, rpc, interfaces, db.Conditions(), log)
	defer stopUDP()
	defer rpc.stop()
	defer node.local.attach(rpc.server, db, self.Name, logs.Audit)()
	defer register(&svc.endpoints, rpc.port, interfaces)()
	epm := svc.epm
	defer svc.smb.attach(db, objects, self, cluster)()
	management := svc.startWSMan(ctx, c, db, rpc, logs)
	defer management.stop()
	api := svc.startAPI(ctx, c, apiConfig(db, objects, node.engine, backups), rpc, logs)
	defer api.stop()
	defer startAccessPoint(ctx, db, log, []addressServer{management.serveAddress, api.serveAddress, svc.smb.listen, udp.listen}, epm, rpc)()

	log.Info().Str("version", buildinfo.Version).Stringer("address", c.NodeAddress).
		Uint16("endpoint_mapper_port", epm.port).Uint16("rpc_port", rpc.port).Msg("serving")
	var announcing sync.WaitGroup
	defer announcing.Wait()
	starting, started := context.WithCancel(ctx)
	defer started()
	return supervise(ctx, node, epm, rpc, log, func() {
		vars := map[string]string{
			NotifyCluster: cluster,
			NotifyEPM:     strconv.Itoa(int(epm.port)),
			NotifyRPC:     strconv.Itoa(int(rpc.port)),
			NotifyHTTP:    api.ready(ctx),
		}
		announcing.Go(func() {
			if err := notifyReadyAfterVotes(starting, db, log, vars); err != nil {
				log.Warn().Err(err).Msg("failed to send readiness notification")
			}
		})
		svc.ready(ctx, node.engine, self, log)
	})
}

// newInterfaces creates the RPC interfaces of the cluster, and returns the objects that they serve.
func newInterfaces(c *config.Config, db *clusdb.DB, node *nodeEngine, self schema.Node, logs *logging.Loggers, svc *Service) ([]*msrpc.Interface, *admin.Cluster, error) {
	lacks := unsupported{svc.refusals}
	ask := newQueryEngine(node, self.Name, logs.Recent)
	cfg := opnums.Config{
		Directory: logon.Directory(c, &svc.member), Domain: logon.DomainService(c, db, &svc.member),

		DB: db, Engine: validatingEngine{ask, node.validator, node.events}, NodeName: self.Name, Version: self.Version, Logger: logs.For("opnums"), Audit: logs.Audit,
		Version2: c.Version2, BackupDir: c.BackupDir(), Unsupported: lacks.clusAPI, Refusals: lacks.log,
	}
	var err error
	if cfg.Cluster, err = opnums.NewCluster(cfg); err != nil {
		return nil, nil, err
	}
	interfaces, err := opnums.New(cfg)
	if err != nil {
		return nil, nil, fmt.Errorf("set up the RPC methods: %w", err)
	}
	enableMutants(interfaces)
	if c.Management {
		interfaces = append(interfaces, eventlog.New(eventlog.Config{Cluster: cfg.Cluster, Node: self.ID, Audit: logs.Audit, Refusals: lacks.log}))
	}
	return interfaces, cfg.Cluster, nil
}

// supervise returns when ctx is done, a part of the node fails or a reload begins. It calls ready
// when the node becomes active.
func supervise(ctx context.Context, node *nodeEngine, epm, rpc *rpcServer, log zerolog.Logger, ready func()) error {
	active := make(chan error, 1)
	go func() { active <- node.db.WaitReady(ctx) }()
	for {
		select {
		case <-ctx.Done():
			log.Info().Msg("stopping")
			return nil
		case <-node.engine.Halted():
			log.Info().Msg("the cluster was stopped; stopping this node")
			return nil
		case <-node.db.Done():
			return fmt.Errorf("the database has stopped: %w", node.db.Err())
		case answer := <-node.reloads:
			err := node.yield(ctx)
			answer <- err
			if err == nil {
				log.Info().Msg("reloading: handing over to the new process")
				rpc.grace = reloadGrace
				return ErrReload
			}
		case err := <-node.failed:
			return fmt.Errorf("failover has stopped: %w", err)
		case err := <-epm.failed:
			return err
		case err := <-rpc.failed:
			return err
		case err := <-active:
			if err == nil { // otherwise another case ends the loop
				ready()
			}
		}
	}
}

// identify finds this node and the name of its cluster in the database. A node
// that has just joined receives the database first.
func identify(ctx context.Context, c *config.Config, db *clusdb.DB) (self schema.Node, cluster string, err error) {
	err = db.Local(func(tx *registry.Tx) error { cluster, err = schema.ClusterName(tx); return err })
	if err != nil || cluster == "" {
		if err = db.WaitReady(ctx); err != nil {
			return self, "", err
		}
	}
	find := func(tx *registry.Tx) (err error) {
		if cluster, err = schema.ClusterName(tx); err != nil {
			return err
		}
		nodes, err := schema.Nodes(tx)
		if err != nil {
			return err
		}
		for _, n := range nodes {
			// Compare the ID too: the configuration may be a copy from another node.
			if n.ID == db.NodeID() && strings.EqualFold(n.Name, c.NodeName) {
				self = n
				return nil
			}
		}
		return exit.Errorf(exit.Config, "node.name: %s is not the name of this node in cluster %s, whose database is in %s", c.NodeName, cluster, c.DatabaseDir())
	}
	err = db.Patiently(ctx, func() error { return db.Local(find) }) // the store may be being rebuilt
	if err != nil && isLeaving(db) {                                // the other nodes may still need its vote
		select {
		case <-db.Done():
			err = db.Err()
		case <-ctx.Done():
			err = ctx.Err()
		}
	}
	return self, cluster, err
}

// isLeaving reports whether this node has been evicted. Eviction removes it from the node list at
// once.
func isLeaving(db *clusdb.DB) bool {
	s, err := db.Status()
	return err == nil && slices.ContainsFunc(s.Copies, func(c clusdb.CopyStatus) bool { return c.Copy == s.Copy && c.Leaving })
}
