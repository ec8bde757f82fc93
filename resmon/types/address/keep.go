package address

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"clusd/internal/host/carrier"
	"clusd/resmon/types"
)

// keeper announces an address and renews its lifetime until stop is called.
type keeper struct {
	link   *link // used only by run, once that has started
	wanted wanted
	env    types.Env
	end    context.CancelFunc
	wg     sync.WaitGroup

	unplugged atomic.Bool // the interface had no carrier at the last renewal

	// Losses, each within lossTime of the previous one; only run uses this field and the next.
	losses   int
	lastLoss time.Time // zero: none
}

// An address that is lost more often than this is not restored: something outside the cluster keeps
// removing it.
const (
	maxLosses = 3
	lossTime  = time.Minute
)

// announceAfter returns the delays of the repeated announcements, for neighbours that were busy or
// booting at the first one.
func announceAfter() []time.Duration {
	return []time.Duration{200 * time.Millisecond, time.Second, 3 * time.Second, 10 * time.Second}
}

// startKeeper announces the address before it returns, so the address is usable as soon as it is
// reported online.
func startKeeper(l *link, w wanted, env types.Env, unplugged bool) *keeper {
	ctx, end := context.WithCancel(context.Background())
	k := &keeper{link: l, wanted: w, env: env, end: end}
	if k.unplugged.Store(unplugged); !unplugged {
		k.announce()
	}
	k.wg.Go(func() { k.run(ctx) })
	return k
}

// announce is best effort: neighbours can still resolve an address that was not announced.
func (k *keeper) announce() {
	if err := k.link.announce(k.wanted.addr()); err != nil && !k.unplugged.Load() {
		k.env.Status(err.Error(), 0)
	}
}

func (k *keeper) run(ctx context.Context) {
	renew := time.NewTicker(renewEvery)
	defer renew.Stop()
	begun, left := time.Now(), announceAfter()
	next := time.NewTimer(left[0])
	defer next.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-next.C:
			k.announce()
			if left = left[1:]; len(left) > 0 {
				next.Reset(time.Until(begun.Add(left[0])))
			}
		case <-renew.C:
			unplugged := k.unplugged.Load()
			if err := k.renew(ctx); err != nil {
				if ctx.Err() == nil {
					k.env.Failed(err.Error())
				}
				return
			}
			if unplugged && !k.unplugged.Load() { // a switch that has restarted knows no addresses
				begun, left = time.Now(), announceAfter()
				next.Reset(left[0])
			}
		}
	}
}

// renew extends the lifetime of the address, or restores the address if it is gone. Without a
// carrier it cannot probe for a duplicate, so the restoration waits.
func (k *keeper) renew(ctx context.Context) error {
	list, _, err := holders(k.wanted.addr())
	if err != nil {
		return err
	}
	var down error
	if at := slices.IndexFunc(list, func(h held) bool { return h.link.Attrs().Index == k.link.index }); at >= 0 {
		down, err = carrier.Check(list[at].link), k.link.add(k.wanted)
	} else {
		var l *link
		if l, down = connected(k.wanted.adapter); down == nil {
			k.link = l
			err = k.restore(ctx)
		}
	}
	if err != nil {
		if down = k.link.carrier(); down == nil { // otherwise the link was lost in between
			return err
		}
	}
	switch was := k.unplugged.Swap(down != nil); {
	case down != nil && !was:
		k.env.Status(down.Error(), 0)
	case down == nil && was:
		k.env.Status(k.wanted.status(), 0)
	}
	return nil
}

// restore adds an address that has disappeared. Network managers remove unknown addresses when they
// start, and the kernel removes it if the node stalls for longer than its lifetime. Another machine
// may have taken it meanwhile. So restore repeats the steps of Online: it registers the address
// with the guardian, which refuses if the run lease has expired, and probes the link.
func (k *keeper) restore(ctx context.Context) error {
	lost := fmt.Sprintf("%s was no longer on %s: something outside of the cluster has removed it, or the node has stalled", k.wanted.addr(), k.link.name)
	if time.Since(k.lastLoss) > lossTime {
		k.losses = 0
	}
	if !k.unplugged.Load() { // addresses often disappear with their link
		k.losses++
		k.lastLoss = time.Now()
	}
	if k.losses > maxLosses {
		return fmt.Errorf("%s, %d times in a row", lost, k.losses)
	}
	holder := ""
	err := registerAddress(k.env, k.wanted)
	if err == nil {
		holder, err = k.link.claim(ctx, k.wanted)
	}
	if err == nil && holder != "" {
		err = errors.New(k.wanted.inUse(holder))
	}
	if err != nil {
		return fmt.Errorf("%s: %w", lost, err)
	}
	k.announce()
	k.env.Status(lost+"; it was restored", 0)
	return nil
}

func (k *keeper) stop() {
	k.end()
	k.wg.Wait()
}
