package testnode

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/rs/zerolog"

	"clusd/clusdb"
)

// savedFile is a file of a database. Most of the log is zeros, which a copy leaves as a hole.
type savedFile struct {
	path string // relative to the parent of the database's directory
	data []byte // without the zeros at its end
	size int64
}

// databaseName is the name of a database's directory. Its key is a file beside it.
const databaseName = "db"

var (
	templates sync.Map // functions that return the files, by options and number
	numbers   sync.Map // has the names of the running tests, each with the numbers that it uses
)

// Form returns the directory of a new one-node database. Forming a database and building its store
// cost more than most tests, so different tests get copies of one database. The databases that one
// test has at the same time are different clusters, with their own IDs and keys.
func Form(tb testing.TB, o clusdb.FormOptions) string {
	tb.Helper()
	create := sync.OnceValues(func() ([]savedFile, error) { return formTemplate(tb, o) })
	template, _ := templates.LoadOrStore(fmt.Sprintf("%+v %d", o, reserveNumber(tb)), create)
	files, err := template.(func() ([]savedFile, error))()
	if err != nil {
		tb.Fatal(err)
	}
	parent := tb.TempDir()
	for _, f := range files {
		if err = f.writeIn(parent); err != nil {
			tb.Fatal(err)
		}
	}
	return filepath.Join(parent, databaseName)
}

// reserveNumber reserves the lowest number that neither the top-level test nor its subtests use.
func reserveNumber(tb testing.TB) int {
	tb.Helper()
	test, _, _ := strings.Cut(tb.Name(), "/")
	for n := 0; ; n++ {
		key := fmt.Sprint(test, " ", n)
		if _, taken := numbers.LoadOrStore(key, true); !taken {
			tb.Cleanup(func() { numbers.Delete(key) })
			return n
		}
	}
}

// formTemplate forms a database, opens it once to build its store, and returns its files.
func formTemplate(tb testing.TB, o clusdb.FormOptions) ([]savedFile, error) {
	tb.Helper()
	parent := tb.TempDir()
	dir := filepath.Join(parent, databaseName)
	if err := clusdb.Form(dir, o); err != nil {
		return nil, err
	}
	db, err := clusdb.Open(clusdb.Options{Dir: dir, Logger: zerolog.Nop(), Reserve: 1})
	if err != nil {
		return nil, err
	}
	err = db.WaitReady(tb.Context())
	if err = errors.Join(err, db.Close()); err != nil {
		return nil, err
	}
	return saveFiles(os.DirFS(parent))
}

func saveFiles(dir fs.FS) ([]savedFile, error) {
	var files []savedFile
	err := fs.WalkDir(dir, ".", func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		data, err := fs.ReadFile(dir, path)
		files = append(files, savedFile{path, bytes.Clone(bytes.TrimRight(data, "\x00")), int64(len(data))})
		return err
	})
	return files, err
}

func (f savedFile) writeIn(parent string) error {
	path := filepath.Join(parent, f.path)
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return err
	}
	if err := os.WriteFile(path, f.data, 0o600); err != nil {
		return err
	}
	return os.Truncate(path, f.size)
}
