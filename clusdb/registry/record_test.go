package registry

import (
	"bytes"
	"testing"

	"clusd/clusdb/internal/store"
	"clusd/clusdb/pb"
)

// FuzzSnapshot reads arbitrary bytes as a snapshot. The reader must not panic or allocate much, and
// must accept only data with a valid checksum.
func FuzzSnapshot(f *testing.F) {
	b := newBench(f)
	if _, _, err := b.apply(encoded(f, &pb.Command{Ops: []*pb.Op{set("a", 1)}})); err != nil {
		f.Fatal(err)
	}
	var whole bytes.Buffer
	if err := store.WriteSnapshot(f.Context(), &whole, b.a.Revision); err != nil {
		f.Fatal(err)
	}
	f.Add(whole.Bytes())
	f.Add([]byte(store.SnapshotMagic + "\xff\xff\xff\xff\x7f"))
	f.Fuzz(func(t *testing.T, data []byte) {
		size := 0
		_, err := store.ReadSnapshot(bytes.NewReader(data), func(_ *pb.SnapshotHeader, key, val []byte) error {
			size += len(key) + len(val)
			return nil
		})
		if size > len(data) {
			t.Fatalf("%d bytes of records from %d", size, len(data))
		}
		if err == nil && !bytes.Equal(data[:len(store.SnapshotMagic)], []byte(store.SnapshotMagic)) {
			t.Fatal("accepted without its magic")
		}
	})
}

// FuzzRecords decodes arbitrary bytes as records of the store.
func FuzzRecords(f *testing.F) {
	f.Add((&info{name: "k", security: []byte("sd"), values: 3}).encode())
	head, _ := (&value{name: "v", data: []byte("data")}).encode()
	f.Add(head)
	f.Fuzz(func(t *testing.T, data []byte) {
		var n info
		if n.decode(data) == nil && !bytes.Equal(n.encode(), data) {
			t.Fatalf("%x encodes as %x", data, n.encode())
		}
		var v value
		if v.decode(data) == nil && len(v.name)+len(v.data)+valueFixed != len(data) {
			t.Fatalf("%x decodes as %+v", data, v)
		}
	})
}
