package host

import (
	"container/heap"
	"context"
	"hash/fnv"
	"sync"
	"time"

	"clusd/resmon/pb"
	"clusd/resmon/types"
)

// poller runs the health checks of online resources. Each interval is divided into ten slots, and a
// resource's ID selects its slot. The process therefore wakes at most ten times per interval,
// however many resources there are.
type poller struct {
	mu    sync.Mutex // guards what follows; taken after resource.mu
	queue pollQueue
	timer *time.Timer
	start time.Time
}

// poll is a scheduled poll.
type poll struct {
	due      time.Duration // since poller.start
	r        *resource
	round    uint64        // the resource's round when scheduled
	schedule uint64        // likewise
	is       time.Duration // when IsAlive is due
}

type pollQueue []poll

func (q pollQueue) Len() int           { return len(q) }
func (q pollQueue) Less(i, j int) bool { return q[i].due < q[j].due }
func (q pollQueue) Swap(i, j int)      { q[i], q[j] = q[j], q[i] }
func (q *pollQueue) Push(x any)        { *q = append(*q, x.(poll)) }
func (q *pollQueue) Pop() any {
	old := *q
	x := old[len(old)-1]
	old[len(old)-1] = poll{}
	*q = old[:len(old)-1]
	return x
}

func newPoller() *poller {
	p := &poller{start: time.Now()}
	p.timer = time.AfterFunc(time.Hour, p.run)
	return p
}

// polled reports whether a resource gets health checks at present. r.mu is held.
func (r *resource) polled() bool {
	return r.phase == pb.Phase_ON && !r.spec.Maintenance && !r.suspended
}

// intervals returns the poll intervals of a resource; 0 means never. r.mu is held.
func (r *resource) intervals() (looks, is time.Duration) {
	if !r.polled() {
		return 0, 0
	}
	looks, is = r.spec.LooksAlive, r.spec.IsAlive
	if looks == 0 {
		looks = r.info.LooksAlive
	}
	if is == 0 {
		is = r.info.IsAlive
	}
	if r.looksOff {
		looks = 0
	}
	return looks, is
}

// slot returns the resource's next poll time after now, for the given interval.
func slot(now, interval time.Duration, id string) time.Duration {
	if interval <= 0 {
		return 1 << 62 // never
	}
	h := fnv.New32a()
	h.Write([]byte(id))
	phase := interval * time.Duration(h.Sum32()%10) / 10
	return now + interval - (now-phase+interval)%interval
}

// plan schedules the next poll of a resource, in place of any other. owed, unless 0, is the due time
// of an IsAlive that has not run yet and must not be postponed. r.mu is held.
func (p *poller) plan(r *resource, owed time.Duration) {
	r.planHealthCheck()
	r.schedule++
	looks, is := r.intervals()
	if r.checkOwed && r.polled() {
		owed = 1 // in the past
	} else if looks <= 0 && is <= 0 {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	now := time.Since(p.start)
	isDue := slot(now, is, r.id)
	if owed > 0 {
		isDue = min(isDue, owed)
	}
	p.push(poll{min(slot(now, looks, r.id), isDue), r, r.round, r.schedule, isDue})
}

// push queues a poll. p.mu is held.
func (p *poller) push(next poll) {
	heap.Push(&p.queue, next)
	p.wake()
}

// wake sets the timer for the first poll, which may be obsolete. p.mu is held.
func (p *poller) wake() {
	if len(p.queue) > 0 {
		p.timer.Reset(max(0, p.queue[0].due-time.Since(p.start)))
	}
}

// run starts the polls that are due.
func (p *poller) run() {
	p.mu.Lock()
	now := time.Since(p.start)
	var due []poll
	for len(p.queue) > 0 && p.queue[0].due <= now {
		due = append(due, heap.Pop(&p.queue).(poll))
	}
	p.wake()
	p.mu.Unlock()
	for _, d := range due {
		if d.is <= now {
			d.is = 0
		}
		go d.r.poll(d.round, d.schedule, d.is)
	}
}

// poll runs one health check and schedules the next. The argument is says when IsAlive is due; 0
// means now.
func (r *resource) poll(round, schedule uint64, is time.Duration) {
	r.mu.Lock()
	if r.round != round || r.schedule != schedule {
		r.mu.Unlock()
		return
	}
	r.checkOwed = r.checkOwed && is > 0
	instance, limit := r.instance, r.spec.DeadlockTimeout
	r.polls++
	listens := r.info.HealthChecked && (is == 0 || r.polls <= earlyPolls)
	r.mu.Unlock()
	if limit == 0 {
		limit = types.DefaultDeadlockTimeout
	}
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	hung := time.AfterFunc(limit+limit/8, func() { r.hangs(round) })
	done := r.server.calls.enter(r.id)
	var err error
	if is > 0 {
		err = instance.LooksAlive(ctx)
	}
	// If a stop interrupted LooksAlive, IsAlive must not start a process after it.
	if is == 0 || err != nil && r.inRound(round) {
		is = 0
		err = instance.IsAlive(ctx)
	}
	if listens && err == nil {
		r.notePorts(ctx, instance, round)
	}
	done()
	hung.Stop()
	cancel()
	r.mu.Lock()
	current := r.round == round
	if current && err == nil && r.schedule == schedule {
		r.server.poller.plan(r, is)
	}
	r.mu.Unlock()
	if current && err != nil {
		r.fail(err.Error())
	}
}

// inRound reports whether the polls of a round are still current.
func (r *resource) inRound(round uint64) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.round == round
}

// hangs reports a poll that has not returned.
func (r *resource) hangs(round uint64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.round == round {
		r.hung = true
		r.changed()
	}
}
