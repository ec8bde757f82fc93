package pgdata

import (
	"errors"
	"os"
	"path/filepath"
	"syscall"
	"testing"
)

func ownDirectory(t *testing.T) Directory {
	t.Helper()
	me := &Account{Credential: syscall.Credential{Uid: uint32(os.Getuid()), Gid: uint32(os.Getgid())}}
	return NewDirectory(filepath.Join(t.TempDir(), "parent", "shop"), me)
}

func succeed(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}
