package opnums

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"clusd/clusdb/regfile"
	"clusd/clusdb/registry"
	"clusd/opnums/win32"
	"clusd/opnums/wire"
)

// backupClusterDatabase implements ApiBackupClusterDatabase ([MS-CMRP] 3.1.4.1.104). It writes one
// snapshot of the database as a .reg file. Only the last element of the client's path is used, in
// the configured backup directory, so that a client cannot write anywhere else.
func backupClusterDatabase(c *call, in *wire.BackupClusterDatabaseIn, _ *wire.BackupClusterDatabaseOut) error {
	if c.backupDir == "" {
		return win32.ErrNotSupported
	}
	name := in.PathName[strings.LastIndexAny(in.PathName, `\/`)+1:]
	if name == "" || strings.HasPrefix(name, ".") || strings.ContainsAny(name, ":*?\"<>|\x00") {
		return win32.ErrInvalidName
	}
	if err := os.MkdirAll(c.backupDir, 0o700); err != nil {
		return fmt.Errorf("back up: %w", err)
	}
	f, err := os.OpenFile(filepath.Join(c.backupDir, name), os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if errors.Is(err, os.ErrExist) {
		return win32.ErrAlreadyExists
	}
	if err != nil {
		return fmt.Errorf("back up: %w", err)
	}
	w := regfile.NewWriter(f)
	w.Hex = true
	err = c.view(func(tx *registry.Tx) error { return writeKey(w, tx, registry.Root, "") })
	err = errors.Join(err, w.Flush(), f.Sync(), f.Close())
	if err != nil {
		err = errors.Join(fmt.Errorf("back up: %w", err), os.Remove(f.Name()))
	}
	return err
}

// writeKey writes a key and its subtree. path is relative to the root.
func writeKey(w *regfile.Writer, tx *registry.Tx, id registry.KeyID, path string) error {
	if err := w.WriteKey(regfile.Key{Path: path}); err != nil {
		return err
	}
	for v, err := range tx.Values(id) {
		if err != nil {
			return err
		}
		if err := w.WriteValue(regfile.Value{Name: v.Name, Type: uint32(v.Type), Data: v.Data}); err != nil {
			return err
		}
	}
	for k, err := range tx.SubKeys(id) {
		if err != nil {
			return err
		}
		if err := writeKey(w, tx, k.ID, strings.TrimPrefix(path+`\`+k.Name, `\`)); err != nil {
			return err
		}
	}
	return nil
}
