package checkpoint

import (
	"testing"

	"clusd/clusdb/registry"
	"clusd/resmon"
)

// After ReplaceKey, stored files are still restored, and the old key does not decrypt later ones.
func TestReplaceKey(t *testing.T) {
	n := newNode(t)
	n.name(n.file)
	n.write("before")
	n.do(resmon.Online)
	n.do(resmon.Offline)
	var key []byte
	n.edit(func(tx *registry.Tx) (err error) { key, err = tx.Secret(secretName); return err })
	old, err := registry.NewCipher(key)
	n.must(err)
	c := contents{path: n.file}
	n.must(c.decode(old, id, n.sealed().Data))
	n.edit(ReplaceKey)
	n.write("changed while it was offline")
	n.want(n.do(resmon.Online), resmon.Onlined, "before", 1)
	n.write("after")
	n.want(n.do(resmon.Offline), resmon.Stopped, "after", 0)
	if c.decode(old, id, n.sealed().Data) == nil {
		t.Error("the old key decrypts a later file")
	}
}
