package node

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"sync"
	"syscall"
	"time"

	"github.com/rs/zerolog"

	"clusd/cmd/clusd/internal/config"
	"clusd/internal/host/condition"
	"clusd/msrpc"
)

// datagramService serves version 2 of ClusAPI over UDP. Its port has the number of the endpoint
// mapper's, because old clients send their first call there.
type datagramService struct {
	server *msrpc.Server
	cfg    msrpc.DatagramConfig
	port   uint16
	log    zerolog.Logger
	wg     sync.WaitGroup

	conditions *condition.Registry
}

// datagramRetryInterval is the time between attempts to open a UDP port.
const datagramRetryInterval = time.Second

// startDatagrams serves on the node's address if UDP is configured. interfaces are those of rpc. Call
// stop after rpc has stopped, so that running calls are answered.
func startDatagrams(c *config.Config, svc *Service, rpc *rpcServer, interfaces []*msrpc.Interface, conditions *condition.Registry,
	log zerolog.Logger,
) (d *datagramService, stop func()) {
	d = &datagramService{server: rpc.server, port: svc.epm.port, log: log, conditions: conditions}
	if len(c.UDPNetworks) == 0 {
		return d, func() {}
	}
	d.cfg = msrpc.DatagramConfig{Networks: c.UDPNetworks, Endpoints: &svc.endpoints}
	var endpoints []msrpc.Endpoint
	for _, i := range interfaces {
		if i.Major == 2 {
			d.cfg.Interfaces = append(d.cfg.Interfaces, i)
			endpoints = append(endpoints, msrpc.Endpoint{Interface: i.ID, Major: i.Major, Minor: i.Minor, Annotation: i.Name, Port: d.port, UDP: true})
		}
	}
	remove := svc.endpoints.Add(endpoints...)
	ctx, cancel := context.WithCancel(context.Background())
	d.listen(ctx, c.NodeAddress)
	return d, func() {
		remove()
		cancel()
		d.wg.Wait()
	}
}

// listen is an addressServer. A failure does not stop the node: it is logged once, and the service
// keeps trying.
func (d *datagramService) listen(ctx context.Context, addr netip.Addr) {
	if len(d.cfg.Networks) == 0 {
		return
	}
	at := netip.AddrPortFrom(addr, d.port)
	pc, err := listenDatagrams(at)
	d.wg.Go(func() {
		for first := true; ; first = false {
			if err == nil {
				err = d.server.ServeDatagrams(ctx, pc, d.cfg)
			}
			if err == nil || errors.Is(err, msrpc.ErrServerClosed) {
				return
			}
			d.conditions.Report(listenTask("version 2 over UDP", d.port), err)
			if first {
				d.log.Warn().Err(err).Stringer("address", at).Msg("cannot serve version 2 over UDP, trying again")
			}
			select {
			case <-ctx.Done():
				return
			case <-time.After(datagramRetryInterval):
			}
			pc, err = listenDatagrams(at)
		}
	})
}

// listenDatagrams opens a UDP socket that cannot send broadcasts, so that a forged source address
// cannot make it answer a whole network.
func listenDatagrams(at netip.AddrPort) (*net.UDPConn, error) {
	pc, err := net.ListenUDP("udp", net.UDPAddrFromAddrPort(at))
	if err != nil {
		return nil, err
	}
	raw, err := pc.SyscallConn()
	if err == nil {
		var setErr error
		err = raw.Control(func(fd uintptr) { setErr = syscall.SetsockoptInt(int(fd), syscall.SOL_SOCKET, syscall.SO_BROADCAST, 0) })
		err = errors.Join(err, setErr)
	}
	if err != nil {
		return nil, errors.Join(err, pc.Close())
	}
	return pc, nil
}
