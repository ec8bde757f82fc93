//go:build system || long

package resmon

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"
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
