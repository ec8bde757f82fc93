package node

import (
	"context"
	"errors"
	"fmt"

	"clusd/cmd/clusd/internal/config"
	"clusd/cmd/clusd/internal/logon"
	"clusd/cmd/clusd/internal/smb"
	"clusd/failover/engine"
	"clusd/internal/api/health"
	"clusd/internal/api/report"
	"clusd/internal/cluster/validate"
	"clusd/internal/cluster/validate/probe"
	"clusd/internal/host/dnsdomain"
	"clusd/opnums/admin"
	"clusd/opnums/win32"
)

// CheckWindows checks the set-up for Windows' tools, with this node as the coordinator.
func (e validatingEngine) CheckWindows(ctx context.Context, now *health.Snapshot, cluster validate.WindowsCluster) (*report.Report, error) {
	r, err := e.agent.CheckWindows(ctx, now, cluster)
	if errors.Is(err, probe.ErrBusy) {
		err = fmt.Errorf("%w: %w", err, win32.ErrBusy)
	}
	return r, err
}

// MachineDomain returns the DNS suffix for names that have no other.
func (validatingEngine) MachineDomain() string { return dnsdomain.Local() }

// describeForWindows returns the probe that says what this node offers to Windows' tools.
func (s *Service) describeForWindows(c *config.Config) func(ctx context.Context, cluster string) validate.WindowsNode {
	return func(ctx context.Context, cluster string) validate.WindowsNode {
		w := validate.WindowsNode{
			Management: c.Management, EndpointMapperPort: c.EPMPort, WSManPort: c.WSManPort,
			SMBOff: c.SMB == config.SMBOff, SambaMissing: !smb.Installed(),
			MachineDomain: dnsdomain.Local(), KerberosOnly: c.Policy == config.PolicyKerberos,
		}
		w.SMBServed, w.SMBProblems = s.smb.state()
		security := s.service.ClusterSecurity(ctx)
		for _, a := range s.accounts.All() {
			if !a.Disabled && admin.LevelOfAccount(security, a.SID, a.Groups) == admin.LevelAll {
				w.Administrators = append(w.Administrators, a.Name)
			}
		}
		if directory := logon.Directory(c, &s.member); directory != nil {
			w.Domain = directory.Domain(engine.NetBIOSName(cluster))
		}
		return w
	}
}

// state reports whether the node has an SMB server, and why that does not serve some address.
func (m *smbService) state() (served bool, problems []string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	switch {
	case m.failure != nil:
		return false, []string{m.failure.Error()}
	case m.server == nil:
		return false, nil
	}
	return true, m.server.Problems()
}
