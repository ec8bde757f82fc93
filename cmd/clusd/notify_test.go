//go:build system || long

package main

import (
	"crypto/rand"
	"encoding/json"
	"errors"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/rs/zerolog"

	"clusd/clusdb"
	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/cmd/clusd/internal/exit"
	"clusd/internal/testkit/testnode"
)

// notified starts a command and returns a function that waits for its next sd_notify(3) message.
func (m *machine) notified(args ...string) (until func(want string)) {
	m.t.Helper()
	socket := "@clusd-test-" + rand.Text()
	manager, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: socket, Net: "unixgram"})
	if err != nil {
		m.t.Fatal(err)
	}
	m.t.Cleanup(func() { _ = manager.Close() })
	m.t.Setenv("NOTIFY_SOCKET", socket)
	m.start(args...)
	return func(want string) {
		m.t.Helper()
		buf := make([]byte, 4096)
		size, err := 0, manager.SetReadDeadline(time.Now().Add(time.Minute))
		for err == nil && (size == 0 || strings.HasPrefix(string(buf), "STATUS=")) { // a slow start sends those
			size, err = manager.Read(buf)
		}
		if err != nil || !strings.HasPrefix(string(buf[:size]), want+"\n") {
			m.t.Errorf("clusd %s notifies %q, want %s: %v", args[0], buf[:size], want, err)
		}
	}
}

// useLongLeases sets the leases of a stopped cluster to 30 s, which even a busy machine renews in
// time.
func (m *machine) useLongLeases() {
	m.t.Helper()
	m.change(func(tx *registry.Tx) error { return tx.SetDWord(registry.Root, schema.ValSameSubnetThreshold, 120) })
}

// change changes the database of a cluster that is not running.
func (m *machine) change(fn func(tx *registry.Tx) error) {
	m.t.Helper()
	db, err := clusdb.Open(clusdb.Options{Dir: filepath.Join(m.dir, "db"), Logger: zerolog.Nop(), Reserve: 1})
	if err != nil {
		m.t.Fatal(err)
	}
	err = db.WaitReady(m.t.Context())
	if err == nil {
		err = db.Update(m.t.Context(), registry.Who{}, fn)
	}
	if err = errors.Join(err, db.Close()); err != nil {
		m.t.Fatal(err)
	}
}

// checkReloadRefusals checks that a running node refuses a reload that the new process would not
// survive.
func (m *machine) checkReloadRefusals() {
	m.t.Helper()
	text, wrong := testnode.ReadFile(m.t, m.config), m.config+".wrong"
	taken, err := net.Listen("tcp", m.address+":0")
	if err != nil {
		m.t.Fatal(err)
	}
	defer taken.Close()
	port := strconv.Itoa(int(testnode.Port(taken)))
	for _, change := range []struct {
		code              int
		from, to, message string
	}{
		{exit.Config, "name: n1", "name: n9", `node.name: N9 is not the name of this node, N1`},
		{exit.Config, "address: " + m.address, "address: 192.0.2.1", `192.0.2.1 is not an address of this machine .*`},
		{exit.InUse, "rpc: {", "rpc: {port: " + port + ", ", `port ` + port + ` of .* is in use by another program .* set rpc.port to another port`},
		{exit.InUse, "node: {", "node: {port: " + port + ", ", `port ` + port + ` of .* is in use by another program .* set node.port to another port`},
	} {
		if err := os.WriteFile(wrong, []byte(strings.Replace(text, change.from, change.to, 1)), 0o600); err != nil {
			m.t.Fatal(err)
		}
		wantFailure(m.t, change.code, change.message, "reload", "--config", wrong)
	}
	key := filepath.Join(m.dir, "db.key")
	if err := os.Rename(key, key+".away"); err != nil {
		m.t.Fatal(err)
	}
	wantFailure(m.t, exit.Database, `.*reload refused, the node keeps running: the key of the cluster's secrets cannot be read.*`, "reload", "--config", m.config)
	if err := os.Rename(key+".away", key); err != nil {
		m.t.Fatal(err)
	}
	accounts := filepath.Join(m.dir, "users.json")
	if err := os.Chmod(accounts, 0o644); err != nil {
		m.t.Fatal(err)
	}
	wantFailure(m.t, exit.Access, `.*users.json.*chmod.*`, "reload", "--config", m.config)
	if err := os.Chmod(accounts, 0o600); err != nil {
		m.t.Fatal(err)
	}
}

// A node and a witness notify the service manager when they are ready and when they begin to stop.
func TestNotify(t *testing.T) {
	node, witness := newMachine(t, "n1", testnode.Address(46)), newMachine(t, "w", testnode.Address(47))
	node.do("form", "--name", "c1", "--timing", "fast")
	node.useLongLeases() // or a busy machine takes longer to reload than the lease lasts
	nodeSays := node.notified("run")
	nodeSays("READY=1")
	node.checkReloadRefusals()
	node.do("reload")
	nodeSays("READY=1") // it has not stopped in between
	witnessSays := witness.notified("witness", node.address, "--token", node.token())
	witnessSays("READY=1")
	if out := node.do("status", "--active", "--output", "json"); !strings.Contains(out, `"active": true`) || !json.Valid([]byte(out)) {
		t.Error(out)
	}
	if out := node.do("status", "--output", "json"); !strings.Contains(out, `"program": "`+testVersion+`"`) {
		t.Errorf("the node does not report its version: %s", out)
	}
	for _, end := range []struct {
		m    *machine
		says func(string)
	}{{witness, witnessSays}, {node, nodeSays}} {
		if err := end.m.cmd.Process.Signal(syscall.SIGTERM); err != nil {
			t.Fatal(err)
		}
		end.says("STOPPING=1")
		end.m.wait(end.m.done)
	}
}
