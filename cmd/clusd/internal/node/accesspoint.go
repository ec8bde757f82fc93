package node

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/rs/zerolog"
	"github.com/vishvananda/netlink"

	"clusd/clusdb"
	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/clusdb/tick"
	"clusd/failover/engine"
	"clusd/resmon/types/address"
)

// accessPoint makes the RPC servers also listen on the addresses of the cluster name while this
// node holds them. It subscribes to kernel address events, because a client may connect as soon as
// the resource is online.
type accessPoint struct {
	db      *clusdb.DB
	servers []*rpcServer
	others  []addressServer
	log     zerolog.Logger
	wg      sync.WaitGroup

	// owned by run
	open   map[netip.Addr]context.CancelFunc
	wanted []netip.Addr // read from the database
	index  uint64       // at this index
}

// addressServer starts to serve an address of the cluster until ctx ends. It must not block. It
// reports its own failures, which do not affect the RPC servers.
type addressServer func(ctx context.Context, addr netip.Addr)

// addressPollInterval is how often listeners are reconciled without a kernel event. Events can be
// lost, and listening can fail.
const addressPollInterval = time.Second

// startAccessPoint starts the access point. Call stop before stopping the servers.
func startAccessPoint(ctx context.Context, db *clusdb.DB, log zerolog.Logger, others []addressServer, servers ...*rpcServer) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	a := &accessPoint{db: db, servers: servers, others: others, log: log, open: map[netip.Addr]context.CancelFunc{}}
	a.wg.Go(func() { a.run(ctx) })
	return func() {
		cancel()
		a.wg.Wait()
	}
}

func (a *accessPoint) run(ctx context.Context) {
	updates := make(chan netlink.AddrUpdate)
	if err := netlink.AddrSubscribe(updates, ctx.Done()); err != nil {
		a.log.Warn().Err(err).Msg("failed to subscribe to address changes; polling every second")
		updates = nil
	}
	again := tick.New(addressPollInterval)
	defer again.Stop()
	for {
		if err := a.reconcile(ctx); err != nil && ctx.Err() == nil {
			a.log.Debug().Err(err).Msg("failed to determine the cluster's addresses")
		}
		select {
		case <-ctx.Done():
			return
		case _, ok := <-updates:
			if !ok {
				updates = nil
			}
		case <-again.C:
		}
	}
}

// reconcile opens listeners on new addresses and closes those on removed ones.
func (a *accessPoint) reconcile(ctx context.Context) error {
	if err := a.db.Local(a.read); err != nil || len(a.wanted)+len(a.open) == 0 {
		return err
	}
	here, err := net.InterfaceAddrs()
	if err != nil {
		return err
	}
	present := map[netip.Addr]bool{}
	for _, h := range here {
		if p, err := netip.ParsePrefix(h.String()); err == nil {
			present[p.Addr()] = true
		}
	}
	// Keep serving an obsolete address until all wanted ones are present. A new Address takes
	// effect when its resource restarts, and the client that set it may be connected to the old
	// one.
	settled := !slices.ContainsFunc(a.wanted, func(addr netip.Addr) bool { return !present[addr] })
	for addr, end := range a.open {
		if !present[addr] || settled && !slices.Contains(a.wanted, addr) {
			end()
			delete(a.open, addr)
			a.log.Info().Stringer("address", addr).Msg("the cluster's address has left this node")
		}
	}
	for _, addr := range a.wanted {
		if present[addr] && a.open[addr] == nil {
			a.listen(ctx, addr)
		}
	}
	return nil
}

// read finds the addresses of the resources that the cluster's name depends on, if anything has
// changed.
func (a *accessPoint) read(tx *registry.Tx) error {
	if tx.Index() == a.index {
		return nil
	}
	var depends [][]string
	name, err := tx.String(registry.Root, schema.ValNameResource)
	if err == nil && name != "" {
		_, depends, err = engine.Provider(tx, name)
	}
	var list []netip.Addr
	for _, id := range slices.Concat(depends...) {
		p, _, lost := engine.Provider(tx, id)
		if !errors.Is(lost, registry.ErrNotFound) {
			err = errors.Join(err, lost)
		}
		addr, lost := address.Of(p)
		if err = errors.Join(err, lost); addr.IsValid() {
			list = append(list, addr)
		}
	}
	if err == nil {
		a.wanted, a.index = list, tx.Index()
	}
	return err
}

// listen serves on a local address. If the address is not usable yet, as during IPv6 duplicate
// address detection, the next pass retries.
func (a *accessPoint) listen(ctx context.Context, addr netip.Addr) {
	var listeners []net.Listener
	for _, s := range a.servers {
		l, err := net.Listen("tcp", netip.AddrPortFrom(addr, s.port).String())
		if err != nil {
			for _, open := range listeners {
				open.Close()
			}
			if !errors.Is(err, syscall.EADDRNOTAVAIL) {
				a.db.Conditions().Report(listenTask("the cluster's address", s.port), err)
				a.log.Warn().Err(err).Stringer("address", addr).Msg("cannot serve on the cluster's address, trying again")
			}
			return
		}
		listeners = append(listeners, l)
	}
	ctx, end := context.WithCancel(ctx)
	a.open[addr] = end
	for i, l := range listeners {
		a.wg.Go(func() {
			if err := a.servers[i].server.Serve(ctx, l); err != nil && ctx.Err() == nil {
				a.log.Warn().Err(err).Stringer("address", addr).Msg("no longer serving on the cluster's address")
			}
		})
	}
	for _, serve := range a.others {
		serve(ctx, addr)
	}
	a.log.Info().Stringer("address", addr).Msg("serving on the cluster's address")
}
