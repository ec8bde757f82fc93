package msrpc

import (
	"errors"
	"net"
	"net/netip"
	"strings"
	"sync"
	"time"

	"clusd/msrpc/auth"
)

// Failed logons delay later ones but do not lock an account, because anyone could then lock out the
// cluster's administrators. There is one exception. If an account's password is being guessed over
// so many connections that a long queue forms, logons for that account from that address get no
// response until the queue shrinks.
const (
	freeFailures  = 10                     // failures per address or account before delays start
	failureDelay  = 100 * time.Millisecond // added for each further failure
	maxDelay      = 2 * time.Second
	failureExpiry = time.Minute      // a count is reset after this long without a failure
	maxThrottled  = 16384            // addresses and accounts tracked; the oldest are evicted
	maxQueueWait  = 10 * time.Second // must be well below Limits.Handshake, or queued logons time out
	never         = 24 * time.Hour   // see delayLogon
)

// throttle counts failed logons by address and by account. It is safe for concurrent use.
type throttle struct {
	mu    sync.Mutex
	seen  map[string]*failures // by address, and by account; guarded by mu
	order []string             // keys of seen, oldest first; guarded by mu
}

type failures struct {
	count int
	last  time.Time
	turn  time.Time // when the last queued logon may be answered
}

// delay returns how long a logon for key, an address or an account, must wait.
func (t *throttle) delay(key string, now time.Time) time.Duration {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.seen[key].delay(now)
}

func (f *failures) delay(now time.Time) time.Duration {
	if f == nil || now.Sub(f.last) > failureExpiry || f.count <= freeFailures {
		return 0
	}
	return min(time.Duration(f.count-freeFailures)*failureDelay, maxDelay)
}

// queue reserves the next slot in the queue for key and returns how long the response must wait, so
// that parallel guesses are no faster than sequential ones. If the queue is too long it returns
// never, whether or not the password is right, and reserves nothing. The queue therefore drains
// soon after the guessing stops.
func (t *throttle) queue(key string, now time.Time) time.Duration {
	t.mu.Lock()
	defer t.mu.Unlock()
	f := t.seen[key]
	d := f.delay(now)
	if d == 0 {
		return 0
	}
	if f.turn.Before(now) {
		f.turn = now
	}
	if f.turn.Sub(now) > maxQueueWait {
		return never
	}
	f.turn = f.turn.Add(d)
	return f.turn.Sub(now)
}

// failed counts a logon that was refused.
func (t *throttle) failed(key string, now time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	f := t.seen[key]
	if f == nil {
		if len(t.order) >= maxThrottled {
			delete(t.seen, t.order[0])
			t.order = t.order[1:]
		}
		if t.seen == nil {
			t.seen = make(map[string]*failures)
		}
		f = &failures{}
		t.seen[key] = f
		t.order = append(t.order, key)
	}
	if now.Sub(f.last) > failureExpiry {
		f.count, f.turn = 0, time.Time{}
	}
	f.count++
	f.last = now
}

// accountOf returns the throttle key of the account that a refused logon names, or "" if it names
// none. Logons that no domain controller could decide are counted under a separate key, so that
// they do not delay valid logons. They are still delayed themselves, because the timing would
// otherwise reveal which accounts are local.
func accountOf(err error) string {
	var logon *auth.LogonError
	if !errors.As(err, &logon) || logon.User == "" {
		return ""
	}
	if logon.Undecided {
		return "undecided " + accountKey(logon.User)
	}
	return accountKey(logon.User)
}

func accountKey(user string) string { return "account " + strings.ToLower(user) }

// delayLogon blocks the connection's goroutine for d and returns false if the connection has ended.
// If d is never, it closes the connection after the handshake timeout.
func (c *conn) delayLogon(d time.Duration) bool {
	if d == 0 {
		return true
	}
	timer := time.NewTimer(min(d, c.s.limits.Handshake))
	defer timer.Stop()
	select {
	case <-timer.C:
		if d != never {
			return true
		}
		c.abort("too many queued logons for this account from this address")
	case <-c.ctx.Done():
	}
	return false
}

// refusedLogon counts a failed logon against its address, its account, and the pair of both. It
// then delays the response according to the last two counts.
func (c *conn) refusedLogon(err error) {
	c.delayLogon(c.s.throttle.refused(c.host(), c.addr, err))
}

// refused counts a failed logon and returns the delay of its response.
func (t *throttle) refused(host string, site netip.Addr, err error) time.Duration {
	now := time.Now()
	t.failed(host, now)
	account := accountOf(err)
	if account == "" {
		return 0
	}
	t.failed(account, now)
	t.failed(siteKey(site, account), now)
	return max(t.delay(account, now), t.queue(siteKey(site, account), now))
}

func hostKey(remote net.Addr) string { return "host " + hostOf(remote).String() }

func siteKey(site netip.Addr, account string) string { return site.String() + " " + account }

// host returns the throttle key of the client's full address. Its failures delay other machines in
// the same IPv6 network only if they use the same account.
func (c *conn) host() string { return hostKey(c.remote) }

// at returns the throttle key of an account at the client's address. Logons under this key are
// answered one at a time, even successful ones. Other accounts and addresses are not affected.
func (c *conn) at(account string) string { return siteKey(c.addr, account) }

// Throttle lets listeners of other protocols share a Server's count of failed logons, so that they
// add no guesses. Each method returns how long the caller must wait. A wait longer than the
// caller's handshake timeout means that the logon gets no answer. It is safe for concurrent use.
type Throttle struct{ t *throttle }

// Throttle returns the server's logon throttle.
func (s *Server) Throttle() Throttle { return Throttle{s.throttle} }

// Before returns the wait before a token from remote is checked.
func (t Throttle) Before(remote net.Addr) time.Duration {
	return t.t.delay(hostKey(remote), time.Now())
}

// Refused counts a logon that failed with err, and returns the wait before the refusal is sent.
func (t Throttle) Refused(remote net.Addr, err error) time.Duration {
	return t.t.refused(hostKey(remote), SiteOf(remote), err)
}

// Accepted returns the wait before a successful logon of user is answered.
func (t Throttle) Accepted(remote net.Addr, user string) time.Duration {
	return t.t.queue(siteKey(SiteOf(remote), accountKey(user)), time.Now())
}
