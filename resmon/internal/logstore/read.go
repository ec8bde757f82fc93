package logstore

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"time"

	"clusd/internal/api/output"
)

const (
	maxPageBytes = 64 << 10 // of stored lines in one page; more than the longest line
	maxReaders   = 4        // reads in progress; each blocks a thread while the disk is stalled
)

// Read returns a page of a resource's output. It returns when ctx ends, even if the disk has
// stalled.
func (s *Store) Read(ctx context.Context, id string, q output.Query) (output.Page, error) {
	type result struct {
		page output.Page
		err  error
	}
	done := make(chan result, 1)
	select {
	case s.readers <- struct{}{}:
		go func() {
			defer func() { <-s.readers }()
			page, err := s.read(id, q)
			done <- result{page, err}
		}()
	case <-ctx.Done():
	}
	select {
	case r := <-done:
		if problem := s.problem.Load(); problem != nil {
			r.page.Problem = "new output is dropped: " + *problem
		}
		return r.page, r.err
	case <-ctx.Done():
		return output.Page{}, fmt.Errorf("the disk of %s does not answer: %w", s.dir, ctx.Err())
	}
}

func (s *Store) read(id string, q output.Query) (output.Page, error) {
	dir, err := s.resourceDir(id)
	if err != nil {
		return output.Page{}, err
	}
	numbers, err := segments(dir)
	if err != nil || len(numbers) == 0 {
		return output.Page{}, err
	}
	page := output.Page{Next: q.From}
	if q.Tail != nil {
		if page.Next, err = tail(dir, numbers, max(*q.Tail, 0)); err != nil {
			return output.Page{}, err
		}
	}
	at := slices.Index(numbers, page.Next.Segment)
	removed := at < 0 && page.Next.Segment != 0
	if at < 0 {
		at, page.Next = 0, output.Cursor{Segment: numbers[0]}
	}
	data, err := readPage(segmentPath(dir, page.Next.Segment), page.Next.Offset)
	if err != nil {
		return output.Page{}, err
	}
	page.More = len(data) == maxPageBytes
	if end := bytes.LastIndexByte(data, '\n') + 1; end > 0 || !page.More { // otherwise skip the damage
		data = data[:end] // the last line may be being written
	}
	page.Lines = parse(data)
	page.Next.Offset += int64(len(data))
	if !page.More && at+1 < len(numbers) {
		page.Next, page.More = output.Cursor{Segment: numbers[at+1]}, true
	}
	if removed && len(page.Lines) > 0 {
		notice := output.Line{Time: page.Lines[0].Time, Source: output.Notice, Text: "skipped lines that were removed before they could be shown"}
		page.Lines = slices.Insert(page.Lines, 0, notice)
	}
	return page, nil
}

// readPage returns up to maxPageBytes of a segment. A segment that has just been removed is empty.
func readPage(path string, offset int64) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, ignoreMissing(err)
	}
	defer f.Close() //nolint:errcheck // only read
	return io.ReadAll(io.NewSectionReader(f, offset, maxPageBytes))
}

// tail returns the position n lines before the end of the given segments.
func tail(dir string, numbers []uint64, n int) (output.Cursor, error) {
	for _, number := range slices.Backward(numbers) {
		data, err := os.ReadFile(segmentPath(dir, number))
		if ignoreMissing(err) != nil {
			return output.Cursor{}, err
		}
		end := bytes.LastIndexByte(data, '\n') + 1
		for ; n > 0 && end > 0; n-- {
			end = bytes.LastIndexByte(data[:end-1], '\n') + 1
		}
		if n == 0 {
			return output.Cursor{Segment: number, Offset: int64(end)}, nil
		}
	}
	return output.Cursor{}, nil
}

// parse decodes stored lines. It skips damaged ones, which a power loss can leave.
func parse(data []byte) []output.Line {
	var lines []output.Line
	for stored := range strings.Lines(string(data)) {
		stamp, rest, _ := strings.Cut(strings.TrimSuffix(stored, "\n"), " ")
		source, text, complete := strings.Cut(rest, " ")
		if at, err := time.Parse(time.RFC3339Nano, strings.TrimLeft(stamp, "\x00")); err == nil && complete {
			lines = append(lines, output.Line{Time: at, Source: output.Escape(source), Text: output.Escape(text)})
		}
	}
	return lines
}
