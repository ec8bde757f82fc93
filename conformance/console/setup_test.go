//go:build system || long

package console

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"clusd/conformance/nodes"
	"clusd/internal/api/clones"
)

// The read-only account that TestSetUp creates.
const auditor, auditorPassword = "auditor", "Second-2-Second"

// TestSetUp sets a cluster up with the console alone. It goes on after a case has failed, because
// most of the later cases can still pass.
func TestSetUp(t *testing.T) {
	c, b := start(t)
	s := &setUp{c: c, b: b, spare: c.Next(c.WaitOnline(t, coreGroup, nil))}
	b.do(t, "logIn", admin, nodes.Password)
	t.Run("accounts, access and tokens", s.accounts)
	t.Run("manifest", s.manifest)
	t.Run("evict", s.evict)
	t.Run("witness", s.witness)
	t.Run("join", s.join)
	t.Run("clone", s.clone)
	t.Run("logs", s.logs)
	t.Run("read-only user", s.readOnly)
	t.Run("delete the clone", s.deleteClone)
	b.do(t, "useProfile", "tolerant") // last, because a long lease slows the eviction down
}

type setUp struct {
	c     *nodes.Cluster
	b     *browser
	spare *nodes.Node // is evicted and joins again; it does not serve the console
}

func (s *setUp) accounts(t *testing.T) {
	s.b.do(t, "addAccount", auditor, auditorPassword)
	s.b.do(t, "issueAndRevokeToken", auditor)
	s.b.do(t, "grantAndBlock", reader)
	s.b.do(t, "retireAccount", reader)
}

func (s *setUp) manifest(t *testing.T) {
	s.b.do(t, "applyManifest", "Shop", s.spare.Name)
	s.c.WaitOnline(t, "Shop", s.spare)
	if _, _, err := s.c.Owner("Unwanted"); err == nil {
		t.Error("a preview has created a group")
	}
	s.b.do(t, "exportMatches", "Shop")
}

func (s *setUp) evict(t *testing.T) {
	s.b.do(t, "evict", s.spare.Name, "Shop")
	s.c.WaitElsewhere(t, "Shop", s.spare)
}

func (s *setUp) witness(t *testing.T) {
	first, second := t.TempDir(), t.TempDir()
	s.b.do(t, "setWitness", first)
	s.b.do(t, "changeWitness", first, second)
	if files, err := os.ReadDir(second); len(files) == 0 {
		t.Errorf("the witness has no file: %v", err)
	}
	s.b.do(t, "removeWitness")
}

// join runs the command that the console has put on the clipboard.
func (s *setUp) join(t *testing.T) {
	if err := s.spare.AwaitExit(); err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(t.TempDir(), "command")
	s.b.do(t, "showJoinCommand", file)
	command, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	args, ok := strings.CutPrefix(string(command), "clusd ")
	if !ok {
		t.Fatalf("the command is %q", command)
	}
	if _, err := s.spare.Clusd("", strings.Fields(args)...); err != nil {
		t.Fatal(err)
	}
	if err := s.spare.Start(); err != nil {
		t.Fatal(err)
	}
	s.b.do(t, "seeArrival", s.spare.Name)
	s.c.WaitActive(t)
}

func (s *setUp) clone(t *testing.T) {
	s.b.do(t, "newClone", "store", "ocf:heartbeat:Stateful", "NODE1", "NODE2")
	s.b.do(t, "startClone", "store")
	s.b.do(t, "editClone", "store", "NODE3", "Sessions")
	s.c.WaitProperty(t, clones.InstanceName("store", "NODE3"), "Description", func(v string) bool { return v == "Sessions" })
}

func (s *setUp) logs(t *testing.T) {
	s.b.do(t, "searchLogs", s.spare.Name, admin, auditor)
	s.b.do(t, "fitPhone", "access", "manifest", "logs", "logs/audit", "clones")
}

func (s *setUp) readOnly(t *testing.T) {
	s.b.do(t, "logOut")
	s.b.do(t, "logIn", auditor, auditorPassword)
	s.b.do(t, "offerNoChanges", "access", "quorum", "nodes", "nodes/NODE1", "clones", "logs/audit")
	s.b.do(t, "see", "logs", "Subsystem")
	s.b.do(t, "previewOnly")
}

func (s *setUp) deleteClone(t *testing.T) {
	s.b.do(t, "logOut")
	s.b.do(t, "logIn", admin, nodes.Password)
	s.b.do(t, "deleteClone", "store")
	if _, err := s.c.State(clones.InstanceName("store", "NODE1")); err == nil {
		t.Error("an instance still exists")
	}
}
