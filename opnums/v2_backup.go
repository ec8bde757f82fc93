package opnums

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"clusd/clusdb/archive"
	"clusd/opnums/win32"
	"clusd/opnums/wire"
)

// backupClusterDatabase implements ApiBackupClusterDatabase ([MS-CMRP] 3.1.4.1.104). It writes an
// archive. Only the last element of the client's path is used, in the configured backup directory,
// so that a client cannot write anywhere else. It replaces no file.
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
	b, err := c.session.Backup()
	if err != nil {
		return fmt.Errorf("back up: %w", err)
	}
	if err = c.db.CheckRoom(c.backupDir, len(b.Data)); err != nil {
		return fmt.Errorf("back up: %w", err)
	}
	err = archive.CreateFile(filepath.Join(c.backupDir, name), b.Data)
	if errors.Is(err, os.ErrExist) {
		return win32.ErrAlreadyExists
	}
	return err
}
