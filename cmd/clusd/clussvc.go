package main

import (
	"context"
	"fmt"
	"os"

	"github.com/rs/zerolog"

	"clusd/clusdb"
	"clusd/failover"
	"clusd/failover/engine"
	"clusd/msrpc"
	"clusd/msrpc/auth"
	"clusd/opnums/svcctl"
)

// clusSvc answers clients who look for this machine's interfaces, or at its node as the service ClusSvc. It opens with the first
// run of the node, and stays open when a client has stopped that: so a client can have the node started again.
type clusSvc struct {
	stays      bool // else the process ends with the node
	metrics    *rpcMetrics
	endpoints  msrpc.Registry
	mechanisms map[uint8]auth.Mechanism // to log on, for all servers
	epm        *runningServer           // nil: not open yet
	service    *svcctl.Service
	starts     chan svcctl.Options // gets one when a client starts the node
	options    svcctl.Options      // of the run that begins, or how the first was asked for

}

// open opens the endpoint mapper's port, unless it is open.
func (s *clusSvc) open(c *config, users *auth.Users, logs *logs) error {
	if s.epm != nil {
		return nil
	}
	path, err := os.Executable()
	if err != nil {
		return fmt.Errorf("find this program: %w", err)
	}
	s.mechanisms = mechanisms(c, users, logs)
	s.starts = make(chan svcctl.Options, 1)
	s.service = svcctl.New(svcctl.Config{
		Node: c.nodeName, Path: path, Process: uint32(os.Getpid()), Start: func(o svcctl.Options) { s.starts <- o },
		Logger: logs.of("opnums"), Audit: logs.audit,
	})
	interfaces := []*msrpc.Interface{msrpc.NewEndpointMapper(&s.endpoints), s.service.Interface}
	if err = s.metrics.measure(interfaces); err != nil {
		return err
	}
	s.epm, err = startServer(c, c.epmPort, "rpc.endpoint_mapper_port", msrpc.Config{
		Interfaces: interfaces, Mechanisms: s.mechanisms, Logger: logs.of("msrpc"), Audit: logs.audit, Refused: s.metrics.refuse,
	})
	if err == nil {
		register(&s.endpoints, s.epm.port, interfaces)
	}
	return err
}

func (s *clusSvc) close() {
	if s.epm != nil {
		s.epm.stop()
		s.epm = nil
	}
}

// wait returns when a client wants the stopped node to start; false: the process shall end.
func (s *clusSvc) wait(ctx context.Context, log zerolog.Logger) (bool, error) {
	if !s.stays || s.epm == nil || ctx.Err() != nil {
		return false, nil
	}
	log.Info().Msg("the node is stopped; a client can have it started, as can a restart of this process")
	s.service.Stopped()
	select {
	case <-ctx.Done():
		return false, nil
	case err := <-s.epm.failed:
		return false, err
	case s.options = <-s.starts:
		return true, nil
	}
}

// ready does what the client who started the node asked for besides.
func (s *clusSvc) ready(ctx context.Context, eng *engine.Engine, self clusdb.Node, log zerolog.Logger) {
	s.options.PreventQuorum = false // it has joined
	if s.options.ClearQuarantine {
		clearQuarantine(ctx, eng, self, log)
	}
}

func clearQuarantine(ctx context.Context, eng *engine.Engine, self clusdb.Node, log zerolog.Logger) {
	code, err := eng.Do(ctx, clusdb.Who{Call: "svcctl start"}, failover.Request{Kind: failover.RequestClearQuarantine, Node: self.ID})
	if err != nil || code != 0 {
		log.Warn().Err(err).Uint32("code", code).Msg("quarantine not cleared")
	}
}
