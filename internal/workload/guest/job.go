package guest

import (
	"context"
	"fmt"
	"math"
	"strconv"
	"strings"
	"sync"
	"time"

	"clusd/internal/api/migration"
	"clusd/internal/workload/tool"
)

// Intervals and limits of the supervision of a job.
const (
	permitInterval = 250 * time.Millisecond
	jobInterval    = time.Second
	abortTimeout   = 30 * time.Second // until virsh is killed
)

// job is what libvirt is doing with a guest.
type job struct {
	active           bool
	total, remaining uint64 // bytes of memory; total is 0 until the transfer begins
}

// parseJob reads the output of domjobinfo --rawstats.
func parseJob(text string) (j job) {
	for line := range strings.Lines(text) {
		name, value, _ := strings.Cut(line, ":")
		n, _ := strconv.ParseUint(strings.TrimSpace(value), 10, 64) // 0 on failure
		switch name {
		case "Job type":
			j.active = n == 1 || n == 2 // bounded or unbounded
		case "memory_total":
			j.total = n
		case "memory_remaining":
			j.remaining = n
		}
	}
	return j
}

// percent returns the part of the memory that has been sent. It is below 100 while the job runs.
func (j job) percent() uint32 {
	if j.remaining >= j.total {
		return 0
	}
	return min(99, uint32(100*float64(j.total-j.remaining)/float64(j.total)))
}

func (g *guest) job(ctx context.Context) (job, error) {
	text, err := g.virsh(ctx, "domjobinfo", "--rawstats", g.domain)
	return parseJob(text), err
}

// lowWater tracks the least memory that has remained to be sent.
type lowWater struct {
	mu    sync.Mutex // guards what follows
	bytes uint64
	since time.Time
}

// note reports whether a job has reached a new low.
func (l *lowWater) note(j job) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !j.active || j.total == 0 || j.remaining >= l.bytes {
		return false
	}
	l.bytes, l.since = j.remaining, time.Now()
	return true
}

// stall returns an error if the last low is older than limit.
func (l *lowWater) stall(limit time.Duration) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case time.Since(l.since) <= limit:
		return nil
	case l.bytes == math.MaxUint64:
		return fmt.Errorf("libvirt has sent none of the guest's memory in %v: see its log on both nodes", limit)
	}
	return fmt.Errorf("the migration does not converge: the memory left to send has not fallen below %d MiB for %v: "+
		"try again when the guest is less busy, use a quick migration, or raise PendingTimeout", l.bytes>>20, limit)
}

// supervise runs a command of virsh that starts a job, and reports the progress. It aborts the job if
// the permit disappears or the job stalls. It returns the failure of virsh, and the reason of an
// abort.
func (g *guest) supervise(ctx context.Context, order *migration.Order, command []string) (failure, abort error) {
	ctx, kill := context.WithCancel(ctx)
	defer kill()
	low := &lowWater{bytes: math.MaxUint64, since: time.Now()}
	endReports := every(ctx, jobInterval, func(ctx context.Context) {
		ctx, cancel := tool.PollContext(ctx)
		defer cancel()
		if j, err := g.job(ctx); err == nil && low.note(j) {
			g.report(j.percent())
		}
	})
	var deadline time.Time
	endChecks := every(ctx, permitInterval, func(ctx context.Context) {
		if abort == nil {
			abort, deadline = low.stall(g.pendingTimeout()), time.Now().Add(abortTimeout)
			if !permitted(order) {
				abort = errCancelled
			}
		}
		if abort == nil {
			return
		}
		ctx, cancel := context.WithDeadline(ctx, deadline)
		defer cancel()
		_, _ = g.virsh(ctx, "domjobabort", g.domain) // it fails before the job has begun, so it is repeated
		if time.Now().After(deadline) {
			kill()
		}
	})
	_, failure = g.virsh(ctx, command...)
	endReports()
	endChecks()
	return failure, abort
}
