package mirror

import (
	"bytes"
	"context"
	"errors"
	"io"
	"testing"

	"go.etcd.io/raft/v3/raftpb"

	"clusd/internal/witness"
)

// device is a disk in memory. It fails once it has written budget blocks.
type device struct {
	data   []byte
	budget int
}

func (d *device) ReadArea(_ context.Context, offset int64, size int) ([]byte, error) {
	return bytes.Clone(d.data[offset:][:size]), nil
}

func (d *device) WriteArea(_ context.Context, offset int64, data []byte) error {
	n := min(len(data), d.budget*block)
	copy(d.data[offset:], data[:n])
	if d.budget -= n / block; n < len(data) {
		return errors.New("power cut")
	}
	return nil
}

// replica has a log of term 2, and has applied all that it has committed.
type replica struct {
	Replica
	applied, term uint64
}

const secret = "content of the database"

func (r *replica) Snapshot(_ context.Context, w io.Writer) (*raftpb.SnapshotMetadata, error) {
	_, err := w.Write(bytes.Repeat([]byte(secret), 400))
	return &raftpb.SnapshotMetadata{Index: new(r.applied), Term: new(uint64(2))}, err
}

func (r *replica) Entries(first, last uint64) (entries []*raftpb.Entry, _ error) {
	for i := first; i <= last; i++ {
		entries = append(entries, &raftpb.Entry{Index: new(i), Term: new(r.term), Data: make([]byte, 5000)})
	}
	return entries, nil
}

// written returns a mirror that has written a snapshot at 10, and the entries up to 14.
func written(tb testing.TB) (*Mirror, *device, *replica) {
	tb.Helper()
	h := witness.Header{ID: 7, Slots: 1, SectorSize: block}
	d, r := &device{make([]byte, 3<<20+block), 1000}, &replica{applied: 10, term: 2}
	m, err := New(Options{Replica: r, Device: d, Header: h, Key: []byte("key"), AreaBytes: AreaBytes(h, int64(len(d.data)))})
	if err != nil {
		tb.Fatal(err)
	}
	var s *stream
	for _, last := range []uint64{12, 14} {
		if s, err = m.catchUp(tb.Context(), s, Position{2, last, last - 1}); err != nil {
			tb.Fatal(err)
		}
	}
	return m, d, r
}

func TestLoad(t *testing.T) {
	m, d, _ := written(t)
	if bytes.Contains(d.data, []byte(secret)) {
		t.Error("the copy is not encrypted")
	}
	for tag, want := range map[witness.Tag]uint64{
		{Term: 2, Index: 14}: 14, {Term: 2, Index: 11}: 11, {Term: 2, Index: 10}: 10, {Term: 1, Index: 5}: 10,
		{Term: 2, Index: 15}: 0, {Term: 3, Index: 12}: 0, {Term: 1, Index: 12}: 0, {Term: 3, Index: 9}: 0,
	} {
		c, err := m.disk.load(t.Context(), witness.Answer{Tag: tag})
		if want == 0 && !errors.Is(err, errNoCopy) || want != 0 && (err != nil || c.Last() != witness.Tag{Term: 2, Index: want}) {
			t.Errorf("tag %v: %v; want a copy up to %d", tag, err, want)
		}
	}
	m.disk.header.ID++
	if _, err := m.disk.load(t.Context(), witness.Answer{}); !errors.Is(err, errNoCopy) {
		t.Errorf("the copy of another witness: %v", err)
	}
}

// However often a new stream is interrupted, the copy for the last tag stays.
func TestInterruptedStream(t *testing.T) {
	m, d, r := written(t)
	r.applied = 13
	for budget, done := 0, 0; done < 3; budget++ {
		d.budget = budget % 8
		if _, err := m.catchUp(t.Context(), nil, Position{2, 14, 13}); err == nil {
			done++
		}
		if _, err := m.disk.load(t.Context(), witness.Answer{Tag: witness.Tag{Term: 2, Index: 14}}); err != nil {
			t.Fatalf("after %d blocks: %v", budget%8, err)
		}
	}
}

func TestReplacedEntriesAreNotWritten(t *testing.T) {
	m, _, r := written(t)
	r.term = 3
	if _, err := m.catchUp(t.Context(), nil, Position{2, 15, 13}); err == nil {
		t.Error("entries of a later leader were written")
	}
}

// A damaged disk yields the right copy or none.
func FuzzLoad(f *testing.F) {
	for at := uint32(0); at < 12*block; at += block {
		f.Add(at, []byte{0, 0, 1})
		f.Add(at+40, []byte("damage"))
	}
	m, d, _ := written(f)
	areas := d.data[alignment+block:]
	whole := bytes.Clone(areas)
	f.Fuzz(func(t *testing.T, at uint32, damage []byte) {
		copy(areas, whole)
		copy(areas[at%minAreaBytes:], damage)
		copy(areas[minAreaBytes+at%minAreaBytes:], damage)
		tag := witness.Tag{Term: 2, Index: 12}
		c, err := m.disk.load(t.Context(), witness.Answer{Tag: tag})
		if err == nil && (c.Last() != tag || !bytes.Equal(c.Snapshot.GetData(), bytes.Repeat([]byte(secret), 400))) || err != nil && !errors.Is(err, errNoCopy) {
			t.Errorf("load: %v", err)
		}
	})
}
