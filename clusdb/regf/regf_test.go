package regf

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"clusd/clusdb/sd"
)

func descriptor(tb testing.TB, sddl string) []byte {
	tb.Helper()
	d, err := sd.ParseSDDL(sddl)
	if err != nil {
		tb.Fatal(err)
	}
	data, err := d.Marshal()
	if err != nil {
		tb.Fatal(err)
	}
	return data
}

func randomBytes(size int) []byte {
	data := make([]byte, size)
	_, _ = rand.NewChaCha8([32]byte{byte(size)}).Read(data) // it never fails
	return data
}

// newKey returns a key in the form in which Read returns it.
func newKey(tb testing.TB, keyName string, subKeys ...*Key) *Key {
	tb.Helper()
	return &Key{
		Name: keyName, SubKeys: subKeys, Security: descriptor(tb, sd.DefaultKeySDDL),
		Modified: time.Date(2024, 2, 29, 12, 30, 45, 1234500, time.UTC),
	}
}

func smallTree(tb testing.TB) *Key {
	tb.Helper()
	root := newKey(tb, "Cluster", newKey(tb, "a", newKey(tb, "deep")), newKey(tb, "B"), newKey(tb, "Ключ"))
	root.Values = []Value{{"z", 4, []byte{1, 0, 0, 0}}, {"", 1, []byte("h\x00i\x00\x00\x00")}, {"empty", 3, nil}}
	root.SubKeys[1].Security = descriptor(tb, "O:SYG:SYD:(A;;KR;;;WD)")
	return root
}

// largeTree has every kind of cell that Write uses, and data of the sizes at which the kind changes.
func largeTree(tb testing.TB) *Key {
	tb.Helper()
	many, sizes := newKey(tb, "many"), newKey(tb, "sizes")
	for i := range 2*maxLeafKeys + 1 {
		many.SubKeys = append(many.SubKeys, newKey(tb, fmt.Sprintf("k%04d", i)))
	}
	for _, size := range []int{1, 4, 5, 4060, 4061, segmentSize, segmentSize + 1, 2 * segmentSize, 2*segmentSize + 4, 100_000} {
		sizes.Values = append(sizes.Values, Value{fmt.Sprint("v", size), 3, randomBytes(size)})
	}
	return newKey(tb, "Cluster", many, sizes, smallTree(tb).SubKeys[0], newKey(tb, "Größe"), newKey(tb, "Ключ😀"))
}

func encode(tb testing.TB, root *Key) []byte {
	tb.Helper()
	var buf bytes.Buffer
	if err := Write(&buf, root); err != nil {
		tb.Fatal(err)
	}
	return buf.Bytes()
}

func sortTree(k *Key) *Key {
	slices.SortFunc(k.SubKeys, func(a, b *Key) int { return strings.Compare(FoldName(a.Name), FoldName(b.Name)) })
	for _, sub := range k.SubKeys {
		sortTree(sub)
	}
	return k
}

func chain(tb testing.TB, depth int) *Key {
	tb.Helper()
	k := newKey(tb, "k")
	for range depth {
		k = newKey(tb, "k", k)
	}
	return k
}

func TestRoundTrip(t *testing.T) {
	odd := newKey(t, "odd", newKey(t, "lone\xed\xa0\x80"), newKey(t, "\ufffd"), newKey(t, "ß"), newKey(t, "SS"), newKey(t, strings.Repeat("я", maxKeyName)))
	odd.Modified = time.Time{}
	odd.Values = []Value{{`a\b`, 0xffffffff, nil}, {strings.Repeat("я", maxValueName), 0, []byte{1}}}
	for _, tree := range []*Key{smallTree(t), largeTree(t), odd, chain(t, MaxDepth)} {
		got, err := Read(encode(t, tree))
		if err != nil {
			t.Fatal(err)
		}
		if !reflect.DeepEqual(got, sortTree(tree)) {
			t.Errorf("the tree %s with %d sub-keys changed", tree.Name, len(tree.SubKeys))
		}
	}
}

func TestSubKeysAreInUpperCaseOrder(t *testing.T) {
	got, err := Read(encode(t, newKey(t, "r", newKey(t, "_"), newKey(t, "\uff21"), newKey(t, "😀"), newKey(t, "Z"), newKey(t, "a"))))
	if err != nil {
		t.Fatal(err)
	}
	var names []string
	for _, k := range got.SubKeys {
		names = append(names, k.Name)
	}
	if want := []string{"a", "Z", "_", "😀", "\uff21"}; !slices.Equal(names, want) {
		t.Errorf("got %q, want %q", names, want)
	}
}

func TestFind(t *testing.T) {
	root := smallTree(t)
	if root.Find("") != root || root.Find(`A\DEEP`).Name != "deep" || root.Find("ключ") == nil || root.Find(`x\y`) != nil {
		t.Error("Find returned a wrong key")
	}
	if v, ok := root.Value("Z"); !ok || v.Type != 4 {
		t.Errorf("Value(Z) = %v, %v", v, ok)
	}
	if _, ok := root.Find("x").Value("z"); ok {
		t.Error("a missing key has a value")
	}
}

