package schema

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"strings"

	"clusd/clusdb/registry"
)

// Checkpoints gives the files and directories that follow a resource: the absolute paths among its registry and its crypto
// checkpoints. Others name keys of Windows' registry, which no node has. changed rises with each change of the lists.
func Checkpoints(tx *registry.Tx, resource string) (paths []string, changed uint64, err error) {
	for _, list := range []string{KeyRegSync, KeyCryptoSync} {
		key, err := tx.OpenKey(registry.Root, KeyResources+`\`+resource+`\`+list)
		if errors.Is(err, registry.ErrNotFound) {
			continue
		}
		if err != nil {
			return nil, 0, err
		}
		info, err := tx.Key(key)
		if err != nil {
			return nil, 0, err
		}
		changed = max(changed, info.Changed)
		for v, err := range tx.Values(key) {
			if err != nil {
				return nil, 0, err
			}
			if path := registry.DecodeSZ(v.Data); strings.HasPrefix(path, "/") {
				paths = append(paths, path)
			}
		}
	}
	return paths, changed, nil
}

// ContentsKey is the path of the key that keeps what is in the checkpoints of a resource; ContentsValue is the value there of one path.
func ContentsKey(resource string) string { return KeyCheckpoints + `\` + resource }

// ContentsValue is a digest, since names of values know no case and paths do.
func ContentsValue(path string) string {
	sum := sha256.Sum256([]byte(path))
	return hex.EncodeToString(sum[:16])
}

// RefusalsKey is the path of the key that says which nodes have files of a path that could not be stored: a value for each, with its number as
// the name, and the reason.
func RefusalsKey(resource, path string) string {
	return ContentsKey(resource) + `\` + ContentsValue(path)
}

// MarksKey is the path of the key that says for each node what it had of a path when the database had the same.
func MarksKey(resource, path string) string { return RefusalsKey(resource, path) + `\Marks` }

// Refusals gives, by the number of the node, whose files it has that could not be stored, and why.
func Refusals(tx *registry.Tx) (map[string][]string, error) {
	top, err := tx.OpenKey(registry.Root, KeyCheckpoints)
	if errors.Is(err, registry.ErrNotFound) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	list := map[string][]string{}
	for r, err := range tx.SubKeys(top) {
		if err != nil {
			return nil, err
		}
		paths, _, err := Checkpoints(tx, r.Name)
		if err != nil {
			return nil, err
		}
		for _, path := range paths {
			if err := addRefusals(tx, r.Name, path, list); err != nil {
				return nil, err
			}
		}
	}
	return list, nil
}

// addRefusals adds those of one path.
func addRefusals(tx *registry.Tx, resource, path string, list map[string][]string) error {
	key, err := tx.OpenKey(registry.Root, RefusalsKey(resource, path))
	if errors.Is(err, registry.ErrNotFound) {
		return nil
	}
	if err != nil {
		return err
	}
	of, err := tx.OpenKey(registry.Root, KeyResources+`\`+resource)
	if err != nil {
		return err
	}
	name, err := tx.String(of, ValName)
	if err != nil {
		return err
	}
	for v, err := range tx.Values(key) {
		if err != nil {
			return err
		}
		list[v.Name] = append(list[v.Name], fmt.Sprintf("resource %q: %s", name, registry.DecodeSZ(v.Data)))
	}
	return nil
}
