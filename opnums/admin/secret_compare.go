package admin

import (
	"crypto/subtle"

	"clusd/clusdb/registry"
	"clusd/internal/api/bulk"
	"clusd/internal/cluster/secrets"
	"clusd/opnums/proplist"
)

// compareSecrets reports the secrets that already have the given values. It reports none to a caller
// without full access, who could otherwise test guesses.
func (c *checker) compareSecrets(objects []bulk.Object) error {
	if len(objects) == 0 || !c.SeesPasswords(c.tx) {
		return nil
	}
	for i := range objects {
		if err := c.compareSecretsOf(&objects[i]); err != nil {
			return err
		}
	}
	return nil
}

func (c *checker) compareSecretsOf(o *bulk.Object) error {
	owner := secrets.Owner{ID: bulk.CloneOwner(o.Name)}
	if o.Class != bulk.ClassClone {
		e, err := c.find(o.Ref)
		if err != nil || e == nil {
			return err
		}
		owner = e.asOwner()
	}
	for _, p := range o.Properties {
		if len(p.Data) == 0 || p.Syntax != proplist.SyntaxSecret && p.Syntax != proplist.SyntaxSZ {
			continue
		}
		stored, unreadable := owner.Value(c.tx, p.Name)
		if unreadable != nil || stored == "" { // setting the secret repairs it
			continue
		}
		given := registry.DecodeSZ(p.Data) // an empty string leaves a secret unchanged
		if given == "" || subtle.ConstantTimeCompare([]byte(stored), []byte(given)) == 1 {
			c.add(bulk.Problem{Ref: o.Ref, Unchanged: p.Name})
		}
	}
	return nil
}
