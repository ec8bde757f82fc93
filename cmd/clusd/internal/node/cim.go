package node

import (
	"context"
	"net"

	"clusd/clusdb"
	"clusd/cmd/clusd/internal/config"
	"clusd/cmd/clusd/internal/logging"
	"clusd/internal/frontend/mscluster"
	"clusd/internal/winproto/cim"
	"clusd/msrpc/auth"
	"clusd/opnums/admin"
	"clusd/opnums/win32"
)

// attachCIM makes openNamespace use a running node until detach is called. It does nothing without
// windows.management.
func (s *Service) attachCIM(c *config.Config, db *clusdb.DB, objects *admin.Cluster, logs *logging.Loggers) (detach func()) {
	if !c.Management {
		return func() {}
	}
	log := logs.For("opnums")
	server, err := mscluster.New(mscluster.Config{Cluster: objects, DB: db, Logger: log, Audit: logs.Audit, Refusals: s.refusals})
	if err != nil {
		db.Conditions().Report(cimTask, err)
		log.Error().Err(err).Msg("failed to load the CIM classes: WMI and WS-Management are unavailable")
		return func() {}
	}
	s.cim.Store(server)
	return func() {
		s.cim.Store(nil)
		server.Close()
	}
}

// openNamespace opens a CIM namespace for a client of WMI or WS-Management.
func (s *Service) openNamespace(ctx context.Context, name string, id *auth.Identity, remote net.Addr) (cim.Namespace, error) {
	return s.recorder.Namespace(name, id, remote, func() (cim.Namespace, error) {
		server := s.cim.Load()
		if server == nil {
			return nil, &cim.Error{Win32: uint32(win32.ErrClusterNodeNotReady), Message: "the cluster service is not running on this node"}
		}
		return server.Open(ctx, name, id, remote)
	})
}
