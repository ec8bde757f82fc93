package logstore

import (
	"context"
	"errors"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"clusd/internal/api/output"
)

func newStore(t *testing.T, l limits) *Store {
	t.Helper()
	s := New(filepath.Join(t.TempDir(), "output"))
	s.limits = l
	return s
}

// numbered returns the lines from, from+1, ... to-1.
func numbered(from, to int) (lines []output.Line) {
	for i := from; i < to; i++ {
		lines = append(lines, output.Line{Time: time.Unix(int64(i), 0), Source: "program", Text: strconv.Itoa(i)})
	}
	return lines
}

func add(t *testing.T, s *Store, id string, lines []output.Line) {
	t.Helper()
	if err := s.Append(id, lines); err != nil {
		t.Fatal(err)
	}
}

func texts(lines []output.Line) (list []string) {
	for _, l := range lines {
		list = append(list, l.Text)
	}
	return list
}

// readAll follows the pages of a query, and returns their texts and the last page.
func readAll(t *testing.T, s *Store, id string, q output.Query) (all []string, last output.Page) {
	t.Helper()
	for more := true; more; more, q = last.More, (output.Query{From: last.Next}) {
		var err error
		if last, err = s.Read(t.Context(), id, q); err != nil {
			t.Fatal(err)
		}
		all = append(all, texts(last.Lines)...)
	}
	return all, last
}

func size(dir string) (total int64) {
	files, _ := filepath.Glob(filepath.Join(dir, "*", "*"))
	for _, f := range files {
		if info, err := os.Stat(f); err == nil {
			total += info.Size()
		}
	}
	return total
}

// A reader that keeps up gets every line once, across pages and segments.
func TestFollow(t *testing.T) {
	s := newStore(t, limits{segmentBytes: 100 << 10, segments: 3, totalBytes: 1 << 30})
	_, page := readAll(t, s, "a", output.Query{})
	for i, step := 0, 1; i < 20000; i, step = i+step, step*7%4999 {
		add(t, s, "a", numbered(i, i+step))
		var got []string
		if got, page = readAll(t, s, "a", output.Query{From: page.Next}); !slices.Equal(got, texts(numbered(i, i+step))) {
			t.Fatalf("from %d: %d lines, want %d", i, len(got), step)
		}
	}
	if got := size(s.dir); got > 301<<10 || got < 200<<10 {
		t.Errorf("%d bytes are kept", got)
	}
}

func TestTailAndRotation(t *testing.T) {
	s := newStore(t, limits{segmentBytes: 1000, segments: 3, totalBytes: 1 << 30})
	add(t, s, "a", numbered(0, 1))
	_, behind := readAll(t, s, "a", output.Query{})
	add(t, s, "a", numbered(1, 500))
	kept, _ := readAll(t, s, "a", output.Query{})
	if len(kept) < 60 || len(kept) > 100 || !slices.Equal(kept, texts(numbered(500-len(kept), 500))) {
		t.Fatalf("kept %q", kept)
	}
	for n := range len(kept) + 3 {
		if got, _ := readAll(t, s, "a", output.Query{Tail: &n}); !slices.Equal(got, kept[max(0, len(kept)-n):]) {
			t.Fatalf("tail %d: %q", n, got)
		}
	}
	if got, _ := readAll(t, s, "a", output.Query{From: behind.Next}); !strings.HasPrefix(got[0], "skipped lines") || !slices.Equal(got[1:], kept) {
		t.Errorf("a reader that fell behind got %q", got)
	}
}

// Chatty resources stay within the node's limit, and do not displace a quiet one.
func TestTotalLimit(t *testing.T) {
	s := newStore(t, limits{segmentBytes: 1000, segments: 4, totalBytes: 16000})
	add(t, s, "quiet", numbered(0, 1))
	for i := range 200 {
		add(t, s, strconv.Itoa(i%10), numbered(0, 10))
		if got := size(s.dir); got > 17400 {
			t.Fatalf("%d bytes are kept", got)
		}
	}
	if got, _ := readAll(t, s, "quiet", output.Query{}); len(got) != 1 {
		t.Errorf("the quiet resource has %q", got)
	}
}

func TestFullDisk(t *testing.T) {
	s := newStore(t, limits{segmentBytes: 1000, segments: 4, totalBytes: 1 << 30, minFreeBytes: math.MaxUint64})
	if first, second := s.Append("a", numbered(0, 2)), s.Append("a", numbered(2, 3)); first == nil || second != nil {
		t.Errorf("errors %v and %v, want only the first", first, second)
	}
	if got, page := readAll(t, s, "a", output.Query{}); got != nil || !strings.Contains(page.Problem, "MiB are free") {
		t.Errorf("%q, %+v", got, page)
	}
	s.limits.minFreeBytes = 0
	add(t, s, "a", numbered(3, 4))
	if got, page := readAll(t, s, "a", output.Query{}); len(got) != 2 || !strings.HasPrefix(got[0], "lost 3 lines") || page.Problem != "" {
		t.Errorf("%q, %+v", got, page)
	}
}

// Opening a FIFO without a writer blocks like a stalled disk.
func TestReadWhileDiskStalls(t *testing.T) {
	s := newStore(t, defaultLimits)
	path := segmentPath(filepath.Join(s.dir, "a"), 1)
	if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), unix.Mkfifo(path, 0o600)); err != nil {
		t.Fatal(err)
	}
	for range maxReaders + 1 {
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Millisecond)
		_, err := s.Read(ctx, "a", output.Query{})
		cancel()
		if !errors.Is(err, context.DeadlineExceeded) {
			t.Error(err)
		}
	}
	if f, err := os.OpenFile(path, os.O_RDWR, 0); err == nil { // ends the waits
		f.Close()
	}
}

func TestInvalidID(t *testing.T) {
	s := newStore(t, defaultLimits)
	for _, id := range []string{"", ".", "..", "../a", "a/b", "/a"} {
		if _, err := s.Read(t.Context(), id, output.Query{}); err == nil {
			t.Errorf("%q was read", id)
		}
	}
}

func FuzzParse(f *testing.F) {
	f.Add("start", "a b\n\x1b", []byte("\x00\x002026-01-02T15:04:05Z x \xff\nrest"))
	f.Fuzz(func(t *testing.T, source, text string, damage []byte) {
		line := output.Line{Time: time.Unix(1, 2), Source: source, Text: text}
		lines := parse(appendLine(append(damage, '\n'), line))
		if last := lines[len(lines)-1]; last.Text != output.Escape(text) || !last.Time.Equal(line.Time) {
			t.Errorf("%+v became %+v", line, last)
		}
		for _, l := range lines {
			if output.Escape(l.Source+l.Text) != l.Source+l.Text {
				t.Errorf("%+v is not escaped", l)
			}
		}
	})
}
