package checkpoint

import (
	"bytes"
	"context"
	"crypto/cipher"
	"crypto/rand"
	"crypto/sha256"
	"encoding/gob"
	"errors"
	"fmt"
	"slices"
	"time"

	"clusd/clusdb"
	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
)

// The database holds the encrypted files of each checkpoint path, and the holder: the node that may
// have newer files.
const (
	secretName = "checkpoints" // the encryption key, which no client can read
	valHolder  = "Node"        // the node that may have newer files; absent if none
	caller     = "checkpoint"
)

// contents holds the files of one path.
type contents struct {
	path    string
	files   []file // nil if the database already has them
	was     []file // the files in the database before this change
	owners  owners
	version [sha256.Size]byte // hash of the database value
	mark    mark              // of this node
}

// mark records the state of a path on a node when it was last in sync with the database.
type mark struct {
	contentHash [sha256.Size]byte // as in stamp
	version     [sha256.Size]byte // as in contents; an import of the registry may bring back an older one
	mounts      uint8             // as in stamp; fewer mounts mean that a volume is missing
}

// stored is the gob-encoded value for a path, before encryption. Nodes of other versions may know
// more or fewer fields.
type stored struct {
	Files  []file
	Owners owners
	Labels labels
}

// read runs fn on the local replica, and waits while a snapshot is being installed. Failing instead
// would start a resource with old files, or lose its final ones.
func (m *Monitor) read(fn func(tx *registry.Tx) error) error {
	for {
		err := m.local(fn)
		if !errors.Is(err, clusdb.ErrNotReady) {
			return err
		}
		select {
		case <-m.db.Done():
			return err
		case <-m.storing.Done():
			return err
		case <-time.After(pause):
		}
	}
}

// paths returns a resource's checkpoint paths and their version, as schema.Checkpoints does.
func (m *Monitor) paths(id string) (list []string, changed uint64, err error) {
	err = m.read(func(tx *registry.Tx) (err error) { list, changed, err = schema.Checkpoints(tx, id); return err })
	return list, changed, err
}

// load reads the stored files of a resource's paths from the local replica, with owners translated
// to this node's IDs. It also returns the holder.
func (m *Monitor) load(id string, paths []string) (list []contents, holder uint32, err error) {
	err = m.read(func(tx *registry.Tx) (err error) { list, holder, err = m.contents(tx, id, paths); return err })
	for _, c := range list {
		c.owners.here(c.files, m.lookups)
	}
	return list, holder, err
}

func (m *Monitor) contents(tx *registry.Tx, id string, paths []string) (list []contents, holder uint32, err error) {
	key, err := tx.OpenKey(registry.Root, schema.ContentsKey(id))
	if errors.Is(err, registry.ErrNotFound) {
		return nil, 0, nil
	}
	if err == nil {
		holder, err = tx.DWord(key, valHolder, 0)
	}
	if err != nil {
		return nil, 0, err
	}
	secret, err := tx.Secret(secretName)
	if err != nil || secret == nil {
		return nil, holder, err
	}
	seal, err := registry.NewCipher(secret)
	if err != nil {
		return nil, 0, err
	}
	for _, path := range paths {
		v, err := tx.Value(key, schema.ContentsValue(path))
		if errors.Is(err, registry.ErrNotFound) {
			continue
		}
		if err != nil {
			return nil, 0, err
		}
		c := contents{path: path, version: sha256.Sum256(v.Data)}
		if c.mark, err = readMark(tx, seal, id, path, m.db.NodeID()); err != nil {
			return nil, 0, err
		}
		if err = c.decode(seal, id, v.Data); err != nil { // for example, imported from another cluster's registry
			m.log.Warn().Err(err).Str("resource", id).Str("path", path).Msg("failed to decode a stored checkpoint, using this node's files")
			continue
		}
		list = append(list, c)
	}
	return list, holder, nil
}

// decode sets the files and owners from the database value of a resource's path.
func (c *contents) decode(seal cipher.AEAD, id string, value []byte) error {
	plain, err := seal.Open(nil, nil, value, []byte(id+c.path))
	if err != nil {
		return err
	}
	var is stored
	err = gob.NewDecoder(bytes.NewReader(plain)).Decode(&is)
	is.Labels.assign(is.Files)
	c.files, c.owners = is.Files, is.Owners
	return err
}

// pathsPerCommand is the number of paths that fit in one database command.
const pathsPerCommand = registry.MaxCommandBytes/clusdb.MaxValueSize - 1

// store writes the changes and then the holder, which is 0 if no node has newer files. If vital is
// set, the write proceeds even when the disk is nearly full, like the move that it belongs to. Any
// later action of another node sees this write.
func (m *Monitor) store(ctx context.Context, id string, c changes, holder uint32, vital bool) error {
	update := m.db.Update
	if vital {
		update = m.db.Commit
	}
	list := c.list
	for i := range list {
		list[i].owners = ownersOf(list[i].files, m.lookups)
	}
	for len(list) > pathsPerCommand {
		if err := m.commit(ctx, update, func(tx *registry.Tx) error {
			return write(tx, id, m.db.NodeID(), list[:pathsPerCommand], m.db.NodeID())
		}); err != nil {
			return err
		}
		list = list[pathsPerCommand:]
	}
	return m.commit(ctx, update, func(tx *registry.Tx) error {
		if err := write(tx, id, m.db.NodeID(), list, holder); err != nil {
			return err
		}
		return writeRefused(tx, id, m.db.NodeID(), c.refused)
	})
}

