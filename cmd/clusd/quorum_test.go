//go:build system || long

package main

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/rs/zerolog"

	"clusd/clusdb"
	"clusd/clusdb/registry"
	"clusd/cmd/clusd/internal/exit"
	"clusd/internal/testkit/testnode"
)

// machine simulates a machine that runs a node or a witness.
type machine struct {
	t                    *testing.T
	config, dir, address string
	stderr               *os.File // where its log goes; nil: to logFile
	cmd                  *exec.Cmd
	done                 chan struct{} // closed when the process has ended
}

// newMachine returns a machine whose directory path is too long for a socket.
func newMachine(t *testing.T, name, address string) *machine {
	t.Helper()
	m := &machine{t: t, dir: filepath.Join(t.TempDir(), strings.Repeat("long/", 25)+name), config: filepath.Join(t.TempDir(), name+".yaml"), address: address}
	text := fmt.Sprintf("dir: %s\nnode: {name: %s, address: %s}\nrpc: {endpoint_mapper_port: 0}\nresources: {ocf_dir: \"\"}\n", m.dir, name, address)
	if err := os.WriteFile(m.config, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return m
}

func (m *machine) logFile() string { return m.config + ".log" }

// do runs a command of clusd that must succeed.
func (m *machine) do(args ...string) string {
	m.t.Helper()
	out, stderr, code := clusd(m.t, "", append(args, "--config", m.config)...)
	if code != 0 {
		m.t.Fatalf("clusd %q: exit code %d\n%s", args, code, stderr)
	}
	return out
}

// start starts a long-running command.
func (m *machine) start(args ...string) {
	m.t.Helper()
	log, err := os.OpenFile(m.logFile(), os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	if err != nil {
		m.t.Fatal(err)
	}
	defer log.Close()
	cmd, done := exec.Command(program, append(args, "--config", m.config)...), make(chan struct{})
	if cmd.Stdout, cmd.Stderr = log, log; m.stderr != nil {
		cmd.Stderr = m.stderr
	}
	if err := cmd.Start(); err != nil {
		m.t.Fatal(err)
	}
	m.cmd, m.done = cmd, done
	go func() {
		_ = cmd.Wait() // how it ended is in ProcessState
		close(done)
	}()
	m.t.Cleanup(func() {
		_ = cmd.Process.Signal(syscall.SIGTERM)
		m.wait(done)
		if m.t.Failed() {
			m.t.Logf("log of %s:\n%s", m.config, testnode.ReadFile(m.t, m.logFile()))
		}
	})
}

func (m *machine) wait(done chan struct{}) {
	select {
	case <-done:
	case <-time.After(time.Minute):
		_ = m.cmd.Process.Kill()
		<-done
		m.t.Errorf("%s had to be killed", m.config)
	}
}

// kill is kill -9.
func (m *machine) kill() {
	_ = m.cmd.Process.Kill()
	<-m.done
}

// leaves waits for a successful exit and checks that the database was renamed.
func (m *machine) leaves() {
	m.t.Helper()
	m.wait(m.done)
	if code := m.cmd.ProcessState.ExitCode(); code != 0 {
		m.t.Errorf("%s: exit code %d", m.config, code)
	}
	if _, err := os.Stat(filepath.Join(m.dir, "db")); !errors.Is(err, os.ErrNotExist) {
		m.t.Errorf("the database is still in its place: %v", err)
	}
	if _, err := os.Stat(filepath.Join(m.dir, "db.evicted-1")); err != nil {
		m.t.Errorf("the database is not set aside: %v", err)
	}
}

// until waits for a status that matches.
func (m *machine) until(want string) {
	m.t.Helper()
	statusUntil(m.t, m.config, want)
}

func (m *machine) token() string { m.t.Helper(); return strings.TrimSpace(m.do("token", "create")) }

// Two nodes with a witness survive the loss of any one of the three. Then the witness is evicted,
// and a node leaves and rejoins with a new ID.
func TestPairWithWitness(t *testing.T) {
	a, b, w := newMachine(t, "n1", testnode.Address(41)), newMachine(t, "n2", testnode.Address(42)), newMachine(t, "w", testnode.Address(43))
	a.do("form", "--name", "c1", "--timing", "fast")
	a.start("run")
	a.until(`N1: active`)
	key := filepath.Join(b.dir, "db.key")
	if err := errors.Join(os.MkdirAll(b.dir, 0o700), os.Symlink("/run/credentials/none/db.key", key)); err != nil {
		t.Fatal(err)
	}
	_, stderr, code := clusd(t, "", "join", a.address, "--token", a.token(), "--config", b.config)
	if code != exit.OK || !strings.Contains(stderr, key+" was a link and now contains the key itself") {
		t.Fatalf("join: exit code %d\n%s", code, stderr)
	}
	b.start("run")
	b.until(`N2: active`)
	w.start("witness", a.address, "--token", a.token())
	w.until(`W: witness`)
	const all = `quorum: 2 of 3 votes needed; survives the loss of any one voter`
	for _, m := range []*machine{a, b, w} {
		m.until(all)
		m.kill()
		for _, other := range []*machine{a, b} {
			if other != m {
				other.until(`(?s): active.*quorum: 1 of 1 votes`)
			}
		}
		if m == w {
			m.start("witness")
		} else {
			m.start("run")
		}
	}
	a.until(`(?s): active.*` + all + `.*witness`)
	wantFailure(t, exit.Database, `the node says: cluster C1 has no node with the name n9`, "evict", "n9", "--config", a.config)
	w.kill()
	if out := a.do("evict", "w"); out != "W is no longer part of cluster C1\n" {
		t.Errorf("evict prints %q", out)
	}
	w.notified("witness")("READY=1") // systemd treats an exit before READY as a failure
	w.leaves()
	a.until(`quorum: 1 of 1 votes`)
	// The only voter leaves: the other node gets the vote.
	leaver, stays := a, b
	if regexp.MustCompile(`(?m)^1 .* no +member`).MatchString(a.do("status")) {
		leaver, stays = b, a
	}
	if out := leaver.do("leave"); !strings.Contains(out, "has left cluster C1") {
		t.Errorf("leave prints %q", out)
	}
	leaver.leaves()
	stays.until(`(?s): active.*quorum: 1 of 1 votes needed; survives no failure`)
	wantFailure(t, exit.Database, `the node says: .*the only node of the cluster cannot be evicted; to dissolve the cluster: systemctl disable --now clusd, run clusd release-units, and remove `+stays.dir+`/db`, "leave", "--config", stays.config)
	leaver.do("join", stays.address, "--token", stays.token())
	leaver.start("run")
	leaver.until(`(?s): active.*(?m)^3 +N`)
}

// A refused join explains the cause and the remedy.
func TestJoinRefused(t *testing.T) {
	addr := testnode.Address(50)
	dir := filepath.Join(t.TempDir(), "db")
	if err := clusdb.Form(dir, clusdb.FormOptions{Cluster: "C1", Node: "N1", Addresses: []string{addr + ":3344"}}); err != nil {
		t.Fatal(err)
	}
	skew := 10 * time.Minute
	db, err := clusdb.Open(clusdb.Options{
		Dir: dir, Logger: zerolog.Nop(), Reserve: 1, Listen: []string{addr + ":3344"}, Now: func() time.Time { return time.Now().Add(skew) },
	})
	if err != nil {
		t.Fatal(err)
	}
	defer func() {
		if e := db.Close(); e != nil {
			t.Error(e)
		}
	}()
	if err = db.WaitReady(t.Context()); err != nil {
		t.Fatal(err)
	}
	token, err := db.CreateToken(t.Context(), registry.Who{}, time.Hour, "")
	if err != nil {
		t.Fatal(err)
	}
	m := newMachine(t, "n2", testnode.Address(51))
	for _, c := range [][]string{
		{"join", addr, "--token", token},
		{"witness", addr, "--token", token},
	} {
		wantFailure(t, exit.Database, `join at .*: clocks differ too much: that of N2 is ahead by -10m\d+s, and the limit is 5m0s either way`, append(c, "--config", m.config)...)
	}
	for _, command := range []string{"join", "witness"} { // a token may come by standard input
		if _, stderr, code := clusd(t, token+"\n", command, addr, "--config", m.config); code != exit.Database || !strings.Contains(stderr, "clocks differ too much") {
			t.Errorf("%s without --token: exit code %d\n%s", command, code, stderr)
		}
		wantFailure(t, exit.Failure, `join cluster: not a join token, or not all of it`, command, addr, "--config", m.config)
	}
	wantFailure(t, exit.Failure, `join cluster: not a join token, or not all of it`, "join", addr, "--token", "clusd1.x", "--config", m.config)
	wantFailure(t, exit.Failure, `join at .*:1: .* connection refused: does clusd run there, and is this port open\?`, "join", addr+":1", "--token", token, "--config", m.config)
	for _, alone := range [][]string{{"--token", token}, {"--replace"}} {
		wantFailure(t, exit.Usage, `witness takes at most one host, and --token and --replace require it; see clusd witness --help`,
			append([]string{"witness", "--config", m.config}, alone...)...)
	}
}

// One of three nodes continues alone in a new epoch, and the others rejoin it.
func TestForceQuorum(t *testing.T) {
	dir := t.TempDir()
	d := startDev(t, "--nodes", "3", "--dir", dir, "--addr", testnode.Address(45))
	nodes := make([]*machine, 3)
	for i := range nodes {
		nodes[i] = &machine{t: t, dir: filepath.Join(dir, fmt.Sprint("node", i+1)), config: filepath.Join(dir, fmt.Sprint("node", i+1), "clusd.yaml")}
	}
	wantFailure(t, exit.InUse, `the database in .* is open in process \d+: stop that first`, "run", "--force-quorum", "--confirm", "NODE3", "--config", nodes[2].config)
	if err := d.Cmd.Process.Signal(syscall.SIGTERM); err != nil {
		t.Fatal(err)
	}
	d.end()
	copied := nodes[2].config + ".copied"
	if err := os.WriteFile(copied, []byte(strings.Replace(testnode.ReadFile(t, nodes[2].config), "NODE3", "NODE1", 1)), 0o600); err != nil {
		t.Fatal(err)
	}
	wantFailure(t, exit.Config, `node.name: NODE1 is not the name of this node in cluster DEMO, .*`, "run", "--config", copied)
	wantFailure(t, exit.Usage, `quorum not forced: "a password" is not the name of this node, NODE3`, "run", "--force-quorum", "--config", nodes[2].config)
	said, warned, _ := clusd(t, "\n", "run", "--force-quorum", "--config", nodes[2].config)
	if !strings.Contains(said+warned, "all other nodes must be OFF") || !strings.Contains(said+warned, "changes that they made without this node are LOST") {
		t.Errorf("forcing quorum warns of\n%s%s", said, warned)
	}
	nodes[0].start("run", "--prevent-quorum")
	nodes[0].until(`NODE1: waiting for a running cluster`)
	wantFailure(t, exit.Inactive, `NODE1 is not active: waiting for a running cluster.*`, "status", "--active", "--config", nodes[0].config)
	nodes[2].start("run", "--force-quorum", "--confirm", "node3")
	nodes[2].until(`(?s)NODE3: active.*epoch 2`)
	nodes[1].start("run", "--prevent-quorum")
	for i, n := range nodes {
		n.until(`(?s)NODE` + fmt.Sprint(i+1) + `: active.*epoch 2.*quorum: 2 of 3 votes.*1 +NODE1 +1 +up.*2 +NODE2 +2 +up.*3 +NODE3 +3 +up`)
		if _, err := os.Stat(filepath.Join(n.dir, "db.old-epoch-1")); err != nil {
			t.Error(err)
		}
	}
}