func TestWriteRefuses(t *testing.T) {
	for want, tree := range map[string]*Key{
		"has no name":                 {},
		"backslash":                   newKey(t, "r", newKey(t, `a\b`)),
		"more than 255":               newKey(t, strings.Repeat("x", maxKeyName+1)),
		"not valid UTF-8":             newKey(t, "\xff"),
		"key `r\\a`: two sub-keys":    newKey(t, "r", newKey(t, "a", newKey(t, "é"), newKey(t, "É"))),
		"two values":                  {Name: "r", Values: []Value{{Name: "a"}, {Name: "A"}}},
		"nested more than 512 levels": chain(t, MaxDepth+1),
	} {
		var buf bytes.Buffer
		if err := Write(&buf, tree); err == nil || !strings.Contains(err.Error(), want) || buf.Len() > 0 {
			t.Errorf("got %v and %d bytes, want %q", err, buf.Len(), want)
		}
	}
}

func TestReadRefuses(t *testing.T) {
	good := encode(t, smallTree(t))
	cell := func(field int) int { return blockSize + int(le.Uint32(good[field:])) + 4 }
	root := cell(baseRoot)
	list, values := cell(root+keySubKeyList), cell(root+keyValueList)
	first := cell(list + 4)
	for _, c := range []struct {
		want  string
		at    int
		value uint32
	}{
		{"not a registry hive", 0, 0},
		{"checksum", baseChecksum, 1},
		{"transaction log", baseFileType, 6},
		{"version 1.7", baseMinor, 7},
		{"reg save", baseSequence1, 2},
		{"larger than", baseBinsSize, 1 << 31},
		{"truncated", baseBinsSize, 2 * blockSize},
		{"invalid header", blockSize + 8, 0},
		{"invalid size 0", root - 4, 0},
		{"does not exist", baseRoot, 1 << 30},
		{"does not exist", baseRoot, binHeaderSize + cellAlignment},
		{"used twice", list + 4, le.Uint32(good[baseRoot:])}, // a cycle
		{"used twice", values + 4, le.Uint32(good[values:])},
		{"not of type", list + 4, le.Uint32(good[first+keySubKeyList:])},
		{"belongs to another key", first + keyParent, 0},
		{"lists 3 of its 2", root + keySubKeyCount, 2},
		{"too small", list, 0xffff<<16 | 'h'<<8 | 'l'},
		{"but needs", root + keyValueCount, 1 << 30},
		{"a name has the invalid size", first + keyNameSize, 4000},
		{"two sub-keys", first + keyName, 'b'},
		{"data has the invalid size", cell(values) + valueDataSize, dataInline | 5},
		{"descriptor has the invalid size", cell(root+keySecurity) + securitySize, 1 << 31},
	} {
		data := slices.Clone(good)
		if le.PutUint32(data[c.at:], c.value); c.at != baseChecksum {
			le.PutUint32(data[baseChecksum:], checksum(data))
		}
		if _, err := Read(data); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%#x at %#x: got %v, want %q", c.value, c.at, err, c.want)
		}
	}
	for size := range len(good) {
		if _, err := Read(good[:size]); err == nil {
			t.Fatalf("the first %d bytes were accepted", size)
		}
	}
}

func TestReadLimitsDepth(t *testing.T) {
	b := builder{defaultSecurity: []byte{1}, securityCells: map[string]uint32{}}
	root, err := b.key(chain(t, MaxDepth+1), name{'r'}, noCell, -1)
	if err != nil {
		t.Fatal(err)
	}
	b.closeBin()
	if _, err = Read(append(b.baseBlock(root), b.bins...)); !errors.Is(err, errTooDeep) || len(err.Error()) > 200 {
		t.Errorf("got %v", err)
	}
}

// FuzzRead checks that a hive which Read accepts can be written, and then reads back the same.
func FuzzRead(f *testing.F) {
	f.Add(encode(f, smallTree(f)))
	f.Add(encode(f, &Key{Name: "r", Values: []Value{{"big", 3, make([]byte, segmentSize+1)}}}))
	f.Fuzz(func(t *testing.T, data []byte) {
		if data = slices.Clone(data); len(data) >= blockSize {
			le.PutUint32(data[baseChecksum:], checksum(data))
		}
		tree, err := Read(data)
		if err != nil {
			return
		}
		again, err := Read(encode(t, tree))
		if err != nil || !reflect.DeepEqual(again, sortTree(tree)) {
			t.Fatalf("the tree changed; error: %v", err)
		}
	})
}

func BenchmarkWrite(b *testing.B) {
	root := newKey(b, "Cluster")
	for i := range 10000 {
		k := &Key{Name: fmt.Sprintf("%036d", i), SubKeys: []*Key{{Name: "Parameters"}}}
		for j := range 8 {
			k.Values = append(k.Values, Value{fmt.Sprint("Property", j), 1, make([]byte, 40)})
		}
		root.SubKeys = append(root.SubKeys, k)
	}
	for b.Loop() {
		encode(b, root)
	}
}
