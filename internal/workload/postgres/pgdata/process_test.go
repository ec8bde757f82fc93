package pgdata

import (
	"strings"
	"testing"
)

func TestCrashIsNotExplainedByASession(t *testing.T) {
	const old = "FATAL:  password authentication failed for user \"app\"\n"
	for log, want := range map[string]string{
		"": "",
		"LOG:  server process (PID 7) was terminated by signal 9: Killed\n" + old:         "server process (PID 7) was terminated by signal 9: Killed",
		"PANIC:  could not write\nLOG:  WAL writer was terminated by signal 6: Aborted\n": "could not write",
		"FATAL:  invalid page\nLOG:  startup process (PID 7) exited with exit code 1\n":   "invalid page",
	} {
		var words FailureLog
		words.addAll(old)
		words.NoteServing()
		if words.addAll(old + log); words.String() != want {
			t.Errorf("%q is explained by %q, want %q", log, words.String(), want)
		}
	}
}

func FuzzLastWords(f *testing.F) {
	f.Add("LOG:  starting\nFATAL:  invalid page\n")
	f.Fuzz(func(t *testing.T, text string) {
		var words FailureLog
		if words.addAll(text); strings.Contains(words.String(), "\n") {
			t.Errorf("%q is no line", words.String())
		}
	})
}
