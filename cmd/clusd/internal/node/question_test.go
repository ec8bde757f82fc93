package node

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"clusd/cmd/clusd/internal/logging"
	"clusd/failover/engine"
)

// A client that asks for the log gets the lines of the requested period.
func TestLogQuestion(t *testing.T) {
	r, now := &logging.Recent{}, time.Now()
	for age := 5; age > 0; age-- {
		fmt.Fprintf(r, `{"time":%q,"message":"line %d"}`, now.Add(-time.Duration(age)*time.Second).Format(time.RFC3339Nano), age)
	}
	a := &queryEngine{node: "NODE1", recent: r, pid: 7, now: func() time.Time { return now }}
	b, err := a.Ask(t.Context(), []byte(`{"kind":"log","minutes":0.05}`))
	if err != nil || strings.Count(string(b), "line ") != 3 || !strings.HasPrefix(string(b), `{"node":"NODE1","process":7,"log":[`) {
		t.Errorf("%.200s, %v", b, err)
	}
	if _, err := a.Ask(t.Context(), []byte(`{`)); !errors.Is(err, engine.ErrQuestion) {
		t.Errorf("a question that is no JSON: %v", err)
	}
}
