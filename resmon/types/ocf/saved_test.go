//go:build system || long

package ocf_test

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"clusd/resmon"
	"clusd/resmon/types"
	"clusd/resmon/types/typetest"
)

// An agent that is broken while its resource runs is reported, and the resource still stops.
func TestBrokenAgent(t *testing.T) {
	dir := newAgent(t)
	file := filepath.Join(string(dir), "x")
	r, err := registry()
	if err != nil {
		t.Fatal(err)
	}
	n := typetest.Start(t, r)
	res := types.Resource{ID: "x", Name: "x", Type: "ocf:test:x", LooksAlive: 50 * time.Millisecond}
	for name, slip := range map[string]func() error{
		"is missing":        func() error { return os.Remove(file) },
		"is not executable": func() error { return os.Chmod(file, 0o644) },
		"has changed":       func() error { return os.WriteFile(file, []byte(strings.Replace(scripted, "esac", "", 1)), 0) },
	} {
		n.Run(resmon.Online, res, resmon.Onlined)
		if err = slip(); err != nil {
			t.Fatal(err)
		}
		for trouble := (types.Trouble{}); !strings.Contains(trouble.Text, name); {
			_, trouble = n.AwaitTrouble(types.InDanger, "script")
		}
		n.Run(resmon.Terminate, res, resmon.Stopped)
		if _, err = os.Stat(filepath.Join(string(dir), "on")); err == nil {
			t.Errorf("the agent %s: called stopped, but it runs", name)
		}
		if e := n.Run(resmon.Online, res, resmon.OnlineFailed); !e.Proved {
			t.Errorf("the start of an agent that %s: %+v", name, e)
		}
		if err = os.RemoveAll(file); err != nil {
			t.Fatal(err)
		}
		dir.write(t, "x", scripted)
	}
}

// The removal of Debian's package takes the agent and its library away.
func TestPackageOfAgentRemoved(t *testing.T) {
	r, err := registry()
	if err != nil {
		t.Fatal(err)
	}
	n := typetest.Start(t, r)
	state := filepath.Join(t.TempDir(), "state")
	res := types.Resource{ID: "d", Name: "d", Type: "ocf:heartbeat:Dummy", Properties: types.Properties{"state": state}}
	n.Run(resmon.Online, res, resmon.Onlined)
	if err = unix.Mount("tmpfs", "/usr/lib/ocf", "tmpfs", 0, ""); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = unix.Unmount("/usr/lib/ocf", unix.MNT_DETACH) })
	n.Run(resmon.Offline, res, resmon.Stopped)
	if _, err = os.Stat(state); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("called stopped, but its state file: %v", err)
	}
}
