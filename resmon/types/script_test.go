package types_test

import (
	"context"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sys/unix"

	"clusd/resmon/types"
)

// deaf is the scope of a script that does not implement terminate and hangs in offline.
type deaf struct {
	types.Env
	said *atomic.Int32 // number of progress reports
}

func (d deaf) Progress(string)           { d.said.Add(1) }
func (deaf) Environ() []string           { return nil }
func (d deaf) Scope() types.Scope        { return d }
func (deaf) Kill(context.Context) error  { return nil }
func (deaf) Empty() (bool, error)        { return true, nil }
func (deaf) Signal(...unix.Signal) error { return nil }

func (deaf) Start(c types.Command, exited func(error)) (types.Process, error) {
	if c.Args[0] != "offline" {
		exited(&types.Exit{Status: 3})
	}
	return gone{}, nil
}

type gone struct{}

func (gone) Signal(unix.Signal) {}
func (gone) Left() bool         { return false }

// The final offline gets half of the time, and reports progress so that the node is not fenced.
func TestScriptLastOffline(t *testing.T) {
	path := filepath.Join(t.TempDir(), "script")
	if err := os.WriteFile(path, nil, 0o700); err != nil {
		t.Fatal(err)
	}
	reg, err := types.NewRegistry(types.Generic())
	if err != nil {
		t.Fatal(err)
	}
	kind, err := reg.Find("Generic Script")
	if err != nil {
		t.Fatal(err)
	}
	synctest.Test(t, func(t *testing.T) {
		var said atomic.Int32
		i, err := kind.Code.Open(deaf{said: &said}, types.Resource{ID: "s", Properties: types.Properties{"ScriptFilepath": path}})
		if err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithTimeout(t.Context(), types.DefaultDeadlockTimeout)
		defer cancel()
		begun := time.Now()
		if err := i.Terminate(ctx); err != nil {
			t.Error(err)
		}
		took := time.Since(begun)
		if took > types.DefaultDeadlockTimeout/2 || took < 100*time.Second || int(said.Load()) < int(took/(10*time.Second)) {
			t.Errorf("Terminate took %v and reported progress %d times", took, said.Load())
		}
	})
}
