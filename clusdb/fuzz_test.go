package clusdb

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"

	"clusd/clusdb/pb"
)

// FuzzSnapshot reads any octets as a snapshot: no panic, no large allocation, and only what has its checksum is accepted.
func FuzzSnapshot(f *testing.F) {
	b := newBench(f)
	if _, _, err := b.apply(encoded(f, &pb.Command{Ops: []*pb.Op{set("a", 1)}})); err != nil {
		f.Fatal(err)
	}
	var whole bytes.Buffer
	if err := writeSnapshot(f.Context(), &whole, b.a.revision); err != nil {
		f.Fatal(err)
	}
	f.Add(whole.Bytes())
	f.Add([]byte(snapMagic + "\xff\xff\xff\xff\x7f"))
	f.Fuzz(func(t *testing.T, data []byte) {
		size := 0
		_, err := readSnapshot(bytes.NewReader(data), func(_ *pb.SnapshotHeader, key, val []byte) error {
			size += len(key) + len(val)
			return nil
		})
		if size > len(data) {
			t.Fatalf("%d octets of records from %d", size, len(data))
		}
		if err == nil && !bytes.Equal(data[:len(snapMagic)], []byte(snapMagic)) {
			t.Fatal("accepted without its magic")
		}
	})
}

// FuzzRecords decodes any octets as the records of the tree.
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

// FuzzLogTail puts any octets behind the good records of a log: it opens with all of these, or is refused.
func FuzzLogTail(f *testing.F) {
	dir := f.TempDir()
	formIn(f, dir)
	log := filepath.Join(dir, logDir)
	names, err := segments(log)
	if err != nil {
		f.Fatal(err)
	}
	seg := filepath.Join(log, names[0])
	whole, err := os.ReadFile(seg)
	if err != nil {
		f.Fatal(err)
	}
	end := (len(bytes.TrimRight(whole, "\x00")) + 7) &^ 7
	f.Add([]byte{1, 2, 3})
	f.Add(append(make([]byte, 1000), whole[:end]...))
	f.Add(whole[:end])
	f.Fuzz(func(t *testing.T, data []byte) {
		if len(data) > 1<<16 {
			return
		}
		file := append(append(bytes.Clone(whole[:end]), data...), make([]byte, 4096)...)
		if err := os.WriteFile(seg, file, 0o600); err != nil {
			t.Fatal(err)
		}
		marks, _, err := scanLog(log)
		if err == nil && len(marks) != 1 {
			t.Fatalf("%d marks", len(marks))
		}
	})
}
