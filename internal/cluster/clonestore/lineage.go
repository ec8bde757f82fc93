package clonestore

import (
	"clusd/clusdb/registry"
	"clusd/internal/api/restypes"
)

// Values that decide which instances may be promoted. Write leaves them alone.
const (
	valLineage        = "Lineage"
	valPromoteByScore = "PromoteByScore"
)

// PromotesByScore reports whether an instance that was away may be promoted. The default depends on
// the agent. A type that keeps a record needs no lineage.
func (c *Clone) PromotesByScore() bool {
	if c.KeepsRecord() {
		return true
	}
	if c.byScore != nil {
		return *c.byScore
	}
	return restypes.Find(c.Type).PromoteByScore
}

// SetPromoteByScore stores the setting of a clone that has a key.
func (c *Clone) SetPromoteByScore(tx *registry.Tx, on bool) error {
	tx.Requires(registry.SecretsVersion)
	c.byScore = &on
	return tx.SetDWord(c.Key, valPromoteByScore, bit(on))
}

// SetLineage stores the ID of the instance that was promoted last, and those of its heirs.
func (c *Clone) SetLineage(tx *registry.Tx, primary string, heirs []string) error {
	c.Lineage = append([]string{primary}, heirs...)
	return tx.SetStrings(c.Key, valLineage, c.Lineage)
}
