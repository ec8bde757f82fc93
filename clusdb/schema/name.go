package schema

import (
	"errors"

	"clusd/clusdb/registry"
	"clusd/internal/api/names"
)

// ObjectName returns the name of the object with the given key and ID. If the stored name breaks the
// rule for names, it returns a substitute that contains the ID. It returns "" for a key that is no
// object, such as one that a client created.
func ObjectName(tx *registry.Tx, key registry.KeyID, id string) (string, error) {
	v, err := tx.Value(key, ValName)
	if err != nil && !errors.Is(err, registry.ErrNotFound) {
		return "", err
	}
	if name := ShownName(v, id); name != "" {
		return name, nil
	}
	// A resource or a group with resources may be running, so it stays visible without a name.
	for _, value := range []string{ValType, ValContains} {
		if _, err = tx.Value(key, value); !errors.Is(err, registry.ErrNotFound) {
			return names.Substitute("", id), err
		}
	}
	return "", nil
}

// ShownName is ObjectName for a caller that has read the value Name. It returns "" if the value
// holds no text.
func ShownName(v registry.Value, id string) string {
	if v.Type != registry.TypeSZ && v.Type != registry.TypeExpandSZ {
		return ""
	}
	return names.Shown(v.Data, id)
}
