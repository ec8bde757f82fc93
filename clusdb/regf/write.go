package regf

import (
	"errors"
	"fmt"
	"io"
	"math"
	"slices"
	"strings"

	"clusd/clusdb/sd"
)

// maxLeafKeys is the number of keys in a list that fills the smallest bin.
const maxLeafKeys = (blockSize - binHeaderSize - 8) / 8

var errTooLarge = fmt.Errorf("the hive is larger than %d MiB", MaxSize>>20)

// Write writes the tree at root as a hive of version 1.5. The same tree always gives the same
// bytes. Nothing is written if the tree has an invalid or repeated name, or exceeds a limit.
func Write(w io.Writer, root *Key) error {
	fallback, err := sd.DefaultKey().Marshal()
	if err != nil {
		return err
	}
	b := builder{defaultSecurity: fallback, securityCells: map[string]uint32{}}
	n, err := keyNameOf(root)
	if err != nil {
		return fmt.Errorf("write hive: %w", err)
	}
	rootCell, err := b.key(root, n, noCell, 0)
	if err != nil {
		return fmt.Errorf("write hive: %w", inKey(root.Name, err))
	}
	b.closeBin()
	b.linkSecurity()
	le.PutUint64(b.bins[20:], b.modified) // the first bin repeats the time of the base block
	if _, err = w.Write(b.baseBlock(rootCell)); err != nil {
		return err
	}
	_, err = w.Write(b.bins)
	return err
}

// builder assembles the bins of a hive in memory.
type builder struct {
	bins     []byte
	free     int    // the offset of the unused end of the last bin
	modified uint64 // the latest time of any key

	defaultSecurity []byte
	securityCells   map[string]uint32 // by descriptor
	securityRing    []uint32
}

func (b *builder) baseBlock(root uint32) []byte {
	base := make([]byte, blockSize)
	copy(base, "regf")
	for field, v := range map[int]uint32{
		baseSequence1: 1, baseSequence2: 1, baseMajor: 1, baseMinor: 5, baseFormat: 1, baseCluster: 1,
		baseRoot: root, baseBinsSize: uint32(len(b.bins)),
	} {
		le.PutUint32(base[field:], v)
	}
	le.PutUint64(base[baseModified:], b.modified)
	le.PutUint32(base[baseChecksum:], checksum(base))
	return base
}

func roundUp(n, unit int) int { return (n + unit - 1) / unit * unit }

// allocate adds a zeroed cell with room for size bytes, and returns its offset.
func (b *builder) allocate(size int) uint32 {
	size = roundUp(4+size, cellAlignment)
	if b.free+size > len(b.bins) {
		b.closeBin()
		start, binSize := len(b.bins), roundUp(binHeaderSize+size, blockSize)
		if start+binSize > cap(b.bins) {
			b.bins = slices.Grow(b.bins, start+binSize) // append grows a large slice in small steps
		}
		b.bins = append(b.bins, make([]byte, binSize)...)
		copy(b.bins[start:], "hbin")
		le.PutUint32(b.bins[start+4:], uint32(start))
		le.PutUint32(b.bins[start+8:], uint32(binSize))
		b.free = start + binHeaderSize
	}
	offset := b.free
	b.free += size
	le.PutUint32(b.bins[offset:], uint32(-size)) // a negative size marks a cell in use
	return uint32(offset)
}

// closeBin turns the unused end of the last bin into a free cell.
func (b *builder) closeBin() {
	if b.free < len(b.bins) {
		le.PutUint32(b.bins[b.free:], uint32(len(b.bins)-b.free))
	}
}

// cell returns the content of a cell. The slice is valid until the next allocation.
func (b *builder) cell(offset uint32) []byte { return b.bins[offset+4:] }

// store adds a cell that holds data.
func (b *builder) store(data []byte) uint32 {
	offset := b.allocate(len(data))
	copy(b.cell(offset), data)
	return offset
}

func (b *builder) set(offset uint32, field int, v uint32) { le.PutUint32(b.cell(offset)[field:], v) }

// full reports whether the hive would exceed MaxSize with more bytes.
func (b *builder) full(more int) bool { return more > MaxSize-blockSize-len(b.bins) }

func keyNameOf(k *Key) (name, error) {
	n, ok := toName(k.Name)
	if !ok {
		return nil, fmt.Errorf("the key name %q is not valid UTF-8", k.Name)
	}
	return n, n.checkKey()
}

// key stores a key with its subtree, and returns the offset of its cell.
func (b *builder) key(k *Key, n name, parent uint32, depth int) (uint32, error) {
	if depth > MaxDepth {
		return 0, errTooDeep
	}
	stored, latin1 := n.encode()
	var flags uint16
	if latin1 {
		flags |= keyLatin1
	}
	if depth == 0 {
		flags |= keyIsRoot
	}
	modified := toFileTime(k.Modified)
	b.modified = max(b.modified, modified)

	offset := b.allocate(keyName + len(stored))
	cell := b.cell(offset)
	copy(cell, "nk")
	le.PutUint16(cell[keyFlags:], flags)
	le.PutUint64(cell[keyModified:], modified)
	le.PutUint32(cell[keyParent:], parent)
	for _, field := range []int{keySubKeyList, keyVolatileList, keyValueList, keyClass} {
		le.PutUint32(cell[field:], noCell)
	}
	le.PutUint16(cell[keyNameSize:], uint16(len(stored)))
	copy(cell[keyName:], stored)

	b.set(offset, keySecurity, b.security(k.Security))
	if err := b.values(offset, k.Values); err != nil {
		return 0, err
	}
	if err := b.subKeys(offset, k.SubKeys, depth); err != nil {
		return 0, err
	}
	if b.full(0) {
		return 0, errTooLarge
	}
	return offset, nil
}

