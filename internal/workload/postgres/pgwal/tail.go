package pgwal

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"maps"
	"slices"

	"clusd/internal/api/postgres"
	"clusd/internal/workload/postgres/pgdata"
)

// Tail describes the WAL between a position and the last commit before it.
type Tail struct {
	Commit postgres.LSN // the start of that commit, or 0 if there is none
	// Lasting says that a later record has an effect which no rollback undoes, as that of DROP
	// DATABASE.
	Lasting bool
}

// visitedBytes covers the header of a record's first block.
const visitedBytes = 20

// The resource managers and their kinds of records, which have not changed since PostgreSQL 9.5.
const (
	managerTransaction = 1
	managerDatabase    = 4
	managerTablespace  = 5
	managerHeap        = 10

	kindMask           = 0x70
	kindCommit         = 0x00
	kindCommitPrepared = 0x30
	kindInPlace        = 0x70
)

// sharedCatalog is how a record names the tablespace and the database of a shared catalog.
var sharedCatalog = binary.NativeEndian.AppendUint32(binary.NativeEndian.AppendUint32(nil, 1664), 0)

func (t *Tail) add(start postgres.LSN, header, data []byte) {
	manager, kind := header[17], header[16]&kindMask
	switch {
	case manager == managerTransaction && (kind == kindCommit || kind == kindCommitPrepared):
		*t = Tail{Commit: start}
	case manager == managerDatabase, manager == managerTablespace:
		t.Lasting = true
	case manager == managerHeap && kind == kindInPlace && bytes.Contains(data, sharedCatalog):
		t.Lasting = true
	}
}

// ReadTail reads the segments of one history backwards from a position. fetch copies a segment to a
// path in scratch, which has at most two at a time.
func ReadTail(
	ctx context.Context, scratch pgdata.Directory, control ControlFile, segments []string, before postgres.LSN, fetch func(name, to string) error,
) (whole Tail, err error) {
	size, page, err := sizesOf(control)
	if err != nil {
		return whole, err
	}
	newest := map[uint64]string{} // by number: the file of the highest timeline
	for _, name := range segments {
		if start, ok := SegmentStart(name, size); ok {
			newest[uint64(start)/size] = max(newest[uint64(start)/size], name)
		}
	}
	root, err := scratch.Open()
	if err != nil {
		return whole, err
	}
	defer root.Close() //nolint:errcheck // a directory
	for _, index := range slices.Backward(slices.Sorted(maps.Keys(newest))) {
		start := postgres.LSN(index * size)
		if start > before+postgres.LSN(size) { // a record may reach into the next segment
			continue
		}
		// All files get the names of one timeline, which the reader then follows.
		if err = errors.Join(fetch(newest[index], scratch.Below(SegmentFile(1, index, size)).Path()), scratch.Remove(SegmentFile(1, index+2, size))); err != nil {
			return whole, err
		}
		var part Tail
		r := &reader{root: root, segmentSize: postgres.LSN(size), history: History{Timeline: 1}, page: make([]byte, page)}
		r.visit = func(at postgres.LSN, header, data []byte) {
			if at < min(before, start+r.segmentSize) {
				part.add(at, header, data)
			}
		}
		_, err = r.walk(ctx, start)
		r.closeFile()
		if whole = (Tail{part.Commit, whole.Lasting || part.Lasting}); err != nil || whole.Commit != 0 {
			return whole, err
		}
	}
	return whole, nil
}
