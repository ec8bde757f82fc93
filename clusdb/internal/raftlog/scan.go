package raftlog

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"

	"go.etcd.io/etcd/client/pkg/v3/fileutil"
	"go.etcd.io/etcd/server/v3/storage/wal"
	"go.etcd.io/etcd/server/v3/storage/wal/walpb"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"clusd/clusdb/internal/disk"
	"clusd/clusdb/pb"
	"clusd/internal/host/atomicfile"
)

// Scan checks the whole log and removes a write that a crash or power cut left unfinished. It
// returns the snapshot records, and in cut a description of what it removed.
//
// The wal package checks the content of each record, but neither its type nor the order of records.
// A flipped bit could turn an entry into a HardState. Scan checks that each write consists of
// entries and then a HardState.
//
// A torn record and everything after it are removed only if they provably were never acknowledged:
//   - A torn write lacks whole sectors, which read as zeros. A write beyond the allocated size of a
//     segment may also have extended the file only partly.
//   - Each write is synced before the next begins. So if the bad spot is followed by a snapshot
//     record, or by a HardState and a further record, it had been synced.
//
// The whole write is removed, even if it ends between two records, because entries without their
// HardState lack their commit index.
//
// Anything else is damage, and the log is refused.
func Scan(dir string) (marks []*walpb.Snapshot, cut string, err error) {
	names, files, closeAll, err := openSegments(dir)
	if err != nil {
		return nil, "", err
	}
	defer closeAll()
	last := names[len(names)-1]
	path := filepath.Join(dir, last)
	g, d := recordChecker{first: SegmentIndex(names[0])}, wal.NewDecoder(files...)
	err = g.read(d)
	torn, end := errors.Is(err, io.ErrUnexpectedEOF), d.LastOffset()
	if err != nil && (!torn || g.segments < len(names)) { // earlier segments were synced before the last one began
		return nil, "", Damaged(dir, err)
	}
	rest, err := readTail(path, end)
	switch {
	case err != nil:
		return nil, "", err
	case end == 0: // a segment's first records are synced before it is renamed
		return nil, "", Damaged(dir, fmt.Errorf("%s has lost its beginning", last))
	case rest != nil && !tornAt(rest, end):
		return nil, "", Damaged(dir, fmt.Errorf("%s is unreadable at byte %d, but not as an unfinished write would leave it", last, end))
	case torn || rest != nil || end != g.end:
		cut = fmt.Sprintf("%s: truncated an unfinished, unacknowledged write at byte %d", path, g.end)
		if err := errors.Join(os.Truncate(path, g.end), os.Truncate(path, max(g.end, SegmentBytes))); err != nil { // restore the allocated size
			return nil, "", err
		}
	}
	if err := rewriteRange(path, g.begin, g.end); err != nil {
		return nil, "", fmt.Errorf("write the end of the log again: %w", err)
	}
	return g.valid(), cut, nil
}

// openSegments opens the files of a log for reading, oldest first.
func openSegments(dir string) (names []string, files []fileutil.FileReader, closeAll func(), err error) {
	if names, err = Segments(dir); err != nil {
		return nil, nil, nil, err
	}
	if len(names) == 0 {
		return nil, nil, nil, Damaged(dir, errors.New("no segment files"))
	}
	var opened []*os.File
	closeAll = func() {
		for _, f := range opened {
			_ = f.Close() // only read
		}
	}
	for _, name := range names {
		f, err := os.Open(filepath.Join(dir, name))
		if err != nil {
			closeAll()
			return nil, nil, nil, err
		}
		opened, files = append(opened, f), append(files, fileutil.NewFileReader(f))
	}
	return names, files, closeAll, nil
}

// Read visits the entries of a log that is being written, in the order of the files. It returns
// an error unless the log is intact up to the durable index. Beyond that a write may be in progress.
func Read(dir string, durable uint64, visit func(*raftpb.Entry)) error {
	names, files, closeAll, err := openSegments(dir)
	if err != nil {
		return err
	}
	defer closeAll()
	g := recordChecker{first: SegmentIndex(names[0]), visit: visit}
	err = disk.CatchFaults(func() error { return g.read(wal.NewDecoder(files...)) })
	switch {
	case g.whole >= durable && len(g.valid()) > 0:
		return nil
	case err == nil:
		err = io.ErrUnexpectedEOF
	}
	return fmt.Errorf("log segment %s is unreadable after entry %d: %w", names[min(max(g.segments, 1), len(names))-1], g.whole, err)
}

