//go:build system || long

package systemd

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"clusd/conformance/nodes"
)

// containerProgram appends the name of its node to a file for as long as it runs. It notes SIGTERM,
// and goes on.
const containerProgram = `trap 'echo >/shared/$1.term' TERM
node=$(busybox hostname)
while :; do echo $node >>/shared/$1; busybox sleep 0.05; done
`

// slowRuntime hangs once after it has started a container, before podman can record that.
const slowRuntime = `#!/bin/sh
case " $* " in *" start "*) mkdir /run/hung 2>/dev/null && { /usr/sbin/runc.real "$@"; exec sleep 1000; } ;; esac
exec /usr/sbin/runc.real "$@"
`

// addContainer creates an offline group with a container that runs containerProgram.
func (c cluster) addContainer(t *testing.T, owner *nodes.Machine, name string) {
	t.Helper()
	must(t, os.WriteFile(filepath.Join(c.Shared(), name+".sh"), []byte(containerProgram), 0o644))
	c.addGroup(t, owner, name, "Container", fmt.Sprintf("Name=%s Image=localhost/busybox Command=/bin/sh,/shared/%[1]s.sh,%[1]s "+
		"StopTimeout=600 Options=--network=none,--uts=host,--volume=%s:/shared", name, c.Shared()))
}

// awaitWriters waits until the writer of a container's file has changed often enough, and returns
// the successive writers. Two copies at once would alternate.
func (c cluster) awaitWriters(t *testing.T, name string, count int) (writers []string) {
	t.Helper()
	nodes.Wait(t, func() error {
		b, _ := os.ReadFile(filepath.Join(c.Shared(), name))
		if writers = slices.Compact(strings.Fields(string(b))); len(writers) < count {
			return fmt.Errorf("%s has run on %v", name, writers)
		}
		return nil
	})
	return writers
}

// Containers fail over from a node that is cut off, and never run twice. At the cut, one is online,
// one is starting and one is stopping.
func TestContainersCutOff(t *testing.T) {
	c := start(t, 3)
	other, owner := c.Hosts[0], c.Hosts[2]
	c.everywhere(t, imageScript)
	names := []string{"online", "starting", "stopping"}
	for _, name := range names {
		c.addContainer(t, owner, name)
	}
	other.Must(t, "clusctl group online online --wait; clusctl group online stopping --wait")
	c.awaitWriters(t, "online", 1)
	c.awaitWriters(t, "stopping", 1)
	owner.WriteFile(t, "/usr/sbin/runc.slow", slowRuntime)
	owner.Must(t, "cd /usr/sbin; cp runc runc.real; mv runc.slow runc")
	other.Must(t, "clusctl group move stopping node2 --yes; clusctl group online starting")
	other.Await(t, "ls "+c.Shared(), `stopping\.term`)
	c.awaitWriters(t, "starting", 1)
	other.Must(t, "clusctl resource show starting | grep -qi pending")

	c.cutOff(t, owner)
	for _, name := range names {
		c.awaitWriters(t, name, 2)
	}
	c.heal(t)
	c.awaitWell(t)
	if left := owner.Must(t, "podman ps --all --quiet; pgrep -af '/shared/.*[.]sh|bin/conmo[n]' || test $? = 1"); left != "" {
		t.Errorf("%s still has %s", owner.Name, left)
	}
	for _, name := range names {
		if writers := c.awaitWriters(t, name, 2); len(writers) != 2 || writers[0] != owner.Name {
			t.Errorf("%s has run on %v", name, writers)
		}
	}
}
