package clones

import (
	"strings"
	"testing"
	"time"

	"clusd/internal/api/drbd"
)

func wantOutcome(t *testing.T, what string, got CareOutcome, ended, failed bool) {
	t.Helper()
	if got.Ended != ended || got.Failed != failed {
		t.Errorf("%s: %+v", what, got)
	}
}

func TestGrownTo(t *testing.T) {
	c := disk(drbd.Primary, drbd.Resyncing)
	primary := c.Instances[0].Copy
	primary.Size = 1
	wantOutcome(t, "before the primary knows", c.GrownTo(2), false, false)
	primary.Size, primary.Growth = 2, drbd.GrowsFileSystem
	wantOutcome(t, "while the file system grows", c.GrownTo(2), false, false)
	primary.Growth = ""
	wantOutcome(t, "during the resync", c.GrownTo(2), true, false)
	primary.State = drbd.UpToDate
	if got := c.GrownTo(2); !strings.Contains(got.Text, "when its group is online") {
		t.Errorf("without a primary: %+v", got)
	}
	c.State = Pending
	wantOutcome(t, "in a move", c.GrownTo(2), false, false)
}

func TestComparisonIgnoresEarlierReadError(t *testing.T) {
	c, start := disk(drbd.Primary, drbd.UpToDate), time.Now()
	first, second := c.Instances[0].Copy, c.Instances[1].Copy
	w := &Comparison{Number: 2, Ordered: start}
	second.ReadError = "a bad sector"
	wantOutcome(t, "an earlier error", w.Observe(c, start), false, false)
	wantOutcome(t, "an error that stays", w.Observe(c, start.Add(staleReadErrorTime)), true, true)
	second.ReadError, second.Comparison = "", drbd.ComparisonReads
	wantOutcome(t, "the reading", w.Observe(c, start), false, false)
	second.ReadError = "a bad sector"
	wantOutcome(t, "a new error", w.Observe(c, start), true, true)
	second.ReadError, second.Compared, first.Compared = "", 2, 1
	wantOutcome(t, "one copy has ended", w.Observe(c, start), false, false)
	first.Compared = 3
	wantOutcome(t, "both have ended", w.Observe(c, start), true, false)
}

func TestRepaired(t *testing.T) {
	c := disk(drbd.Primary, drbd.UpToDate)
	second := c.Instances[1].Copy
	second.DifferingBytes = 1
	wantOutcome(t, "before the repair", c.Repaired(), false, false)
	second.DifferingBytes, second.Connected = 0, false
	wantOutcome(t, "between two connections", c.Repaired(), false, false)
	second.Connected = true
	wantOutcome(t, "after the repair", c.Repaired(), true, false)
	second.State = drbd.Broken
	wantOutcome(t, "with a broken copy", c.Repaired(), true, true)
}

func TestPromotionOfDoubtfulCopy(t *testing.T) {
	c := disk(drbd.Waiting, drbd.Waiting)
	c.Instances[0].Copy.LaterDevices = []string{"N1=/dev/a", "N2=/dev/new"}
	if risk := c.PromotionRisk(&c.Instances[1]); !strings.Contains(risk, "may be a replaced one") {
		t.Errorf("the risk is %q", risk)
	}
	c.Instances[1].Copy.Incomplete = true
	if c.CheckNamedCopy("N2") == nil || c.CheckNamedCopy("N1") != nil {
		t.Error("only the incomplete copy must be refused")
	}
}
