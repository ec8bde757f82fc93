package node

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/cmd/clusd/internal/config"
	"clusd/internal/testkit/testnode"
	"clusd/resmon/guard"
)

// The guardian has a quarter of a lease to stop all resources, even after the lease has been
// lengthened.
func TestStopBudget(t *testing.T) {
	db := testnode.OpenDB(t)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	told, ended := make(chan time.Duration), make(chan struct{})
	go func() {
		defer close(ended)
		keepStopBudget(ctx, db, func(d time.Duration) {
			select {
			case told <- d:
			case <-ctx.Done():
			}
		})
	}()
	defer func() { cancel(); <-ended }()
	for _, want := range []time.Duration{250 * time.Millisecond, 2500 * time.Millisecond} {
		testnode.Update(t, db, func(tx *registry.Tx) error {
			return tx.SetDWord(registry.Root, schema.ValSameSubnetDelay, uint32(want/time.Millisecond)) // a lease is four delays
		})
		for got := time.Duration(0); got != want; {
			select {
			case got = <-told:
			case <-ctx.Done():
				t.Fatalf("told %v, want %v", got, want)
			}
		}
	}
}

// If the node's directory has a long path, root's guardian directory is in /run, which systemd does
// not clean by age.
func TestGuardDir(t *testing.T) {
	c := &config.Config{Dir: filepath.Join(t.TempDir(), strings.Repeat("long", guard.MaxDir/4))}
	dir, err := guardDir(c)
	if err != nil {
		t.Fatal(err)
	}
	defer os.Remove(dir)
	if len(dir) > guard.MaxDir || strings.HasPrefix(dir, "/run/") != (os.Getuid() == 0) {
		t.Error(dir)
	}
}
