package mirror

import (
	"bufio"
	"context"
	"crypto/aes"
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"io"

	"clusd/internal/witness"
)

// After the witness, a disk has one block for the sign of life, and then two areas for each slot.
// An area holds one stream of records: a head, a snapshot, and batches of entries. A record is its
// length in 4 bytes and its encrypted content, padded to whole blocks.

const (
	block        = witness.MaxSectorSize
	chunk        = 256 << 10 // bytes of one operation, which delays the witness's requests
	alignment    = 1 << 20
	minAreaBytes = 1 << 20
	maxAreaBytes = 256 << 20
	lengthBytes  = 4
)

// Device reads and writes the disk. Its methods are safe for concurrent use.
type Device interface {
	ReadArea(ctx context.Context, offset int64, size int) ([]byte, error)
	WriteArea(ctx context.Context, offset int64, data []byte) error
}

func roundUp(n, unit int64) int64 { return (n + unit - 1) / unit * unit }

func signOffset(h witness.Header) int64 { return roundUp(int64(h.Size()), alignment) }

// AreaBytes returns the size of each area on a disk of this capacity, or 0 if it is too small.
func AreaBytes(h witness.Header, capacity int64) int64 {
	size := (capacity - signOffset(h) - block) / (2 * int64(h.Slots)) / block * block
	if size < minAreaBytes {
		return 0
	}
	return min(size, maxAreaBytes)
}

// disk is the part of a device that follows one witness.
type disk struct {
	Device
	header    witness.Header
	areaBytes int64
	cipher    cipher.AEAD
}

func newCipher(key []byte) (cipher.AEAD, error) {
	key, err := hkdf.Key(sha256.New, key, nil, "clusd witness mirror", sha256.Size)
	if err != nil {
		return nil, err
	}
	c, err := aes.NewCipher(key)
	if err != nil {
		return nil, err
	}
	return cipher.NewGCMWithRandomNonce(c)
}

// head is the first record of an area. It is written after the snapshot.
type head struct {
	Generation uint64   // the area with the higher one is newer; 0: no valid head
	Stream     [16]byte // random; binds the other records to this head
}

// area is a position in one area.
type area struct {
	*disk
	head
	start, next int64 // offsets of the head and of the next record
}

var (
	errFull     = errors.New("the area is full")
	errNoRecord = errors.New("no valid record")
)

// areas returns the two areas of a slot, the newer one first.
func (d *disk) areas(ctx context.Context, slot int) (both [2]area, err error) {
	for i := range both {
		start := signOffset(d.header) + block + int64(2*slot+i)*d.areaBytes
		a := area{disk: d, start: start, next: start}
		content, readErr := a.read(&sequence{ctx, d, start, start + block})
		if readErr != nil && !errors.Is(readErr, errNoRecord) {
			return both, readErr
		}
		_, _ = binary.Decode(content, binary.BigEndian, &a.head) // it stays zero without a record
		both[i] = a
		both[i].next = start + block
	}
	if both[1].Generation > both[0].Generation {
		both[0], both[1] = both[1], both[0]
	}
	return both, nil
}

// binding returns the associated data of the next record, which ties it to its witness, its stream
// and its place.
func (a *area) binding() []byte {
	b := binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(nil, a.header.Epoch), a.header.ID)
	return append(binary.BigEndian.AppendUint64(b, uint64(a.next)), a.Stream[:]...)
}

// write appends a record. Error: errFull.
func (a *area) write(ctx context.Context, content []byte) error {
	sealed := len(content) + a.cipher.Overhead()
	size := roundUp(int64(lengthBytes+sealed), block)
	if a.next+size > a.start+a.areaBytes {
		return errFull
	}
	record := binary.BigEndian.AppendUint32(make([]byte, 0, size), uint32(sealed))
	record = a.cipher.Seal(record, nil, content, a.binding())[:size]
	for at := int64(0); at < size; at += chunk {
		if err := a.WriteArea(ctx, a.next+at, record[at:min(at+chunk, size)]); err != nil {
			return err
		}
	}
	a.next += size
	return nil
}

// writeHead makes the area's stream visible.
func (a *area) writeHead(ctx context.Context) error {
	content, err := binary.Append(nil, binary.BigEndian, a.head)
	if err != nil {
		return err
	}
	first := area{disk: a.disk, start: a.start, next: a.start}
	return first.write(ctx, content)
}

// records returns a reader for the records after the head.
func (a *area) records(ctx context.Context) io.Reader {
	return bufio.NewReaderSize(&sequence{ctx, a.disk, a.next, a.start + a.areaBytes}, chunk)
}

// read returns the next record. r must stand at a.next. Error: errNoRecord.
func (a *area) read(r io.Reader) ([]byte, error) {
	record := make([]byte, block)
	_, err := io.ReadFull(r, record)
	sealed := int64(binary.BigEndian.Uint32(record))
	size := roundUp(lengthBytes+sealed, block)
	if err == nil && a.next+size > a.start+a.areaBytes {
		return nil, errNoRecord
	}
	if err == nil {
		record = append(record, make([]byte, size-block)...)
		_, err = io.ReadFull(r, record[block:])
	}
	if err == io.EOF || err == io.ErrUnexpectedEOF { //nolint:errorlint // only those of ReadFull itself
		return nil, errNoRecord
	} else if err != nil {
		return nil, err
	}
	content, err := a.cipher.Open(nil, nil, record[lengthBytes:lengthBytes+sealed], a.binding())
	if err != nil {
		return nil, errNoRecord
	}
	a.next += size
	return content, nil
}

// sequence reads a range of a device. Its buffers must hold whole blocks.
type sequence struct {
	ctx      context.Context
	device   Device
	at, till int64
}

func (s *sequence) Read(p []byte) (int, error) {
	size := min(int64(len(p)), chunk, s.till-s.at)
	if size == 0 {
		return 0, io.EOF
	}
	b, err := s.device.ReadArea(s.ctx, s.at, int(size))
	if err == nil && int64(len(b)) != size {
		err = errors.New("the disk is shorter than when it was formatted")
	}
	if err != nil {
		return 0, err
	}
	s.at += size
	return copy(p, b), nil
}
