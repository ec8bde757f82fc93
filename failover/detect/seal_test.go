package detect

import (
	"testing"

	"pgregory.net/rapid"
)

func testSealer(tb testing.TB, cluster string, keys ...byte) *sealer {
	tb.Helper()
	var list [][]byte
	for _, k := range keys {
		list = append(list, testKey(k))
	}
	s, err := newSealer(cluster, list)
	if err != nil {
		tb.Fatal(err)
	}
	return s
}

func TestSeal(t *testing.T) {
	a, b := testSealer(t, "c1", 1, 2), testSealer(t, "c1", 2, 1)
	foreign := []*sealer{testSealer(t, "c1", 3), testSealer(t, "c2", 1, 2)}
	rapid.Check(t, func(t *rapid.T) {
		h := heartbeat{rapid.Uint32().Draw(t, "from"), rapid.Uint32().Draw(t, "to"), rapid.Uint64().Draw(t, "seq"), rapid.Uint64().Draw(t, "echo")}
		sealed := a.seal(h)
		if got, ok := b.open(sealed); !ok || got != h {
			t.Fatalf("opened %v, %t, want %v", got, ok, h)
		}
		for _, s := range foreign {
			if _, ok := s.open(sealed); ok {
				t.Fatal("decrypted with the wrong key or cluster ID")
			}
		}
		sealed[rapid.IntRange(0, len(sealed)-1).Draw(t, "byte")] ^= byte(rapid.IntRange(1, 255).Draw(t, "flip"))
		if _, ok := b.open(sealed); ok {
			t.Fatal("a modified packet was decrypted")
		}
	})
	for _, keys := range [][][]byte{nil, {make([]byte, 16)}} {
		if _, err := newSealer("c", keys); err == nil {
			t.Errorf("keys %v were accepted", keys)
		}
	}
}

// FuzzOpen passes arbitrary packets to open.
func FuzzOpen(f *testing.F) {
	s := testSealer(f, "c1", 1, 2)
	f.Add(s.seal(heartbeat{1, 2, 3, 4}))
	f.Add([]byte{beatMagic})
	f.Fuzz(func(t *testing.T, b []byte) {
		if h, ok := s.open(b); ok && len(b) != beatSize {
			t.Errorf("%v of %d bytes", h, len(b))
		}
	})
}
