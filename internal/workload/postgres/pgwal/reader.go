package pgwal

import (
	"context"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"clusd/internal/api/postgres"
	"clusd/internal/workload/postgres/pgdata"
)

// This file finds the end of the WAL in its files, because a server may admit no query. pg_waldump
// cannot do that: it reads only one timeline, and prints the end only for some kinds of it. The
// framing of pages and records has not changed since PostgreSQL 9.5.

// The sizes of the headers in bytes, and the flags of a page.
const (
	pageHeader      = 24
	firstPageHeader = 40 // of a segment
	recordHeader    = 24

	continuesRecord = 0x1
	abortsRecord    = 0x8 // the rest of a record was lost in a crash
)

var (
	// ErrNoWAL says that a directory has no position.
	ErrNoWAL   = errors.New("its WAL lacks the last checkpoint")
	errEnd     = errors.New("the valid WAL ends")
	errAborted = errors.New("the record was aborted")
	castagnoli = crc32.MakeTable(crc32.Castagnoli)
)

// End describes the valid WAL of a directory.
type End struct {
	postgres.Point
	Transaction postgres.LSN // the end of the last record that was read and belongs to a transaction
	Newest      uint64       // the highest timeline that has a history file
}

// reader follows the chain of records.
type reader struct {
	root        *os.Root
	segmentSize postgres.LSN
	history     History
	timelines   []uint64 // whose files it may read, the newest first

	file         *os.File
	fileStart    postgres.LSN
	fileTimeline uint64
	page         []byte
	pageStart    postgres.LSN

	at, previous postgres.LSN // the next byte, and the start of the last record

	// visit gets the header of each valid record, and the first bytes after that. It may be nil.
	visit func(start postgres.LSN, header, data []byte)
}

// ReadEnd returns the end of the WAL that a server would replay, and makes that WAL durable.
// replayed is how far a running server has got, or 0. It saves reading from the last checkpoint.
func ReadEnd(ctx context.Context, d pgdata.Directory, control ControlFile, replayed postgres.LSN) (End, error) {
	wal := pgdata.NewDirectory(filepath.Join(d.Path(), "pg_wal"), d.Owner())
	segment, page, err := sizesOf(control)
	if err != nil {
		return End{}, err
	}
	h, err := NewestHistory(wal, control.Checkpoint().Timeline)
	if err != nil {
		return End{}, err
	}
	root, err := wal.Open()
	if errors.Is(err, fs.ErrNotExist) {
		err = ErrNoWAL
	}
	if err != nil {
		return End{}, err
	}
	defer root.Close() //nolint:errcheck // a directory
	r := &reader{root: root, segmentSize: postgres.LSN(segment), history: h, page: make([]byte, page)}
	defer r.closeFile()
	if replayed != 0 {
		end, failed := r.walk(ctx, (replayed-1)-(replayed-1)%r.segmentSize)
		if failed != nil || end.LSN >= replayed {
			return end, failed
		}
	}
	end, err := r.walk(ctx, postgres.ParseLSN(control["Latest checkpoint's REDO location"]))
	if err == nil && (end.LSN <= control.Checkpoint().LSN || end.LSN < replayed) {
		err = ErrNoWAL
	}
	return end, err
}

// sizesOf returns the bytes of a segment and of a page.
func sizesOf(control ControlFile) (segment, page uint64, err error) {
	segment, page = pgdata.ParseNumber(control["Bytes per WAL segment"]), pgdata.ParseNumber(control["WAL block size"])
	pageFits, segmentFits := page >= 1<<10 && page <= 64<<10, segment != 0 && segment <= 1<<30
	if !pageFits || !segmentFits || segment%page != 0 {
		return 0, 0, ErrNoWAL
	}
	return segment, page, nil
}

// NewestHistory returns the newest history that includes a timeline.
func NewestHistory(wal pgdata.Directory, timeline uint64) (History, error) {
	names, err := wal.Names()
	for _, name := range slices.Backward(names) {
		digits, isHistory := strings.CutSuffix(name, ".history")
		own, invalid := strconv.ParseUint(digits, 16, 32)
		if !isHistory || invalid != nil || own < timeline {
			continue
		}
		text, failed := wal.Read(name)
		if h := ParseHistory(own, text); failed != nil || own == timeline || h.Ends[timeline] != 0 {
			return h, failed
		}
	}
	return History{Timeline: timeline}, err
}

// walk reads from the first record that starts at or after a position. A standby may have only the
// beginning of a new timeline's first file, so the files of older timelines are tried too.
func (r *reader) walk(ctx context.Context, from postgres.LSN) (End, error) {
	end := End{Newest: r.history.Timeline}
	r.timelines, r.previous = append(slices.Sorted(maps.Keys(r.history.Ends)), r.history.Timeline), 0
	slices.Reverse(r.timelines)
	for ; len(r.timelines) > 0 && r.timelines[0] >= end.Timeline; r.timelines = r.timelines[1:] {
		r.closeFile()
		r.at = max(from, end.LSN)
		var err error
		for (err == nil || errors.Is(err, errAborted)) && ctx.Err() == nil {
			err = r.record(&end)
		}
		if !errors.Is(err, errEnd) {
			return end, errors.Join(err, ctx.Err())
		}
		// The first file of a timeline begins with a copy of older records.
		for timeline, fork := range r.history.Ends {
			if end.LSN <= fork {
				end.Timeline = min(end.Timeline, timeline)
			}
		}
		if r.file == nil {
			continue
		}
		if err = r.file.Sync(); err != nil {
			return end, err
		}
	}
	return end, nil
}

