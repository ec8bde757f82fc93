package store

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"clusd/internal/witness"
	"clusd/internal/witness/location"
)

const (
	childArgument = "serve-store"
	cluster       = "5b1c5a0e-7d0f-4c56-9a41-3f2f0e6d8c11"
)

func TestMain(m *testing.M) {
	if len(os.Args) == 2 && os.Args[1] == childArgument {
		if Serve(os.Stdin, os.Stdout) != nil {
			os.Exit(1)
		}
		os.Exit(0)
	}
	os.Exit(m.Run())
}

// newNode returns the opener of another node.
func newNode(tb testing.TB) *Opener {
	tb.Helper()
	return &Opener{Args: []string{"store.test", childArgument}, LockFile: filepath.Join(tb.TempDir(), "lock")}
}

func openOn(tb testing.TB, o *Opener, l location.Location) witness.Store {
	tb.Helper()
	s, err := o.Open(tb.Context(), cluster, l.Encode())
	must(tb, err)
	tb.Cleanup(func() { s.Close() })
	return s
}

// open opens a store in a new process, as another node.
func open(tb testing.TB, l location.Location) witness.Store {
	tb.Helper()
	return openOn(tb, newNode(tb), l)
}

func must(tb testing.TB, err error) {
	tb.Helper()
	if err != nil {
		tb.Fatal(err)
	}
}

func wantError(t *testing.T, err error, text string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), text) {
		t.Fatalf("got %v, want an error with %q", err, text)
	}
}
