//go:build system || long

package resmon

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"testing"

	"google.golang.org/protobuf/encoding/protojson"

	"clusd/resmon/guard"
	"clusd/resmon/pb"
)

// lockedScript returns a script that can be stopped only with its secret.
func (n *node) lockedScript() Resource {
	r := n.shellScript("locked", `online) touch running ;;
offline|terminate) [ "$WORD" = open-sesame ] && rm -f running ;;
looksalive|isalive) [ -e running ] ;;`)
	r.Secrets = []string{"Environment.WORD"}
	r.Properties["Environment.WORD"] = "open-sesame"
	return r
}

func (n *node) wantSecretInJournal(want bool) {
	n.t.Helper()
	entry, err := os.ReadFile(filepath.Join(n.dir, guard.JournalOf, "locked"))
	if err != nil || bytes.Contains(entry, []byte("sesame")) != want {
		n.t.Fatalf("the secret should be readable: %t; got %s, %v", want, entry, err)
	}
}

func (n *node) wantScriptRunning(want bool) {
	n.t.Helper()
	if _, err := os.Stat(filepath.Join(n.dir, "running")); (err == nil) != want {
		n.t.Fatalf("the script should be running: %t; got %v", want, err)
	}
}

// A stop gets the secrets although every process that knew them is dead.
func TestSweepWithSecret(t *testing.T) {
	t.Setenv(leaseEnv, "1h")
	n := &node{t: t, dir: shortDir(t)}
	p := newProc(t, n.dir, nil)
	p.online(n.lockedScript())
	n.wantSecretInJournal(false)
	p.killAll(func() bool { return true }, nil)
	n.wantScriptRunning(true)
	sweep(t, n.dir)
	n.wantScriptRunning(false)
}

// A reload encrypts an entry of release 0.3.0, and the resource keeps running.
func TestReloadSealsJournal(t *testing.T) {
	n := &node{t: t, dir: shortDir(t)}
	n.again()
	r := n.lockedScript()
	n.run(Online, r, Onlined)
	entries, errRead := guard.ReadJournal(n.dir)
	released, errEncode := protojson.Marshal(pb.FromResource(r))
	g, err := n.guardianNow(t.Context())
	if err = errors.Join(err, errRead, errEncode); err != nil {
		t.Fatal(err)
	}
	entries[0].Resource = released
	if err = errors.Join(g.link.Call(t.Context(), guard.OpStart, entries[0], nil), n.Detach(t.Context())); err != nil {
		t.Fatal(err)
	}
	n.wantSecretInJournal(true)
	n.again()
	n.wantSecretInJournal(false)
	n.wantScriptRunning(true)
	if err = n.Stop(t.Context()); err != nil {
		t.Error(err)
	}
	n.wantScriptRunning(false)
	nothingLeft(t, n.dir)
}
