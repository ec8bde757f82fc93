package agent

import (
	"errors"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"clusd/internal/workload/postgres/pgdata"
)

func ownDirectory(t *testing.T) pgdata.Directory {
	t.Helper()
	me := &pgdata.Account{Credential: syscall.Credential{Uid: uint32(os.Getuid()), Gid: uint32(os.Getgid())}}
	return pgdata.NewDirectory(filepath.Join(t.TempDir(), "parent", "shop"), me)
}

func succeed(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}
