// Package secrets stores the secret properties of resources and clones.
//
// The value of a secret is an encrypted hidden record, which no client can read. The owner's sub-key
// Secrets has a marker for it: a value with the secret's name and a random revision. The marker
// makes a change visible to watchers and to the history. Release 7c9540df wrote no markers, so the
// fixed secrets of a type are also found without one.
package secrets

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/internal/api/bulk"
	"clusd/internal/api/restypes"
)

// Owner is a resource, or the template of a clone.
type Owner struct {
	Key  registry.KeyID // 0 if it does not exist yet
	ID   string         // the ID of a resource, or bulk.CloneOwner
	Type string
}

// Secret describes a secret without its value.
type Secret struct {
	Name     string
	Revision uint64 // changes with the value; 0 without a marker
	Lost     bool   // the marker has no record, as after a restore with a new identity
}

// List returns the secrets that are set.
func (o Owner) List(tx *registry.Tx) ([]Secret, error) {
	if o.Key == 0 {
		return nil, nil
	}
	list, err := Markers(tx, o.Key)
	if err != nil {
		return nil, err
	}
	for i := range list {
		has, failed := tx.HasSecret(schema.CredentialName(o.ID, list[i].Name))
		list[i].Lost, err = !has, errors.Join(err, failed)
	}
	for _, name := range restypes.Find(o.Type).Secrets {
		has, failed := tx.HasSecret(schema.CredentialName(o.ID, name))
		if err = errors.Join(err, failed); has && Find(list, name) == nil {
			list = append(list, Secret{Name: name})
		}
	}
	return list, err
}

// Markers returns the secrets that have a marker below an owner's key. It does not set Lost.
func Markers(tx *registry.Tx, owner registry.KeyID) (list []Secret, err error) {
	key, err := tx.OpenKey(owner, bulk.KeySecrets)
	if errors.Is(err, registry.ErrNotFound) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	for v, failed := range tx.Values(key) {
		if failed != nil {
			return nil, failed
		}
		if v.Type == registry.TypeQWord && len(v.Data) == 8 {
			list = append(list, Secret{Name: v.Name, Revision: binary.LittleEndian.Uint64(v.Data)})
		}
	}
	return list, nil
}

// Find returns the secret with a name, or nil.
func Find(list []Secret, name string) *Secret {
	if at := slices.IndexFunc(list, func(s Secret) bool { return registry.SameName(s.Name, name) }); at >= 0 {
		return &list[at]
	}
	return nil
}

// Value returns the value of a secret, or "" if it has none.
func (o Owner) Value(tx *registry.Tx, name string) (string, error) {
	value, err := tx.Secret(schema.CredentialName(o.ID, name))
	if err != nil {
		return "", fmt.Errorf("read the secret %s: %w", name, err)
	}
	return string(value), nil
}

// AddTo adds the secrets to the properties for an agent. It returns the names of all secrets, also
// of those that are lost or cannot be read, so that the agent is not started without them.
func (o Owner) AddTo(tx *registry.Tx, properties map[string]any) (names []string, err error) {
	list, err := o.List(tx)
	for _, s := range list {
		value, failed := o.Value(tx, s.Name)
		if names, err = append(names, s.Name), errors.Join(err, failed); value != "" {
			properties[s.Name] = value
		}
	}
	return names, err
}

// Set stores a secret. Revision 0 selects a new one.
func (o Owner) Set(tx *registry.Tx, name, value string, revision uint64) error {
	if !slices.ContainsFunc(restypes.Find(o.Type).Secrets, func(fixed string) bool { return registry.SameName(fixed, name) }) {
		tx.Requires(registry.SecretsVersion)
	}
	if revision == 0 {
		revision = rand.Uint64() | 1 //nolint:gosec // it only has to differ from the last one
	}
	key, _, err := tx.CreateKey(o.Key, bulk.KeySecrets, nil)
	if err != nil {
		return err
	}
	return errors.Join(
		tx.SetValue(key, name, registry.TypeQWord, binary.LittleEndian.AppendUint64(nil, revision)),
		tx.SetSecret(schema.CredentialName(o.ID, name), []byte(value)),
	)
}

// Delete deletes a secret, if it is set.
func (o Owner) Delete(tx *registry.Tx, name string) error {
	key, err := tx.OpenKey(o.Key, bulk.KeySecrets)
	if err == nil {
		err = tx.DeleteValue(key, name)
	}
	if err != nil && !errors.Is(err, registry.ErrNotFound) {
		return err
	}
	return tx.SetSecret(schema.CredentialName(o.ID, name), nil)
}

// CopyTo gives another owner the same secrets. A lost secret is lost there too.
func (o Owner) CopyTo(tx *registry.Tx, to Owner) error {
	list, err := o.List(tx)
	if err != nil {
		return err
	}
	for _, s := range list {
		value, failed := o.Value(tx, s.Name)
		if failed == nil {
			failed = to.Set(tx, s.Name, value, s.Revision)
		}
		if failed != nil {
			return failed
		}
	}
	return nil
}

// Drop deletes the records of an owner. The caller deletes its key, and with that the markers.
func Drop(tx *registry.Tx, id string) error {
	names, err := tx.SecretNames(schema.CredentialName(id, ""))
	for _, name := range names {
		err = errors.Join(err, tx.SetSecret(name, nil))
	}
	return err
}

// Unseal decrypts a secret from a backup of this cluster.
func Unseal(tx *registry.Tx, s *bulk.Sealed) (string, error) {
	value, err := tx.OpenSecret(schema.CredentialName(s.Owner, s.Name), s.Data)
	return string(value), err
}
