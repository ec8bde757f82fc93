package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/rs/zerolog"
	"github.com/spf13/cobra"

	"clusd/clusdb"
	"clusd/failover/engine"
	"clusd/msrpc"
	"clusd/opnums"
	"clusd/opnums/svcctl"
)

// How long a node waits at the end for running calls, and then for its database.
const (
	stopTimeout  = 5 * time.Second
	closeTimeout = 20 * time.Second
)

func runCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "run --config FILE",
		Short: "Run a node in the foreground until SIGTERM or SIGINT",
		Args:  noArgs,
	}
	path := configFlag(cmd.Flags())
	force := cmd.Flags().Bool("force-quorum", false, "first make this node's database the cluster's, when a majority of the nodes is lost for good")
	confirm := cmd.Flags().String("confirm", "", "name of this node, which confirms --force-quorum without a question: all other nodes are off")
	prevent := cmd.Flags().Bool("prevent-quorum", false, "join a cluster that runs, or wait for one: how nodes come back after quorum was forced on another")
	stay := cmd.Flags().Bool("stay", false, "when a client has stopped the node, stay and let clients start it again")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		if *force && *prevent {
			return fail(exitUsage, "--force-quorum, --prevent-quorum: one or the other")
		}
		c, err := loadConfig(*path)
		if err == nil && *force {
			err = forceQuorum(cmd, c, *confirm)
		}
		if err != nil {
			return err
		}
		svc := &clusSvc{stays: *stay, options: svcctl.Options{PreventQuorum: *prevent}}
		if err = live(cmd.Context(), c, svc); errors.Is(err, errReload) { // quorum is forced once, and prevented until the node is active
			args := []string{"run", "--config=" + *path, "--stay=" + strconv.FormatBool(*stay)}
			if svc.options.PreventQuorum { // the next program may be of an earlier version, which does not know it
				args = append(args, "--prevent-quorum")
			}
			return &nextProgram{args}
		}
		return err
	}
	return cmd
}

// runNode serves until ctx ends.
func runNode(ctx context.Context, c *config, svc *clusSvc) (err error) {
	logs := newLogs(c)
	if err = checkAddress(c.nodeAddress); err != nil {
		return err
	}
	users, err := loadUsers(c)
	if err != nil {
		return err
	}
	log := logs.of("msrpc")
	users.OnReloadError = func(err error) { log.Error().Err(err).Msg("accounts file not taken, the last good one counts") }

	former := takeSuccession(c)
	db, err := openDatabase(c, logs, former, svc.options.PreventQuorum)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, closeDatabase(db)) }()
	node, err := startFailover(ctx, c, db, logs, former)
	if err != nil {
		return err
	}
	unaware := sync.OnceFunc(startAwareness(ctx, c, db, node.monitor, logs))
	defer func() {
		defer unaware()
		if node.next == nil { // else the engine does nothing more
			node.leave()
		}
		if node.next == nil || ctx.Err() != nil { // it stops, also when that was asked for while it made way
			err = errors.Join(err, node.stop(unaware))
			return
		}
		unaware()
		svc.close()
		node.handOver(c)
	}()
	defer startMetrics(c, db, node, svc.metrics, logs.of("clusdb")).stop()
	ctl, err := startControl(c, db, node, logs)
	if err != nil {
		return err
	}
	defer ctl.stop()

	if err = writePID(c.pidFile()); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.Remove(c.pidFile())) }()
	if err = svc.open(c, users, logs); err != nil {
		return err
	}
	return serve(ctx, c, db, node, svc, logs)
}

// errNoDatabase is of a machine that is no node yet, or whose files are where dir was before.
var errNoDatabase = errors.New("no cluster database there: clusd form makes a cluster, clusd join and clusd witness HOST enter one; " +
	"if dir was changed, stop clusd, move all its files, and start it")

// openDatabase opens the database. The node need not be active yet.
func openDatabase(c *config, logs *logs, former *succession, prevent bool) (*clusdb.DB, error) {
	if !formed(c) {
		return nil, fail(exitDatabase, "%s: %w", c.databaseDir(), errNoDatabase)
	}
	o := clusdb.Options{Dir: c.databaseDir(), Logger: logs.of("clusdb"), Listen: []string{c.peerListen()}, Guarded: true, PreventQuorum: prevent}
	if former != nil {
		o.Former = former.Database
	}
	db, err := clusdb.Open(o)
	switch {
	case err == nil:
		return db, nil
	case errors.Is(err, syscall.EADDRINUSE):
		return nil, fail(exitInUse, "node.port: %w", err)
	case errors.Is(err, clusdb.ErrNoKey): // may be a file that is not there, and yet no damage
	case errors.Is(err, clusdb.ErrDamaged), errors.Is(err, fs.ErrNotExist):
		return nil, fail(exitDatabase, "%w: remove %s and join the cluster again with clusd join HOST --replace, or clusd witness HOST --replace if this is "+
			"the witness; only that of a cluster of one may be restored from a backup, for an old copy undoes changes on all nodes", err, c.databaseDir())
	}
	return nil, databaseError(c, "open the database", err)
}

