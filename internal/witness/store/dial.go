package store

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"slices"
	"time"
)

// attemptDelay is how long a connection to one address may take before the next address is tried
// beside it.
const attemptDelay = 50 * time.Millisecond

// dialer connects to the server of a store. Neither a silent name server nor a silent address of
// the server delays it for long.
type dialer struct {
	names *names
	check func(host string) error // refuses addresses; may be nil
}

// attempt is the outcome of connecting to one address.
type attempt struct {
	ip   netip.Addr
	conn net.Conn
	err  error
}

// dial returns the first TCP connection that an address of the host accepts.
func (d dialer) dial(ctx context.Context, _, address string) (net.Conn, error) {
	host, port, err := net.SplitHostPort(address)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, operationTimeout)
	defer cancel()
	waiting, pending := d.names.addresses(ctx, host)
	var tried []netip.Addr
	var failures []error
	results := make(chan attempt)
	for running := 0; len(waiting) > 0 || running > 0 || pending != nil; {
		var next <-chan time.Time
		if len(waiting) > 0 {
			go d.connect(ctx, waiting[0], port, results) // ends with ctx
			running, tried, waiting, next = running+1, append(tried, waiting[0]), waiting[1:], time.After(attemptDelay)
		}
		select {
		case <-next:
		case <-pending.finished(): // the server may have moved
			waiting = slices.DeleteFunc(slices.Concat(pending.found, waiting), func(ip netip.Addr) bool { return slices.Contains(tried, ip) })
			failures, pending = append(failures, pending.err), nil
		case a := <-results:
			if a.err == nil {
				d.names.prefer(host, a.ip)
				return a.conn, nil
			}
			running, failures = running-1, append(failures, a.err)
		case <-ctx.Done():
			return nil, errors.Join(append(failures, ctx.Err())...)
		}
	}
	return nil, errors.Join(failures...)
}

// connect sends the outcome of one attempt to results. It closes a connection that nobody takes.
func (d dialer) connect(ctx context.Context, ip netip.Addr, port string, results chan<- attempt) {
	a := attempt{ip: ip}
	if d.check != nil {
		a.err = d.check(ip.String())
	}
	if a.err == nil {
		a.conn, a.err = new(net.Dialer).DialContext(ctx, "tcp", net.JoinHostPort(ip.String(), port))
	}
	select {
	case results <- a:
	case <-ctx.Done():
		if a.conn != nil {
			a.conn.Close()
		}
	}
}
