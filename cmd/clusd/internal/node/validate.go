package node

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"clusd/cmd/clusd/internal/backup"
	"clusd/cmd/clusd/internal/buildinfo"
	"clusd/cmd/clusd/internal/config"
	"clusd/cmd/clusd/internal/logging"
	"clusd/cmd/clusd/internal/logon"
	"clusd/failover/engine"
	"clusd/internal/api/health"
	"clusd/internal/api/report"
	"clusd/internal/cluster/validate"
	"clusd/internal/cluster/validate/probe"
	"clusd/internal/frontend/eventhook"
	"clusd/opnums/win32"
	"clusd/resmon"
)

// answerQuestions lets other nodes ask this one for validation facts, its logs, its recording
// and resource output.
func (n *nodeEngine) answerQuestions(c *config.Config, backups func() backup.Stats, svc *Service, logs *logging.Loggers) {
	queries, source := newQueryEngine(n, c.NodeName, logs.Recent), logs.Source(n.db, c.NodeName, buildinfo.Version)
	n.validator = probe.NewAgent(probe.Config{
		DB: n.db, Dir: c.DatabaseDir(), FindType: n.monitor.FindType, UnreservedDisks: engine.UnreservedDisks,
		AskType: func(ctx context.Context, name string, code uint32, in []byte) ([]byte, uint32, error) {
			return n.monitor.Control(ctx, resmon.ControlRequest{Resource: resmon.Resource{Type: name}, Code: code, In: in})
		},
		Windows: svc.describeForWindows(c),
		Kerberos: func(ctx context.Context, cluster string) validate.Kerberos {
			if d, joined := svc.member.Domain(); joined && c.Policy != config.PolicyLocal { // status reports a broken account
				return validate.Kerberos{Enabled: true, Notes: []string{"it has the cluster's keys of " + d.DNS}}
			}
			return logon.KerberosFacts(ctx, c, cluster)
		},
		Basics: func() validate.Basics {
			guardian, schedule := n.monitor.Status(), backups()
			b := validate.Basics{
				Version: buildinfo.Version, Uptime: time.Since(source.Started),
				Address: c.NodeAddress, PeerPort: c.NodePort, GossipPort: c.Network().GossipPort, ClientPorts: clientPorts(c),
				Unfenced: guardian.Unfenced, NoWatchdog: !guardian.Watchdog, NoCgroups: !guardian.Cgroups, BackupEvery: schedule.Every,
			}
			if !schedule.Last.IsZero() {
				b.BackupAge = new(n.db.Now().Sub(schedule.Last))
			}
			return b
		},
	})
	rest := svc.recorder.Handler(n.db, engine.OutputServer(n.monitor.Output))
	n.db.OnAsked(n.validator.Handler(source.Handler(queries.logServer(n.events.Handler(rest)))))
}

// clientPorts lists the fixed TCP ports on which this node serves clients.
func clientPorts(c *config.Config) []validate.Port {
	ports := []validate.Port{{Key: "rpc.endpoint_mapper_port", Number: c.EPMPort}, {Key: "rpc.port", Number: c.RPCPort}, {Key: "http.port", Number: c.HTTPPort}}
	if c.Management {
		ports = append(ports, validate.Port{Key: "windows.wsman_port", Number: c.WSManPort}, validate.Port{Key: "windows.wsman_tls_port", Number: c.WSManTLSPort})
	}
	return slices.DeleteFunc(ports, func(p validate.Port) bool { return p.Number == 0 })
}

// validatingEngine adds cluster validation and the test of alerts to the engine of package admin.
type validatingEngine struct {
	*queryEngine
	agent  *probe.Agent
	events *eventhook.Service
}

// ValidateCluster validates the cluster, with this node as the coordinator.
func (e validatingEngine) ValidateCluster(ctx context.Context, now *health.Snapshot) (*report.Report, error) {
	r, err := e.agent.Validate(ctx, now)
	if errors.Is(err, probe.ErrBusy) {
		err = fmt.Errorf("%w: %w", err, win32.ErrBusy)
	}
	return r, err
}

// JoinAddress returns the address at which this node admits other machines.
func (e validatingEngine) JoinAddress() netip.AddrPort {
	b := e.agent.Basics()
	return netip.AddrPortFrom(b.Address, b.PeerPort)
}