// rewriteRange writes a range of a file again, and syncs the file and its directory. After a failed
// sync the kernel still shows the data but never writes it, and a process can be killed before its
// sync. Only the last write needs this, because the log stops at its first error.
func rewriteRange(path string, from, to int64) error {
	f, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	b := make([]byte, to-from)
	_, err = f.ReadAt(b, from)
	if err == nil {
		_, err = f.WriteAt(b, from)
	}
	if err == nil {
		err = f.Sync()
	}
	return errors.Join(err, f.Close(), atomicfile.SyncDir(filepath.Dir(path)))
}

// readTail returns the content of a file from off on, or nil if it is all zeros, as it usually is.
func readTail(path string, off int64) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close() //nolint:errcheck // only read
	const chunk = 64 << 10
	b, zeros := make([]byte, chunk), make([]byte, chunk)
	for at := off; ; {
		n, err := f.ReadAt(b, at)
		if !bytes.Equal(b[:n], zeros[:n]) {
			return io.ReadAll(io.NewSectionReader(f, off, 1<<40))
		}
		if err == io.EOF {
			return nil, nil
		}
		if err != nil {
			return nil, err
		}
		at += int64(n)
	}
}

// recordChecker checks the order of the records.
type recordChecker struct {
	terms []uint64 // of the entries from first on
	first uint64   // first index in the oldest segment; 0 before a new log's first snapshot record
	state *raftpb.HardState
	marks []*walpb.Snapshot
	open  bool  // the HardState that ends the write is still to come
	begin int64 // offset of the last complete write in its segment
	end   int64

	segments int                 // number of segments begun
	whole    uint64              // last index after the last complete write
	visit    func(*raftpb.Entry) // may be nil
}

// valid returns the snapshot records that the commit index covers.
func (g *recordChecker) valid() []*walpb.Snapshot {
	return slices.DeleteFunc(g.marks, func(m *walpb.Snapshot) bool {
		return m.GetIndex() == 0 || m.GetIndex() > g.state.GetCommit()
	})
}

// read checks the records up to the end of the log or the first bad one.
func (g *recordChecker) read(d wal.Decoder) error {
	rec := &walpb.Record{}
	for {
		err := d.Decode(rec)
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		if rec.GetType() == wal.CrcType {
			if crc := d.LastCRC(); crc != 0 && rec.Validate(crc) != nil {
				return wal.ErrCRCMismatch
			}
			d.UpdateCRC(rec.GetCrc())
			g.segments++ // such a record begins each segment and appears nowhere else
			g.end = 0
		} else if err := g.record(rec); err != nil {
			return err
		}
		if !g.open {
			g.begin, g.end = g.end, d.LastOffset()
			if g.first > 0 {
				g.whole = g.last()
			}
		}
	}
}

func (g *recordChecker) record(rec *walpb.Record) error {
	switch rec.GetType() {
	case wal.MetadataType:
		if g.open {
			return errors.New("metadata record inside a write") // a HardState with a flipped bit
		}
		return nil // ReadAll checks that all are equal
	case wal.EntryType:
		e := &raftpb.Entry{}
		if err := unmarshalStrict(rec.Data, e); err != nil {
			return err
		}
		g.open = true
		return g.entry(e)
	case wal.StateType:
		s := &raftpb.HardState{}
		if err := unmarshalStrict(rec.Data, s); err != nil {
			return err
		}
		if s.GetTerm() == 0 || s.GetTerm() < g.state.GetTerm() || s.GetCommit() < g.state.GetCommit() {
			return fmt.Errorf("state %v follows %v", s, g.state)
		}
		g.state, g.open = s, false
		return nil
	case wal.SnapshotType:
		m := &walpb.Snapshot{}
		if err := unmarshalStrict(rec.Data, m); err != nil {
			return err
		}
		g.marks, g.open = append(g.marks, m), m.GetIndex() > g.state.GetCommit()
		if g.first == 0 && m.GetIndex() > 0 || g.first > 0 && m.GetIndex() > g.last() { // a new log, or a received snapshot
			g.first, g.terms = m.GetIndex()+1, nil
		}
		return nil
	}
	return fmt.Errorf("record of type %d", rec.GetType())
}

func (g *recordChecker) last() uint64 { return g.first + uint64(len(g.terms)) - 1 }

