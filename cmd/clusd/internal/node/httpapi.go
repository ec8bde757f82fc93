package node

import (
	"context"
	"crypto/tls"
	"net"
	"net/netip"
	"strconv"
	"time"

	"clusd/clusdb"
	"clusd/cmd/clusd/internal/backup"
	"clusd/cmd/clusd/internal/config"
	"clusd/cmd/clusd/internal/logging"
	"clusd/internal/frontend/console"
	"clusd/internal/frontend/httpapi"
	"clusd/internal/winproto/httpauth"
	"clusd/opnums/admin"
)

// apiService serves the HTTP API and the console on the node's and the cluster's addresses. Its
// failures are logged and never stop the node. A nil apiService serves nothing.
type apiService struct {
	ports
	server      *httpapi.Server
	port        uint16
	listening   bool // the port was opened on the node's address at the first attempt
	certificate func() *tls.Certificate
	shared      *clusterCertificate // nil with the administrator's certificate
	rpc         *rpcServer          // has the logon throttle and the grace period
	cancel      context.CancelFunc  // closes the listener on the node's address
}

// apiConfig returns the parts of a running node that the API serves.
func apiConfig(db *clusdb.DB, objects *admin.Cluster, eng admin.Engine, backups *backup.Schedule) httpapi.Config {
	return httpapi.Config{Cluster: objects, DB: db, Engine: eng, LastBackup: func() time.Time { return backups.Stats().Last }}
}

// startAPI starts to serve on the node's address. It returns nil without http.port.
func (s *Service) startAPI(ctx context.Context, c *config.Config, cfg httpapi.Config, rpc *rpcServer, logs *logging.Loggers) *apiService {
	if c.HTTPPort == 0 {
		return nil
	}
	log := logs.For("opnums")
	cfg.Accounts, cfg.Console, cfg.ClusAPI = s.accounts, console.Handler(), rpc.server
	cfg.HTTP = httpauth.Config{
		Mechanisms: s.mechanisms, Throttle: rpc.server.Throttle(), Realm: "clusd",
		Logger: log, Audit: logs.Audit, Refused: s.metrics.CountRefusal, IgnoreChannelBindings: !c.HTTPChannelBinding,
	}
	a := &apiService{ports: ports{service: "the HTTP API", log: log, conditions: cfg.DB.Conditions()}, server: httpapi.NewServer(cfg), port: c.HTTPPort, rpc: rpc}
	ctx, a.cancel = context.WithCancel(ctx)
	if _, _, selfSigned := c.TLSFiles(); selfSigned {
		a.shared = &clusterCertificate{c: c, db: cfg.DB, log: log}
		a.certificate = a.shared.cert.Load
		a.wg.Go(func() { a.shared.run(ctx) })
	} else {
		a.certificate = certificateSource(c, cfg.DB, log).Get
		a.certificate() // reports invalid files now
	}
	a.listening = a.serve(ctx, c.NodeAddress, a.port, "http.port", a.serveTLS)
	return a
}

func (a *apiService) serveTLS(ctx context.Context, l net.Listener) error {
	return a.server.ServeTLS(ctx, l, a.certificate)
}

// serveAddress serves an address of the cluster until ctx ends. It does not block.
func (a *apiService) serveAddress(ctx context.Context, addr netip.Addr) {
	if a != nil {
		a.serve(ctx, addr, a.port, "http.port", a.serveTLS)
	}
}

// ready makes sure that the active node has a certificate. It returns the port, or "" if the node
// does not listen.
func (a *apiService) ready(ctx context.Context) string {
	if a == nil || !a.listening {
		return ""
	}
	if a.shared != nil {
		a.shared.refresh(ctx)
	}
	return strconv.Itoa(int(a.port))
}

// stop ends the service. Stop the access point first.
func (a *apiService) stop() {
	if a == nil {
		return
	}
	a.cancel()
	ctx, cancel := context.WithTimeout(context.Background(), min(a.rpc.grace, time.Second))
	defer cancel()
	a.server.Shutdown(ctx)
	a.wg.Wait()
}
