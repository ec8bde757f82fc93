package address

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/insomniacslk/dhcp/dhcpv4"

	"clusd/resmon/types"
)

// addressType is the code of IP Address and IPv6 Address.
type addressType struct{}

// instance is one resource.
type instance struct {
	env      types.Env
	resource types.Resource

	mu     sync.Mutex // guards what follows
	tenant *tenant    // nil: no lease of a DHCP server
	keeper *keeper    // nil: not online
	probes *probes    // nil: no ProbePort
}

// How an address is brought online. RFC 5227 waits seconds, for networks of 1982; a failover cannot, and switches answer at once.
const (
	probeCount = 3
	probeEvery = 100 * time.Millisecond
	// The kernel of a node on which everything was killed at once answers for its addresses until their lifetime is over: so a
	// duplicate gets longer than that to go away.
	duplicatePatience = 2 * lifetime
	duplicatePause    = 500 * time.Millisecond
)

func (addressType) Open(env types.Env, r types.Resource) (types.Instance, error) {
	return &instance{env: env, resource: r}, nil
}

// Online makes the address, when no other machine has it.
func (i *instance) Online(ctx context.Context) error {
	w, err := want(i.resource)
	if err != nil {
		return err
	}
	l, err := connected(w.adapter)
	if err != nil {
		return err
	}
	if byDHCP(i.resource.Properties) {
		t, rentErr := rent(ctx, l, i.resource, i.env)
		if rentErr != nil {
			return rentErr
		}
		i.mu.Lock()
		i.tenant = t
		i.mu.Unlock()
		w.prefix = t.lease.prefix
	}
	if w, err = l.beside(w); err != nil {
		return err
	}
	if err = enter(i.env, w); err != nil {
		return err
	}
	if err = i.claim(ctx, l, w); err != nil {
		return err
	}
	return i.keep(l, w)
}

// keep announces and renews an address that is on its interface, and answers probes for it.
func (i *instance) keep(l *link, w wanted) error {
	probes, err := listenProbes(i.resource.Properties)
	if err != nil {
		return err
	}
	k := startKeeper(l, w, i.env)
	i.mu.Lock()
	i.keeper, i.probes = k, probes
	i.mu.Unlock()
	i.env.Status(fmt.Sprintf("%s on %s", w.prefix, w.adapter), 0)
	return nil
}

// enter tells the guardian of an address that is to be made, unless the node has that for another reason.
func enter(env types.Env, w wanted) error {
	_, foreign, err := holders(w.addr())
	if err != nil {
		return err
	}
	if foreign != "" {
		return fmt.Errorf("%s is on this node's interface %s already, and was not put there by a resource: give the resource an address of its own", w.addr(), foreign)
	}
	if err := env.Register("address", w.thing()); err != nil {
		return fmt.Errorf("tell the guardian of %s: %w", w.prefix, err)
	}
	return nil
}

// claim makes the address once nobody else has it.
func (i *instance) claim(ctx context.Context, l *link, w wanted) error {
	ctx, cancel := context.WithTimeoutCause(ctx, duplicatePatience, errPatience)
	defer cancel()
	for {
		holder, err := l.claim(ctx, w)
		if err == nil && holder == "" {
			return nil
		}
		if err != nil && !errors.Is(context.Cause(ctx), errPatience) {
			return err
		}
		text := w.inUse(holder)
		i.env.Progress(text)
		select {
		case <-ctx.Done():
			i.decline()
			return errors.New(text)
		case <-time.After(duplicatePause):
		}
	}
}

// decline has the DHCP server give this address to nobody, so that it has another one the next time.
func (i *instance) decline() {
	i.mu.Lock()
	defer i.mu.Unlock()
	if i.tenant != nil {
		_ = i.tenant.client.tell(dhcpv4.MessageTypeDecline, i.tenant.lease) // that the address is in use says more
	}
}

var errPatience = errors.New("the address did not become free")

// Offline ends the connections of the address and removes it.
func (i *instance) Offline(ctx context.Context) error { return i.Terminate(ctx) }

// Terminate is Offline: there is no gentler way. It needs nothing that an Online of this instance has left.
func (i *instance) Terminate(context.Context) error {
	i.mu.Lock()
	k, probes, t := i.keeper, i.probes, i.tenant
	i.keeper, i.probes, i.tenant = nil, nil, nil
	i.mu.Unlock()
	if t != nil { // the lease goes on: the next owner gets the same address by it
		t.stop()
	}
	if probes != nil {
		probes.close()
	}
	if k != nil {
		k.stop()
	}
	addrs, err := i.addresses()
	for _, addr := range addrs {
		err = errors.Join(err, release(addr))
	}
	return err
}

