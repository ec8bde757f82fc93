package checkpoint

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path"
	"path/filepath"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
)

// Export writes the stored files of a resource into dir, which it creates. Each checkpoint keeps
// its path below dir, and its files keep their owners and modes. Export returns the paths that it
// wrote, and those for which nothing is stored. It creates nothing if there are no stored files.
func Export(ctx context.Context, tx *registry.Tx, resource, dir string) (written, missing []string, err error) {
	list, missing, err := readStored(tx, resource)
	if err != nil || len(list) == 0 {
		return nil, missing, err
	}
	// The directory is new and private, so nobody can plant a link in it or run a setuid file.
	if err = os.Mkdir(dir, 0o700); err == nil {
		dir, err = filepath.Abs(dir)
	}
	if err == nil {
		dir, err = filepath.EvalSymlinks(dir)
	}
	if err != nil {
		return nil, missing, err
	}
	root, err := os.OpenRoot(dir) // an earlier checkpoint may have put a link on the way to a later one
	if err != nil {
		return nil, missing, err
	}
	defer root.Close() //nolint:errcheck // what was written is synced
	for _, c := range list {
		below := path.Clean("/" + c.path) // Clean removes ".." from an absolute path
		to := path.Join(dir, below)
		c.owners.here(c.files, hostLookups())
		if err = root.MkdirAll(path.Join(".", path.Dir(below)), 0o700); err == nil {
			err = restore(ctx, to, c.files)
		}
		if err != nil {
			return written, missing, err
		}
		written = append(written, to)
	}
	return written, missing, nil
}

// readStored returns the stored files of all checkpoints of a resource, and the paths without any.
func readStored(tx *registry.Tx, resource string) (list []contents, missing []string, err error) {
	paths, _, err := schema.Checkpoints(tx, resource)
	if err != nil {
		return nil, nil, err
	}
	secret, err := tx.Secret(secretName)
	if err != nil {
		return nil, nil, err
	}
	key, err := tx.OpenKey(registry.Root, schema.ContentsKey(resource))
	if secret == nil || errors.Is(err, registry.ErrNotFound) {
		return nil, paths, nil
	}
	seal, sealErr := registry.NewCipher(secret)
	if err = errors.Join(err, sealErr); err != nil {
		return nil, nil, err
	}
	for _, p := range paths {
		v, err := tx.Value(key, schema.ContentsValue(p))
		if errors.Is(err, registry.ErrNotFound) {
			missing = append(missing, p)
			continue
		}
		c := contents{path: p}
		if err == nil {
			err = c.decode(seal, resource, v.Data)
		}
		if err != nil {
			return nil, nil, fmt.Errorf("read the stored files of %s: %w", p, err)
		}
		list = append(list, c)
	}
	return list, missing, nil
}
