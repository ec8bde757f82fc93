package address

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/insomniacslk/dhcp/dhcpv4"

	"clusd/resmon/types"
)

// addressType implements IP Address and IPv6 Address.
type addressType struct{}

// instance is one resource.
type instance struct {
	env      types.Env
	resource types.Resource

	mu          sync.Mutex   // guards what follows
	dhcpRenewer *dhcpRenewer // nil without a DHCP lease
	keeper      *keeper      // nil: not online
	probes      *probes      // nil: no ProbePort
}

// Timing of duplicate address detection. RFC 5227 waits for seconds, which is too long for a
// failover and unnecessary on switched networks.
const (
	probeCount = 3
	probeEvery = 100 * time.Millisecond
	// briefProbeTime is the wait after the only probe for an address that was handed over. The
	// cluster has used that until a moment ago, and clients wait for it.
	briefProbeTime = 20 * time.Millisecond
	// If all clusd processes on a node are killed at once, its kernel answers for the addresses
	// until their lifetime expires. So Online waits longer than that for a duplicate to disappear.
	duplicateTimeout = 2 * lifetime
	duplicatePause   = 500 * time.Millisecond
)

func (addressType) Open(env types.Env, r types.Resource) (types.Instance, error) {
	env.PollLooksAlive(false) // the keeper reports its own failure
	return &instance{env: env, resource: r}, nil
}

// Online adds the address, unless another machine has it.
func (i *instance) Online(ctx context.Context) error {
	w, err := want(i.resource)
	if err != nil {
		return err
	}
	l, err := awaitConnected(ctx, w.adapter)
	if err != nil {
		return err
	}
	if byDHCP(i.resource.Properties) {
		t, leaseErr := acquireLease(ctx, l, i.resource, i.env)
		if leaseErr != nil {
			return leaseErr
		}
		i.mu.Lock()
		i.dhcpRenewer = t
		i.mu.Unlock()
		w.prefix = t.lease.prefix
	}
	if w, err = l.narrowPrefix(w); err != nil {
		return err
	}
	w.proxies = proxiesOf(i.resource.Properties.Text("IgnoreARPFrom"), i.resource.Properties.Number("ProbePort"))
	if w.proxies != nil && w.addr().Is4() {
		if err = i.outwaitFormerOwner(ctx, l, w); err != nil {
			return err
		}
	}
	if err = registerAddress(i.env, w); err != nil {
		return err
	}
	if err = i.claim(ctx, l, w); err != nil {
		return err
	}
	return i.keep(l, w, false)
}

// keep announces and renews an address that is on its interface, and answers probes for it.
// With unplugged, the keeper adds the address when the carrier returns.
func (i *instance) keep(l *link, w wanted, unplugged bool) error {
	probes, err := listenProbes(i.resource.Properties)
	if err != nil {
		return err
	}
	k := startKeeper(l, w, i.env, unplugged)
	i.mu.Lock()
	i.keeper, i.probes = k, probes
	i.mu.Unlock()
	i.env.Status(w.status(), 0)
	return nil
}

// registerAddress registers an address with the guardian before it is added. It fails if the node already has
// the address and no resource added it.
func registerAddress(env types.Env, w wanted) error {
	_, foreign, err := holders(w.addr())
	if err != nil {
		return err
	}
	if foreign != "" {
		return fmt.Errorf("%s is on this node's interface %s already, and was not put there by a resource: give the resource an address of its own", w.addr(), foreign)
	}
	if err := env.Register("address", w.thing()); err != nil {
		return fmt.Errorf("register %s with the guardian: %w", w.prefix, err)
	}
	return nil
}

// outwaitFormerOwner returns when no ARP probe is answered, or when the address has expired on a
// former owner whose processes were all killed. Any later answer is not from a node.
func (i *instance) outwaitFormerOwner(ctx context.Context, l *link, w wanted) error {
	for expired := time.Now().Add(lifetime); time.Now().Before(expired); {
		mac, err := l.probe(ctx, w.addr(), nil)
		if err != nil || mac == nil {
			return err
		}
		i.env.Progress(fmt.Sprintf("%s answers for %s; waiting until no other node can have the address", mac, w.addr()))
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-time.After(duplicatePause):
		}
	}
	return nil
}

// claim adds the address once no other machine has it.
func (i *instance) claim(online context.Context, l *link, w wanted) error {
	ctx, cancel := context.WithTimeoutCause(online, duplicateTimeout, errStillInUse)
	defer cancel()
	w.handedOver = string(i.env.Input()) == types.HandedOver
	for last := ""; ; w.handedOver = false {
		holder, err := l.claim(ctx, w)
		if err == nil && holder == "" {
			return nil
		}
		if err != nil && !errors.Is(context.Cause(ctx), errStillInUse) {
			return err
		}
		if holder != "" { // otherwise the time has run out during the probe
			last = holder
		}
		text := w.inUse(last)
		i.env.Progress(text)
		select {
		case <-ctx.Done():
			i.decline()
			if w.addr().Is4() && online.Err() == nil {
				text += l.explainHolder(online, w)
			}
			return errors.New(text)
		case <-time.After(duplicatePause):
		}
	}
}

