package claimindex

import (
	"errors"
	"maps"
	"slices"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
)

// WithCheckpoints returns the sorted lower-case IDs of the resources that have a list of
// checkpoints, which may be empty. The first call reads all resources.
func (x *Index) WithCheckpoints() (ids []string, err error) {
	err = x.View(func(v *View) error {
		r := &reader{tx: v.tx}
		if v.checkpointed == nil {
			v.checkpointed = map[string]bool{}
			for _, id := range r.children(schema.KeyResources) {
				v.readCheckpointed(r, id)
			}
		}
		if r.err != nil {
			v.checkpointed = nil
		}
		ids = slices.Sorted(maps.Keys(v.checkpointed))
		return r.err
	})
	return ids, err
}

// readCheckpointed checks a resource again, if WithCheckpoints has been called.
func (c *content) readCheckpointed(r *reader, id string) {
	if c.checkpointed == nil {
		return
	}
	delete(c.checkpointed, id)
	if r.key(schema.KeyResources, id, schema.KeyRegSync) != 0 || r.key(schema.KeyResources, id, schema.KeyCryptoSync) != 0 {
		c.checkpointed[id] = true
	}
}

// GuardCheckpoints makes an update that adds a checkpoint conflict with every concurrent one that
// does. The transaction must have begun before the call of WithCheckpoints.
func GuardCheckpoints(tx *registry.Tx) error {
	const name = `claims\checkpoints`
	return errors.Join(tx.GuardVolatile(name), tx.SetVolatile(name, []byte{1}))
}
