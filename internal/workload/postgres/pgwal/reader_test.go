package pgwal

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"clusd/internal/api/postgres"
)

// The cluster tests compare the reader with real servers. These tests cut and fork a small log.

const testPage, testSegment = 1024, 4096

// testLog begins in the second segment.
type testLog struct {
	bytes    []byte
	previous int
	ends     []postgres.LSN
}

// with returns the log with further records of the given sizes.
func (l testLog) with(sizes ...int) testLog {
	order := binary.NativeEndian
	l.bytes, l.ends = slices.Clone(l.bytes), slices.Clone(l.ends)
	for _, size := range sizes {
		record := slices.Repeat([]byte{7}, size)
		order.PutUint32(record, uint32(size))
		order.PutUint64(record[8:], uint64(l.previous))
		order.PutUint32(record[20:], crc32.Checksum(slices.Concat(record[recordHeader:], record[:20]), castagnoli))
		for i, b := range record {
			if at := len(l.bytes); at%testPage == 0 {
				header := make([]byte, firstPageHeader)
				order.PutUint16(header[2:], uint16(min(i, continuesRecord)))
				order.PutUint64(header[8:], uint64(testSegment+at))
				order.PutUint32(header[16:], uint32(size-i))
				if at%testSegment != 0 {
					header = header[:pageHeader]
				}
				l.bytes = append(l.bytes, header...)
			}
			if i == 0 {
				l.previous = testSegment + len(l.bytes)
			}
			l.bytes = append(l.bytes, b)
		}
		l.ends = append(l.ends, postgres.LSN(testSegment+len(l.bytes)))
	}
	return l
}

func (l testLog) end() postgres.LSN { return l.ends[len(l.ends)-1] }

// endOf reads a directory with the files of timeline 1, and those of timeline 2 from a fork on.
func endOf(t *testing.T, first, second []byte, fork, replayed postgres.LSN) (postgres.Point, error) {
	t.Helper()
	d := ownDirectory(t)
	wal := filepath.Join(d.Path(), "pg_wal")
	err := os.MkdirAll(wal, 0o700)
	write := func(name string, data []byte) {
		err = errors.Join(err, os.WriteFile(filepath.Join(wal, name), data, 0o600))
	}
	for i, log := range [][]byte{first, second} {
		for n := i * (int(fork)/testSegment - 1); n >= 0 && n*testSegment < len(log); n++ {
			write(fmt.Sprintf("%08X%016X", i+1, n+1), slices.Concat(log[n*testSegment:], make([]byte, testSegment))[:testSegment])
		}
	}
	if fork != 0 {
		write("00000002.history", fmt.Appendf(nil, "1\t%s\treason\n", fork))
	}
	if err != nil {
		t.Fatal(err)
	}
	end, err := ReadEnd(t.Context(), d, ControlFile{
		"Bytes per WAL segment": "4096", "WAL block size": "1024", "Latest checkpoint's TimeLineID": "1",
		"Latest checkpoint location": "0/1028", "Latest checkpoint's REDO location": "0/1028",
	}, replayed)
	return end.Point, err
}

func TestWALEnd(t *testing.T) {
	common := testLog{}.with(104, 872, 64, 9000, 48)
	old, next := common.with(200, 5000), common.with(56, 6000)
	fork := common.end()
	damaged := slices.Clone(old.bytes)
	damaged[5000]++
	for name, c := range map[string]struct {
		first, second  []byte
		fork, replayed postgres.LSN
		timeline       uint64
		want           postgres.LSN
	}{
		"whole":                          {old.bytes, nil, 0, 0, 1, old.end()},
		"from the replayed position":     {old.bytes, nil, 0, fork, 1, old.end()},
		"replayed ends a long record":    {old.bytes, nil, 0, old.end(), 1, old.end()},
		"the last record is incomplete":  {old.bytes[:len(old.bytes)-8], nil, 0, 0, 1, old.ends[5]},
		"damage in the middle":           {damaged, nil, 0, 0, 1, old.ends[2]},
		"a new timeline":                 {old.bytes, next.bytes, fork, 0, 2, next.end()},
		"a new timeline without records": {common.bytes, common.bytes, fork, 0, 1, fork},
		"the start of a new file":        {common.bytes, next.bytes[:2*testSegment+100], fork, 0, 1, fork},
		"diverged":                       {old.bytes, nil, fork, 0, 1, old.end()},
	} {
		got, err := endOf(t, c.first, c.second, c.fork, c.replayed)
		if want := (postgres.Point{Timeline: c.timeline, LSN: c.want}); err != nil || got != want {
			t.Errorf("%s: got %v, %v; want %v", name, got, err, want)
		}
	}
	if _, err := endOf(t, old.bytes[:100], nil, 0, 0); !errors.Is(err, ErrNoWAL) {
		t.Errorf("without a checkpoint: got %v", err)
	}
}

func FuzzWALEnd(f *testing.F) {
	f.Add(testLog{}.with(104, 5000, 48).bytes, uint16(0))
	f.Fuzz(func(t *testing.T, log []byte, replayed uint16) {
		end, err := endOf(t, log, nil, 0, postgres.LSN(replayed))
		if err != nil && !errors.Is(err, ErrNoWAL) || end.LSN > roundUp(postgres.LSN(testSegment+len(log)), testSegment) {
			t.Errorf("got %v, %v", end, err)
		}
	})
}
