//go:build system || long

package resmon

import (
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"clusd/internal/host/savedscript"
	"clusd/resmon/types"
)

// slips are the ways in which an administrator or a deployment breaks a script.
var slips = map[string]func(path string) error{
	"removed":      os.Remove,
	"mode":         func(path string) error { return os.Chmod(path, 0o600) },
	"syntax error": func(path string) error { return os.WriteFile(path, []byte("#!/bin/sh\ncase $1 in\n"), 0) },
	"CRLF":         func(path string) error { return os.WriteFile(path, []byte("#!/bin/sh\r\nexit 3\r\n"), 0) },
}

// The version of a script that has started outside work stops it, also in a fresh host.
func TestBrokenScriptStops(t *testing.T) {
	t.Parallel()
	n := newNode(t, nil)
	for name, slip := range slips {
		for _, killsHost := range []bool{false, true} {
			r := n.script(`online) touch on;; offline) rm -f on;; isalive) test -e on;;`)
			path := r.Properties.Text("ScriptFilepath")
			host := n.run(Online, r, Onlined).Host
			if err := slip(path); err != nil {
				t.Fatal(err)
			}
			var e Event
			if killsHost {
				_ = unix.Kill(host, unix.SIGKILL) // the wait shows whether it has worked
				e = n.wait("the failure", func(e Event) bool { return e.Kind == Failed })
			} else {
				e = n.end(Offline, r)
			}
			if _, err := os.Stat(filepath.Join(n.dir, "on")); err == nil || !e.Proved {
				t.Fatalf("%s, host killed %v: %+v; the work: %v", name, killsHost, e, err)
			}
			_ = os.Remove(path) // it may be missing
		}
	}
}

// The saved version is held to its own check, as the script would be.
func TestBrokenScriptStaysAlive(t *testing.T) {
	t.Parallel()
	n := newNode(t, nil)
	r := n.script(`online) touch on;; offline) ;; isalive) test -e on;;`)
	n.run(Online, r, Onlined)
	if err := slips["syntax error"](r.Properties.Text("ScriptFilepath")); err != nil {
		t.Fatal(err)
	}
	if e := n.run(Offline, r, NotStopped); !strings.Contains(e.Reason, "still active") {
		t.Errorf("%+v", e)
	}
	if err := os.Remove(filepath.Join(n.dir, "on")); err != nil {
		t.Fatal(err)
	}
	n.run(Terminate, r, Stopped)
}

// A script that is broken on a node that has not started it blocks nothing.
func TestBrokenScriptNeverRan(t *testing.T) {
	t.Parallel()
	n := newNode(t, nil)
	for name, slip := range slips {
		r := n.script(`isalive) exit 1;;`)
		r.ID = strings.ReplaceAll(name, " ", "-")
		path := r.Properties.Text("ScriptFilepath")
		if err := slip(path); err != nil {
			t.Fatal(err)
		}
		if e := n.end(Check, r); e.Kind != Stopped {
			t.Errorf("%s: the probe: %+v", name, e)
		}
		if e := n.run(Online, r, OnlineFailed); !e.Proved {
			t.Errorf("%s: the start: %+v", name, e)
		}
		_ = os.Remove(path) // it may be missing
	}
}

// The first orderly stop of outside work is repeated, to learn whether it would succeed after a
// crash.
func TestStopIsRepeatedOnce(t *testing.T) {
	t.Parallel()
	n := newNode(t, nil)
	for _, c := range []struct {
		verbs string
		want  savedscript.Repetition
		stops int // runs of offline in two stops
	}{
		{`online) touch on;; offline) rm -f on;;`, savedscript.Succeeded, 3},
		{`online) touch on;; offline) rm on;;`, savedscript.Failed, 4},
		{`online) touch on;; offline) rm on;; terminate) rm -f on;;`, savedscript.Succeeded, 2},
		{`online) touch on; sleep 1000 >/dev/null 2>&1 & ;; offline) rm on;;`, savedscript.Untried, 2},
	} {
		r := n.script(c.verbs + ` isalive) test -e on;;`)
		before := strings.Count(n.verbs(), "offline")
		for range 2 {
			n.run(Online, r, Onlined)
			if e := n.run(Offline, r, Stopped); !e.Graceful {
				t.Errorf("%s: %+v", c.verbs, e)
			}
		}
		got := savedscript.New(savedscript.Dir, "", "", r.Properties.Text("ScriptFilepath")).Repetition()
		if stops := strings.Count(n.verbs(), "offline") - before; got != c.want || stops != c.stops {
			t.Errorf("%s: %q after %d runs of offline", c.verbs, got, stops)
		}
	}
}

// A script with outside work is reported if it lies on a disk that it depends on.
func TestScriptOnDiskOfGroup(t *testing.T) {
	t.Parallel()
	n := newNode(t, nil)
	r := n.script(`online) touch on;; offline) rm -f on;; isalive) test -e on;;`)
	for _, point := range []string{n.dir[:len(n.dir)-1], n.dir} {
		r.Providers = []types.Provider{{ID: "d", Name: point, Type: "Physical Disk", Properties: Properties{"MountPoint": point}}}
		n.run(Online, r, Onlined)
		if point != n.dir {
			n.run(Offline, r, Stopped)
		}
	}
	e := n.wait("the trouble", func(e Event) bool { return e.Facts != nil && len(e.Facts.Troubles) > 0 })
	if text := e.Facts.Troubles["script on disk"].Text; !strings.Contains(text, strconv.Quote(n.dir)) {
		t.Errorf("%+v", e.Facts)
	}
	n.run(Offline, r, Stopped)
}