// writeRefused records the paths that a node could not store, with the reasons, and clears the
// node's record for all other paths.
func writeRefused(tx *registry.Tx, id string, node uint32, why map[string]string) error {
	paths, _, err := schema.Checkpoints(tx, id)
	if err != nil {
		return err
	}
	name := fmt.Sprint(node)
	for _, path := range paths {
		var key registry.KeyID
		if text, refused := why[path]; refused {
			if key, _, err = tx.CreateKey(registry.Root, schema.RefusalsKey(id, path), nil); err == nil {
				err = tx.SetString(key, name, text)
			}
		} else if key, err = tx.OpenKey(registry.Root, schema.RefusalsKey(id, path)); err == nil {
			err = tx.DeleteValue(key, name)
		}
		if err != nil && !errors.Is(err, registry.ErrNotFound) { // there was no record to clear
			return err
		}
	}
	return nil
}

// write stores a node's files and the holder.
func write(tx *registry.Tx, id string, node uint32, list []contents, holder uint32) error {
	if _, err := tx.OpenKey(registry.Root, schema.KeyResources+`\`+id); err != nil {
		return err // the resource was deleted, along with its checkpoints
	}
	key, _, err := tx.CreateKey(registry.Root, schema.ContentsKey(id), nil)
	if err != nil {
		return err
	}
	// Every command reads and writes this value, so a delayed command cannot take effect after its
	// successor.
	if _, err = tx.DWord(key, valHolder, 0); err == nil {
		err = tx.SetDWord(key, valHolder, holder)
	}
	if err != nil {
		return err
	}
	secret, err := tx.Secret(secretName)
	if err != nil {
		return err
	}
	if secret == nil {
		secret = make([]byte, keySize)
		rand.Read(secret)
		if err = tx.SetSecret(secretName, secret); err != nil {
			return err
		}
	}
	seal, err := registry.NewCipher(secret)
	if err != nil {
		return err
	}
	for _, c := range list {
		if err := c.write(tx, key, seal, id, node); err != nil {
			return err
		}
	}
	return nil
}

func (c *contents) write(tx *registry.Tx, key registry.KeyID, seal cipher.AEAD, id string, node uint32) error {
	if slices.ContainsFunc(c.files, file.isLink) {
		tx.Requires(linksVersion)
	}
	if c.files != nil {
		var plain bytes.Buffer
		if err := gob.NewEncoder(&plain).Encode(stored{c.files, c.owners, labelsOf(c.files)}); err != nil {
			return err
		}
		data := seal.Seal(nil, nil, plain.Bytes(), []byte(id+c.path))
		if err := tx.SetValue(key, schema.ContentsValue(c.path), registry.TypeBinary, data); err != nil {
			return err
		}
		c.mark.version = sha256.Sum256(data)
	}
	marks, _, err := tx.CreateKey(registry.Root, schema.MarksKey(id, c.path), nil)
	if err != nil {
		return err
	}
	plain := slices.Concat(c.mark.contentHash[:], c.mark.version[:], []byte{c.mark.mounts})
	return tx.SetValue(marks, fmt.Sprint(node), registry.TypeBinary, seal.Seal(nil, nil, plain, markOf(id, c.path, node)))
}

// markOf returns the additional authenticated data for a mark.
func markOf(id, path string, node uint32) []byte {
	return fmt.Appendf(nil, "%s%s mark %d", id, path, node)
}

// readMark returns a node's mark, or the zero mark if it has none.
func readMark(tx *registry.Tx, seal cipher.AEAD, id, path string, node uint32) (is mark, err error) {
	var v registry.Value
	key, err := tx.OpenKey(registry.Root, schema.MarksKey(id, path))
	if err == nil {
		v, err = tx.Value(key, fmt.Sprint(node))
	}
	if errors.Is(err, registry.ErrNotFound) {
		return is, nil
	}
	if err != nil {
		return is, err
	}
	if plain, err := seal.Open(nil, nil, v.Data, markOf(id, path, node)); err == nil && len(plain) == 2*sha256.Size+1 {
		is = mark{[sha256.Size]byte(plain), [sha256.Size]byte(plain[sha256.Size:]), plain[2*sha256.Size]}
	}
	return is, nil
}

// pause is the delay before a read or commit is retried.
const pause = 50 * time.Millisecond

// updater is Update or Commit of the database.
type updater func(context.Context, registry.Who, func(*registry.Tx) error) error

// commit retries a change until it succeeds or fails permanently. It gives up if this node loses
// its run lease, because another node may then run the resource.
func (m *Monitor) commit(ctx context.Context, update updater, change func(*registry.Tx) error) error {
	inc, _ := m.db.RunLease()
	for {
		err := update(ctx, registry.Who{Call: caller}, change)
		for _, final := range []error{nil, registry.ErrNotFound, registry.ErrKeyDeleted, registry.ErrTooLarge, clusdb.ErrNoSpace, clusdb.ErrClosed, clusdb.ErrOldNodes} {
			if errors.Is(err, final) {
				return err
			}
		}
		if now, _ := m.db.RunLease(); now != inc || inc == 0 || ctx.Err() != nil {
			return fmt.Errorf("this node is no longer running resources: %w", err)
		}
		time.Sleep(pause)
	}
}
