package keyring

import (
	"bytes"
	"testing"
)

// An added key only decrypts, a used key encrypts, and no earlier data becomes unreadable.
func FuzzRing(f *testing.F) {
	f.Add(NewKey())
	f.Add([]byte(Ring(NewKey()).Use(NewKey()).Add(NewKey())))
	f.Add([]byte("short"))
	f.Fuzz(func(t *testing.T, data []byte) {
		old, err := Parse(data)
		if err != nil || old.Index(old.Current()) < 0 {
			return
		}
		key := NewKey()
		added := old.Add(key)
		used := added.Use(key)
		if !bytes.Equal(added.Add(key), added) || !bytes.Equal(used.Add(key).Use(key), used) {
			t.Error("a repeated step changes the ring")
		}
		for i, c := range []struct {
			writer, reader Ring
			opens          bool
		}{{added, old, true}, {used, added, true}, {old, used, true}, {used, old, false}} {
			seal, err := c.writer.Cipher()
			if err != nil {
				t.Fatal(err)
			}
			if plain, _, err := c.reader.Open(seal.Seal(nil, nil, []byte("text"), nil), nil); (string(plain) == "text") != c.opens {
				t.Errorf("case %d: %q, %v", i, plain, err)
			}
		}
	})
}
