package types

import (
	"slices"
	"strings"
	"testing"
)

const journalSample = `{"__MONOTONIC_TIMESTAMP":"99","_SYSTEMD_UNIT":"a.service","MESSAGE":"earlier run"}
{"__MONOTONIC_TIMESTAMP":"101","_SYSTEMD_UNIT":"a.service","_SYSTEMD_INVOCATION_ID":"01","MESSAGE":"earlier run, logged late"}
{"__MONOTONIC_TIMESTAMP":"102","_SYSTEMD_UNIT":"a.service","_SYSTEMD_INVOCATION_ID":"02","MESSAGE":"two\nlines"}
{"__MONOTONIC_TIMESTAMP":"103","_SYSTEMD_UNIT":"a.service","MESSAGE":"no invocation"}
{"__MONOTONIC_TIMESTAMP":"104","MESSAGE":"no unit"}
{"__MONOTONIC_TIMESTAMP":"105","_SYSTEMD_UNIT":"b.service","MESSAGE":"reused PID"}
{"__MONOTONIC_TIMESTAMP":"106","MESSAGE":[27,255]}
{"__MONOTONIC_TIMESTAMP":"107","MESSAGE":null}
{"__MONOTONIC_TIMESTAMP":"108","_SYSTEMD_UNIT":"init.scope","UNIT":"a.service","INVOCATION_ID":"02","MESSAGE":"exited"}
{"__MONOTONIC_TIMESTAMP":"109","UNIT":"a.service","UNIT_RESULT":"exit-code","MESSAGE":"Failed with result"}
{"__MONOTONIC_TIMESTAMP":"110","UNIT":"a.service","JOB_TYPE":"start","MESSAGE":"Failed to start"}
{"__MONOTONIC_TIMESTAMP":"111","MESSAGE":"cut of`

func TestJournalLines(t *testing.T) {
	got := unitRun{unit: "a.service", since: 100, invocation: "02"}.lines([]byte(journalSample))
	want := []string{"two", "lines", "no invocation", "no unit", "\x1b\xff", "(a message of more than 4 KiB)", "exited"}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func FuzzJournalLines(f *testing.F) {
	f.Add(journalSample)
	f.Add(`{"MESSAGE":"` + strings.Repeat(`x\n`, 2*maxJournalLines) + `"}`)
	f.Fuzz(func(t *testing.T, entries string) {
		lines := unitRun{unit: "a.service"}.lines([]byte(entries))
		if len(lines) > maxJournalLines || strings.Contains(strings.Join(lines, ""), "\n") {
			t.Errorf("%d lines: %q", len(lines), lines)
		}
	})
}

// A run includes what its first command logs before systemd records the start, but nothing from
// before clusd's request.
func TestRunBeginsBeforeItsTimestamp(t *testing.T) {
	p := unitProperties{"InactiveExitTimestampMonotonic": uint64(9_000_000)}
	for started, want := range map[uint64]uint64{0: 8_000_000, 8_990_000: 8_990_000} {
		if got := p.latestRun(started).since; got != want {
			t.Errorf("after a request at %d, the run begins at %d, want %d", started, got, want)
		}
	}
}
