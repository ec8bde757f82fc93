package backup

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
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

// segmentsNamed expands names such as 1.FE, which has the timeline and the number.
func segmentsNamed(text string) (names []string) {
	for word := range strings.FieldsSeq(text) {
		names = append(names, "0000000"+strings.Replace(word, ".", "00000000000000", 1))
	}
	return names
}
