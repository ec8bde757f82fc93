package property

import (
	"errors"
	"iter"

	"clusd/clusdb/registry"
)

// maxCachedKeys limits the keys in a Cache. Only those of resource types are needed for long.
const maxCachedKeys = 256

// Cache holds the values of recently read keys, for the Objects of one read-only transaction. The
// zero Cache is ready for use.
type Cache struct {
	values map[registry.KeyID][]registry.Value
}

// list yields the values of a key.
func (p *Object) list(key registry.KeyID) iter.Seq2[registry.Value, error] {
	c := p.Cache
	if c == nil {
		return p.Tx.Values(key)
	}
	return func(yield func(registry.Value, error) bool) {
		list, ok := c.values[key]
		if !ok {
			for v, err := range p.Tx.Values(key) {
				if err != nil {
					yield(v, err)
					return
				}
				list = append(list, v)
			}
			if c.values == nil || len(c.values) >= maxCachedKeys {
				c.values = make(map[registry.KeyID][]registry.Value)
			}
			c.values[key] = list
		}
		for _, v := range list {
			if !yield(v, nil) {
				return
			}
		}
	}
}

// IsStored reports whether a common property has a value in the registry.
func (p *Object) IsStored(name string) (bool, error) {
	d, ok := p.Common.Find(name)
	if !ok {
		return false, nil
	}
	_, err := p.valuesOf(p.Key)(d)
	if errors.Is(err, registry.ErrNotFound) {
		return false, nil
	}
	return err == nil, err
}
