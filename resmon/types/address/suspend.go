package address

import (
	"context"
	"errors"

	"clusd/resmon/types"
)

var (
	_ types.Suspender = (*instance)(nil)
	_ types.Suspender = (*nameInstance)(nil)
)

// Suspend takes the address off the network and stops answering a load balancer's probes. Unlike
// Terminate it leaves the connections alone: their peers retransmit until the address is back.
func (i *instance) Suspend(context.Context) error {
	i.mu.Lock()
	k, probes := i.keeper, i.probes
	i.probes = nil
	i.mu.Unlock()
	if k == nil {
		return errors.New("the address is not online")
	}
	if probes != nil {
		probes.close()
	}
	k.stop()
	list, _, err := holders(k.wanted.addr())
	return errors.Join(err, remove(list))
}

// Resume puts the address back. No other node has taken it over, so an IPv4 address is not probed.
func (i *instance) Resume(ctx context.Context) error {
	i.mu.Lock()
	k := i.keeper
	i.mu.Unlock()
	if k == nil {
		return errors.New("the address is not online")
	}
	w := k.wanted
	l, err := connected(w.adapter)
	if err != nil {
		return i.keep(k.link, w, true)
	}
	if w.addr().Is4() {
		err = l.add(w)
	} else {
		err = i.claim(ctx, l, w)
	}
	if err != nil && (ctx.Err() != nil || l.carrier() == nil) {
		return err
	}
	return i.keep(l, w, err != nil)
}

// Suspend ends the updates of DNS, which could overwrite those of the next owner.
func (n *nameInstance) Suspend(context.Context) error {
	n.mu.Lock()
	g := n.registrar
	n.mu.Unlock()
	if g != nil {
		g.stop()
	}
	return nil
}

// Resume registers the name again.
func (n *nameInstance) Resume(context.Context) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	if old := n.registrar; old != nil {
		n.registrar = newRegistrar(n.env, old.now())
		n.registrar.start()
	}
	return nil
}
