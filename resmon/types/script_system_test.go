//go:build system || long

package types_test

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"clusd/internal/testkit/need"
	"clusd/resmon/types"
)

// able runs scripts that succeed with every verb.
type able struct{ deaf }

func (a able) Scope() types.Scope { return a }

func (able) Start(c types.Command, exited func(error)) (types.Process, error) {
	if _, err := os.Stat(c.Path); err != nil {
		return nil, err
	}
	exited(nil)
	return gone{}, nil
}

// If a script is gone, its external workload can be stopped by hand. The error says how to tell
// clusd.
func TestScriptStoppedByHand(t *testing.T) {
	need.Root(t, "to write the marker file")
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
