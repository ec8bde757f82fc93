package node

import (
	"context"
	"net"
	"net/netip"
	"sync"
	"time"

	"github.com/rs/zerolog"

	"clusd/internal/host/condition"
)

// listenRetryInterval is how often a port that cannot be opened is tried again.
const listenRetryInterval = 2 * time.Second

// ports keeps the ports of an optional service open.
type ports struct {
	service    string // its name in the log
	log        zerolog.Logger
	conditions *condition.Registry
	wg         sync.WaitGroup
}

// serve opens a port and serves it until ctx ends. It reports whether the port is open already. If
// it is not, serve keeps trying in the background. Port 0 is not opened.
func (p *ports) serve(ctx context.Context, addr netip.Addr, port uint16, key string, serve func(context.Context, net.Listener) error) bool {
	if port == 0 {
		return false
	}
	l, err := listen(addr, port, key)
	open := err == nil
	p.wg.Go(func() {
		for reported := false; ; reported = true {
			if err == nil {
				if err = serve(ctx, l); err == nil {
					return
				}
			}
			p.conditions.Report(listenTask(p.service, port), err)
			if !reported {
				p.log.Warn().Err(err).Msg("cannot serve " + p.service + ", trying again")
			}
			select {
			case <-ctx.Done():
				return
			case <-time.After(listenRetryInterval):
			}
			l, err = listen(addr, port, key)
		}
	})
	return open
}
