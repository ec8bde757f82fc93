package address

import (
	"context"
	"net/netip"
	"slices"
	"sync"
	"time"

	"clusd/internal/host/dnsupdate"
	"clusd/resmon/types"
)

// registrar keeps a name registered in DNS. It sends the records at once, retries after a failure,
// and refreshes them daily.
type registrar struct {
	env  types.Env
	poke chan struct{} // signals that the records have changed

	ctx context.Context // for run; cancelled by stop
	end context.CancelFunc
	wg  sync.WaitGroup

	mu       sync.Mutex // guards what follows
	resource types.Resource
	former   []types.Provider // the running providers at the time of the last change
	tried    []netip.Addr     // addresses of the last update, successful or not

	sending sync.Mutex // serializes updates, so that an older one cannot finish last
	aliases []string   // aliases that may be in DNS; guarded by sending
}

// Failed updates are retried with exponential backoff. Successful ones are refreshed daily, as on
// Windows.
const (
	retryFirst = time.Second
	retryLast  = 15 * time.Minute
	refresh    = 24 * time.Hour
)

func newRegistrar(env types.Env, r types.Resource) *registrar {
	g := &registrar{env: env, resource: r, poke: make(chan struct{}, 1)}
	g.ctx, g.end = context.WithCancel(context.Background())
	return g
}

func (g *registrar) start() { g.wg.Go(g.run) }

func (g *registrar) stop() {
	g.end()
	g.wg.Wait()
}

func (g *registrar) change(r types.Resource) {
	former := g.now().Providers
	g.mu.Lock()
	g.resource, g.former = r, former
	g.mu.Unlock()
	g.again()
}

// now returns the resource with its providers as they are running. A change to a provider takes
// effect at that provider's next Online.
func (g *registrar) now() types.Resource {
	g.mu.Lock()
	r, former := g.resource, g.former
	g.mu.Unlock()
	r.Providers = slices.Clone(r.Providers)
	for i, p := range r.Providers {
		if at := slices.IndexFunc(former, func(f types.Provider) bool { return f.ID == p.ID }); at >= 0 && !present(p) && present(former[at]) {
			r.Providers[i] = former[at]
		}
	}
	return r
}

// present reports whether a provider's address is on this node.
func present(p types.Provider) bool {
	a, err := Of(p)
	if err != nil || !a.IsValid() {
		return false
	}
	list, _, err := holders(a)
	return err == nil && len(list) > 0
}

// again triggers an immediate update.
func (g *registrar) again() {
	select {
	case g.poke <- struct{}{}:
	default:
	}
}

// follow triggers an update if the name's addresses have changed. While the name is online, a
// provider may start, fail or get another lease.
func (g *registrar) follow() {
	g.mu.Lock()
	tried := g.tried
	g.mu.Unlock()
	if now, err := addressesOf(g.now()); err == nil && !slices.Equal(now, tried) {
		g.again()
	}
}

func (g *registrar) run() {
	retry := retryFirst
	for g.ctx.Err() == nil {
		pause := refresh
		if err := g.register(g.ctx); err != nil {
			pause, retry = retry, min(2*retry, retryLast)
		} else {
			retry = retryFirst
		}
		timer := time.NewTimer(pause)
		select {
		case <-g.ctx.Done():
		case <-g.poke:
			retry = retryFirst
		case <-timer.C:
		}
		timer.Stop()
	}
}

// register sends the records and publishes the result.
func (g *registrar) register(ctx context.Context) error {
	g.sending.Lock()
	defer g.sending.Unlock()
	u, err := updateOf(g.now())
	g.mu.Lock()
	g.tried = u.addrs
	g.mu.Unlock()
	if err == nil {
		u.dropped = slices.DeleteFunc(g.aliases, func(a string) bool { return slices.Contains(u.aliases, a) })
		if err = u.send(ctx); registered(err) {
			g.aliases = slices.Clone(u.aliases) // a refused removal is reported once, not retried
		} else {
			g.aliases = slices.Concat(u.aliases, u.dropped)
		}
	}
	if err != nil && g.ctx.Err() != nil {
		return err // stopped, which is not a server failure
	}
	shown := types.Properties{"StatusDNS": dnsupdate.Status(err)}
	text := "registered in DNS as " + u.host
	switch {
	case err == nil:
		shown["LastDNSUpdateTime"] = fileTime(time.Now())
	case registered(err):
		text += ", but: " + err.Error()
	default:
		text = "not registered in DNS: " + err.Error()
	}
	g.env.Publish(shown)
	g.env.Status(text, 0)
	return err
}

// fileTime converts t to 100 ns units since 1601.
func fileTime(t time.Time) uint64 {
	const epoch = 116444736000000000 // 1970
	return uint64(t.UnixNano()/100) + epoch
}
