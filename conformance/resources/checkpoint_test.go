//go:build system || long

package resources

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"clusd/conformance/nodes"
	"clusd/opnums/client"
)

// ownDisk mounts a file system that only this node sees, as on a real machine.
func ownDisk(t *testing.T, n *nodes.Node, at string) {
	t.Helper()
	if err := nodes.Command("", "nsenter", "-t", fmt.Sprint(n.Process()), "-m", "mount", "-t", "tmpfs", "none", at); err != nil {
		t.Fatal(err)
	}
}

// pathOn returns the path under which the test reaches a file in a node's mount namespace.
func pathOn(n *nodes.Node, path string) string {
	return fmt.Sprintf("/proc/%d/root%s", n.Process(), path)
}

// Checkpointed files and keys follow their resource. Their latest contents, owner and mode reach
// the next node before the application starts, also after a crash.
func TestCheckpoints(t *testing.T) {
	dir, err := os.MkdirTemp("", "clusd-files-") //nolint:usetesting // each node mounts its own file system here
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	c := nodes.Start(t, nodes.Options{OwnMounts: true})
	for _, n := range c.Nodes {
		ownDisk(t, n, dir)
	}
	conf, key, startLog := filepath.Join(dir, "conf"), filepath.Join(dir, "key"), filepath.Join(dir, "begun")
	// The application records the files that it finds at its start, and appends a line when it
	// stops.
	script := filepath.Join(nodes.Dir(), "app")
	text := fmt.Sprintf("#!/bin/sh\ntrap 'echo bye >>%[1]s/app; exit' TERM\n"+
		"{ cat %[1]s/app %[2]s; stat -c %%a:%%u %[1]s/app %[2]s; } >%[3]s 2>&1\nwhile :; do sleep 0.1; done\n", conf, key, startLog)
	if err := os.WriteFile(script, []byte(text), 0o755); err != nil {
		t.Fatal(err)
	}
	c.Group(t, "App", nodes.Resource{Name: "Server", Type: "Generic Application", Properties: []string{"CommandLine=" + script}})
	first := c.Nodes[0]
	c.Move(t, "App", first)
	change(t, first, dir, "conf/app", "one\n", 0o640, 33)
	change(t, first, dir, "key", "secret one\n", 0o600, 0)
	const addFile, addKey = 0x4000a2, 0x4000ae
	add := func(code uint32, path string) error {
		return c.Do(func(cl *client.Client) error {
			return cl.With(client.Resources, "Server", func(o *client.Object) error { return o.AddCheckpoint(code, path) })
		})
	}
	if err := errors.Join(add(addFile, conf), add(addKey, key)); err != nil {
		t.Fatal(err)
	}
	found := func(n *nodes.Node, want string) {
		t.Helper()
		nodes.Wait(t, func() error {
			b, err := os.ReadFile(pathOn(n, startLog))
			if err == nil && string(b) != want {
				err = fmt.Errorf("on %s the application found %q, want %q", n, b, want)
			}
			return err
		})
	}
	c.OnlineGroup(t, "App")
	owner := c.WaitOnline(t, "App", first)
	found(owner, "one\nsecret one\n640:33\n600:0\n")

	// The files change just before the stop, and during it.
	change(t, owner, dir, "conf/app", "two\n", 0o644, 34)
	change(t, owner, dir, "key", "secret two\n", 0o400, 35)
	next := others(c, owner)[0]
	c.Move(t, "App", next)
	owner = c.WaitOnline(t, "App", next)
	found(owner, "two\nbye\nsecret two\n644:34\n400:35\n")

	// Changes are stored while the application runs, so they survive a crash.
	before := stored(t, c)
	change(t, owner, dir, "conf/app", "three\n", 0o640, 33)
	change(t, owner, dir, "key", "secret three\n", 0o600, 0)
	nodes.Wait(t, func() error {
		now := stored(t, c)
		for name, data := range before {
			if bytes.Equal(now[name], data) {
				return errors.New("the change is not in the database yet")
			}
		}
		return nil
	})
	if err := owner.Crash(); err != nil {
		t.Fatal(err)
	}
	owner = c.WaitElsewhere(t, "App", owner)
	found(owner, "three\nsecret three\n640:33\n600:0\n")

	// The owner refuses a file that cannot be checkpointed, and gives the reason.
	if err := os.Symlink("/etc/passwd", pathOn(owner, dir)+"/link"); err != nil {
		t.Fatal(err)
	}
	if err := add(addFile, dir+"/link"); err == nil || !strings.Contains(err.Error(), "is a symbolic link") {
		t.Errorf("a symbolic link as a checkpoint: %v", err)
	}
}

// change replaces a node's file atomically.
func change(t *testing.T, n *nodes.Node, dir, path, text string, mode os.FileMode, owner int) {
	t.Helper()
	path = filepath.Join(pathOn(n, dir), path)
	fresh := filepath.Join(pathOn(n, dir), "fresh")
	err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o750), os.WriteFile(fresh, []byte(text), mode), os.Chown(fresh, owner, owner),
		os.Chmod(fresh, mode), os.Rename(fresh, path))
	if err != nil {
		t.Fatal(err)
	}
}

// stored returns all checkpoints in the database. They are encrypted, so the test can only compare
// them.
func stored(t *testing.T, c *nodes.Cluster) map[string][]byte {
	t.Helper()
	var all *client.Tree
	c.Must(t, func(cl *client.Client) (err error) { all, err = cl.ReadTree("Checkpoints"); return err })
	list := map[string][]byte{}
	for _, r := range all.Keys {
		for _, v := range r.Values {
			if len(v.Data) > 4 { // skip the node ID
				list[v.Name] = v.Data
			}
		}
	}
	if len(list) != 2 {
		t.Fatalf("the database has %d checkpoints, want 2", len(list))
	}
	return list
}
