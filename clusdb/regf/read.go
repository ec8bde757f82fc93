package regf

import (
	"errors"
	"fmt"
	"slices"
)

var (
	// ErrNotHive means that the data is not a hive at all.
	ErrNotHive = errors.New("not a registry hive")
	// ErrDirty means that the hive was copied while Windows was changing it.
	ErrDirty = errors.New(`the hive was copied while it was in use, and its last changes are in its log files; make a clean copy with "reg save"`)

	errTruncated = errors.New("the hive is truncated")
	errTooDeep   = fmt.Errorf("keys are nested more than %d levels deep", MaxDepth)
)

// Read parses a hive of version 1.3 to 1.6. It fails on any inconsistency, so that damage never
// looks like a smaller tree. The format has no checksum over names and data. The result shares
// memory with data.
//
// The input may be hostile. Read follows each reference only to the start of an allocated cell, and
// uses each cell once. That rules out cycles and bounds time and memory by the size of the input.
func Read(data []byte) (*Key, error) {
	if err := checkBaseBlock(data); err != nil {
		return nil, err
	}
	r := reader{
		bins:        data[blockSize:][:le.Uint32(data[baseBinsSize:])],
		segmented:   le.Uint32(data[baseMinor:]) >= 4,
		descriptors: map[uint32][]byte{},
	}
	if err := r.findCells(); err != nil {
		return nil, fmt.Errorf("the hive is damaged: %w", err)
	}
	root, _, err := r.key(le.Uint32(data[baseRoot:]), noCell, 0)
	if err != nil {
		return nil, fmt.Errorf("the hive is damaged: %w", err)
	}
	return root, nil
}

func checkBaseBlock(data []byte) error {
	switch {
	case !IsHive(data):
		return ErrNotHive
	case len(data) < blockSize:
		return fmt.Errorf("%w: it has only %d bytes", errTruncated, len(data))
	}
	field := func(at int) uint32 { return le.Uint32(data[at:]) }
	size := blockSize + int64(field(baseBinsSize))
	switch {
	case field(baseChecksum) != checksum(data):
		return errors.New("the hive is damaged: the checksum of its header is wrong")
	case field(baseFileType) != 0:
		return fmt.Errorf("%w: it is the transaction log of one", ErrNotHive)
	case field(baseMajor) != 1 || field(baseMinor) < 3 || field(baseMinor) > 6 || field(baseFormat) != 1:
		return fmt.Errorf("the hive has the unsupported version %d.%d", field(baseMajor), field(baseMinor))
	case field(baseSequence1) != field(baseSequence2):
		return ErrDirty
	case size > MaxSize:
		return errTooLarge
	case size > int64(len(data)):
		return fmt.Errorf("%w: it has %d of %d bytes", errTruncated, len(data), size)
	case size%blockSize != 0:
		return fmt.Errorf("the hive is damaged: its header has the invalid size %d", size)
	}
	return nil
}

type reader struct {
	bins        []byte
	segmented   bool              // large data is split into segments
	unread      []bool            // by offset/cellAlignment: an allocated cell that is not read yet
	descriptors map[uint32][]byte // by offset; only these cells are shared
}

// findCells checks that bins and cells fill the hive without gaps, and fills r.unread.
func (r *reader) findCells() error {
	r.unread = make([]bool, len(r.bins)/cellAlignment)
	for start := 0; start < len(r.bins); {
		bin := r.bins[start:]
		binSize := int64(le.Uint32(bin[8:]))
		if !hasSignature(bin, "hbin") || le.Uint32(bin[4:]) != uint32(start) || binSize == 0 || binSize%blockSize != 0 || binSize > int64(len(bin)) {
			return fmt.Errorf("the bin at %#x has an invalid header", start)
		}
		end := start + int(binSize)
		for at := start + binHeaderSize; at < end; {
			signed := int64(int32(le.Uint32(r.bins[at:])))
			size := max(signed, -signed)
			if size == 0 || size%cellAlignment != 0 || size > int64(end-at) {
				return fmt.Errorf("the cell at %#x has the invalid size %d", at, size)
			}
			r.unread[at/cellAlignment] = signed < 0
			at += int(size)
		}
		start = end
	}
	return nil
}

