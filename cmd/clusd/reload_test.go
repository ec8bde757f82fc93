package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"clusd/clusdb"
)

// TestReloadAfterClockWasSet: the next program is known though, by the clock, it was started before the one that it replaces.
func TestReloadAfterClockWasSet(t *testing.T) {
	c := &config{dir: t.TempDir()}
	l, err := net.Listen("unix", c.controlFile())
	if err != nil {
		t.Fatal(err)
	}
	before := time.Now()
	server := &http.Server{ReadHeaderTimeout: time.Minute, Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		reply(w, nodeStatus{Status: clusdb.Status{Serving: true}, Started: before.Add(-2 * time.Hour)}, nil)
	})}
	served := make(chan error)
	go func() { served <- server.Serve(l) }()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	if _, err = awaitProgram(ctx, c, before); err != nil {
		t.Error(err)
	}
	if err = server.Close(); err != nil || !errors.Is(<-served, http.ErrServerClosed) {
		t.Error(err)
	}
}

// application adds a group with a Generic Application, which comes online when the machine starts.
func (m *machine) application(line string) {
	m.t.Helper()
	m.patient()
	m.change(func(tx *clusdb.Tx) error {
		g, _, gerr := tx.CreateKey(clusdb.Root, clusdb.KeyGroups+`\g`, nil)
		r, _, rerr := tx.CreateKey(clusdb.Root, clusdb.KeyResources+`\r`, nil)
		p, _, perr := tx.CreateKey(r, clusdb.KeyParameters, nil)
		return errors.Join(
			gerr, tx.SetString(g, clusdb.ValName, "g"), tx.SetDWord(g, clusdb.ValPersistentState, 1), tx.SetStrings(g, clusdb.ValContains, []string{"r"}),
			rerr, tx.SetString(r, clusdb.ValName, "r"), tx.SetString(r, clusdb.ValType, "Generic Application"), clusdb.Touch(tx, clusdb.ClassGroup),
			perr, tx.SetString(p, "CommandLine", line),
		)
	})
}

// TestStopIsPatient: a node that is stopped lets its resources end by themselves, though that takes longer than a lease and a poll.
func TestStopIsPatient(t *testing.T) {
	long(t)
	m := newMachine(t, "n1", testAddress(52))
	m.do("form", "--name", "c1", "--timing", "fast")
	log := filepath.Join(t.TempDir(), "log")
	said := func() string { b, _ := os.ReadFile(log); return string(b) }
	m.application(fmt.Sprintf(`/bin/sh -c "trap 'sleep 11; echo ended >>%[1]s; exit' TERM; echo began >>%[1]s; while sleep 0.1; do :; done"`, log))
	m.start("run")
	for end := time.Now().Add(time.Minute); said() != "began\n"; <-time.After(10 * time.Millisecond) {
		if time.Now().After(end) {
			t.Fatalf("the application says %q", said())
		}
	}
	if err := m.cmd.Process.Signal(syscall.SIGTERM); err != nil {
		t.Fatal(err)
	}
	m.wait(m.done)
	if said() != "began\nended\n" {
		t.Errorf("the application was killed: it says %q", said())
	}
}

// TestReloadTooLate: a next program that finds the incarnation over stops what runs, and starts it again.
func TestReloadTooLate(t *testing.T) {
	long(t)
	m := newMachine(t, "n1", testAddress(48))
	m.do("form", "--name", "c1", "--timing", "fast")
	dir := t.TempDir()
	log, installed := filepath.Join(dir, "starts"), filepath.Join(dir, "clusd")
	m.application(fmt.Sprintf(`/bin/sh -c "echo >>%s; exec sleep 3600"`, log))
	started := func(times int64) {
		t.Helper()
		for end := time.Now().Add(time.Minute); ; <-time.After(10 * time.Millisecond) {
			if s, err := os.Stat(log); err == nil && s.Size() == times {
				return
			}
			if time.Now().After(end) {
				t.Fatalf("the application is not started %d times", times)
			}
		}
	}
	built := program
	if err := os.Link(built, installed); err != nil {
		t.Fatal(err)
	}
	program = installed
	m.start("run")
	program = built
	started(1)
	next := fmt.Sprintf("#!/bin/sh\nsed -i 's/\"Boot\":[0-9]*/\"Boot\":1/' '%s/succession.json' 2>/dev/null\nexec '%s' \"$@\"\n", m.dir, built)
	if err := os.Remove(installed); err != nil {
		t.Fatal(err)
	}
	wantFailure(t, exitDatabase, `.*not reloaded, all goes on: the next program has to be where this one was: .*`, "reload", "--config", m.config)
	if err := os.WriteFile(installed, []byte(next), 0o755); err != nil {
		t.Fatal(err)
	}
	wantFailure(t, exitFailure, `.*its groups were stopped and started again`, "reload", "--config", m.config)
	started(2)
}

// TestReloadPorts: the next program may have each port that this one has, whatever for, but none of another program at a new address.
func TestReloadPorts(t *testing.T) {
	here, there := netip.MustParseAddr(testAddress(49)), netip.MustParseAddr(testAddress(50))
	own, err := listen(here, 0, "")
	if err != nil {
		t.Fatal(err)
	}
	defer own.Close()
	leaves := sockets()
	taken, err := listen(there, portOf(own), "")
	if err != nil {
		t.Fatal(err)
	}
	defer taken.Close()
	for address, code := range map[netip.Addr]int{here: exitOK, there: exitInUse} {
		c := &config{nodeAddress: address, rpcPort: portOf(own)}
		if err := c.portsFit(leaves); exitCode(err) != code {
			t.Errorf("port %d of %s: %v", c.rpcPort, address, err)
		}
	}
}

// TestReloadOlder: a program that does not know what the nodes write by now would end with the first of it, and again at each start.
func TestReloadOlder(t *testing.T) {
	c := &config{nodeAddress: netip.MustParseAddr("127.0.0.1")}
	running := &nodeStatus{Program: "9.0"}
	running.Version = clusdb.KnownVersion + 1
	if err := c.fits(running); err != nil && strings.Contains(err.Error(), "too old") {
		t.Errorf("a node that has not got its database yet: %v", err)
	}
	running.Copies = make([]clusdb.CopyStatus, 1)
	if err := c.fits(running); exitCode(err) != exitDatabase || !strings.Contains(err.Error(), "install at least the version that runs, 9.0") {
		t.Errorf("%v", err)
	}
}

// TestRemains: what was killed with its node is stopped though the configuration is wrong: where it is, one line may tell.
func TestRemains(t *testing.T) {
	path := filepath.Join(t.TempDir(), "clusd.yaml")
	initial := remains(path).dir
	for text, dir := range map[string]string{
		"dir: /srv/a # a disk\nnode: {name: N, address: 127.0.0.1}\nnonsense: 1\n": "/srv/a",
		"nonsense: 1\n":       initial,
		"dir: [\nnonsense: 1": initial,
	} {
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		if _, err := loadConfig(path); err == nil {
			t.Errorf("%q is taken", text)
		}
		if got := remains(path).dir; got != dir || got == "" {
			t.Errorf("%q: the state is in %q, not in %q", text, got, dir)
		}
	}
	if err := os.WriteFile(path, []byte("fence: {self: reboot}\nresources: {types_dir: /opt/t}\nnonsense: 1\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	if c := remains(path); c.selfFence == "" || c.folders.Plugin != "/opt/t" {
		t.Errorf("of fencing and types %q and %q are left", c.selfFence, c.folders.Plugin)
	}
}
