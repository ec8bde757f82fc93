package types_test

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sys/unix"

	"clusd/internal/skip"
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

// able runs scripts that succeed with every verb.
type able struct{ deaf }

func (a able) Scope() types.Scope { return a }

func (able) Start(_ types.Command, exited func(error)) (types.Process, error) {
	exited(nil)
	return gone{}, nil
}

// If a script is gone, its external workload can be stopped by hand. The error says how to tell
// clusd.
func TestScriptStoppedByHand(t *testing.T) {
	skip.UnlessRoot(t, "to write the marker file")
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
	i, err := kind.Code.Open(able{deaf{said: new(atomic.Int32)}}, types.Resource{ID: "s", Properties: types.Properties{"ScriptFilepath": path}})
	if err != nil {
		t.Fatal(err)
	}
	if err = errors.Join(i.IsAlive(t.Context()), os.Remove(path)); err != nil {
		t.Fatal(err)
	}
	err = i.Terminate(t.Context())
	if err == nil {
		t.Fatal("called stopped")
	}
	_, markerPath, _ := strings.Cut(err.Error(), "by hand, remove ")
	markerPath, _, _ = strings.Cut(markerPath, ":")
	if err = errors.Join(os.Remove(markerPath), i.Terminate(t.Context())); err != nil {
		t.Error(err)
	}
}
