package store

import (
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"clusd/internal/api/location"
	"clusd/internal/witness"
)

const (
	childArgument = "serve-store"
	cluster       = "5b1c5a0e-7d0f-4c56-9a41-3f2f0e6d8c11"
)

func TestMain(m *testing.M) {
	if len(os.Args) >= 2 && os.Args[1] == childArgument {
		if len(os.Args) == 3 {
			net.DefaultResolver = resolverAt(os.Args[2])
		}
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

// openHere opens a store in this process. Its address must have no host name.
func openHere(l location.Location) medium { return newMedium(l, cluster, newNames(nil, "")) }

// inspect returns the flaws that a node finds in a store.
func inspect(tb testing.TB, o *Opener, l location.Location) []location.Flaw {
	tb.Helper()
	flaws, err := o.Inspect(tb.Context(), cluster, l.Encode())
	must(tb, err)
	return flaws
}

// wantFlaw checks that there is one flaw with the text, or none if that is empty.
func wantFlaw(t *testing.T, flaws []location.Flaw, text string, serious bool) {
	t.Helper()
	if text == "" && len(flaws) == 0 {
		return
	}
	if text == "" || len(flaws) != 1 || !strings.Contains(flaws[0].String(), text) || flaws[0].Serious != serious {
		t.Errorf("got the flaws %q, want %q (serious: %v)", flaws, text, serious)
	}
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

func waitFor(t *testing.T, what string, done func() bool) {
	t.Helper()
	for deadline := time.Now().Add(30 * time.Second); !done(); time.Sleep(5 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatal("timed out waiting for " + what)
		}
	}
}