// addresses are those that the resource may have on this node.
func (i *instance) addresses() ([]netip.Addr, error) {
	addrs, err := labelled(labelOf(i.resource.ID)) // also when it was by DHCP until it was changed
	if byDHCP(i.resource.Properties) || err != nil {
		return addrs, err
	}
	if addr, err := netip.ParseAddr(i.resource.Properties.Text("Address")); err == nil { // else it has never been anywhere
		addrs = append(addrs, addr)
	}
	return addrs, nil
}

// LooksAlive looks for the carrier: that costs next to nothing. For the address its keeper looks, more often than any check.
func (i *instance) LooksAlive(context.Context) error {
	i.mu.Lock()
	k := i.keeper
	i.mu.Unlock()
	if k == nil {
		return errors.New("the address is not online")
	}
	_, err := connected(k.wanted.adapter)
	return err
}

// IsAlive is LooksAlive, and counts itself among the checks without a probe.
func (i *instance) IsAlive(ctx context.Context) error {
	if err := i.LooksAlive(ctx); err != nil {
		return err
	}
	i.mu.Lock()
	probes := i.probes
	i.mu.Unlock()
	if probes == nil {
		return nil
	}
	return probes.alive()
}

// Active tells whether the address is on this node, put there by a resource.
func (i *instance) Active(context.Context) (bool, error) {
	addrs, err := i.addresses()
	for _, addr := range addrs {
		ours, _, holdErr := holders(addr)
		if err = errors.Join(err, holdErr); len(ours) > 0 {
			return true, err
		}
	}
	return false, err
}

func (i *instance) Close() error {
	i.mu.Lock()
	defer i.mu.Unlock()
	if i.keeper != nil {
		return errors.New("the address is online")
	}
	return nil
}

// Control renews the lease of a DHCP server or gives it back ([MS-CMRP] 3.1.4.3.1.40 and 41). Without its address the resource has failed: what
// follows is up to its policy for restarts.
func (i *instance) Control(ctx context.Context, code uint32, _ []byte) (out []byte, status uint32) {
	const (
		renewLease, releaseLease = 0x014001be, 0x014001c2
		invalidFunction          = 1
		invalidState             = 5023
	)
	i.mu.Lock()
	t := i.tenant
	i.mu.Unlock()
	switch {
	case code != renewLease && code != releaseLease:
		return nil, invalidFunction
	case t == nil:
		return nil, invalidState
	case code == renewLease:
		return nil, win32(t.renew(ctx))
	}
	err := i.Terminate(ctx) // before the server may give the address to somebody else
	if err == nil {
		err = t.client.tell(dhcpv4.MessageTypeRelease, t.lease)
	}
	i.env.Failed("its lease was given back by a control code")
	return nil, win32(err)
}

// probes answers the health probes of a load balancer, which so finds the node that has the address: property ProbePort. It
// listens on all addresses of the node, since it is the node that is probed.
type probes struct {
	l      net.Listener
	most   uint32 // checks without any probe that are a failure; 0: never
	silent atomic.Uint32
	wg     sync.WaitGroup
}

func listenProbes(p types.Properties) (*probes, error) {
	port := p.Number("ProbePort")
	if port == 0 {
		return nil, nil
	}
	l, err := net.Listen("tcp", net.JoinHostPort("", strconv.FormatUint(uint64(port), 10)))
	if err != nil {
		return nil, fmt.Errorf("property ProbePort: %w", err)
	}
	s := &probes{l: l, most: p.Number("ProbeFailureThreshold")}
	s.wg.Go(func() {
		for {
			c, err := l.Accept()
			if errors.Is(err, net.ErrClosed) {
				return
			}
			if err == nil {
				s.silent.Store(0)
				c.Close()
			}
		}
	})
	return s, nil
}

// alive counts checks between which no probe came.
func (s *probes) alive() error {
	if n := s.silent.Add(1); s.most != 0 && n > s.most {
		return fmt.Errorf("no probe came to port %s between the last %d checks", strings.TrimPrefix(s.l.Addr().String(), "[::]:"), n-1)
	}
	return nil
}

func (s *probes) close() {
	s.l.Close()
	s.wg.Wait()
}
