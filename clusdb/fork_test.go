package clusdb

import (
	"os/exec"
	"sync"
	"testing"

	"github.com/rs/zerolog"
)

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
