package logging

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/rs/zerolog"

	"clusd/cmd/clusd/internal/config"
	"clusd/internal/testkit/testnode"
)

func TestConfigLevels(t *testing.T) {
	c, err := config.Parse("x.yaml", []byte(testnode.MinimalConfig+"log:\n  level: warn\n  levels:\n    msrpc: debug\n    clusdb: off\n"))
	if err != nil {
		t.Fatal(err)
	}
	logs := New(c)
	for sub, want := range map[string]zerolog.Level{"msrpc": zerolog.DebugLevel, "clusdb": zerolog.Disabled, "opnums": zerolog.WarnLevel} {
		if got := lowest(logs.For(sub)); got != want {
			t.Errorf("level of %s is %s, want %s", sub, got, want)
		}
	}
}

// The buffer keeps the newest lines and filters them by time.
func TestRecentLog(t *testing.T) {
	r := &Recent{}
	start := time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)
	line := func(i int) string {
		return fmt.Sprintf(`{"time":%q,"message":"line %d %s"}`, start.Add(time.Duration(i)*time.Second).Format(time.RFC3339Nano), i, strings.Repeat("x", 1000))
	}
	const lines = 5000
	for i := range lines {
		if _, err := r.Write([]byte(line(i))); err != nil {
			t.Fatal(err)
		}
	}
	if r.size > maxRecentBytes {
		t.Errorf("%d bytes are kept", r.size)
	}
	got := r.Since(start.Add((lines - 3) * time.Second))
	if len(got) != 3 || string(got[2]) != line(lines-1) {
		t.Errorf("got %d lines", len(got))
	}
	if all := r.Since(time.Time{}); len(all) >= lines || len(all) < 3000 {
		t.Errorf("%d lines are kept", len(all))
	}
}
