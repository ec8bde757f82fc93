package failover

import (
	"testing"

	"github.com/cockroachdb/datadriven"
)

// TestScripts runs the cases in testdata. Use -rewrite to record the current behaviour, and review
// every line of the diff.
func TestScripts(t *testing.T) {
	datadriven.Walk(t, "testdata", func(t *testing.T, path string) {
		t.Helper()
		x := newScript()
		datadriven.RunTest(t, path, func(t *testing.T, d *datadriven.TestData) string {
			t.Helper()
			return x.run(t, d)
		})
	})
}
