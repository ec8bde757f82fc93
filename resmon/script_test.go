//go:build system || long

package resmon

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// script writes an executable and returns a Generic Script, s1, that runs it.
func (n *node) script(body string) Resource {
	const id = "s1"
	n.t.Helper()
	path := filepath.Join(n.dir, id+".sh")
	text := "#!/bin/sh\ncd " + n.dir + "\necho \"$1\" >>" + id + ".verbs\ncase $1 in\n" + body + "\n*) exit 3;;\nesac\n"
	if err := os.WriteFile(path, []byte(text), 0o700); err != nil {
		n.t.Fatal(err)
	}
	return Resource{ID: id, Name: id, Type: "Generic Script", Properties: Properties{"ScriptFilepath": path}}
}

func (n *node) verbs() string {
	b, _ := os.ReadFile(filepath.Join(n.dir, "s1.verbs"))
	return strings.Join(strings.Fields(string(b)), " ")
}

func TestScript(t *testing.T) {
	n := newNode(t, nil)
	r := n.script(`online) echo progress: half way; echo status: up; sleep 1000 >/dev/null 2>&1 & echo $! >pid;;
isalive) kill -0 $(cat pid);;
offline) kill $(cat pid); while kill -0 $(cat pid) 2>/dev/null; do :; done;;`)
	n.run(Online, r, Onlined)
	if e := n.wait("progress", func(e Event) bool { return e.Kind == Progress }); e.Text != "half way" {
		t.Errorf("%+v", e)
	}
	if e := n.wait("status", func(e Event) bool { return e.Kind == StatusText }); e.Text != "up" {
		t.Errorf("%+v", e)
	}
	n.run(Check, r, Active)
	if e := n.run(Offline, r, Stopped); e.Reason != "" {
		t.Errorf("%+v", e)
	}
	if got, want := n.verbs(), "open online isalive offline isalive"; got != want {
		t.Errorf("ran %q, want %q", got, want)
	}
	if e := n.run(Online, r, Onlined); e.Text != "up" { // as before, so no StatusText follows
		t.Errorf("%+v", e)
	}
	n.run(Offline, r, Stopped)
	n.run(Close, r, Closed)
	if got := n.verbs(); !strings.HasSuffix(got, "close") {
		t.Errorf("ran %q", got)
	}
}

