package witness

import (
	"bytes"
	"context"
	"errors"
	"io"
	"io/fs"
	"testing"
)

var (
	testKey    = []byte("the key of the tests")
	testHeader = Header{Cluster: [16]byte{1}, Epoch: 2, ID: 3, Slots: 2, SectorSize: MinSectorSize}
)

// memory is a Medium. With late set, a write fails and its offset is kept.
type memory struct {
	image   []byte
	late    bool
	unread  error // of each read
	written []int
}

func (m *memory) Read(_ context.Context, size int) ([]byte, error) {
	if m.unread != nil {
		return nil, m.unread
	}
	return bytes.Clone(m.image[:min(size, len(m.image))]), nil
}

func (m *memory) Exchange(ctx context.Context, offset int, sector []byte, size int) ([]byte, error) {
	if m.written = append(m.written, offset); m.late {
		return nil, io.ErrUnexpectedEOF
	}
	copy(m.image[offset:], sector)
	return m.Read(ctx, size)
}

func (m *memory) Format(_ context.Context, image []byte) error {
	m.image = image
	return nil
}

func newPair(t *testing.T) (m *memory, a, b *Client) {
	t.Helper()
	m = new(memory)
	a, errA := NewClient(m, testHeader, testKey, 0)
	b, errB := NewClient(m, testHeader, testKey, 1)
	if err := errors.Join(errA, errB, Format(t.Context(), m, testHeader, testKey)); err != nil {
		t.Fatal(err)
	}
	return m, a, b
}

func ask(t *testing.T, c *Client, r Request, granted bool) {
	t.Helper()
	if a, err := c.Ask(t.Context(), r); err != nil || a.Granted != granted {
		t.Fatalf("%+v: answer = %+v, %v; want granted = %t", r, a, err, granted)
	}
}

func TestStaleCandidateIsRefused(t *testing.T) {
	_, a, b := newPair(t)
	ask(t, a, Request{Vote, 2, Tag{1, 4}}, true)
	ask(t, b, Request{Vote, 2, Tag{1, 4}}, false)
	ask(t, a, Request{Append, 2, Tag{2, 5}}, true)
	ask(t, b, Request{PreVote, 3, Tag{1, 4}}, false)
	ask(t, a, Request{Kind: Round, Term: 2}, true)
	ask(t, b, Request{Vote, 3, Tag{2, 5}}, true)
	ask(t, a, Request{Kind: Round, Term: 2}, false)
}

func TestFailedWriteEndsTheSession(t *testing.T) {
	m, a, _ := newPair(t)
	ask(t, a, Request{Kind: Probe}, false)
	m.late, m.written = true, nil
	if _, err := a.Ask(t.Context(), Request{Kind: Vote, Term: 1}); err == nil || a.Prepared() {
		t.Fatalf("error = %v, prepared = %t", err, a.Prepared())
	}
	m.late = false
	ask(t, a, Request{Kind: Vote, Term: 2}, true)
	if w := m.written; len(w) != 3 || w[0] == w[1] || w[0] == w[2] {
		t.Errorf("offsets of the failed write, the claim and the record: %v", w)
	}
}