// security returns the cell of a descriptor, which all keys with that descriptor share.
func (b *builder) security(descriptor []byte) uint32 {
	if len(descriptor) == 0 {
		descriptor = b.defaultSecurity
	}
	offset, ok := b.securityCells[string(descriptor)]
	if !ok {
		offset = b.allocate(securityData + len(descriptor))
		copy(b.cell(offset), "sk")
		b.set(offset, securitySize, uint32(len(descriptor)))
		copy(b.cell(offset)[securityData:], descriptor)
		b.securityCells[string(descriptor)] = offset
		b.securityRing = append(b.securityRing, offset)
	}
	b.set(offset, securityReferences, le.Uint32(b.cell(offset)[securityReferences:])+1)
	return offset
}

func (b *builder) linkSecurity() {
	for i, offset := range b.securityRing {
		next := b.securityRing[(i+1)%len(b.securityRing)]
		b.set(offset, securityNext, next)
		b.set(next, securityPrevious, offset)
	}
}

// values stores the values of the key at offset.
func (b *builder) values(key uint32, values []Value) error {
	if len(values) == 0 {
		return nil
	}
	list, seen := make([]byte, 0, 4*len(values)), make(map[string]bool, len(values))
	longestName, longestData := 0, 0
	for _, v := range values {
		n, ok := toName(v.Name)
		if !ok {
			return fmt.Errorf("the value name %q is not valid UTF-8", v.Name)
		}
		if err := n.checkValue(); err != nil {
			return err
		}
		folded := n.folded()
		switch {
		case seen[folded]:
			return fmt.Errorf("two values have the name %q", v.Name)
		case b.full(len(v.Data)), len(v.Data) > math.MaxUint16*segmentSize:
			return errTooLarge
		}
		seen[folded] = true
		list = le.AppendUint32(list, b.value(n, v))
		longestName, longestData = max(longestName, 2*len(n)), max(longestData, len(v.Data))
	}
	b.set(key, keyValueList, b.store(list))
	b.set(key, keyValueCount, uint32(len(values)))
	b.set(key, keyMaxValueName, uint32(longestName))
	b.set(key, keyMaxValueData, uint32(longestData))
	return nil
}

func (b *builder) value(n name, v Value) uint32 {
	stored, latin1 := n.encode()
	offset := b.allocate(valueName + len(stored))
	cell := b.cell(offset)
	copy(cell, "vk")
	le.PutUint16(cell[valueNameSize:], uint16(len(stored)))
	le.PutUint32(cell[valueDataSize:], uint32(len(v.Data)))
	le.PutUint32(cell[valueType:], v.Type)
	if latin1 && len(n) > 0 {
		le.PutUint16(cell[valueFlags:], valueLatin1)
	}
	copy(cell[valueName:], stored)
	switch {
	case len(v.Data) <= 4:
		le.PutUint32(cell[valueDataSize:], dataInline|uint32(len(v.Data)))
		copy(cell[valueData:], v.Data)
	case len(v.Data) <= segmentSize:
		b.set(offset, valueData, b.store(v.Data))
	default:
		b.set(offset, valueData, b.segments(v.Data))
	}
	return offset
}

// segments stores large data, and returns the offset of its "db" cell.
func (b *builder) segments(data []byte) uint32 {
	var list []byte
	for part := range slices.Chunk(data, segmentSize) {
		offset := b.allocate(segmentSize) // as in Windows; hivex would cut a smaller last segment short
		copy(b.cell(offset), part)
		list = le.AppendUint32(list, offset)
	}
	return b.store(le.AppendUint32(listHeader("db", len(list)/4), b.store(list)))
}

func listHeader(signature string, count int) []byte {
	return le.AppendUint16([]byte(signature), uint16(count))
}

// subKeys stores the subtrees of the key at offset, and their sorted index.
func (b *builder) subKeys(key uint32, keys []*Key, depth int) error {
	if len(keys) == 0 {
		return nil
	}
	if len(keys) > math.MaxUint16*maxLeafKeys {
		return errors.New("it has too many sub-keys")
	}
	type entry struct {
		key    *Key
		name   name
		folded string
	}
	sorted, longest := make([]entry, len(keys)), 0
	for i, k := range keys {
		n, err := keyNameOf(k)
		if err != nil {
			return err
		}
		sorted[i], longest = entry{k, n, n.folded()}, max(longest, 2*len(n))
	}
	slices.SortFunc(sorted, func(x, y entry) int { return strings.Compare(x.folded, y.folded) })
	items := make([]byte, 0, 8*len(keys))
	for i, e := range sorted {
		if i > 0 && e.folded == sorted[i-1].folded {
			return fmt.Errorf("two sub-keys have the name %q", e.key.Name)
		}
		offset, err := b.key(e.key, e.name, key, depth+1)
		if err != nil {
			return inKey(e.key.Name, err)
		}
		items = le.AppendUint32(le.AppendUint32(items, offset), e.name.hash())
	}
	b.set(key, keySubKeyList, b.index(items))
	b.set(key, keySubKeyCount, uint32(len(keys)))
	b.set(key, keyMaxSubKey, uint32(longest))
	return nil
}

// index stores pairs of offset and hash as one list ("lh"), or as several below a root ("ri").
func (b *builder) index(items []byte) uint32 {
	var leaves []byte
	for part := range slices.Chunk(items, 8*maxLeafKeys) {
		leaves = le.AppendUint32(leaves, b.store(append(listHeader("lh", len(part)/8), part...)))
	}
	if len(leaves) == 4 {
		return le.Uint32(leaves)
	}
	return b.store(append(listHeader("ri", len(leaves)/4), leaves...))
}
