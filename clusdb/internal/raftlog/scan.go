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
)

// Scan reads the whole log and checks it, and cuts off what a crash or power
// cut left unfinished. It gives the snapshot marks; cut says what was done.
//
// The wal package checks the content of each record, but not the type of it,
// nor that the records follow each other as they were written: so a flipped bit
// could make a state of an entry. One save is entries and then a state.
//
// A record that was torn while it was written is cut off, with all that
// follows, but only when that provably was never acknowledged:
//   - a write is torn when whole sectors of it never came to the disk; they read as zeros, as new segments do. One that goes beyond the end of
//     a segment may have made the file only a part as long;
//   - a save is synced before the next begins. So a readable record behind a
//     state, or a mark, that comes after the bad place shows that the bad place had been synced.
//
// The whole save goes, also when it ends between two records: entries without the state behind them lack the commit index that came with them.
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
	if err != nil && (!torn || g.segments < len(names)) { // what is not in the last segment was synced before that began
		return nil, "", Damaged(dir, err)
	}
	rest, err := readTail(path, end)
	switch {
	case err != nil:
		return nil, "", err
	case end == 0: // it was synced with its first records before it got its name
		return nil, "", Damaged(dir, fmt.Errorf("%s has lost its beginning", last))
	case rest != nil && !tornAt(rest, end):
		return nil, "", Damaged(dir, fmt.Errorf("%s is unreadable at octet %d, but not as an unfinished write would leave it", last, end))
	case torn || rest != nil || end != g.end:
		cut = fmt.Sprintf("%s: cut off an unfinished write at octet %d that nobody was told of", path, g.end)
		if err := errors.Join(os.Truncate(path, g.end), os.Truncate(path, max(g.end, SegmentBytes))); err != nil { // allocated again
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
// an error unless the log is intact up to the durable index. Beyond that a write may be under way.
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

// rewriteRange writes what a file has from one place to another once more, and syncs it and its name. After a sync that failed the kernel shows what was written as
// if it were on the disk, and never writes it again; and a process may have been killed before its sync. Saves before the last one were synced, for
// the log goes no further after an error.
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
	return errors.Join(err, f.Close(), disk.SyncDir(filepath.Dir(path)))
}

// readTail gives what a file has from off on, nil if that is nothing but zeros: the usual case, of many of them.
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
	first uint64   // in the oldest segment; 0: a new log before its first mark
	state *raftpb.HardState
	marks []*walpb.Snapshot
	open  bool  // the state that ends a save is still to come
	begin int64 // of the last whole save, in its segment
	end   int64

	segments int                 // that have begun
	whole    uint64              // last index after the last whole save
	visit    func(*raftpb.Entry) // may be nil
}

// valid gives the marks that a committed state covers.
func (g *recordChecker) valid() []*walpb.Snapshot {
	return slices.DeleteFunc(g.marks, func(m *walpb.Snapshot) bool {
		return m.GetIndex() == 0 || m.GetIndex() > g.state.GetCommit()
	})
}

// read takes all records up to the end of the log, or to the first bad one.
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
			g.segments++ // each begins with such a record, which is nowhere else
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
			return errors.New("identity within a save") // as a flipped bit makes of a state
		}
		return nil // all the same: ReadAll checks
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
		return fmt.Errorf("entry %d of term %d is a state", index, term) // as a flipped bit makes of one
	case g.first == 0 || term == 0 || index > g.last()+1 || index <= min(g.last(), g.state.GetCommit()):
		return fmt.Errorf("entry %d of term %d follows entry %d, and entry %d is committed", index, term, g.last(), g.state.GetCommit())
	// A new leader's entries replace those of an old one that were not committed. They may be of an earlier term than these.
	case index < g.first: // these were in a segment that is gone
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

// unmarshalStrict decodes a record of which every field must be known: one of another type has others.
func unmarshalStrict(b []byte, m proto.Message) error {
	if err := proto.Unmarshal(b, m); err != nil {
		return err
	}
	if pb.HasUnknown(m) {
		return fmt.Errorf("%T with unknown fields", m)
	}
	return nil
}

const (
	Sector  = 512
	typeTag = 0x08 // of the fields of a record, in this order
	crcTag  = 0x10
	dataTag = 0x1a
)

// tornAt says whether b, the octets from the first bad record on, can be the remains of one unsynced save. off is its place in the file.
func tornAt(b []byte, off int64) bool {
	// The last save of a segment goes beyond what is allocated for it: then the file ends where that was interrupted.
	beyond := off+int64(len(b)) >= SegmentBytes
	if len(b) < 8 { // of the length of a record
		return beyond
	}
	n := min(int(Sector-off%Sector), len(b)) // the lost sector, when the length is lost
	length := binary.LittleEndian.Uint64(b)
	if length == 0 {
		return len(bytes.TrimLeft(b[:n], "\x00")) == 0 && oneSave(b[n:], 0)
	}
	size, ok := frameSize(b)
	if !ok {
		return false // the length lies in one sector: it came to the disk, so it was damaged there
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

const maxHeader = 24 // octets of a record before its data, at most

// header reads the beginning of a record, as much of it as lies in one sector with the length of the record. Where it
// can be read it has to agree with that length; known is false when it cannot be read to its end.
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

// oneSave says whether what follows a record of type typ belongs to the same save.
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

// frameSize gives the octets that a record takes with its length field and padding, which may be more than there are.
func frameSize(b []byte) (int, bool) {
	length := binary.LittleEndian.Uint64(b)
	n := length & (1<<56 - 1)
	if length>>63 != 0 {
		n += length >> 56 & 7
	}
	return int(8 + n), n != 0 && n%8 == 0
}

// frame reads the type and the size of a record whose checksum need not be right; the size is 0 when this is none.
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
