package engine

import (
	"bytes"
	"encoding/json"
	"os"
	"path/filepath"
	"testing"

	"clusd/failover"
)

// TestIncidents replays the traces of real clusters. To add an incident, copy the leader's trace to
// testdata. UPDATE=1 records the current decisions; review the diff.
func TestIncidents(t *testing.T) {
	files, err := filepath.Glob("testdata/*.jsonl")
	if err != nil || len(files) == 0 {
		t.Fatalf("no traces: %v", err)
	}
	for _, file := range files {
		t.Run(filepath.Base(file), func(t *testing.T) {
			trace, err := os.ReadFile(file)
			if err == nil && os.Getenv("UPDATE") != "" {
				trace = decideAgain(t, trace)
				err = os.WriteFile(file, trace, 0o600)
			}
			if err != nil {
				t.Fatal(err)
			}
			if err = Replay(bytes.NewReader(trace), t.Output()); err != nil {
				t.Error(err)
			}
		})
	}
}

// decideAgain returns a trace with the actions that its events currently produce.
func decideAgain(t *testing.T, trace []byte) []byte {
	t.Helper()
	var out bytes.Buffer
	var state *failover.State
	for line := range bytes.Lines(trace) {
		var step traced
		if err := json.Unmarshal(line, &step); err != nil {
			t.Fatal(err)
		}
		if step.State != nil {
			out.Write(line)
			state = step.State
			continue
		}
		step.Actions = failover.Step(state, step.Event)
		if err := json.NewEncoder(&out).Encode(step); err != nil {
			t.Fatal(err)
		}
	}
	return out.Bytes()
}
