package node

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"os"
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/rs/zerolog"

	"clusd/clusdb"
	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/cmd/clusd/internal/config"
	"clusd/cmd/clusd/internal/logging"
	"clusd/internal/host/tlscert"
	"clusd/internal/winproto/httpauth"
	"clusd/internal/winproto/wsman"
)

// wsmanService serves WS-Management on the node's and the cluster's addresses. Its failures are
// logged and never stop the node. A nil wsmanService serves nothing.
type wsmanService struct {
	ports
	c      *config.Config
	server *wsman.Server
	certs  *tlscert.Source
	rpc    *rpcServer         // has the logon throttle and the grace period
	cancel context.CancelFunc // closes the listeners on the node's address
}

// startWSMan starts to serve on the node's address. It returns nil without windows.management.
func (s *Service) startWSMan(ctx context.Context, c *config.Config, db *clusdb.DB, rpc *rpcServer, logs *logging.Loggers) *wsmanService {
	if !c.Management {
		return nil
	}
	w := &wsmanService{c: c, rpc: rpc, ports: ports{service: "WS-Management", log: logs.For("msrpc"), conditions: db.Conditions()}}
	w.certs = certificateSource(c, db, w.log)
	w.server = wsman.NewServer(wsman.Config{
		Open: s.openNamespace, Machine: c.NodeName, Refusals: s.refusals, Tracer: s.recorder,
		HTTP: httpauth.Config{
			Mechanisms: s.mechanisms, Throttle: rpc.server.Throttle(), Realm: "WSMAN",
			Logger: w.log, Audit: logs.Audit, Refused: s.metrics.CountRefusal,
		},
	})
	if c.WSManTLSPort != 0 {
		w.certs.Get() // reports invalid files now, and writes the certificate for clients to import
	}
	ctx, w.cancel = context.WithCancel(ctx)
	w.serveAddress(ctx, c.NodeAddress)
	return w
}

// stop ends the service. Stop the access point first.
func (w *wsmanService) stop() {
	if w == nil {
		return
	}
	w.cancel()
	ctx, cancel := context.WithTimeout(context.Background(), min(w.rpc.grace, time.Second))
	defer cancel()
	w.server.Shutdown(ctx)
	w.wg.Wait()
}

// serveAddress serves both ports of an address until ctx ends. It does not block.
func (w *wsmanService) serveAddress(ctx context.Context, addr netip.Addr) {
	if w == nil {
		return
	}
	w.serve(ctx, addr, w.c.WSManPort, "windows.wsman_port", w.server.Serve)
	w.serve(ctx, addr, w.c.WSManTLSPort, "windows.wsman_tls_port", func(ctx context.Context, l net.Listener) error {
		return w.server.ServeTLS(ctx, l, w.certs.Get)
	})
}

// certificateSource returns the certificate of the node's HTTP listeners.
func certificateSource(c *config.Config, db *clusdb.DB, log zerolog.Logger) *tlscert.Source {
	s := &tlscert.Source{OnError: func(err error) {
		log.Error().Err(err).Msg("cannot use the TLS certificate; keeping the last valid one, if any")
	}}
	var selfSigned bool
	if s.CertFile, s.KeyFile, selfSigned = c.TLSFiles(); selfSigned {
		s.Names = func() []string { return certificateNames(c, db) }
	}
	return s
}

// certificateNames returns the names and addresses by which clients may reach this node.
func certificateNames(c *config.Config, db *clusdb.DB) []string {
	var cluster string
	var point accessPoint
	// After an error the list is shorter. That never replaces a certificate.
	_ = db.Local(func(tx *registry.Tx) (err error) {
		cluster, err = schema.ClusterName(tx)
		return errors.Join(err, point.read(tx))
	})
	host, _ := os.Hostname()
	names := []string{c.NodeName, cluster, c.NodeAddress.String()}
	if _, domain, _ := strings.Cut(strings.TrimSuffix(host, "."), "."); domain != "" && cluster != "" {
		names = append(names, c.NodeName+"."+domain, cluster+"."+domain)
	}
	for _, addr := range point.wanted {
		names = append(names, addr.WithZone("").String())
	}
	return slices.DeleteFunc(names, func(name string) bool {
		return name == "" || strings.ContainsFunc(name, func(r rune) bool { return r > unicode.MaxASCII })
	})
}
