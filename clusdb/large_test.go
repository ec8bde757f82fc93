package clusdb

import (
	"bytes"
	"errors"
	"fmt"
	"os/exec"
	"sync"
	"testing"

	"github.com/rs/zerolog"

	"clusd/clusdb/registry"
)

// large returns a change that exceeds one Badger transaction. It either writes blindly or reads
// back what it wrote.
func large(reads bool) func(tx *registry.Tx) error {
	return func(tx *registry.Tx) error {
		for i := range 3 {
			if err := tx.SetValue(registry.Root, fmt.Sprint("large", i), registry.TypeBinary, bytes.Repeat([]byte{byte(i)}, registry.MaxValueSize)); err != nil {
				return err
			}
		}
		if !reads {
			return nil
		}
		if _, err := tx.Value(registry.Root, "large2"); err != nil {
			return errors.New("this is what the caller makes of it")
		}
		return tx.SetDWord(registry.Root, "read", 1)
	}
}

// A newly forked child briefly holds all files of this process. That must not keep a database from
// opening.
func TestOpenWhileStarting(t *testing.T) {
	t.Parallel()
	dir := formed(t)
	stop := make(chan struct{})
	var starting sync.WaitGroup
	defer starting.Wait()
	defer close(stop)
	for range 2 {
		starting.Go(func() {
			for {
				select {
				case <-stop:
					return
				default:
				}
				if err := exec.Command("true").Run(); err != nil {
					t.Error(err)
					return
				}
			}
		})
	}
	for range 30 {
		db, err := Open(Options{Dir: dir, Logger: zerolog.Nop()})
		if err != nil {
			t.Fatal(err)
		}
		if err := db.Close(); err != nil {
			t.Fatal(err)
		}
	}
}
