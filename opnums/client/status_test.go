package client

import (
	"errors"
	"testing"

	"clusd/internal/api/reason"
	"clusd/opnums/win32"
)

func TestReasonReplacesEveryGuess(t *testing.T) {
	sent := reason.Error{Status: win32.ErrResourceOnline, Text: "stop a b", Next: reason.Offline.Resource("a b")}
	err := reword(withReason(resourceOnline, sent.Append(nil)), resourceOnline, "a guess")
	want := "stop a b (ERROR_RESOURCE_ONLINE, 5019): clusctl resource offline 'a b'"
	if err.Error() != want || !errors.Is(err, resourceOnline) || !errors.Is(err, win32.ErrResourceOnline) {
		t.Errorf("got %q, want %q with its status", err, want)
	}
	for _, rest := range []string{"", "\x00\x00\x00\x00", `{"status":5,"text":"of another code"}`} {
		if err = reword(withReason(resourceOnline, []byte(rest)), resourceOnline, "a guess"); err.Error() != "a guess" {
			t.Errorf("after %q: got %q, want the guess", rest, err)
		}
	}
}
