package duration

import (
	"errors"
	"testing"
	"time"
)

func TestParse(t *testing.T) {
	for text, want := range map[string]time.Duration{
		"500ms": 500 * time.Millisecond, "90s": 90 * time.Second, "5m": 5 * time.Minute, "2h": 2 * time.Hour, "7d": 7 * Day,
		"1d12h": 36 * time.Hour, "1.5d": 36 * time.Hour, "1d 12h": 36 * time.Hour, "5min": 5 * time.Minute, "5 min": 5 * time.Minute,
		"180000 ms": 3 * time.Minute, "0": 0, "-2s": -2 * time.Second, "106751d": 106751 * Day,
	} {
		if got, err := Parse(text); err != nil || got != want {
			t.Errorf("%q: got %v and %v, want %v", text, got, err, want)
		}
	}
	for _, text := range []string{"", "300", "5M", "1w", "5 mins", "1,5s", "d", "1d5", "-1d", "1e3s", " 5m", "5m\n"} {
		if got, err := Parse(text); !errors.Is(err, errSyntax) {
			t.Errorf("%q: got %v and %v", text, got, err)
		}
	}
	for _, text := range []string{"106752d", "106751d24h", "99999999999999999999s"} {
		if got, err := Parse(text); !errors.Is(err, errTooLong) {
			t.Errorf("%q: got %v and %v", text, got, err)
		}
	}
}

func TestFormat(t *testing.T) {
	for _, text := range []string{"0s", "300ms", "1.5s", "5m", "1m30s", "2h", "1d12h", "7d", "1h500ms"} {
		d, err := Parse(text)
		if got := Format(d); err != nil || got != text {
			t.Errorf("%q: got %q and %v", text, got, err)
		}
	}
}

func FuzzParse(f *testing.F) {
	for _, text := range []string{"1d 12h", "1.5d", "5 min", "106751d23h47m16.854775807s", "-3µs", "1d1.5us"} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		d, err := Parse(text)
		standard, refused := time.ParseDuration(text)
		if refused == nil && (err != nil || d != standard) {
			t.Fatalf("%q: got %v and %v, want %v", text, d, err, standard)
		}
		if refused != nil && d < 0 {
			t.Fatalf("%q overflows to %v", text, d)
		}
		if again, failed := Parse(Format(d)); failed != nil || again != d {
			t.Fatalf("%q is written as %q, which gives %v and %v", text, Format(d), again, failed)
		}
	})
}
