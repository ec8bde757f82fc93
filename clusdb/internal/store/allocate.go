package store

import (
	"errors"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"
)

// Badger writes the log of its memtable through a memory map of a sparse file. If another program
// fills the disk, the next new page would end the process with SIGBUS.

// memTableLogBytes is how much of its log a memtable can use: its size, and one more transaction.
const memTableLogBytes = MemTableSize + MemTableSize/4

// AllocateLog allocates the blocks of a new memtable log, so that the store can go on writing until
// that memtable is full. Only the goroutine that writes may call it. It is a precaution, so a file
// system that cannot allocate blocks causes no error.
func (s *Store) AllocateLog() {
	if s.Sparse {
		return
	}
	dir, err := os.Stat(s.dir)
	if err != nil || dir.ModTime().Equal(s.allocated) {
		return
	}
	entries, err := os.ReadDir(s.dir)
	if err != nil {
		return
	}
	for _, entry := range entries {
		if filepath.Ext(entry.Name()) != ".mem" {
			continue
		}
		if err := allocate(filepath.Join(s.dir, entry.Name())); errors.Is(err, unix.ENOSPC) {
			return // the next call tries again
		}
	}
	s.allocated = dir.ModTime()
}

func allocate(name string) error {
	f, err := os.OpenFile(name, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	err = unix.Fallocate(int(f.Fd()), unix.FALLOC_FL_KEEP_SIZE, 0, memTableLogBytes)
	return errors.Join(err, f.Close())
}
