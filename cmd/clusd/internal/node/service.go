package node

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/signal"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/rs/zerolog"

	"clusd/clusdb"
	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/cmd/clusd/internal/config"
	"clusd/cmd/clusd/internal/logging"
	"clusd/cmd/clusd/internal/logon"
	"clusd/cmd/clusd/internal/metrics"
	"clusd/cmd/clusd/internal/servicerpc"
	"clusd/failover"
	"clusd/failover/engine"
	"clusd/internal/cluster/accounts"
	"clusd/internal/cluster/domainjoin"
	"clusd/internal/frontend/mscluster"
	"clusd/internal/frontend/recorder"
	"clusd/internal/winproto/refusal"
	"clusd/msrpc"
	"clusd/msrpc/auth"
	"clusd/opnums/svcctl"
)

// Service runs a node, and serves the endpoint mapper and the Windows service ClusSvc. Their port
// opens when the node first starts and stays open after a client has stopped it, so that a client
// can start it again.
type Service struct {
	stay            bool // keep the process running when the node stops
	metrics         *metrics.RPC
	refusals        *refusal.Log // requests that clusd does not implement
	recorder        *recorder.Recorder
	endpoints       msrpc.Registry
	accounts        *accounts.Directory // nil until the node first starts
	member          domainjoin.Member
	mechanisms      map[uint8]auth.Mechanism // shared by all servers
	epm             *rpcServer               // nil: not open yet
	service         *svcctl.Service
	control         *serviceControl
	closeSocket     func()       // nil unless the service socket is open
	dcom            *dcomService // nil without windows.management
	smb             smbService
	cim             atomic.Pointer[mscluster.Server] // nil without windows.management, and while the node is stopped
	stopRemembering func()                           // nil unless rememberAccess is running
	successor       net.Conn                         // stays open until the process exits; see endLinger
	starts          chan svcctl.Options              // receives a client's start request
	options         svcctl.Options                   // options of the current or next start
	inconsistentAt  time.Time                        // when the database last stopped with ErrInconsistent
}

// NewService returns a service that has not started yet. With stay, the process keeps running
// after a client has stopped the node. With preventQuorum, the node only joins a running cluster.
func NewService(stay, preventQuorum bool) *Service {
	return &Service{stay: stay, options: svcctl.Options{PreventQuorum: preventQuorum}}
}

// PreventsQuorum reports whether the node still waits to join a running cluster.
func (s *Service) PreventsQuorum() bool { return s.options.PreventQuorum }

// open opens the endpoint mapper's port, unless it is open.
func (s *Service) open(c *config.Config, logs *logging.Loggers) error {
	if s.epm != nil {
		return nil
	}
	path, err := os.Executable()
	if err != nil {
		return fmt.Errorf("find this program: %w", err)
	}
	s.mechanisms = logon.Mechanisms(c, s.accounts, &s.member, logs)
	s.starts = make(chan svcctl.Options, 1)
	servicesRoot := ""
	if c.Management {
		servicesRoot = "/" // Add-ClusterGenericServiceRole looks its service up
	}
	s.service = svcctl.New(svcctl.Config{
		Node: c.NodeName, Path: path, Process: uint32(os.Getpid()), Start: func(o svcctl.Options) { s.starts <- o },
		Logger: logs.For("opnums"), Audit: logs.Audit, ServicesRoot: servicesRoot,
	})
	if s.control, err = newServiceControl(c, s.service, s.stay); err != nil {
		return err
	}
	interfaces := []*msrpc.Interface{msrpc.NewEndpointMapper(&s.endpoints), s.service.Interface}
	all := append(s.openDCOM(c, logs), interfaces...) // DCOM's are not in the endpoint map, as on Windows
	all = append(all, servicerpc.New(s.control, c.EPMPort, logs.Audit))
	if s.dcom != nil {
		s.stopRemembering = s.rememberAccess()
	}
	if err = s.metrics.Instrument(all); err != nil {
		return err
	}
	s.epm, err = startServer(c, c.EPMPort, "rpc.endpoint_mapper_port", msrpc.Config{
		Interfaces: all, Mechanisms: s.mechanisms, Logger: logs.For("msrpc"), Audit: logs.Audit, Refused: s.metrics.CountRefusal,
		Observer: unsupported{s.refusals}, Tracer: s.recorder,
	})
	if err == nil {
		register(&s.endpoints, s.epm.port, interfaces)
		s.openSMB(c, logs)
		s.closeSocket, err = serveServiceSocket(c, s.epm.server, logs.Audit)
	}
	return err
}

