package guest

import (
	"fmt"
	"math"
	"sync"
	"time"
)

// futileRounds is the number of rounds without a gain after which a migration does not converge. QEMU
// raises its throttle after two rounds that shrink too little, so this applies at the highest throttle.
const futileRounds = 5

// progress decides from the statistics of a job whether it will end. The memory that remains says
// nothing about that, because it falls to almost zero at the end of each round.
type progress struct {
	mu       sync.Mutex // guards what follows
	latest   job
	lastSent time.Time // when the job last sent anything

	roundStart    job    // the first statistics of the present round
	smallestRound uint64 // in bytes, at the present throttle
	// A gain is a higher throttle, or a round that is smaller than all earlier ones at that throttle.
	lastGain  time.Time
	gainRound uint64
}

func newProgress() *progress {
	now := time.Now()
	return &progress{lastSent: now, lastGain: now, smallestRound: math.MaxUint64, roundStart: job{round: 1}}
}

// note records the statistics of an active job.
func (p *progress) note(j job) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if j.sent <= p.latest.sent {
		return
	}
	p.lastSent = time.Now()
	gained := j.throttle > p.latest.throttle
	if gained {
		p.smallestRound = math.MaxUint64
	}
	if j.round > p.roundStart.round {
		size := (j.sent - p.roundStart.sent) / (j.round - p.roundStart.round)
		gained = gained || size < p.smallestRound
		p.smallestRound = min(p.smallestRound, size)
		p.roundStart = j
	}
	if gained {
		p.lastGain, p.gainRound = time.Now(), j.round
	}
	p.latest = j
}

// stall returns an error if the job has sent nothing within limit, or has gained nothing within both
// limit and futileRounds.
func (p *progress) stall(limit time.Duration) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if time.Since(p.lastSent) > limit {
		return fmt.Errorf("libvirt has sent none of the guest's memory in %v: check the network and the storage, and see libvirt's log on both nodes", limit)
	}
	if time.Since(p.lastGain) > limit && p.latest.round >= p.gainRound+futileRounds {
		return fmt.Errorf("the migration does not converge: each round still sends %d MiB or more, with the guest slowed down by %d%%: "+
			"try again when the guest is less busy, or use a quick migration", p.smallestRound>>20, p.latest.throttle)
	}
	return nil
}
