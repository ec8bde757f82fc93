package clonestore

import (
	"cmp"
	"errors"
	"strings"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/internal/api/attribute"
)

// Check holds the settings of a connectivity check that the cluster reads.
type Check struct {
	Attribute string // in lower case
	Dampening uint32 // milliseconds
}

// Check reads the settings of a connectivity check. It returns nil for a clone of another type.
func (c *Clone) Check(tx *registry.Tx) (*Check, error) {
	if !registry.SameName(c.Type, attribute.CheckType) {
		return nil, nil
	}
	check := &Check{attribute.DefaultCheckAttribute, attribute.DefaultCheckDampening}
	key, err := tx.OpenKey(c.Key, KeyTemplate+`\`+schema.KeyParameters)
	if errors.Is(err, registry.ErrNotFound) {
		return check, nil
	}
	if err != nil {
		return nil, err
	}
	name, nameErr := tx.String(key, attribute.CheckAttribute)
	check.Attribute = cmp.Or(strings.ToLower(name), check.Attribute)
	check.Dampening, err = tx.DWord(key, attribute.CheckDampening, check.Dampening)
	return check, errors.Join(nameErr, err)
}