func (g *recordChecker) entry(e *raftpb.Entry) error {
	index, term := e.GetIndex(), e.GetTerm()
	switch {
	case e.GetType() != raftpb.EntryType_EntryNormal && len(e.Data) == 0:
		return fmt.Errorf("entry %d of term %d is a state", index, term) // a HardState with a flipped bit
	case g.first == 0 || term == 0 || index > g.last()+1 || index <= min(g.last(), g.state.GetCommit()):
		return fmt.Errorf("entry %d of term %d follows entry %d, and entry %d is committed", index, term, g.last(), g.state.GetCommit())
	// A new leader's entries replace uncommitted ones, and may be of an earlier term than those.
	case index < g.first: // the replaced entries were in a removed segment
		g.first, g.terms = index, nil
	case index <= g.last() && term == g.terms[index-g.first]:
		return fmt.Errorf("entry %d of term %d comes twice", index, term)
	}
	g.terms = append(g.terms[:index-g.first], term)
	if g.visit != nil {
		g.visit(e)
	}
	return nil
}

// unmarshalStrict decodes a record and rejects unknown fields, which indicate another record type.
func unmarshalStrict(b []byte, m proto.Message) error {
	if err := proto.Unmarshal(b, m); err != nil {
		return err
	}
	if pb.HasUnknown(m) {
		return fmt.Errorf("%T with unknown fields", m)
	}
	return nil
}

// Sector is the unit in which a disk loses an unfinished write.
const Sector = 512

const (
	typeTag = 0x08 // protobuf tags of a record's fields, in order
	crcTag  = 0x10
	dataTag = 0x1a
)

// tornAt reports whether b, the bytes from the first bad record on, can be the remains of one
// unsynced write. off is their offset in the file.
func tornAt(b []byte, off int64) bool {
	// The last write of a segment exceeds the allocated size. If it was interrupted, the file ends
	// there.
	beyond := off+int64(len(b)) >= SegmentBytes
	if len(b) < 8 { // shorter than a length field
		return beyond
	}
	n := min(int(Sector-off%Sector), len(b)) // the lost sector, if the length field is lost
	length := binary.LittleEndian.Uint64(b)
	if length == 0 {
		return len(bytes.TrimLeft(b[:n], "\x00")) == 0 && oneSave(b[n:], 0)
	}
	size, ok := frameSize(b)
	if !ok {
		return false // the length field is in one sector that was written, so this is damage
	}
	if size > len(b) {
		if !beyond {
			return false
		}
		n = len(b)
	}
	typ, known, ok := header(b[8:min(8+maxHeader, n)], length&(1<<56-1))
	if !ok {
		return false
	}
	if known {
		n = min(size, len(b))
	}
	return oneSave(b[n:], typ)
}

const maxHeader = 24 // largest size of a record before its data

// header parses the part of a record's header that shares a sector with its length field. ok is
// false if it contradicts that length. known is false if the header does not end within b.
func header(b []byte, size uint64) (typ int64, known, ok bool) {
	begin := uint64(len(b))
	for _, tag := range []byte{typeTag, crcTag, dataTag} {
		if len(b) == 0 {
			return typ, false, true
		}
		if b[0] != tag {
			return typ, false, false
		}
		v, n := binary.Uvarint(b[1:])
		if n <= 0 {
			return typ, false, n == 0
		}
		b = b[1+n:]
		switch tag {
		case typeTag:
			typ = int64(v)
		case dataTag:
			return typ, true, begin-uint64(len(b))+v == size
		}
	}
	return typ, false, false
}

// oneSave reports whether the bytes after a record of type typ belong to the same write.
func oneSave(b []byte, typ int64) bool {
	state := typ == wal.StateType
	for len(b) >= 8 {
		typ, n := frame(b)
		if n == 0 {
			b = b[8:] // lost sectors
			continue
		}
		if state || typ != wal.EntryType && typ != wal.StateType {
			return false
		}
		state = typ == wal.StateType
		b = b[n:]
	}
	return true
}

// frameSize returns the size of a record with its length field and padding. It may exceed len(b).
func frameSize(b []byte) (int, bool) {
	length := binary.LittleEndian.Uint64(b)
	n := length & (1<<56 - 1)
	if length>>63 != 0 {
		n += length >> 56 & 7
	}
	return int(8 + n), n != 0 && n%8 == 0
}

// frame returns the type and size of a record without checking its checksum. The size is 0 if b
// holds no record.
func frame(b []byte) (typ int64, size int) {
	n, ok := frameSize(b)
	if !ok || n > len(b) || b[8] != typeTag || b[9] > byte(wal.SnapshotType) {
		return 0, 0
	}
	var rec walpb.Record
	body := int(binary.LittleEndian.Uint64(b) & (1<<56 - 1))
	if proto.Unmarshal(b[8:8+body], &rec) != nil {
		return 0, 0
	}
	if t := rec.GetType(); t >= wal.MetadataType && t <= wal.SnapshotType {
		return t, n
	}
	return 0, 0
}
