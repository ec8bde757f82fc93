package node

import (
	"context"
	"encoding/json"
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"clusd/clusdb"
	"clusd/cmd/clusd/internal/config"
	"clusd/cmd/clusd/internal/logging"
	"clusd/cmd/clusd/internal/smb"
	"clusd/cmd/clusd/internal/status"
	"clusd/failover/engine"
	"clusd/internal/frontend/csvp"
	"clusd/internal/winproto/cim"
	"clusd/internal/winproto/dcom"
	"clusd/internal/winproto/refusal"
	"clusd/internal/winproto/wmi"
	"clusd/msrpc"
	"clusd/msrpc/auth"
)

// dcomService serves DCOM on the endpoint mapper's port. Objects are called on that port too, and
// not on the RPC port, because a stopped or evicted node must still answer the cleanup call.
type dcomService struct {
	*serviceControl
	server *dcom.Server
	csvp   *csvp.Server
	recent atomic.Pointer[logging.Recent]
}

// runningNode holds the parts of a node from the start of its RPC server until it stops.
type runningNode struct {
	db     *clusdb.DB
	engine *engine.Engine
	stop   func() // begins an orderly stop
}

// openDCOM creates the DCOM service if windows.management is set. It returns the interfaces for the
// endpoint mapper's port.
func (s *Service) openDCOM(c *config.Config, logs *logging.Loggers) []*msrpc.Interface {
	if !c.Management {
		return nil
	}
	d := &dcomService{serviceControl: s.control}
	d.recent.Store(logs.Recent)
	d.csvp = csvp.New(csvp.Config{
		Node: d, NodeName: c.NodeName, Dir: c.ReportsDir(), Share: smb.ShareName,
		Logger: logs.For("opnums"), Audit: logs.Audit, Refusals: s.refusals,
	})
	services := slices.DeleteFunc([]uint8{auth.TypeSPNEGO, auth.TypeKerberos, auth.TypeNTLM}, func(t uint8) bool { return s.mechanisms[t] == nil })
	management := wmi.New(wmi.Config{
		Open: func(call *msrpc.Call, namespace string) (cim.Namespace, error) {
			return s.openNamespace(call.Context(), namespace, call.Identity, call.Remote)
		},
		Refusals: s.refusals,
	})
	d.server = dcom.New(dcom.Config{
		Classes:    append(d.csvp.Classes(), management.Class()),
		Interfaces: append(d.csvp.Interfaces(), management.Interfaces()...),
		Refusals:   s.refusals,
		Endpoint: func(local net.Addr) dcom.Endpoint {
			return dcom.Endpoint{Names: d.namesOf(local), Services: services, Principal: "host/" + c.NodeName}
		},
	})
	s.dcom = d
	return append(d.server.Resolver(), d.server.Exporter()...)
}

// namesOf returns the node's name for its own address, and the cluster's name for any other.
func (d *dcomService) namesOf(local net.Addr) []string {
	if refusal.Host(local) == d.c.NodeAddress {
		return []string{d.c.NodeName}
	}
	if r := d.running.Load(); r != nil {
		if s, err := r.db.Status(); err == nil && s.Cluster != "" {
			return []string{s.Cluster}
		}
	}
	return nil
}

// useLog makes the service read the log of the node that starts. d may be nil.
func (d *dcomService) useLog(logs *logging.Loggers) {
	if d != nil {
		d.recent.Store(logs.Recent)
	}
}

// close ends waiting cleanups and releases all objects. d may be nil.
func (d *dcomService) close() {
	if d != nil {
		d.csvp.Close()
		d.server.Close()
	}
}

// Log implements csvp.Node.
func (d *dcomService) Log(since time.Time) []json.RawMessage { return d.recent.Load().Since(since) }

// State implements csvp.Node with the output of clusd status.
func (d *dcomService) State() string {
	r := d.running.Load()
	if r == nil {
		return "The node is not running."
	}
	var text strings.Builder
	s, err := status.Collect(r.db, r.engine)
	if err == nil {
		err = status.Print(&text, d.c.NodeName, s)
	}
	if err != nil {
		return "The state cannot be read: " + err.Error()
	}
	return text.String()
}

// CleanUp implements csvp.Node.
func (d *dcomService) CleanUp(ctx context.Context, mayStop bool) error {
	return d.cleanup.await(ctx, d.running.Load, mayStop && d.stay)
}
