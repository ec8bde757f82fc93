package engine

import (
	"errors"
	"maps"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/internal/api/restypes"
	"clusd/internal/cluster/secrets"
	"clusd/resmon"
)

// addSecrets adds the secrets of a resource to its configuration.
func addSecrets(tx *registry.Tx, r *resmon.Resource) error {
	if restypes.Find(r.Type).Witness {
		return nil
	}
	key, err := tx.OpenKey(registry.Root, schema.KeyResources+`\`+r.ID)
	if err == nil {
		r.Secrets, err = secrets.Owner{Key: key, ID: r.ID, Type: r.Type}.AddTo(tx, r.Properties)
	}
	return err
}

// dropSecretDefaults removes the properties that a secret of the resource replaces. A default of
// the type must not stand in for a secret that is lost.
func dropSecretDefaults(tx *registry.Tx, id string, p resmon.Properties) error {
	key, err := tx.OpenKey(registry.Root, schema.KeyResources+`\`+id)
	if errors.Is(err, registry.ErrNotFound) || errors.Is(err, registry.ErrInvalidName) {
		return nil
	}
	if err != nil {
		return err
	}
	marked, err := secrets.Markers(tx, key)
	maps.DeleteFunc(p, func(name string, _ any) bool { return secrets.Find(marked, name) != nil })
	return err
}
