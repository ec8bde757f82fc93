package cgroups

import (
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"
)

func writeEvents(t *testing.T, dir, text string) {
	t.Helper()
	if err := os.WriteFile(filepath.Join(dir, "cgroup.events"), []byte(text), 0o600); err != nil {
		t.Error(err)
	}
}

func TestPopulatedAfterExits(t *testing.T) {
	for name, c := range map[string]struct {
		listed      []int
		counted     time.Duration
		want        bool
		longestWait time.Duration
	}{
		"a running process": {listed: []int{7}, counted: time.Hour, want: true},
		"a reaped process":  {counted: 29500 * time.Microsecond, longestWait: 30 * time.Millisecond},
		"a hidden process":  {counted: time.Hour, want: true, longestWait: maxExitWait},
	} {
		synctest.Test(t, func(t *testing.T) {
			dir, began := t.TempDir(), time.Now()
			writeEvents(t, dir, "populated 1\nfrozen 0\n")
			exit := time.AfterFunc(c.counted, func() { writeEvents(t, dir, "populated 0\nfrozen 0\n") })
			defer exit.Stop()
			got, err := PopulatedAfterExits(dir, func() ([]int, error) { return c.listed, nil })
			if waited := time.Since(began); err != nil || got != c.want || waited > c.longestWait {
				t.Errorf("%s: got %t, %v after %v", name, got, err, waited)
			}
		})
	}
}

func TestUnreadableEvents(t *testing.T) {
	dir := t.TempDir()
	if _, err := Populated(dir); !Gone(err) {
		t.Errorf("a missing file gives %v", err)
	}
	writeEvents(t, dir, "frozen 0\n")
	if _, err := Populated(dir); err == nil || Gone(err) {
		t.Errorf("a file without the key gives %v", err)
	}
}