// take returns the content of the cell at offset, and marks the cell as read. The content starts
// with signature, and has at least minSize and at least 4 bytes.
func (r *reader) take(offset uint32, signature string, minSize int64) ([]byte, error) {
	i := offset / cellAlignment
	if offset%cellAlignment != 0 || i >= uint32(len(r.unread)) || !r.unread[i] {
		return nil, fmt.Errorf("the cell at %#x does not exist or is used twice", offset)
	}
	r.unread[i] = false
	cell := slices.Clip(r.bins[offset+4 : offset-le.Uint32(r.bins[offset:])]) // the size is negative
	switch {
	case !hasSignature(cell, signature):
		return nil, fmt.Errorf("the cell at %#x is not of type %q", offset, signature)
	case int64(len(cell)) < minSize:
		return nil, fmt.Errorf("the cell at %#x has %d bytes, but needs %d", offset, len(cell), minSize)
	}
	return cell, nil
}

// key reads a key with its subtree. It also returns the folded name.
func (r *reader) key(offset, parent uint32, depth int) (*Key, string, error) {
	if depth > MaxDepth {
		return nil, "", errTooDeep
	}
	cell, err := r.take(offset, "nk", keyName)
	if err != nil {
		return nil, "", err
	}
	n, err := decodeName(cell[keyName:], int(le.Uint16(cell[keyNameSize:])), le.Uint16(cell[keyFlags:])&keyLatin1 != 0)
	if err == nil {
		err = n.checkKey()
	}
	if err != nil {
		return nil, "", err
	}
	k := &Key{Name: n.String(), Modified: fromFileTime(le.Uint64(cell[keyModified:]))}
	if depth > 0 && le.Uint32(cell[keyParent:]) != parent {
		return nil, "", inKey(k.Name, errors.New("it belongs to another key"))
	}
	if k.Security, err = r.security(le.Uint32(cell[keySecurity:])); err != nil {
		return nil, "", inKey(k.Name, err)
	}
	if k.Values, err = r.values(le.Uint32(cell[keyValueList:]), le.Uint32(cell[keyValueCount:])); err != nil {
		return nil, "", inKey(k.Name, err)
	}
	if k.SubKeys, err = r.subKeys(offset, cell, depth); err != nil {
		return nil, "", inKey(k.Name, err)
	}
	return k, n.folded(), nil
}

func (r *reader) security(offset uint32) ([]byte, error) {
	if descriptor, ok := r.descriptors[offset]; ok {
		return descriptor, nil
	}
	cell, err := r.take(offset, "sk", securityData)
	if err != nil {
		return nil, err
	}
	size := le.Uint32(cell[securitySize:])
	if size == 0 || size > uint32(len(cell)-securityData) {
		return nil, fmt.Errorf("its security descriptor has the invalid size %d", size)
	}
	r.descriptors[offset] = slices.Clip(cell[securityData:][:size])
	return r.descriptors[offset], nil
}

func (r *reader) values(offset, count uint32) ([]Value, error) {
	if count == 0 {
		return nil, nil
	}
	list, err := r.take(offset, "", 4*int64(count))
	if err != nil {
		return nil, err
	}
	var values []Value
	seen := map[string]bool{}
	for item := range slices.Chunk(list[:4*count], 4) {
		v, folded, failed := r.value(le.Uint32(item))
		switch {
		case failed != nil:
			return nil, failed
		case seen[folded]:
			return nil, fmt.Errorf("two values have the name %q", v.Name)
		}
		seen[folded] = true
		values = append(values, v)
	}
	return values, nil
}

