package backup

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"clusd/internal/workload/postgres/rule"
)

func TestTrialStaysOutOfRepository(t *testing.T) {
	restored := time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)
	r := &rule.Record{Epoch: "own", Since: restored, Past: []rule.Past{{Epoch: "ended"}}}
	sign := func(epoch string, at time.Duration) string {
		return fmt.Sprintf(`{"epoch":%q,"time":%q}`, epoch, restored.Add(at).Format(time.RFC3339))
	}
	for text, want := range map[string]string{
		"":                           "<nil>",
		sign("own", time.Second):     "<nil>",
		sign("ended", time.Second):   "<nil>",
		sign("other", -time.Hour):    "<nil>",
		sign("other", -time.Second):  "waits to see",
		sign("other", 5*time.Second): "a repository of its own",
	} {
		if err := judgePresence(text, r, restored.Add(10*time.Second)); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: got %v, want %s", text, err, want)
		}
	}
}
