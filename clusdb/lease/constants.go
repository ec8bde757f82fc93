package lease

import (
	"errors"
	"fmt"
	"time"
)

// Constants are the durations that the lease rules use. They are committed, and so the same on
// every node.
type Constants struct {
	Renew    time.Duration // R: a holder renews this often
	Length   time.Duration // D: a lease lasts this long from the sending of its renewal
	Election time.Duration // E: raft draws each election timeout from [E, 2E)
	Stop     time.Duration // T_stop: the guardian starts to stop resources this long before the run lease ends
	Lag      time.Duration // a node loses its serve lease if it has not applied entries this old
	Handover time.Duration // V: time allowed for the messages and disk writes of an election or a renewal
	Drift    uint32        // rho, in parts per million: one clock runs at most 1 + rho times as fast as another
}

// ErrConstants means that the constants break an inequality. The error text names it with its
// numbers.
var ErrConstants = errors.New("lease constants refused")

// Limits of the constants.
const (
	maxDrift      = 100_000 // 10 %
	minElection   = 100 * time.Millisecond
	usualElection = 500 * time.Millisecond
	maxElection   = time.Second
)

// Derive returns the constants for SameSubnetDelay and SameSubnetThreshold. D is their product. R
// is the delay, at most D/4, and T_stop is D/4. E is the longest value up to 500 ms that lets
// leases survive a leader's failure. A D above 10 s is meant for slow machines, so there E is D/20,
// up to 1 s. For example, 250 ms and 4 give R 250 ms, D 1000 ms, T_stop 250 ms and E 200 ms.
func Derive(delay time.Duration, threshold int) (Constants, error) {
	d := delay * time.Duration(threshold)
	c := Constants{Renew: min(delay, d/4), Length: d, Stop: d / 4, Lag: d / 2, Handover: 100 * time.Millisecond, Drift: 10_000}
	c.Election = min(max(usualElection, d/20), maxElection, c.longestElection())
	return c, c.Check()
}

// WithStore adapts derived constants to a witness store that takes up to L for one operation. A
// survivor needs four operations in a row before its first grant: pre-vote, vote, tag and round. So
// V grows by 4L, and E shrinks if necessary. A request may wait for one other, and must still be
// answered within an election timeout and within a round.
func (c Constants) WithStore(latency time.Duration) (Constants, error) {
	if latency == 0 {
		return c, nil
	}
	c.Handover += 4 * min(latency, c.Length)
	c.Election = min(c.Election, c.longestElection())
	if limit := min(c.Election, c.Length/4); latency > limit/2 {
		return c, fmt.Errorf("%w: the witness store answers in time: 2L <= min(E, D/4), but L is %v and D is %v", ErrConstants, latency, c.Length)
	}
	return c, c.Check()
}

// manyNodes is the size from which a cluster protects its leader from overload.
const manyNodes = 9

// ForNodes adapts E to the size of a cluster. The work of a leader grows with the nodes, and so does
// the cost of replacing it. A timeout that deposes a busy leader would then overload its successor
// too. So above 8 nodes E grows in proportion, up to three times. Leases must still survive a
// leader's failure.
func (c Constants) ForNodes(nodes int) Constants {
	const maxFactor = 3
	c.Election = max(c.Election, min(c.Election*time.Duration(nodes)/(manyNodes-1), maxFactor*c.Election, c.longestElection()))
	return c
}

// longestElection returns the longest E with which a leader's failure stops nothing on other nodes.
func (c Constants) longestElection() time.Duration {
	return (c.Length - c.Renew - c.Handover - c.Stop) / 2
}

// Check returns ErrConstants, naming the first inequality that c breaks.
func (c Constants) Check() error {
	for _, q := range []struct {
		name        string // why it must hold
		text        string
		small, less time.Duration // small <= less
	}{
		{"times are positive", "1 ns <= R", 1, c.Renew},
		{"times are positive", "1 ns <= T_stop", 1, c.Stop},
		{"times are positive", "1 ns <= V", 1, c.Handover},
		{"two clocks are comparable", "rho <= 10 % (in ppm)", time.Duration(c.Drift), maxDrift},
		{"a vote can reach the disk", "100 ms <= E", minElection, c.Election},
		{"one lost renewal stops nothing", "2R + V + T_stop <= D", 2*c.Renew + c.Handover + c.Stop, c.Length},
		{"the leader's failure stops nothing on other nodes", "2E + R + V + T_stop <= D", 2*c.Election + c.Renew + c.Handover + c.Stop, c.Length},
		{"a renewal can prove that its node keeps up", "R <= Lag", c.Renew, c.Lag},
		{"a slow node does not hold up writes longer than a dead one", "Lag <= D", c.Lag, c.Length},
	} {
		if q.small > q.less {
			return fmt.Errorf("%w: %s: %s, but %v > %v", ErrConstants, q.name, q.text, q.small, q.less)
		}
	}
	return nil
}

// Stretch returns the longest time that another clock can measure while one measures d: d(1 + rho),
// rounded up.
func (c Constants) Stretch(d time.Duration) time.Duration {
	return d + (d*time.Duration(c.Drift)+999_999)/1_000_000
}
