package clusdb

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

	"clusd/clusdb/pb"
)

// A snapshot is the magic, a header with its length before it, the records, and
// a SHA-256 of all that. A record is a key and a value, each after its length
// (varint); a key of length 0 ends them. Keys come in order and the mark is not
// among them, so snapshots of equal databases have equal records.
const snapMagic = "CLUSDSN1"

// errBadSnapshot: a snapshot that is not what it should be.
var errBadSnapshot = fmt.Errorf("%w: snapshot", ErrDamaged)

// writeSnapshot streams a revision, until ctx ends.
func writeSnapshot(ctx context.Context, w io.Writer, rev *revision) error {
	m := rev.mark
	h, err := proto.Marshal(&pb.SnapshotHeader{Index: m.Index, Term: m.Term, ConfState: m.ConfState, Format: recordFormat})
	if err != nil {
		return err
	}
	sum := sha256.New()
	out := bufio.NewWriterSize(io.MultiWriter(w, sum), 1<<18)
	buf := binary.AppendUvarint([]byte(snapMagic), uint64(len(h)))
	if _, err = out.Write(append(buf, h...)); err != nil {
		return err
	}
	err = rev.each(func(key, val []byte) error {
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

// bytes reads a length and that many octets, at most limit.
func (r sumReader) bytes(limit uint64) ([]byte, error) {
	n, err := binary.ReadUvarint(r)
	if err != nil {
		return nil, err
	}
	if n > limit {
		return nil, fmt.Errorf("%w: length %d", errBadSnapshot, n)
	}
	b := make([]byte, n)
	_, err = io.ReadFull(r, b)
	return b, err
}

// readSnapshot hands each record to put, and gives the header when the checksum
// at the end is right. Until then nothing may be believed.
func readSnapshot(in io.Reader, put func(h *pb.SnapshotHeader, key, val []byte) error) (*pb.SnapshotHeader, error) {
	r := sumReader{bufio.NewReaderSize(in, 1<<18), sha256.New()}
	magic := make([]byte, len(snapMagic))
	if _, err := io.ReadFull(r, magic); err != nil || string(magic) != snapMagic {
		return nil, fmt.Errorf("%w: no snapshot (%w)", errBadSnapshot, err)
	}
	b, err := r.bytes(1 << 20)
	if err != nil {
		return nil, fmt.Errorf("%w: header: %w", errBadSnapshot, err)
	}
	h := &pb.SnapshotHeader{}
	if err := proto.Unmarshal(b, h); err != nil {
		return nil, fmt.Errorf("%w: header: %w", errBadSnapshot, err)
	}
	if h.Format != recordFormat {
		return nil, fmt.Errorf("%w: format %d is unknown to this version", errBadSnapshot, h.Format)
	}
	for {
		key, err := r.bytes(1 << 16)
		if err != nil {
			return nil, fmt.Errorf("%w: key: %w", errBadSnapshot, err)
		}
		if len(key) == 0 {
			break
		}
		val, err := r.bytes(2 * MaxValueSize)
		if err != nil {
			return nil, fmt.Errorf("%w: value: %w", errBadSnapshot, err)
		}
		if err := put(h, key, val); err != nil {
			return nil, err
		}
	}
	want := r.sum.Sum(nil)
	have := make([]byte, len(want))
	if _, err := io.ReadFull(r.Reader, have); err != nil || !bytes.Equal(want, have) {
		return nil, fmt.Errorf("%w: checksum is wrong", errBadSnapshot)
	}
	return h, nil
}

func snapName(index uint64) string { return fmt.Sprintf("snap-%016x", index) }

// saveSnapshot writes the durable snapshot file of a revision. It returns ErrDamaged, and leaves no
// file, if the store does not return the revision's records.
func saveSnapshot(ctx context.Context, dir string, rev *revision) error {
	return writeFile(dir, snapName(rev.mark.Index), func(w io.Writer) error { return writeSnapshot(ctx, w, rev) })
}

// writeFile makes a file that is either whole and durable or not there.
func writeFile(dir, name string, write func(io.Writer) error) error {
	tmp := filepath.Join(dir, name+".tmp")
	f, err := os.OpenFile(tmp, os.O_CREATE|os.O_TRUNC|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	err = write(&syncingWriter{f: f})
	if err == nil {
		err = f.Sync()
	}
	if err = errors.Join(err, f.Close()); err != nil {
		return errors.Join(err, os.Remove(tmp))
	}
	if err := os.Rename(tmp, filepath.Join(dir, name)); err != nil {
		return err
	}
	return syncDir(dir)
}

// syncingWriter syncs as it writes, so that one large sync at the end does not hold up the log's. It leaves openSpace on the disk, for Badger's memory maps.
type syncingWriter struct {
	f *os.File
	n int // octets since the last sync
}

func (p *syncingWriter) Write(b []byte) (int, error) {
	if p.n == 0 {
		free, err := freeSpace(p.f.Name())
		if err == nil && free < openSpace {
			err = fmt.Errorf("%w: %d octets are free", ErrNoSpace, free)
		}
		if err != nil {
			return 0, err
		}
	}
	n, err := p.f.Write(b)
	if p.n += n; p.n > 4<<20 && err == nil {
		p.n = 0
		err = p.f.Sync()
	}
	return n, err
}

func syncDir(dir string) error {
	d, err := os.Open(dir)
	if err != nil {
		return err
	}
	return errors.Join(d.Sync(), d.Close())
}

// dropSnapshots removes the snapshot files, whole or not, of earlier marks. One that is just being received may go by itself.
func dropSnapshots(dir string, index uint64) error {
	files, err := os.ReadDir(dir)
	if err != nil {
		return err
	}
	for _, f := range files {
		if strings.HasPrefix(f.Name(), "snap-") && f.Name() < snapName(index) {
			if err := os.Remove(filepath.Join(dir, f.Name())); err != nil && !errors.Is(err, fs.ErrNotExist) {
				return err
			}
		}
	}
	return nil
}

const (
	treeDir   = "tree"
	freshTree = treeDir + ".new" // while it is built
)

// buildStore replaces the Badger directory by one that it builds from the snapshot file at index,
// and opens it. replay, unless it is nil, brings the new store forward before it takes its place.
func (db *DB) buildStore(index uint64, replay func(*store) error) (*store, error) {
	dir, fresh := filepath.Join(db.o.Dir, treeDir), filepath.Join(db.o.Dir, freshTree)
	s, err := loadStore(db.o.Dir, index, fresh, db.log)
	if err == nil {
		if replay != nil {
			err = replay(s)
		}
		err = errors.Join(err, s.shutdown())
	}
	if err != nil {
		return nil, errors.Join(err, os.RemoveAll(fresh))
	}
	if err = os.RemoveAll(dir); err != nil {
		return nil, err
	}
	if err = os.Rename(fresh, dir); err != nil {
		return nil, err
	}
	if err = syncDir(db.o.Dir); err != nil {
		return nil, err
	}
	db.hook("after tree rebuilt")
	return openStore(dir, index, db.log)
}

// loadStore fills a new Badger directory from the snapshot file at index in home.
func loadStore(home string, index uint64, dir string, log zerolog.Logger) (*store, error) {
	in, err := os.Open(filepath.Join(home, snapName(index)))
	if err != nil {
		return nil, fmt.Errorf("%w: %w", errBadSnapshot, err)
	}
	defer in.Close() //nolint:errcheck // only read
	bdb, err := openBadger(badgerOptions(dir, log))
	if err != nil {
		return nil, err
	}
	mark, err := fillTree(in, bdb)
	if err == nil && mark.Index != index {
		err = fmt.Errorf("%w: %s is of index %d", errBadSnapshot, in.Name(), mark.Index)
	}
	if err != nil {
		return nil, errors.Join(err, bdb.Close())
	}
	return newStore(bdb, mark, index)
}

// fillTree writes the records of a snapshot and their mark, which it returns.
func fillTree(in io.Reader, bdb *badger.DB) (*pb.Mark, error) {
	var wb *badger.WriteBatch
	var digest uint64
	h, err := readSnapshot(in, func(h *pb.SnapshotHeader, key, val []byte) error {
		if wb == nil {
			wb = bdb.NewWriteBatchAt(h.Index)
		}
		digest += checksum(key, val)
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
	if err := wb.Set([]byte{spaceMark}, encoded); err != nil {
		return nil, err
	}
	return mark, wb.Flush()
}
