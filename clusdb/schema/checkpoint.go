package schema

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"strings"

	"clusd/clusdb/registry"
)

// Checkpoints returns the files and directories that move with a resource: the absolute paths among
// its registry and crypto checkpoints. Other entries name Windows registry keys, which do not exist
// on Linux. changed increases with each change of the lists.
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

// ContentsKey returns the path of the key that stores the contents of a resource's checkpoints.
func ContentsKey(resource string) string { return KeyCheckpoints + `\` + resource }

// ContentsValue returns the name of the value under ContentsKey for one path. It is a hash, because
// paths are case-sensitive and value names are not.
func ContentsValue(path string) string {
	sum := sha256.Sum256([]byte(path))
	return hex.EncodeToString(sum[:16])
}

// RefusalsKey returns the path of the key that lists the nodes whose files of a path could not be
// stored. Each value is named by a node ID and holds the reason.
func RefusalsKey(resource, path string) string {
	return ContentsKey(resource) + `\` + ContentsValue(path)
}

// MarksKey returns the path of the key that records, for each node, its contents of a path when
// they last matched the database.
func MarksKey(resource, path string) string { return RefusalsKey(resource, path) + `\Marks` }

// Refusals returns, by node ID, the resources whose files could not be stored, with the reasons.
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

// addRefusals adds the refusals of one path to list.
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
	name, err := ObjectName(tx, of, resource)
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