// decline tells the DHCP server that the address is in use, so that it offers another one next
// time.
func (i *instance) decline() {
	i.mu.Lock()
	defer i.mu.Unlock()
	if i.dhcpRenewer != nil {
		// The caller's "in use" error is more useful.
		_ = i.dhcpRenewer.client.tell(dhcpv4.MessageTypeDecline, i.dhcpRenewer.lease)
	}
}

var errStillInUse = errors.New("the address did not become free")

// Offline closes the connections of the address and removes it.
func (i *instance) Offline(ctx context.Context) error { return i.Terminate(ctx) }

// Terminate does the same as Offline, since there is no gentler way to remove an address. It does
// not rely on state from this instance's Online.
func (i *instance) Terminate(context.Context) error {
	i.mu.Lock()
	k, probes, t := i.keeper, i.probes, i.dhcpRenewer
	i.keeper, i.probes, i.dhcpRenewer = nil, nil, nil
	i.mu.Unlock()
	if t != nil { // the lease is not released, so the next owner gets the same address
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

// addresses returns the addresses that the resource may have on this node.
func (i *instance) addresses() ([]netip.Addr, error) {
	addrs, err := labelled(labelOf(i.resource.ID)) // DHCP may have been enabled earlier
	if byDHCP(i.resource.Properties) || err != nil {
		return addrs, err
	}
	// An invalid address was never added.
	if addr, err := netip.ParseAddr(i.resource.Properties.Text("Address")); err == nil {
		addrs = append(addrs, addr)
	}
	return addrs, nil
}

// LooksAlive leaves the address to the keeper, which checks it more often than any poll. A missing
// carrier is no failure: only the planner knows whether another node has one.
func (i *instance) LooksAlive(context.Context) error {
	i.mu.Lock()
	k := i.keeper
	i.mu.Unlock()
	if k == nil {
		return errors.New("the address is not online")
	}
	return nil
}

// IsAlive is LooksAlive, and also counts the polls since the last load balancer probe.
func (i *instance) IsAlive(ctx context.Context) error {
	if err := i.LooksAlive(ctx); err != nil {
		return err
	}
	i.mu.Lock()
	k, probes := i.keeper, i.probes
	i.mu.Unlock()
	if probes == nil || k.unplugged.Load() {
		return nil
	}
	return probes.alive()
}

// Active reports whether a resource has added the address on this node.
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

// Control renews or releases the DHCP lease ([MS-CMRP] 3.1.4.3.1.40 and 41). A release fails the
// resource if it is online, and its restart policy decides what follows.
func (i *instance) Control(ctx context.Context, code uint32, _ []byte) (out []byte, status uint32) {
	const (
		renewLease, releaseLease = 0x014001be, 0x014001c2
		invalidFunction          = 1
		invalidState             = 5023
	)
	i.mu.Lock()
	t := i.dhcpRenewer
	i.mu.Unlock()
	switch {
	case code != renewLease && code != releaseLease:
		return nil, invalidFunction
	case t == nil && code == releaseLease && byDHCP(i.resource.Properties):
		return nil, leaseStatus(i.releaseLastLease(ctx))
	case t == nil:
		return nil, invalidState
	case code == renewLease:
		return nil, leaseStatus(t.renew(ctx))
	}
	err := i.Terminate(ctx) // before the server can reassign the address
	if err == nil {
		err = t.client.tell(dhcpv4.MessageTypeRelease, t.lease)
	}
	i.env.Failed("its DHCP lease was released by a control code")
	return nil, leaseStatus(err)
}

// leaseStatus returns the Win32 code for the outcome of an exchange with a DHCP server.
func leaseStatus(err error) uint32 {
	const errorInternal, errorTimeout = 1359, 1460
	switch {
	case err == nil:
		return 0
	case errors.As(err, new(net.Error)):
		return errorTimeout
	}
	return errorInternal
}

// probes answers the health probes by which a load balancer finds the node that has the address
// (property ProbePort). It listens on all of the node's addresses, because the probes are sent to
// the node.
type probes struct {
	l      net.Listener
	limit  uint32 // fail after this many polls without a probe; 0 = never
	silent atomic.Uint32
	wg     sync.WaitGroup
}

func listenProbes(p types.Properties) (*probes, error) {
	port := p.Number("ProbePort")
	if port == 0 {
		return nil, nil
	}
	l, err := listenOnProbePort(port)
	if err != nil {
		return nil, fmt.Errorf("property ProbePort: %w", err)
	}
	s := &probes{l: l, limit: p.Number("ProbeFailureThreshold")}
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

// alive counts a poll, and fails if too many have passed without a probe.
func (s *probes) alive() error {
	if n := s.silent.Add(1); s.limit != 0 && n > s.limit {
		return fmt.Errorf("no probe came to port %s between the last %d checks", strings.TrimPrefix(s.l.Addr().String(), "[::]:"), n-1)
	}
	return nil
}

func (s *probes) close() {
	s.l.Close()
	s.wg.Wait()
}