// databaseError says what to do about a database that is of no use now.
func databaseError(c *config, doing string, err error) error {
	switch {
	case errors.Is(err, clusdb.ErrInUse):
		return fail(exitInUse, "the database in %s is open in %s: stop that first", c.databaseDir(), readPID(c.pidFile()))
	case errors.Is(err, clusdb.ErrNoKey):
		return fail(exitAccess, "%w: the database needs this file, which is the same on all nodes; "+
			"one that a TPM protects is there for the service alone until it is decrypted", err)
	case errors.Is(err, clusdb.ErrDamaged):
		return fail(exitDatabase, "%s: %w", doing, err)
	}
	return fmt.Errorf("%s: %w", doing, err) // without exitDatabase: it may pass, and Badger does not tell a full disk from the rest
}

// closeDatabase gives up in time: a database on a disk that is gone or full may
// never close. Nothing acknowledged is lost by that.
func closeDatabase(db *clusdb.DB) error {
	closed := make(chan error, 1)
	go func() { closed <- db.Close() }()
	select {
	case err := <-closed:
		return err
	case <-time.After(closeTimeout):
		return fmt.Errorf("the database did not close in %s: the next start will recover it", closeTimeout)
	}
}

// serve answers RPC until ctx ends or something breaks.
func serve(ctx context.Context, c *config, db *clusdb.DB, node *nodeEngine, svc *clusSvc, logs *logs) error {
	log := logs.of("msrpc")
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	self, cluster, err := whoAmI(ctx, c, db)
	if ctx.Err() != nil {
		return nil
	}
	if err != nil {
		return err
	}
	interfaces, err := newMethods(c, db, node.engine, self, logs)
	if err != nil {
		return err
	}
	if err = svc.metrics.measure(interfaces); err != nil {
		return err
	}
	readmit := func(ctx context.Context) { clearQuarantine(ctx, node.engine, self, log) }
	defer svc.service.Run(db, stop, readmit)()
	rpc, err := startServer(c, c.rpcPort, "rpc.port", msrpc.Config{
		Interfaces: interfaces,
		Mechanisms: svc.mechanisms, Logger: log, Audit: logs.audit, Refused: svc.metrics.refuse,
		Principal: "MSServerClusterMgmtAPI/" + c.nodeName,
	})
	if err != nil {
		return err
	}
	defer rpc.stop()
	defer register(&svc.endpoints, rpc.port, interfaces)()
	epm := svc.epm
	defer startAccessPoint(ctx, db, log, epm, rpc)()

	log.Info().Str("version", version).Stringer("address", c.nodeAddress).
		Uint16("endpoint_mapper_port", epm.port).Uint16("rpc_port", rpc.port).Msg("serving")
	return watch(ctx, node, epm, rpc, log, func() {
		err := notifyReady(map[string]string{
			notifyCluster: cluster,
			notifyEPM:     strconv.Itoa(int(epm.port)),
			notifyRPC:     strconv.Itoa(int(rpc.port)),
		})
		if err != nil {
			log.Warn().Err(err).Msg("nobody knows that this node serves")
		}
		svc.ready(ctx, node.engine, self, log)
	})
}

// newMethods makes the interfaces of the cluster.
func newMethods(c *config, db *clusdb.DB, eng *engine.Engine, self clusdb.Node, logs *logs) ([]*msrpc.Interface, error) {
	ask := &askable{eng, self.Name, logs.recent, os.Getpid(), time.Now, func() (nodeStatus, error) {
		return statusOf(db, eng)
	}}
	interfaces, err := opnums.New(opnums.Config{
		DB: db, Engine: ask, NodeName: self.Name, Version: self.Version, Logger: logs.of("opnums"), Audit: logs.audit,
		Version2: c.version2, BackupDir: c.backupDir(),
	})
	if err != nil {
		return nil, fmt.Errorf("set up the methods: %w", err)
	}
	letMutants(interfaces)
	return interfaces, nil
}

