package eventhook

import (
	"fmt"
	"strings"
	"sync"
	"time"

	"clusd/internal/api/health"
	"clusd/internal/host/condition"
)

// lossShownFor is how long status reports the loss of an event.
const lossShownFor = 24 * time.Hour

// trouble is what status says about one receiver on this node. A failure does not expire: its end
// would be an event, which would fail, and so the other receivers would be told again and again.
type trouble struct {
	mu      sync.Mutex
	missing error     // why the script cannot run
	failure error     // of the last attempt
	since   time.Time // the first failure in a row
	lost    int       // events
	loss    error     // the cause of the last loss
	lostAt  time.Time
}

func (t *trouble) scriptChecked(err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.missing = err
}

func (t *trouble) attempted(err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.failure == nil {
		t.since = time.Now()
	}
	t.failure = err
}

func (t *trouble) lose(events int, cause error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.lost += events
	t.loss = cause
	t.lostAt = time.Now()
}

// clear forgets everything, after a test that has succeeded.
func (t *trouble) clear() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.missing, t.failure = nil, nil
	t.lost = 0
}

// conditions returns at most one condition.
func (t *trouble) conditions(name string) []health.Condition {
	t.mu.Lock()
	defer t.mu.Unlock()
	label := fmt.Sprintf("receiver %q", name)
	if key, inFile := strings.CutPrefix(name, "events."); inFile {
		label = "the " + key
	}
	c := health.Condition{Kind: health.AlertsFailing, Text: "events do not reach " + label, Advice: "fix that, then run clusctl alert test " + name}
	switch {
	case t.missing != nil:
		c.Cause = t.missing.Error()
		c.Advice = "install the script on every node"
	case t.failure != nil && (time.Since(t.since) >= condition.DefaultDelay || !t.lostAt.Before(t.since)):
		c.Cause = t.failure.Error()
	case t.lost > 0 && time.Since(t.lostAt) < lossShownFor:
		c.Text = "events for " + label + " were lost"
		c.Cause = fmt.Sprintf("%d until %s (%v)", t.lost, t.lostAt.UTC().Format(time.RFC3339), t.loss)
		c.Advice = "see clusctl history, then clear this with clusctl alert test " + name
	default:
		return nil
	}
	return []health.Condition{c}
}
