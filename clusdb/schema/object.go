package schema

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"slices"

	"clusd/clusdb/registry"
)

// RemoveNode removes a node, its interfaces, and its place in the lists of owners.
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

// removeFromLists takes a node out of a list that objects of a class have. The only possible owner of a resource stays in its list, since an empty
// one excludes nobody: the resource then runs nowhere until a client says where it may. No node gets the number again.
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

// CreateObject makes a key with values; each name is followed by a string, uint32 or list of strings. An object of a class
// gets its Parameters.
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
