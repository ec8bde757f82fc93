package store

import (
	"bufio"
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"hash"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/dgraph-io/badger/v4"
	"github.com/rs/zerolog"
	"google.golang.org/protobuf/proto"

	"clusd/clusdb/internal/dberr"
	"clusd/clusdb/internal/disk"
	"clusd/clusdb/pb"
)

// A snapshot consists of the magic, a length-prefixed header, the records, and a SHA-256 of all
// that. A record is a key and a value, each prefixed by its length as a varint. A key of length 0
// ends the records. Keys are sorted and the mark is omitted, so equal databases have equal records.

// SnapshotMagic begins every snapshot.
const SnapshotMagic = "CLUSDSN1"

// ErrBadSnapshot means that a snapshot is damaged or missing.
var ErrBadSnapshot = fmt.Errorf("%w: snapshot", dberr.ErrDamaged)

// WriteSnapshot streams a revision, until ctx ends.
func WriteSnapshot(ctx context.Context, w io.Writer, rev *Revision) error {
	m := rev.Mark
	h, err := proto.Marshal(&pb.SnapshotHeader{Index: m.Index, Term: m.Term, ConfState: m.ConfState, Format: RecordFormat})
	if err != nil {
		return err
	}
	sum := sha256.New()
	out := bufio.NewWriterSize(io.MultiWriter(w, sum), 1<<18)
	buf := binary.AppendUvarint([]byte(SnapshotMagic), uint64(len(h)))
	if _, err = out.Write(append(buf, h...)); err != nil {
		return err
	}
	err = rev.Each(func(key, val []byte) error {
		buf = binary.AppendUvarint(buf[:0], uint64(len(key)))
		buf = append(buf, key...)
		buf = binary.AppendUvarint(buf, uint64(len(val)))
		_, kerr := out.Write(buf)
		_, verr := out.Write(val)
		return errors.Join(kerr, verr, ctx.Err())
	})
	if err != nil {
		return err
	}
	if err = out.WriteByte(0); err != nil {
		return err
	}
	if err = out.Flush(); err != nil {
		return err
	}
	_, err = w.Write(sum.Sum(nil))
	return err
}

// sumReader hashes what is read through it.
type sumReader struct {
	*bufio.Reader
	sum hash.Hash
}

func (r sumReader) Read(p []byte) (int, error) {
	n, err := r.Reader.Read(p)
	r.sum.Write(p[:n])
	return n, err
}

func (r sumReader) ReadByte() (byte, error) {
	b, err := r.Reader.ReadByte()
	if err == nil {
		r.sum.Write([]byte{b})
	}
	return b, err
}

// bytes reads a length and that many bytes, at most limit.
func (r sumReader) bytes(limit uint64) ([]byte, error) {
	n, err := binary.ReadUvarint(r)
	if err != nil {
		return nil, err
	}
	if n > limit {
		return nil, fmt.Errorf("%w: length %d", ErrBadSnapshot, n)
	}
	b := make([]byte, n)
	_, err = io.ReadFull(r, b)
	return b, err
}

// ReadSnapshot passes each record to put, and returns the header if the final checksum is right.
// The records must not be trusted until then.
func ReadSnapshot(in io.Reader, put func(h *pb.SnapshotHeader, key, val []byte) error) (*pb.SnapshotHeader, error) {
	r := sumReader{bufio.NewReaderSize(in, 1<<18), sha256.New()}
	magic := make([]byte, len(SnapshotMagic))
	if _, err := io.ReadFull(r, magic); err != nil || string(magic) != SnapshotMagic {
		return nil, fmt.Errorf("%w: no snapshot (%w)", ErrBadSnapshot, err)
	}
	b, err := r.bytes(1 << 20)
	if err != nil {
		return nil, fmt.Errorf("%w: header: %w", ErrBadSnapshot, err)
	}
	h := &pb.SnapshotHeader{}
	if err := proto.Unmarshal(b, h); err != nil {
		return nil, fmt.Errorf("%w: header: %w", ErrBadSnapshot, err)
	}
	if h.Format != RecordFormat {
		return nil, fmt.Errorf("%w: format %d is unknown to this version", ErrBadSnapshot, h.Format)
	}
	for {
		key, err := r.bytes(1 << 16)
		if err != nil {
			return nil, fmt.Errorf("%w: key: %w", ErrBadSnapshot, err)
		}
		if len(key) == 0 {
			break
		}
		val, err := r.bytes(2 * maxRecordSize)
		if err != nil {
			return nil, fmt.Errorf("%w: value: %w", ErrBadSnapshot, err)
		}
		if err := put(h, key, val); err != nil {
			return nil, err
		}
	}
	want := r.sum.Sum(nil)
	have := make([]byte, len(want))
	if _, err := io.ReadFull(r.Reader, have); err != nil || !bytes.Equal(want, have) {
		return nil, fmt.Errorf("%w: checksum is wrong", ErrBadSnapshot)
	}
	return h, nil
}

