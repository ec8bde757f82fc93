package httpapi

import (
	"net/http"
	"sync"

	"clusd/opnums/win32"
)

// quota limits a kind of request that stays open without holding a turn of its account.
type quota struct {
	noun              string
	label             string // in the metric of refusals
	total, perAccount int    // on one node
}

var (
	streamQuota = quota{"event streams", "streams", 128, 16}
	waitQuota   = quota{"waiting requests", "waits", 128, 32}
)

// streamCount counts the open requests of each quota.
type streamCount struct {
	mu   sync.Mutex // guards open
	open map[quotaUser]int
}

type quotaUser struct {
	quota   quota
	account string // empty for all together
}

// add changes the count by 1 or -1. It returns false if that would exceed the quota.
func (s *streamCount) add(q quota, account string, n int) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	all, own := quotaUser{quota: q}, quotaUser{q, account}
	if s.open[all]+n > q.total || s.open[own]+n > q.perAccount {
		return false
	}
	if s.open == nil {
		s.open = map[quotaUser]int{}
	}
	s.open[all] += n
	if s.open[own] += n; s.open[own] == 0 {
		delete(s.open, own)
	}
	return true
}

// count counts the request against a quota until it ends. Further calls do nothing.
func (c *call) count(q quota) error {
	if c.uncount != nil {
		return nil
	}
	account := c.logon.identity.Account()
	if c.s.streams.add(q, account, 1) {
		c.uncount = func() { c.s.streams.add(q, account, -1) }
		return nil
	}
	if refused := c.s.cfg.HTTP.Refused; refused != nil {
		refused(q.label)
	}
	return newError(http.StatusTooManyRequests, win32.ErrBusy,
		"too many %s: an account may have %d on a node, and all together %d", q.noun, q.perAccount, q.total)
}
