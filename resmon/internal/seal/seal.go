// Package seal encrypts the secrets of a resource for the guardian's journal, which is on a disk.
// The key is in memory. Like the journal, it outlasts every process and ends with the boot.
package seal

import (
	"fmt"
	"maps"
	"slices"

	"clusd/resmon/types"
)

// prefix begins the name of the property that holds an encrypted secret. No client can store a name
// with a NUL.
const prefix = "\x00sealed "

// Needed reports whether a resource, or the instance of a role, has a secret in clear text.
func Needed(r *types.Resource) bool {
	if r.Clone != nil && r.Clone.Instance != nil && Needed(r.Clone.Instance) {
		return true
	}
	return slices.ContainsFunc(r.Secrets, func(name string) bool { return r.Properties.Text(name) != "" })
}

// Secrets returns a copy of r whose secrets are encrypted.
func Secrets(r types.Resource) (types.Resource, error) { return machineKeys().seal(r) }

// Open reverses Secrets. If the key is gone, the secrets stay empty. The resource then cannot start,
// but its type can still try to stop it.
func Open(r types.Resource) types.Resource { return machineKeys().open(r) }

func (files keyFiles) seal(r types.Resource) (types.Resource, error) {
	if !Needed(&r) {
		return r, nil
	}
	key, err := files.ensure()
	if err != nil {
		return types.Resource{}, fmt.Errorf("encrypt the secrets for the journal: %w", err)
	}
	return editSecrets(r, func(p types.Properties, name string) {
		if value := p.Text(name); value != "" {
			p[prefix+name] = key.Seal(nil, nil, []byte(value), []byte(name))
			p[name] = ""
		}
	}), nil
}

func (files keyFiles) open(r types.Resource) types.Resource {
	return editSecrets(r, func(p types.Properties, name string) {
		sealed, ok := p[prefix+name].([]byte)
		if !ok {
			return
		}
		delete(p, prefix+name)
		for _, file := range files {
			key, err := readKey(file)
			if err != nil {
				continue
			}
			if value, wrongKey := key.Open(nil, nil, sealed, []byte(name)); wrongKey == nil {
				p[name] = string(value)
				return
			}
		}
	})
}

// editSecrets calls edit for each secret of a copy of r, and returns that copy.
func editSecrets(r types.Resource, edit func(p types.Properties, name string)) types.Resource {
	if r.Clone != nil && r.Clone.Instance != nil {
		r.Clone = new(*r.Clone)
		r.Clone.Instance = new(editSecrets(*r.Clone.Instance, edit))
	}
	if len(r.Secrets) > 0 {
		r.Properties = maps.Clone(r.Properties)
	}
	for _, name := range r.Secrets {
		edit(r.Properties, name)
	}
	return r
}