// record reads one record, and moves end behind it.
func (r *reader) record(end *End) error {
	if err := r.findRecord(); err != nil {
		return err
	}
	start, header := r.at, make([]byte, 0, recordHeader)
	if err := r.read(recordHeader, func(b []byte) { header = append(header, b...) }); err != nil {
		return err
	}
	order := binary.NativeEndian
	length, transaction, previous := order.Uint32(header), order.Uint32(header[4:]), postgres.LSN(order.Uint64(header[8:]))
	if length < recordHeader || r.previous != 0 && previous != r.previous {
		return errEnd
	}
	var sum uint32
	var data []byte
	add := func(b []byte) {
		sum = crc32.Update(sum, castagnoli, b)
		if r.visit != nil {
			data = append(data, b[:min(len(b), visitedBytes-len(data))]...)
		}
	}
	if err := r.read(postgres.LSN(length-recordHeader), add); err != nil {
		return err
	}
	if crc32.Update(sum, castagnoli, header[:20]) != order.Uint32(header[20:]) {
		return errEnd
	}
	if r.visit != nil {
		r.visit(start, header, data)
	}
	r.previous, r.at = start, roundUp(r.at, 8)
	if switches := header[17] == 0 && header[16]&0xF0 == 0x40; switches {
		r.at = roundUp(r.at, r.segmentSize)
	}
	end.Point = postgres.Point{Timeline: r.fileTimeline, LSN: r.at}
	if transaction != 0 {
		end.Transaction = r.at
	}
	return nil
}

func roundUp(at, unit postgres.LSN) postgres.LSN { return (at + unit - 1) / unit * unit }

// findRecord skips the header of a page. At the start of a walk, it also skips the rest of a record.
func (r *reader) findRecord() error {
	for {
		flags, err := r.load()
		if err != nil || r.at != r.pageStart {
			return err
		}
		if r.at += r.headerSize(); flags&continuesRecord == 0 {
			return nil
		}
		if r.previous != 0 {
			return errEnd
		}
		rest := postgres.LSN(binary.NativeEndian.Uint32(r.page[16:]))
		r.at = min(roundUp(r.at+rest, 8), r.pageStart+postgres.LSN(len(r.page)))
	}
}

// read passes the next bytes of a record to use.
func (r *reader) read(count postgres.LSN, use func([]byte)) error {
	for count > 0 {
		flags, err := r.load()
		switch {
		case err != nil:
			return err
		case r.at != r.pageStart:
		case flags&abortsRecord != 0:
			return errAborted
		case flags&continuesRecord == 0:
			return errEnd
		default:
			r.at += r.headerSize()
		}
		rest := r.page[r.at-r.pageStart:]
		taken := min(count, postgres.LSN(len(rest)))
		use(rest[:taken])
		r.at, count = r.at+taken, count-taken
	}
	return nil
}

func (r *reader) headerSize() postgres.LSN {
	if r.pageStart == r.fileStart {
		return firstPageHeader
	}
	return pageHeader
}

// load reads the page that holds the next byte, and returns its flags.
func (r *reader) load() (flags uint16, err error) {
	if start := r.at - r.at%postgres.LSN(len(r.page)); r.file == nil || start != r.pageStart {
		if err = r.openSegment(start - start%r.segmentSize); err != nil {
			return 0, err
		}
		r.pageStart = start
		_, err = r.file.ReadAt(r.page, int64(start-r.fileStart))
	}
	// A recycled segment has the pages of its earlier place.
	if errors.Is(err, io.EOF) || err == nil && postgres.LSN(binary.NativeEndian.Uint64(r.page[8:])) != r.pageStart {
		err = errEnd
	}
	return binary.NativeEndian.Uint16(r.page[2:]), err
}

func (r *reader) openSegment(start postgres.LSN) error {
	if r.file != nil && r.fileStart == start {
		return nil
	}
	oldest := r.fileTimeline
	if r.file != nil {
		if err := r.file.Sync(); err != nil {
			return err
		}
	}
	r.closeFile()
	for _, timeline := range r.timelines {
		if timeline < oldest {
			break
		}
		name := SegmentFile(timeline, uint64(start/r.segmentSize), uint64(r.segmentSize))
		f, err := r.root.OpenFile(name, os.O_RDONLY|syscall.O_NONBLOCK, 0)
		if !errors.Is(err, fs.ErrNotExist) {
			r.file, r.fileStart, r.fileTimeline = f, start, timeline
			return err
		}
	}
	return errEnd
}

func (r *reader) closeFile() {
	if r.file != nil {
		_ = r.file.Close() // nothing is written
	}
	r.file, r.fileTimeline = nil, 0
}
