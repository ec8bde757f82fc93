package engine

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"clusd/failover"
)

// Steps of megabytes, such as changes of a large configuration, do not fill the disk.
func TestTraceIsBounded(t *testing.T) {
	tr := &trace{dir: t.TempDir()}
	defer tr.end()
	s := &failover.State{}
	large := traced{Event: failover.Event{Kind: failover.EventTick, Text: strings.Repeat("x", 1<<20)}}
	for range 40 {
		tr.begin(s)
		tr.add([]traced{large})
	}
	for _, name := range []string{traceNew, traceOld} {
		if f, err := os.Stat(filepath.Join(tr.dir, name)); err != nil || f.Size() > traceSize+2<<20 {
			t.Errorf("%s: %v, %v", name, f, err)
		}
	}
}