func TestBadStoreGivesNoAnswer(t *testing.T) {
	later := testHeader
	later.Epoch++
	for name, tt := range map[string]struct {
		change func(image []byte) []byte
		want   error
	}{
		"empty":       {func([]byte) []byte { return nil }, ErrUnformatted},
		"truncated":   {func(b []byte) []byte { return b[:len(b)-1] }, ErrDamaged},
		"flipped bit": {func(b []byte) []byte { b[testHeader.offset(1, 3)] ^= 1; return b }, ErrDamaged},
		"moved sector": {func(b []byte) []byte {
			copy(b[testHeader.offset(1, 0):], b[testHeader.offset(0, 0):testHeader.offset(0, 1)])
			return b
		}, ErrDamaged},
		"another key": {func([]byte) []byte { return (&codec{Header: testHeader}).empty() }, ErrDamaged},
		"later epoch": {func([]byte) []byte { return (&codec{Header: later, key: testKey}).empty() }, ErrReplaced},
		"rolled back": {func([]byte) []byte { return (&codec{Header: testHeader, key: testKey}).empty() }, ErrWentBack},
	} {
		m, a, _ := newPair(t)
		ask(t, a, Request{Kind: Vote, Term: 1}, true)
		m.image, m.written = tt.change(m.image), nil
		for _, kind := range []Kind{Round, Vote} {
			if _, err := a.Ask(t.Context(), Request{Kind: kind, Term: 2}); !errors.Is(err, tt.want) || m.written != nil {
				t.Errorf("%s: error = %v, want %v; writes: %v", name, err, tt.want, m.written)
			}
		}
	}
}

func TestFormatSparesOtherWitnesses(t *testing.T) {
	for name, change := range map[string]func(*Header){
		"another cluster":  func(h *Header) { h.Cluster[0]++; h.ID++ },
		"an earlier epoch": func(h *Header) { h.Epoch--; h.ID++ },
		"the same ID":      func(*Header) {},
	} {
		m, _, _ := newPair(t)
		h := testHeader
		change(&h)
		if err := Format(t.Context(), m, h, testKey); !errors.Is(err, ErrReplaced) {
			t.Errorf("format for %s: error = %v", name, err)
		}
	}
}

// A read that fails may hide the witness of another cluster. Only "not found" means that there is none.
func TestFormatNeedsRead(t *testing.T) {
	m, _, _ := newPair(t)
	before, h := bytes.Clone(m.image), testHeader
	h.Cluster[0]++
	m.unread = errors.New("503 Service Unavailable")
	if err := Format(t.Context(), m, h, testKey); !errors.Is(err, m.unread) || !bytes.Equal(m.image, before) {
		t.Errorf("format after a failed read: error = %v", err)
	}
	m.image, m.unread = nil, fs.ErrNotExist
	if err := Format(t.Context(), m, h, testKey); err != nil || m.image == nil {
		t.Errorf("format of a missing file: error = %v", err)
	}
}

// Each probe has a higher stamp, also after a restart. It stays in the sector of its session, and
// changes no vote.
func TestStamps(t *testing.T) {
	m, a, b := newPair(t)
	ask(t, a, Request{Append, 2, Tag{2, 5}}, true)
	for range 2 * sessions {
		m.written = nil
		for range 3 {
			before := a.Stamp()
			ask(t, a, Request{Kind: Probe}, false)
			ask(t, b, Request{PreVote, 3, Tag{2, 4}}, false)
			ask(t, b, Request{PreVote, 3, Tag{2, 5}}, true)
			if a.Stamp() <= before || b.Stamps()[0] != a.Stamp() {
				t.Fatalf("stamp %x after %x; the other client reads %x", a.Stamp(), before, b.Stamps())
			}
		}
		if w := m.written; w[len(w)-1] != w[len(w)-3] {
			t.Fatalf("offsets of three probes: %v", w)
		}
		a.writer = writer{}
	}
	before := a.Stamp()
	m.late = true
	if _, err := a.Ask(t.Context(), Request{Kind: Probe}); err == nil || a.Stamp() != before {
		t.Errorf("a failed write has the stamp %x, error = %v", a.Stamp(), err)
	}
}

func FuzzDecode(f *testing.F) {
	empty := (&codec{Header: testHeader, key: testKey}).empty()
	f.Add(empty)
	f.Fuzz(func(t *testing.T, image []byte) {
		c, first := codec{Header: testHeader, key: testKey}, testHeader.offset(0, 0)
		if _, err := c.decode(image); err == nil && !bytes.Equal(image[first:len(empty)], empty[first:]) {
			t.Error("a changed record verifies")
		}
	})
}
