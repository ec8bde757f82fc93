package opnums

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"clusd/clusdb/archive"
	"clusd/internal/api/reason"
	"clusd/internal/host/atomicfile"
	"clusd/opnums/win32"
	"clusd/opnums/wire"
)

// backupClusterDatabase implements ApiBackupClusterDatabase ([MS-CMRP] 3.1.4.1.104). It writes an
// archive. The path is a file in the configured backup directory, or only its name, so that a client
// cannot write anywhere else. It replaces no file.
func backupClusterDatabase(c *call, in *wire.BackupClusterDatabaseIn, _ *wire.BackupClusterDatabaseOut) error {
	if c.backupDir == "" {
		return win32.ErrNotSupported
	}
	name := in.PathName[strings.LastIndexAny(in.PathName, `\/`)+1:]
	if name == "" || strings.HasPrefix(name, ".") || strings.ContainsAny(name, ":*?\"<>|\x00") {
		return win32.ErrInvalidName
	}
	if in.PathName != name && in.PathName != filepath.Join(c.backupDir, name) {
		return reason.Errorf(win32.ErrPathNotFound, "backups are written only to %s: give a file name without a directory", c.backupDir)
	}
	if err := atomicfile.MkdirAll(c.backupDir, 0o700); err != nil {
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