func (s *Service) close() {
	if s.closeSocket != nil {
		s.closeSocket()
		s.closeSocket = nil
	}
	s.dcom.close()
	if s.stopRemembering != nil {
		s.stopRemembering()
		s.stopRemembering = nil
	}
	s.smb.close()
	if s.epm != nil {
		s.epm.stop()
		s.epm = nil
	}
}

// wait waits for a client to start the stopped node. It returns false if the process should exit.
func (s *Service) wait(ctx context.Context, c *config.Config, log zerolog.Logger) (bool, error) {
	if !s.stay || s.epm == nil || ctx.Err() != nil {
		return false, nil
	}
	log.Info().Msg("the node is stopped; start it from a client or restart this process")
	s.service.Stopped()
	endWait := sync.OnceFunc(startWaiting(c, stoppedWait, nil, log).end)
	defer endWait()
	for {
		select {
		case <-ctx.Done():
			return false, nil
		case err := <-s.epm.failed:
			return false, err
		case s.options = <-s.starts:
			return true, nil
		case answer := <-s.control.cleanup.requests:
			err := s.cleanUp(c, log)
			if err == nil {
				endWait()
			}
			if answer <- err; err == nil {
				s.linger(ctx, c, log)
				return false, nil
			}
		}
	}
}

// ready applies the start options that need an active node.
func (s *Service) ready(ctx context.Context, eng *engine.Engine, self schema.Node, log zerolog.Logger) {
	s.options.PreventQuorum = false // it has joined
	if s.options.ClearQuarantine {
		clearQuarantine(ctx, eng, self, log)
	}
}

func clearQuarantine(ctx context.Context, eng *engine.Engine, self schema.Node, log zerolog.Logger) {
	code, err := eng.Do(ctx, registry.Who{Call: "svcctl start"}, failover.Request{Kind: failover.RequestClearQuarantine, Node: self.ID})
	if err != nil || code != 0 {
		log.Warn().Err(err).Uint32("code", code).Msg("failed to clear quarantine")
	}
}

// Run runs the node or witness until ctx is done or it is evicted. It renames a database that is
// obsolete after an eviction, a forced quorum or a restore. If a client stops the node and stay is
// set, it waits for a client to start the node again.
func (s *Service) Run(ctx context.Context, c *config.Config) error {
	if err := errors.Join(SetPriority(NiceService), dropCapabilities()); err != nil {
		return err
	}
	// Survive the exit of the log reader. Child processes would inherit signal.Ignore.
	signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE)
	defer notifyStop(ctx)()
	log := logging.New(c).For("clusdb")
	defer surviveHangups(log)()
	s.metrics = metrics.NewRPC()
	refusals, saveRefusals := refusal.Open(c.RefusalsFile(), func(err error) {
		log.Warn().Err(err).Msg("clusd windows-report may be incomplete")
	})
	s.refusals = refusals
	defer saveRefusals()
	s.recorder = newRecorder(c, refusals, log)
	defer s.recorder.Close()
	defer s.close()
	for {
		run := func() error { return runNode(ctx, c, s) }
		if witness, err := clusdb.IsWitness(c.DatabaseDir()); err == nil && witness {
			run = func() error { return runWitness(ctx, c, s.options.PreventQuorum) }
		}
		err := run()
		switch {
		case errors.Is(err, clusdb.ErrEvicted):
			keepUnits(c, log)
			if e := setAside(c, "evicted", log); e != nil {
				return e
			}
			e := notifyReady(nil) // otherwise systemd sees a failure and restarts the service
			s.linger(ctx, c, log)
			return e
		case err != nil:
			if err = s.prepareRetry(ctx, c, err, log); err != nil || ctx.Err() != nil {
				return err
			}
		default:
			if again, err := s.wait(ctx, c, log); !again {
				return err
			}
			if s.options.ForceQuorum {
				f, err := ForceQuorum(c)
				if err != nil {
					return err
				}
				log.Warn().Str("aside", f.Aside).Uint64("epoch", clusdb.EpochGeneration(f.Epoch)).Msg("a client has forced quorum")
			}
		}
	}
}
