package reason

import (
	"errors"
	"fmt"
	"io"
	"testing"

	"clusd/opnums/win32"
)

func TestOf(t *testing.T) {
	err := fmt.Errorf("rename: %w", Offline.Resource("a").Errorf(win32.ErrResourceOnline, "stop it: %w", io.EOF))
	want := Error{Status: win32.ErrResourceOnline, Text: "rename: stop it: EOF", Next: Offline.Resource("a")}
	if got := Of(err); got == nil || *got != want || !errors.Is(err, io.EOF) || !errors.Is(err, win32.ErrResourceOnline) {
		t.Errorf("got %+v", got)
	}
	for _, bare := range []error{nil, io.EOF, fmt.Errorf("a: %w", win32.ErrBusy), errors.Join(win32.ErrBusy, err)} {
		if got := Of(bare); got != nil {
			t.Errorf("%v has the reason %+v", bare, got)
		}
	}
}

func TestCommand(t *testing.T) {
	for step, want := range map[Step]string{
		{}:                         "",
		{Action: "of a newer one"}: "",
		Offline.Resource("a's b"):  `clusctl resource offline 'a'\''s b'`,
		Unlock.Group("CLASS"):      "clusctl group set CLASS LockedFromMoving=0",
		DeleteAll.Group("-y"):      "clusctl group rm --resources -- -y",
		Properties.Cluster():       "clusctl cluster set --list",
	} {
		if got := step.Command(); got != want {
			t.Errorf("%+v: got %q, want %q", step, got, want)
		}
	}
}

func FuzzParse(f *testing.F) {
	f.Add((&Error{Status: win32.ErrBusy, Text: "wait", Next: Why.Group("g")}).Append(nil))
	f.Add([]byte{0, 0, 0, 0})
	f.Add([]byte(`{"status":5,"text":"of another code"}`))
	f.Fuzz(func(t *testing.T, rest []byte) {
		e := Parse(rest, win32.ErrBusy)
		if e == nil {
			return
		}
		if again := Parse(e.Append(nil), win32.ErrBusy); e.Status != win32.ErrBusy || again == nil || *again != *e {
			t.Errorf("%+v became %+v", e, again)
		}
	})
}
