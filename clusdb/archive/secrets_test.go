package archive

import "testing"

func FuzzSecrets(f *testing.F) {
	key := secretPrefix + `ID\PASSWORD`
	whole := snapshotMagic + "\x00" + string(rune(len(key))) + key + "\x0901234567x\x00"
	if got, err := secretsIn([]byte(whole)); err != nil || string(got[`ID\PASSWORD`]) != "x" {
		f.Fatalf("got %q, %v", got, err)
	}
	for n := range len(whole) {
		if _, err := secretsIn([]byte(whole[:n])); err == nil {
			f.Errorf("the first %d bytes were accepted", n)
		}
	}
	f.Add([]byte(whole))
	f.Fuzz(func(t *testing.T, snapshot []byte) {
		if got, err := secretsIn(snapshot); err != nil && got != nil {
			t.Errorf("secrets with the error %v", err)
		}
	})
}
