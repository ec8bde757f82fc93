package schema

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"slices"

	"clusd/clusdb/registry"
)

// RemoveNode removes a node, its interfaces, and its entries in the lists of owners.
func RemoveNode(tx *registry.Tx, node string) error {
	if err := tx.DeleteTree(registry.Root, KeyNodes+`\`+node); err != nil {
		return err
	}
	cards, err := Objects(tx, ClassNetInterface)
	if err != nil {
		return err
	}
	for _, o := range cards {
		of, err := tx.String(o.Key, ValNode)
		if err == nil && of == node {
			err = tx.DeleteTree(registry.Root, KeyNetworkInterfaces+`\`+o.ID)
		}
		if err != nil {
			return err
		}
	}
	for _, l := range []struct {
		class Class
		value string
	}{{ClassGroup, ValPreferredOwners}, {ClassResource, ValPossibleOwners}, {ClassResourceType, ValPossibleNodes}} {
		if err := removeFromLists(tx, l.class, l.value, node); err != nil {
			return err
		}
	}
	return errors.Join(Touch(tx, ClassNode), Touch(tx, ClassNetInterface))
}

// removeFromLists removes a node from a list value of every object of a class. A resource's only
// possible owner stays, because an empty list would allow all nodes. The resource then runs nowhere
// until a client changes the list. Node IDs are never reused.
func removeFromLists(tx *registry.Tx, c Class, value, node string) error {
	all, err := Objects(tx, c)
	if err != nil {
		return err
	}
	for _, o := range all {
		owners, err := tx.Strings(o.Key, value)
		if err != nil {
			return err
		}
		left := slices.DeleteFunc(slices.Clone(owners), func(s string) bool { return s == node })
		if len(left) == len(owners) || len(left) == 0 && c == ClassResource {
			continue
		}
		if err := tx.SetStrings(o.Key, value, left); err != nil {
			return err
		}
	}
	return nil
}

// CreateObject creates a key with values. In values, each name is followed by a string, a uint32 or
// a list of strings. A new key in a container also gets the sub-key Parameters.
func CreateObject(tx *registry.Tx, container, id string, values ...any) error {
	path := id
	if container != "" {
		path = container + `\` + id
	}
	key, created, err := tx.CreateKey(registry.Root, path, nil)
	if err != nil {
		return err
	}
	for i := 0; i < len(values); i += 2 {
		if err = SetTyped(tx, key, values[i].(string), values[i+1]); err != nil {
			return err
		}
	}
	if container == "" || !created {
		return nil
	}
	_, _, err = tx.CreateKey(key, KeyParameters, nil)
	return err
}

// SetTyped writes a string, a uint32 or a list of strings as a value.
func SetTyped(tx *registry.Tx, key registry.KeyID, name string, v any) error {
	switch v := v.(type) {
	case string:
		return tx.SetString(key, name, v)
	case uint32:
		return tx.SetDWord(key, name, v)
	case []string:
		return tx.SetStrings(key, name, v)
	}
	return fmt.Errorf("value %s: type %T", name, v)
}

// NewID returns a random GUID in the form that the IDs of cluster objects have.
func NewID() string {
	var b [16]byte
	_, _ = io.ReadFull(rand.Reader, b[:]) // crypto/rand does not fail
	b[6] = b[6]&0x0f | 0x40
	b[8] = b[8]&0x3f | 0x80
	return fmt.Sprintf("%x-%x-%x-%x-%x", b[:4], b[4:6], b[6:8], b[8:10], b[10:])
}
