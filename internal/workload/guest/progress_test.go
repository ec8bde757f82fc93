package guest

import (
	"cmp"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// link models a migration as QEMU runs it. Sizes are in MiB, and rates in MiB/s.
type link struct {
	memory, changing float64 // the guest's memory, and the part of it that it writes to
	rate, changeRate float64
	silentAfter      time.Duration // if set, nothing is sent from then on
}

// migrate returns why the migration is aborted, and the throttle at its end.
func (l link) migrate(limit time.Duration) (throttle uint64, abort error) {
	const tick, downtime = 10 * time.Millisecond, 0.3
	p, begun, j := newProgress(), time.Now(), job{active: true, round: 1}
	round, left, changed, slowRounds := l.memory, l.memory, 0.0, 0
	for ; abort == nil; time.Sleep(tick) {
		if l.silentAfter == 0 || time.Since(begun) < l.silentAfter {
			left -= l.rate * tick.Seconds()
			j.sent += uint64(l.rate * tick.Seconds() * (1 << 20))
		}
		changed = min(l.changing, changed+l.changeRate*tick.Seconds()*float64(100-j.throttle)/100)
		if left <= 0 {
			if changed <= l.rate*downtime {
				break
			}
			if changed > round/2 {
				slowRounds++
			}
			if slowRounds == 2 {
				slowRounds, j.throttle = 0, min(99, cmp.Or(j.throttle, 10)+10)
			}
			round, left, changed = changed, changed, 0
			j.round++
		}
		if time.Since(begun)%jobInterval == 0 {
			p.note(j)
			abort = p.stall(limit)
		}
	}
	return j.throttle, abort
}

// A migration that would end is never aborted, however short the limit is beside its rounds.
func TestConvergingMigrationGoesOn(t *testing.T) {
	for _, l := range []link{
		{memory: 48, changing: 48, rate: 2, changeRate: 1},
		{memory: 65536, changing: 32768, rate: 112, changeRate: 36}, // 20 GiB change in the first round
		{memory: 4096, changing: 1024, rate: 112, changeRate: 400},  // it converges only under the throttle
		{memory: 1024, changing: 200, rate: 112, changeRate: 5000},  // and this one only at the highest
	} {
		for _, limit := range []time.Duration{2 * time.Second, 8 * time.Second, 3 * time.Minute} {
			synctest.Test(t, func(t *testing.T) {
				if _, abort := l.migrate(limit); abort != nil {
					t.Errorf("%+v with a limit of %v: %v", l, limit, abort)
				}
			})
		}
	}
}

func TestHopelessMigrationIsAborted(t *testing.T) {
	for _, c := range []struct {
		link
		want     string
		throttle uint64
	}{
		{link{memory: 1024, changing: 300, rate: 100, changeRate: 1e6}, "does not converge", 99},
		{link{memory: 1024, changing: 50, rate: 100, changeRate: 1e6}, "does not converge", 99}, // two rounds a second
		{link{memory: 1024, rate: 100, silentAfter: 1}, "has sent none", 0},
		{link{memory: 1024, rate: 100, silentAfter: 5 * time.Second}, "has sent none", 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			throttle, abort := c.migrate(8 * time.Second)
			if abort == nil || !strings.Contains(abort.Error(), c.want) || throttle != c.throttle {
				t.Errorf("%+v: %v, at a throttle of %d%%", c.link, abort, throttle)
			}
		})
	}
}

func TestParseJob(t *testing.T) {
	const text = "Job type: 2\n\nmemory_total: 9\nmemory_processed: 8\nmemory_remaining: 7\nmemory_iteration: 6\nauto_converge_throttle: 20\n"
	if got := parseJob(text); got != (job{active: true, total: 9, sent: 8, remaining: 7, round: 6, throttle: 20}) {
		t.Errorf("%+v", got)
	}
}