// value reads a value. It also returns the folded name.
func (r *reader) value(offset uint32) (Value, string, error) {
	cell, err := r.take(offset, "vk", valueName)
	if err != nil {
		return Value{}, "", err
	}
	n, err := decodeName(cell[valueName:], int(le.Uint16(cell[valueNameSize:])), le.Uint16(cell[valueFlags:])&valueLatin1 != 0)
	if err == nil {
		err = n.checkValue()
	}
	if err != nil {
		return Value{}, "", err
	}
	v := Value{Name: n.String(), Type: le.Uint32(cell[valueType:])}
	if v.Data, err = r.data(cell); err != nil {
		return Value{}, "", fmt.Errorf("value %q: %w", v.Name, err)
	}
	return v, n.folded(), nil
}

// data returns the data of a value cell.
func (r *reader) data(value []byte) ([]byte, error) {
	field, offset := le.Uint32(value[valueDataSize:]), le.Uint32(value[valueData:])
	size, inline := field&^dataInline, field&dataInline != 0
	switch {
	case size == 0:
		return nil, nil
	case inline && size > 4:
		return nil, fmt.Errorf("its data has the invalid size %d", size)
	case inline:
		return slices.Clip(value[valueData:][:size]), nil
	case r.segmented && size > segmentSize:
		return r.segments(offset, int(size))
	}
	cell, err := r.take(offset, "", int64(size))
	if err != nil {
		return nil, err
	}
	return slices.Clip(cell[:size]), nil
}

func (r *reader) segments(offset uint32, size int) ([]byte, error) {
	cell, err := r.take(offset, "db", 8)
	if err != nil {
		return nil, err
	}
	count := int(le.Uint16(cell[2:]))
	if count != (size-1)/segmentSize+1 {
		return nil, fmt.Errorf("%d bytes of data cannot have %d segments", size, count)
	}
	list, err := r.take(le.Uint32(cell[4:]), "", 4*int64(count))
	if err != nil {
		return nil, err
	}
	var parts [][]byte
	for i := range count {
		want := min(segmentSize, size-i*segmentSize)
		if cell, err = r.take(le.Uint32(list[4*i:]), "", int64(want)); err != nil {
			return nil, err
		}
		parts = append(parts, cell[:want])
	}
	return slices.Concat(parts...), nil
}

// subKeys reads the subtrees of the key whose cell is at offset.
func (r *reader) subKeys(offset uint32, cell []byte, depth int) ([]*Key, error) {
	count := le.Uint32(cell[keySubKeyCount:])
	if count == 0 {
		return nil, nil
	}
	offsets, err := r.index(nil, le.Uint32(cell[keySubKeyList:]), true)
	if err != nil {
		return nil, err
	}
	if uint32(len(offsets)) != count {
		return nil, fmt.Errorf("it lists %d of its %d sub-keys", len(offsets), count)
	}
	keys, seen := make([]*Key, 0, count), map[string]bool{}
	for _, at := range offsets {
		k, folded, failed := r.key(at, offset, depth+1)
		switch {
		case failed != nil:
			return nil, failed
		case seen[folded]:
			return nil, fmt.Errorf("two sub-keys have the name %q", k.Name)
		}
		seen[folded] = true
		keys = append(keys, k)
	}
	return keys, nil
}

// index appends the offsets of the keys in a list of sub-keys. Only the top list may consist of
// other lists.
func (r *reader) index(offsets []uint32, offset uint32, top bool) ([]uint32, error) {
	cell, err := r.take(offset, "", 4)
	if err != nil {
		return nil, err
	}
	kind, count, itemSize := string(cell[:2]), int(le.Uint16(cell[2:])), 4
	switch {
	case kind == "lf", kind == "lh":
		itemSize = 8
	case kind == "li", kind == "ri" && top:
	default:
		return nil, fmt.Errorf("the cell at %#x is not a list of sub-keys", offset)
	}
	if 4+count*itemSize > len(cell) {
		return nil, fmt.Errorf("the cell at %#x is too small for %d sub-keys", offset, count)
	}
	for item := range slices.Chunk(cell[4:][:count*itemSize], itemSize) {
		if kind != "ri" {
			offsets = append(offsets, le.Uint32(item))
		} else if offsets, err = r.index(offsets, le.Uint32(item), false); err != nil {
			return nil, err
		}
	}
	return offsets, nil
}