// SnapshotName returns the name of the snapshot file at index.
func SnapshotName(index uint64) string { return fmt.Sprintf("snap-%016x", index) }

// SaveSnapshot writes the durable snapshot file of a revision. It returns ErrDamaged, and leaves no
// file, if the store does not return the revision's records.
func SaveSnapshot(ctx context.Context, dir string, rev *Revision) error {
	return disk.WriteFile(dir, SnapshotName(rev.Mark.Index), func(w io.Writer) error { return WriteSnapshot(ctx, w, rev) })
}

// DropSnapshots removes the complete and partial snapshot files before index. A partial file may
// vanish meanwhile.
func DropSnapshots(dir string, index uint64) error {
	files, err := os.ReadDir(dir)
	if err != nil {
		return err
	}
	for _, f := range files {
		if strings.HasPrefix(f.Name(), "snap-") && f.Name() < SnapshotName(index) {
			if err := os.Remove(filepath.Join(dir, f.Name())); err != nil && !errors.Is(err, fs.ErrNotExist) {
				return err
			}
		}
	}
	return nil
}

// Load fills a new Badger directory from the snapshot file at index in home.
func Load(home string, index uint64, dir string, log zerolog.Logger) (*Store, error) {
	return load(home, index, BadgerOptions(dir, log))
}

// Build uses a small memtable for a small snapshot, because clearing a memtable takes milliseconds.
// A transaction takes 15% of the memtable, which must hold the largest record.
const (
	smallSnapshotBytes = 128 << 10
	smallMemTableSize  = 1 << 20
)

// Build is Load for a store that takes no further changes. It closes the store.
func Build(home string, index uint64, dir string, log zerolog.Logger) error {
	o := BadgerOptions(dir, log)
	file, err := os.Stat(filepath.Join(home, SnapshotName(index)))
	if err == nil && file.Size() <= smallSnapshotBytes {
		// No value reaches the threshold, so the value log stays empty.
		o = o.WithMemTableSize(smallMemTableSize).WithValueThreshold(smallSnapshotBytes).WithBaseTableSize(smallSnapshotBytes)
	}
	s, err := load(home, index, o)
	if err != nil {
		return err
	}
	return s.Shutdown()
}

func load(home string, index uint64, o badger.Options) (*Store, error) {
	in, err := os.Open(filepath.Join(home, SnapshotName(index)))
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrBadSnapshot, err)
	}
	defer in.Close() //nolint:errcheck // only read
	bdb, err := OpenBadger(o)
	if err != nil {
		return nil, err
	}
	mark, err := fillTree(in, bdb)
	if err == nil && mark.Index != index {
		err = fmt.Errorf("%w: %s has index %d", ErrBadSnapshot, in.Name(), mark.Index)
	}
	if err != nil {
		return nil, errors.Join(err, bdb.Close())
	}
	return NewStore(bdb, mark, index)
}

// fillTree writes the records of a snapshot and their mark, which it returns.
func fillTree(in io.Reader, bdb *badger.DB) (*pb.Mark, error) {
	var wb *badger.WriteBatch
	var digest uint64
	h, err := ReadSnapshot(in, func(h *pb.SnapshotHeader, key, val []byte) error {
		if wb == nil {
			wb = bdb.NewWriteBatchAt(h.Index)
		}
		digest += Checksum(key, val)
		return wb.Set(key, val)
	})
	if err != nil {
		if wb != nil {
			wb.Cancel()
		}
		return nil, err
	}
	mark := &pb.Mark{Index: h.Index, Term: h.Term, ConfState: h.ConfState, Digest: digest}
	encoded, err := proto.Marshal(mark)
	if err != nil {
		return nil, err
	}
	if wb == nil {
		wb = bdb.NewWriteBatchAt(h.Index)
	}
	if err := wb.Set([]byte{MarkKey}, encoded); err != nil {
		return nil, err
	}
	return mark, wb.Flush()
}

// DiscardRecord is a callback for ReadSnapshot that only verifies the snapshot.
func DiscardRecord(*pb.SnapshotHeader, []byte, []byte) error { return nil }