// A script without looksalive is not asked for it again. The last output line is the reason for a
// failure.
func TestScriptFails(t *testing.T) {
	n := newNode(t, nil)
	r := n.script(`online) touch on;;
terminate) rm -f on;;
isalive) test -e on && ! test -e bad || { echo it is bad; exit 1; };;`)
	r.LooksAlive, r.IsAlive = 20*time.Millisecond, 50*time.Millisecond
	n.run(Online, r, Onlined)
	until(t, "polls", func() (string, bool) { return n.verbs(), strings.Count(n.verbs(), "isalive") > 3 })
	if c := strings.Count(n.verbs(), "looksalive"); c != 1 {
		t.Errorf("looksalive was asked %d times", c)
	}
	if err := os.WriteFile(filepath.Join(n.dir, "bad"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if e := n.wait("failure", func(e Event) bool { return e.Kind == Failed }); !e.Proved || !strings.Contains(e.Reason, "exit status 1: it is bad") {
		t.Errorf("%+v", e)
	}
	if got := n.verbs(); !strings.Contains(got, "terminate") {
		t.Errorf("ran %q", got)
	}
}

// A program that saves its data in answer to offline is not interrupted, although offline does not
// wait for it. A helper that offline has forgotten is asked to exit. Its end lets the saving go on.
func TestScriptOfflineDoesNotWait(t *testing.T) {
	t.Parallel()
	n := newNode(t, nil)
	r := n.script(`online) mkfifo idle; sleep 1000 >/dev/null 2>&1 & echo $! >helper
	"$0" program >/dev/null 2>&1 & echo $! >pid; until test -e ready; do sleep 0.01; done;;
program) trap 'trap : TERM; "$0" save; exit' TERM; touch ready; read -r line <>idle;;
save) touch saving; while grep -qs "^State:.[^Z]" /proc/$(cat helper)/status; do sleep 0.01; done; sleep 0.2; touch saved;;
offline) kill $(cat pid); until test -e saving; do sleep 0.01; done;;
isalive) grep -qs "^State:.[^Z]" /proc/$(cat pid)/status;;`)
	n.run(Online, r, Onlined)
	if e := n.run(Offline, r, Stopped); !e.Graceful {
		t.Errorf("%+v", e)
	}
	if _, err := os.Stat(filepath.Join(n.dir, "saved")); err != nil {
		t.Error("the command that saves the data was interrupted")
	}
}

// A script that stays alive whatever is done is not reported as stopped.
func TestScriptStaysAlive(t *testing.T) {
	n := newNode(t, nil)
	r := n.script(`online|terminate) ;; isalive) ! test -e off;;`)
	n.run(Online, r, Onlined)
	if e := n.run(Terminate, r, NotStopped); !strings.Contains(e.Reason, "still active") {
		t.Errorf("%+v", e)
	}
	if err := os.WriteFile(filepath.Join(n.dir, "off"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	n.run(Terminate, r, Stopped)
}

// If Offline and the Terminate after it fail for the same cause, the reason gives it once.
func TestScriptNeverStops(t *testing.T) {
	n := newNode(t, nil)
	r := n.script(`online|offline|terminate) ;; isalive) ! test -e off;;`)
	n.run(Online, r, Onlined)
	if e := n.run(Offline, r, NotStopped); strings.Count(e.Reason, "still active") != 1 || strings.Contains(e.Reason, "\n") {
		t.Errorf("reason %q", e.Reason)
	}
	if err := os.WriteFile(filepath.Join(n.dir, "off"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	n.run(Terminate, r, Stopped)
}

// A hung external workload does not count as stopped just because the scope is empty, even in a
// host that did not start it.
func TestScriptOutside(t *testing.T) {
	n := newNode(t, nil)
	const rest = `online) touch on;; isalive) test -e on && ! test -e hung;;`
	r := n.script(rest)
	r.IsAlive = 50 * time.Millisecond
	n.run(Online, r, Onlined)
	if err := os.WriteFile(filepath.Join(n.dir, "hung"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if e := n.wait("failure", func(e Event) bool { return e.Kind == Failed }); e.Proved || !strings.Contains(e.Reason, "terminate or offline") {
		t.Errorf("%+v", e)
	}
	if e := n.run(Check, r, Active); !strings.Contains(e.Reason, "cannot tell") {
		t.Errorf("%+v", e)
	}
	n.script(rest + ` offline) rm on;;`)
	n.run(Terminate, r, Stopped)
	if _, err := os.Stat(filepath.Join(n.dir, "on")); err == nil {
		t.Error("it was not stopped")
	}
	n.run(Terminate, r, Stopped) // offline would fail now
}

// An external workload may come up late, so it is stopped even if it was never alive.
func TestScriptNeverAlive(t *testing.T) {
	n := newNode(t, nil)
	r := n.script(`online) touch on; exit 1;; isalive) test -e ready;; offline) rm on;;`)
	if e := n.run(Online, r, OnlineFailed); !e.Proved {
		t.Errorf("%+v", e)
	}
	if _, err := os.Stat(filepath.Join(n.dir, "on")); err == nil {
		t.Error("called stopped, but it will run")
	}
}

// The guardian runs the script's terminate when the lease ends, in a fresh host if needed.
func TestScriptAtTheEndOfTheLease(t *testing.T) {
	for _, kill := range []bool{false, true} {
		t.Run(fmt.Sprintf("host killed %v", kill), func(t *testing.T) {
			n := newNode(t, nil)
			r := n.script(`online) touch on;; terminate) rm -f on;; isalive) test -e on;;`)
			e := n.run(Online, r, Onlined)
			if kill {
				p, err := os.FindProcess(e.Host)
				if err != nil {
					t.Fatal(err)
				}
				if err := p.Kill(); err != nil {
					t.Fatal(err)
				}
			}
			n.Lease(1, 0)
			if e := n.wait("failure", func(e Event) bool { return e.Kind == Failed }); !e.Proved {
				t.Errorf("%+v", e)
			}
			if _, err := os.Stat(filepath.Join(n.dir, "on")); err == nil {
				t.Error("the script was not terminated")
			}
		})
	}
}

// A resource is stopped with the properties that it was started with, even if they have changed.
func TestChangedWhileOnline(t *testing.T) {
	for _, lease := range []bool{false, true} {
		t.Run(fmt.Sprintf("the lease ends %v", lease), func(t *testing.T) {
			n := newNode(t, nil)
			r := n.script(`online) touch on;; terminate) rm -f on;; isalive) test -e on;;`)
			host := n.run(Online, r, Onlined).Host
			other := filepath.Join(n.dir, "other.sh")
			if err := os.WriteFile(other, []byte("#!/bin/sh\ntest $1 != isalive\n"), 0o700); err != nil {
				t.Fatal(err)
			}
			r.Properties = Properties{"ScriptFilepath": other}
			n.run(Configure, r, Configured)
			if err := unix.Kill(host, unix.SIGKILL); err != nil {
				t.Fatal(err)
			}
			if lease {
				n.Lease(1, 0)
			}
			n.wait("failure", func(e Event) bool { return e.Kind == Failed && e.Proved })
			if _, err := os.Stat(filepath.Join(n.dir, "on")); err == nil {
				t.Error("called stopped, but it runs")
			}
		})
	}
}

// A script that hangs in Terminate at the end of the lease is killed first, because a fresh host
// may take too long to start.
func TestScriptHangsAtTheEndOfTheLease(t *testing.T) {
	n := newNode(t, nil)
	r := n.script(`open)
	test -e pid || exit 0
	for i in $(seq 50); do grep -qs "^State:.[^Z]" /proc/$(cat pid)/status || exit 0; sleep 0.1; done
	touch late;;
online) sleep 1000 >/dev/null 2>&1 & echo $! >pid;;
terminate) test -e hung || { touch hung; sleep 1000; };;
isalive) grep -qs "^State:.[^Z]" /proc/$(cat pid)/status;;`)
	n.run(Online, r, Onlined)
	n.Lease(1, 0)
	if e := n.wait("failure", func(e Event) bool { return e.Kind == Failed }); !e.Proved {
		t.Errorf("%+v", e)
	}
	if _, err := os.Stat(filepath.Join(n.dir, "late")); err == nil {
		t.Error("its process was alive when a fresh host began")
	}
}

// The request of a killed start may wait in another program's queue, where isalive does not see it.
// Only a stop that succeeds has cancelled it.
func TestScriptStartQueued(t *testing.T) {
	for name, c := range map[string]struct {
		verbs  string
		proved bool
	}{
		"killed start, failed offline":   {`online) kill -9 $$;; offline) exit 1;;`, false},
		"killed start, failed terminate": {`online) kill -9 $$;; terminate) exit 1;;`, false},
		"late start, failed stop":        {`online) sleep 1000;; offline) exit 1;;`, false},
		"failed start, killed stop":      {`online) exit 1;; offline) kill -9 $$;;`, false},
		"never alive, killed stop":       {`online) ;; offline) kill -9 $$;;`, false},
		"failed start, failed stop":      {`online) exit 1;; offline) exit 1;;`, true},
		"killed start, no stop":          {`online) kill -9 $$;;`, true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			n := newNode(t, nil)
			r := n.script(c.verbs + ` isalive) exit 1;;`)
			r.PendingTimeout = 2 * time.Second
			if e := n.run(Online, r, OnlineFailed); e.Proved != c.proved {
				t.Fatalf("%+v", e)
			}
			if !c.proved {
				n.run(Check, r, Active)
			}
			n.script(`offline) ;; isalive) exit 1;;`)
			n.run(Terminate, r, Stopped)
		})
	}
}

// A command of an interrupted start does not go on in another session and cgroup, as under su.
func TestScriptStartInOtherSession(t *testing.T) {
	n := newLapsingNode(t, nil)
	r := n.script(`online) top=$(findmnt -nfo TARGET -t cgroup2)
	setsid env -i sh -c "echo 0 >$top/cgroup.procs"' && echo $$ >pid && exec sleep 200';;
isalive) exit 1;;`)
	n.do(Online, r)
	until(t, "the command runs", func() (string, bool) { return "", n.read("pid") != "" })
	n.run(Terminate, r, Stopped)
	until(t, "the command has ended", func() (string, bool) {
		_, err := os.Readlink("/proc/" + strings.TrimSpace(n.read("pid")) + "/cwd")
		return "", err != nil
	})
}
