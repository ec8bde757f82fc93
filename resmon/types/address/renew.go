package address

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"sync"
	"time"

	"github.com/insomniacslk/dhcp/dhcpv4"

	"clusd/resmon/types"
)

// dhcpRenewer renews a DHCP lease until stop is called.
type dhcpRenewer struct {
	client *dhcpClient
	env    types.Env
	end    context.CancelFunc
	wg     sync.WaitGroup

	mu    sync.Mutex // guards lease; held during requests
	lease *lease
}

// acquireLease gets a DHCP lease for a resource and starts renewing it.
func acquireLease(ctx context.Context, l *link, r types.Resource, env types.Env) (*dhcpRenewer, error) {
	if l.mac == nil {
		return nil, fmt.Errorf("property EnableDhcp: interface %s of this node has no Ethernet", l.name)
	}
	t := &dhcpRenewer{client: &dhcpClient{link: l, id: clientID(r.ID)}, env: env}
	var err error
	if t.lease, err = t.client.obtain(ctx, preferred(r.Properties)); err != nil {
		return nil, fmt.Errorf("property EnableDhcp: %w", err)
	}
	t.show()
	running, end := context.WithCancel(context.Background())
	t.end = end
	t.wg.Go(func() { t.run(running) })
	return t, nil
}

// releaseLastLease gives back the lease of a stopped resource, if it has ever had one.
func (i *instance) releaseLastLease(ctx context.Context) error {
	addr, _ := netip.ParseAddr(i.resource.Properties.Text("DhcpAddress"))
	server, _ := netip.ParseAddr(i.resource.Properties.Text("DhcpServer"))
	if !addr.Is4() || addr.IsUnspecified() {
		return nil
	}
	if active, err := i.Active(ctx); active || err != nil {
		return errors.Join(errStillInUse, err)
	}
	w, err := want(i.resource)
	if err != nil {
		return err
	}
	l, err := connected(w.adapter)
	if err != nil {
		return err
	}
	client := &dhcpClient{link: l, id: clientID(i.resource.ID)}
	return client.tell(dhcpv4.MessageTypeRelease, &lease{prefix: netip.PrefixFrom(addr, 32), server: server})
}

// show publishes the lease to clients. t.mu is held, or t is not shared yet.
func (t *dhcpRenewer) show() {
	l := t.lease
	t.env.Publish(types.Properties{
		"DhcpAddress": l.prefix.Addr().String(), "DhcpServer": l.server.String(),
		"DhcpSubnetMask":    net.IP(net.CIDRMask(l.prefix.Bits(), 32)).String(),
		"LeaseObtainedTime": fileTime(l.obtained), "LeaseExpiresTime": fileTime(l.expires()),
	})
}

// run renews the lease when half of its remaining time has passed (RFC 2131 4.4.5).
func (t *dhcpRenewer) run(ctx context.Context) {
	for {
		t.mu.Lock()
		addr, expires := t.lease.prefix.Addr(), t.lease.expires()
		t.mu.Unlock()
		timer := time.NewTimer(max(time.Until(expires)/2, time.Second))
		select {
		case <-ctx.Done():
			timer.Stop()
			return
		case <-timer.C:
		}
		// At least one attempt, even after a machine suspend.
		until := max(time.Until(expires), dhcpWait)
		asking, enough := context.WithTimeoutCause(ctx, until, errNoDHCP)
		err := t.renew(asking)
		enough()
		if err != nil && ctx.Err() == nil && (errors.Is(err, errRefused) || !time.Now().Before(expires)) {
			t.env.Failed(fmt.Sprintf("the DHCP lease of %s has ended: %s", addr, err))
			return
		}
	}
}

func (t *dhcpRenewer) renew(ctx context.Context) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	l, err := t.client.renew(ctx, t.lease)
	if err != nil {
		return err
	}
	t.lease = l
	t.show()
	return nil
}

func (t *dhcpRenewer) stop() {
	t.end()
	t.wg.Wait()
}
