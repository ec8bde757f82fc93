package agent

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

func TestRepeatedCheck(t *testing.T) {
	refused := errors.New("refused")
	for name, c := range map[string]struct {
		takes         time.Duration
		result, cause error
		final         bool
	}{
		"healthy":  {0, nil, nil, false},
		"slow":     {hangTime / 2, nil, errSilent, false},
		"hanging":  {time.Hour, nil, errSilent, true},
		"refusing": {0, refused, refused, true},
	} {
		synctest.Test(t, func(t *testing.T) {
			var check repeatedCheck
			var cause error
			var longest time.Duration
			for range 3 * hangTime / slowTick {
				check.tick(slowTick, checkInterval, func() error { pause(t.Context(), c.takes); return c.result }, errSilent)
				if longest = max(longest, check.failing); check.failing >= reportTime {
					cause = check.failure
				}
				time.Sleep(slowTick)
			}
			if !errors.Is(cause, c.cause) || (longest >= hangTime) != c.final {
				t.Errorf("%s: reported %v, and failed for %v", name, cause, longest)
			}
		})
	}
}

func TestCrashIsNotExplainedByASession(t *testing.T) {
	const old = "FATAL:  password authentication failed for user \"app\"\n"
	for log, want := range map[string]string{
		"": "",
		"LOG:  server process (PID 7) was terminated by signal 9: Killed\n" + old:         "server process (PID 7) was terminated by signal 9: Killed",
		"PANIC:  could not write\nLOG:  WAL writer was terminated by signal 6: Aborted\n": "could not write",
		"FATAL:  invalid page\nLOG:  startup process (PID 7) exited with exit code 1\n":   "invalid page",
	} {
		var words lastWords
		words.addAll(old)
		words.serve()
		if words.addAll(old + log); words.String() != want {
			t.Errorf("%q is explained by %q, want %q", log, words.String(), want)
		}
	}
}
