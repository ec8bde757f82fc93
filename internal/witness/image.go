package witness

import (
	"bytes"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
)

// Errors for a store that was read and gives no answer.
var (
	ErrUnformatted = errors.New("the store has no witness header")
	ErrReplaced    = errors.New("the store belongs to another witness")
	ErrDamaged     = errors.New("the store is damaged")
	ErrWentBack    = errors.New("the store has been rolled back")
)

// Limits of a Header.
const (
	MinSectorSize = 128
	MaxSectorSize = 4096
	MaxSlots      = 256
)

const (
	magic       = "CLUSDWIT"
	imageFormat = 1
)

// Header identifies one witness. Each record is bound to it.
type Header struct {
	Cluster    [16]byte // the cluster's GUID
	Epoch      uint64
	ID         uint64 // the raft ID of the witness; a store is formatted with it only once
	Slots      uint32
	SectorSize uint32 // the unit that the medium writes atomically; a power of two
}

// Size returns the size of the store in bytes. The header takes as much room as a slot.
func (h Header) Size() int { return h.offset(int(h.Slots), 0) }

func (h Header) offset(slot, sector int) int {
	return ((slot+1)*sectorsPerSlot + sector) * int(h.SectorSize)
}

func (h Header) check() error {
	size := h.SectorSize
	if size < MinSectorSize || size > MaxSectorSize || size&(size-1) != 0 || h.Slots < 1 || h.Slots > MaxSlots {
		return fmt.Errorf("a witness cannot have %d slots with sectors of %d bytes", h.Slots, size)
	}
	return nil
}

// encode returns the header without its HMAC. All numbers in a store are big-endian.
func (h Header) encode() []byte {
	b := append(binary.BigEndian.AppendUint32([]byte(magic), imageFormat), h.Cluster[:]...)
	b = binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(b, h.Epoch), h.ID)
	return binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint32(b, h.Slots), h.SectorSize)
}

// ParseHeader returns the header at the start of a store. It does not authenticate the header, so
// it also reads that of another cluster.
func ParseHeader(image []byte) (Header, error) {
	var h Header
	rest, ok := bytes.CutPrefix(image, []byte(magic))
	if !ok || len(image) < MinSectorSize {
		return h, ErrUnformatted
	}
	if format := binary.BigEndian.Uint32(rest); format != imageFormat {
		return h, fmt.Errorf("%w: it has format %d, and this program knows %d", ErrReplaced, format, imageFormat)
	}
	_, err := binary.Decode(rest[4:], binary.BigEndian, &h)
	if err = errors.Join(err, h.check()); err != nil {
		return Header{}, fmt.Errorf("%w: %w", ErrDamaged, err)
	}
	return h, nil
}

// codec encodes and verifies the sectors of one witness. It is not safe for concurrent use.
type codec struct {
	Header
	key []byte

	// The last image that verified, and its records by sector. Most reads find no change, and then
	// need no HMAC.
	verified []byte
	records  []Record
}

// seal returns the sector at an offset: the content, its HMAC and zeros.
func (c *codec) seal(offset int, content []byte) []byte {
	mac := hmac.New(sha256.New, c.key)
	mac.Write(binary.BigEndian.AppendUint64(c.encode(), uint64(offset)))
	mac.Write(content)
	sector := make([]byte, c.SectorSize)
	copy(sector, mac.Sum(content))
	return sector
}

func (c *codec) sealRecord(offset int, r Record) []byte {
	var content []byte
	for _, n := range []uint64{r.Session, r.Term, r.Tag.Term, r.Tag.Index} {
		content = binary.BigEndian.AppendUint64(content, n)
	}
	return c.seal(offset, content)
}

// empty returns the image of a new store. Every sector has a valid record, so that zeros are damage.
func (c *codec) empty() []byte {
	image := make([]byte, c.Size())
	copy(image, c.seal(0, c.encode()))
	for at := c.offset(0, 0); at < len(image); at += int(c.SectorSize) {
		copy(image[at:], c.sealRecord(at, Record{}))
	}
	return image
}

// decode returns the highest values in each slot. It fails unless every sector verifies.
func (c *codec) decode(image []byte) ([]Record, error) {
	h, err := ParseHeader(image)
	switch {
	case err != nil:
		return nil, err
	case h != c.Header:
		return nil, fmt.Errorf("%w: it has ID %x in epoch %x", ErrReplaced, h.ID, h.Epoch)
	case len(image) < c.Size():
		return nil, fmt.Errorf("%w: it has %d of %d bytes", ErrDamaged, len(image), c.Size())
	case !hmac.Equal(image[:c.SectorSize], c.seal(0, c.encode())):
		return nil, fmt.Errorf("%w: the header does not verify", ErrDamaged)
	}
	slots, records := make([]Record, c.Slots), make([]Record, c.Slots*sectorsPerSlot)
	for i := range records {
		slot := i / sectorsPerSlot
		at := c.offset(slot, i%sectorsPerSlot)
		sector := image[at : at+int(c.SectorSize)]
		if c.verified != nil && bytes.Equal(sector, c.verified[at:at+len(sector)]) {
			records[i] = c.records[i]
		} else if _, err := binary.Decode(sector, binary.BigEndian, &records[i]); err != nil || !hmac.Equal(sector, c.sealRecord(at, records[i])) {
			return nil, fmt.Errorf("%w: a record of slot %d does not verify", ErrDamaged, slot)
		}
		slots[slot] = slots[slot].merge(records[i])
	}
	c.verified, c.records = append(c.verified[:0], image[:c.Size()]...), records
	return slots, nil
}
