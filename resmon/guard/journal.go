package guard

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"clusd/internal/host/atomicfile"
)

// journal holds an Entry for each resource that may be running. It is not synced: it only has to
// survive the death of processes, since nothing that it lists is running after a machine crash.
type journal struct {
	dir   string
	write func(path string, data []byte, mode fs.FileMode) error
}

func openJournal(dir string) (*journal, error) {
	j := &journal{dir: filepath.Join(dir, JournalOf), write: atomicfile.WriteVolatile}
	files, _ := os.ReadDir(j.dir) // ReadJournal reports a failure
	for _, f := range files {
		if atomicfile.IsTemporary(f.Name()) { // one of release 0.3.0 may hold a secret
			_ = j.remove(f.Name()) // a read-only disk must not prevent a stop
		}
	}
	return j, os.MkdirAll(j.dir, 0o700)
}

func (j *journal) path(id string) string { return filepath.Join(j.dir, id) }

// put atomically replaces the entry of a resource.
func (j *journal) put(e Entry) error {
	b, err := json.Marshal(e)
	if err != nil {
		return err
	}
	if err = j.write(j.path(e.ID), b, 0o600); err != nil {
		return fmt.Errorf("journal: %w", err)
	}
	return nil
}

func (j *journal) remove(id string) error {
	if err := os.Remove(j.path(id)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("journal: %w", err)
	}
	return nil
}

// ReadJournal returns the entries in the guardian's directory. A corrupt file yields an entry with
// only an ID, which is enough to kill the resource's scope.
func ReadJournal(dir string) ([]Entry, error) {
	files, err := os.ReadDir(filepath.Join(dir, JournalOf))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("journal: %w", err)
	}
	var entries []Entry
	for _, f := range files {
		if atomicfile.IsTemporary(f.Name()) {
			continue // never acknowledged
		}
		b, err := os.ReadFile(filepath.Join(dir, JournalOf, f.Name()))
		if err != nil {
			return nil, fmt.Errorf("journal: %w", err)
		}
		var e Entry
		if json.Unmarshal(b, &e) != nil || e.ID != f.Name() {
			e = Entry{ID: f.Name()}
		}
		entries = append(entries, e)
	}
	return entries, nil
}
