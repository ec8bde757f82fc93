package node

import (
	"context"
	"net/netip"
	"strings"
	"sync"
	"sync/atomic"

	"clusd/clusdb"
	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/cmd/clusd/internal/config"
	"clusd/cmd/clusd/internal/logging"
	"clusd/cmd/clusd/internal/smb"
	"clusd/internal/api/health"
	"clusd/msrpc"
	"clusd/msrpc/auth"
	"clusd/opnums/admin"
	"clusd/opnums/winreg"
)

// smbService serves SMB for as long as the endpoint mapper's port is open, so that a client can
// start a stopped node over the pipe svcctl. The zero value serves nothing.
type smbService struct {
	objects atomic.Pointer[admin.Cluster] // nil while the node is stopped

	mu       sync.Mutex // guards what follows; held while the database is read
	server   *smb.Server
	failure  error // why there is no server
	explicit bool  // windows.smb is on, not auto
	node     winreg.Node
	db       *clusdb.DB // nil while the node is stopped
}

// openSMB starts to serve SMB on the node's address, if the configuration asks for it. A failure is
// only reported.
func (s *Service) openSMB(c *config.Config, logs *logging.Loggers) {
	if c.SMB == config.SMBOff || c.SMB == config.SMBAuto && (!c.Management || !smb.Installed()) {
		return
	}
	m, log := &s.smb, logs.For("msrpc")
	cfg := smb.Config{
		Name: c.NodeName, LogDir: c.ReportsDir(), SMB1: c.SMB1,
		Security: s.service.ClusterSecurity, Throttle: s.epm.server.Throttle(),
		RPC: msrpc.Config{
			Interfaces: s.pipeInterfaces(c, logs, s.domainFinder(c)), Mechanisms: s.mechanisms,
			Logger: log, Audit: logs.Audit, Refused: s.metrics.CountRefusal, Observer: unsupported{s.refusals}, Tracer: s.recorder,
		},
	}
	if c.Policy != config.PolicyKerberos {
		cfg.Accounts = s.accounts
		cfg.NTLM, _ = s.mechanisms[auth.TypeNTLM].(*auth.NTLM)
	}
	if kerberos, ok := s.mechanisms[auth.TypeKerberos].(*auth.Kerberos); ok {
		cfg.Kerberos = auth.NewHandover(kerberos, auth.ClassCIFS)
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.explicit = c.SMB == config.SMBOn
	m.node = winreg.Node{Name: c.NodeName, Version: schema.Personas()[schema.DefaultPersona], Version2: c.Version2}
	if m.server, m.failure = smb.Start(cfg); m.failure != nil {
		log.Warn().Err(m.failure).Msg("cannot serve SMB")
		return
	}
	m.server.Listen(context.Background(), c.NodeAddress)
}

// attach makes the pipes follow a running node until detach is called.
func (m *smbService) attach(db *clusdb.DB, objects *admin.Cluster, self schema.Node, cluster string) (detach func()) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.db, m.node.Version, m.node.Cluster = db, self.Version, cluster
	m.objects.Store(objects)
	remove := db.Conditions().AddSource(m.conditions())
	return func() {
		remove()
		m.objects.Store(nil)
		m.mu.Lock()
		defer m.mu.Unlock()
		m.db = nil
	}
}

// facts returns what the pipes show of the node, except for its domain.
func (m *smbService) facts() winreg.Node {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.db != nil {
		_ = m.db.Local(func(tx *registry.Tx) error { // on an error the last name stays
			name, err := schema.ClusterName(tx)
			if err == nil {
				m.node.Cluster = name
			}
			return err
		})
	}
	return m.node
}

// listen serves an address of the cluster until ctx ends.
func (m *smbService) listen(ctx context.Context, addr netip.Addr) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.server != nil {
		m.server.Listen(ctx, addr)
	}
}

// conditions returns a source of the reasons why SMB is not served. They are problems only if the
// administrator has asked for SMB explicitly. The caller holds mu, which the source does not need.
func (m *smbService) conditions() func() []health.Condition {
	server, failure, kind := m.server, m.failure, health.NotServing
	if m.explicit {
		kind = health.TaskFailing
	}
	return func() []health.Condition {
		var reasons []string
		switch {
		case failure != nil:
			reasons = []string{failure.Error()}
		case server != nil:
			reasons = server.Problems()
		}
		if len(reasons) == 0 {
			return nil
		}
		return []health.Condition{{Kind: kind, Text: "no SMB", Cause: strings.Join(reasons, "; ")}}
	}
}

func (m *smbService) close() {
	m.mu.Lock()
	server := m.server
	m.server = nil
	m.mu.Unlock()
	if server != nil {
		server.Stop()
	}
}