// watch returns when ctx ends, something breaks or the next program is to take over. It calls ready when the node is active.
func watch(ctx context.Context, node *nodeEngine, epm, rpc *runningServer, log zerolog.Logger, ready func()) error {
	active := make(chan error, 1)
	go func() { active <- node.db.WaitReady(ctx) }()
	for {
		select {
		case <-ctx.Done():
			log.Info().Msg("stopping")
			return nil
		case <-node.engine.Halted():
			log.Info().Msg("the cluster was stopped: this node ends, as all others do")
			return nil
		case <-node.db.Done():
			return fmt.Errorf("the database has stopped: %w", node.db.Err())
		case answer := <-node.reloads:
			err := node.yield(ctx)
			answer <- err
			if err == nil {
				log.Info().Msg("making way for the next program")
				rpc.grace = reloadGrace
				return errReload
			}
		case err := <-node.failed:
			return fmt.Errorf("failover has stopped: %w", err)
		case err := <-epm.failed:
			return err
		case err := <-rpc.failed:
			return err
		case err := <-active:
			if err == nil { // else ctx or the database has ended
				ready()
			}
		}
	}
}

// register enters interfaces that a port serves in the endpoint map, until remove is called.
func register(endpoints *msrpc.Registry, port uint16, interfaces []*msrpc.Interface) (remove func()) {
	list := make([]msrpc.Endpoint, len(interfaces))
	for n, i := range interfaces {
		list[n] = msrpc.Endpoint{Interface: i.ID, Major: i.Major, Minor: i.Minor, Annotation: i.Name, Port: port}
	}
	return endpoints.Add(list...)
}

// whoAmI finds this node and the name of its cluster in the database. A node
// that has just joined receives the database first.
func whoAmI(ctx context.Context, c *config, db *clusdb.DB) (self clusdb.Node, cluster string, err error) {
	err = db.Local(func(tx *clusdb.Tx) error { cluster, err = clusdb.ClusterName(tx); return err })
	if err != nil || cluster == "" {
		if err = db.WaitReady(ctx); err != nil {
			return self, "", err
		}
	}
	find := func(tx *clusdb.Tx) (err error) {
		if cluster, err = clusdb.ClusterName(tx); err != nil {
			return err
		}
		nodes, err := clusdb.Nodes(tx)
		if err != nil {
			return err
		}
		for _, n := range nodes {
			if n.ID == db.NodeID() && strings.EqualFold(n.Name, c.nodeName) { // not another's, as in a file that was copied from there
				self = n
				return nil
			}
		}
		return fail(exitConfig, "node.name: %s is not the name of this node in cluster %s, whose database is in %s", c.nodeName, cluster, c.databaseDir())
	}
	err = db.Patiently(ctx, func() error { return db.Local(find) }) // the store may be being rebuilt
	if err != nil && leaving(db) {                                  // the others may need its vote yet
		select {
		case <-db.Done():
			err = db.Err()
		case <-ctx.Done():
			err = ctx.Err()
		}
	}
	return self, cluster, err
}

// leaving says whether this node has been evicted, which takes it out of the list of nodes at once.
func leaving(db *clusdb.DB) bool {
	s, err := db.Status()
	return err == nil && slices.ContainsFunc(s.Copies, func(c clusdb.CopyStatus) bool { return c.Copy == s.Copy && c.Leaving })
}

// runningServer is an RPC server on one port.
type runningServer struct {
	server *msrpc.Server
	port   uint16
	failed <-chan error // gets the result of Serve, then is closed
	grace  time.Duration
}

// startServer opens port and serves it on a goroutine that ends with stop.
func startServer(c *config, port uint16, key string, cfg msrpc.Config) (*runningServer, error) {
	server, err := msrpc.NewServer(cfg)
	if err != nil {
		return nil, fmt.Errorf("set up the RPC server: %w", err)
	}
	l, err := listen(c.nodeAddress, port, key)
	if err != nil {
		return nil, err
	}
	failed := make(chan error, 1)
	go func() {
		failed <- server.Serve(context.Background(), l)
		close(failed)
	}()
	return &runningServer{server, portOf(l), failed, stopTimeout}, nil
}

// stop gives running calls the grace to end.
func (r *runningServer) stop() {
	ctx, cancel := context.WithTimeout(context.Background(), r.grace)
	defer cancel()
	// Its error says that calls were cut off: there is nobody to tell.
	_ = r.server.Shutdown(ctx)
	for range r.failed { // until Serve has returned
	}
}
