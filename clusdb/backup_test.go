package clusdb

import (
	"bytes"
	"errors"
	"os"
	"testing"

	"clusd/clusdb/archive"
	"clusd/clusdb/registry"
)

func TestBackupForms(t *testing.T) {
	dir := formed(t)
	db := opened(t, dir)
	key, err := os.ReadFile(registry.SecretsFile(dir))
	if err != nil {
		t.Fatal(err)
	}
	check := func(b *Backup, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		a, err := archive.Read(bytes.NewReader(b.Data))
		if err == nil {
			err = a.Authenticate(key)
		}
		if err != nil {
			t.Fatal(err)
		}
		t.Logf("%+v", a.Manifest)
	}
	check(db.Backup(t.Context(), BackupOptions{}))
	check(db.Backup(t.Context(), BackupOptions{Local: true}))
	if _, err = BackupStopped(t.Context(), dir, BackupInfo{}, BackupOptions{}, testLog(t)); !errors.Is(err, ErrInUse) {
		t.Errorf("backup of an open directory: %v", err)
	}
	if err = db.Close(); err != nil {
		t.Fatal(err)
	}
	check(BackupStopped(t.Context(), dir, BackupInfo{}, BackupOptions{}, testLog(t)))
}
