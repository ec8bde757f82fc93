//go:build system || long

package resources

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"clusd/conformance/nodes"
	"clusd/opnums/client"
)

// serviceScript controls one process on each node, and logs to the file events when that starts and
// stops. The nodes share their files, so the network namespace tells them apart.
const serviceScript = `#!/bin/sh
cd "$(dirname "$0")"
pid=pid-$(stat -Lc %i /proc/self/ns/net)
case "$1" in
online) sleep 600 </dev/null >/dev/null 2>&1 &
	echo $! >"$pid"; echo start >>events ;;
offline|terminate) [ -e "$pid" ] || exit 0
	[ ! -e refuse ] || { echo "the service does not stop"; exit 1; }
	kill "$(cat "$pid")"; rm "$pid"; echo "$1" >>events ;;
isalive|looksalive) [ -e "$pid" ] ;;
esac
`

func writeScript(t *testing.T, path, text string) {
	t.Helper()
	if err := errors.Join(os.WriteFile(path+".new", []byte(text), 0o755), os.Rename(path+".new", path)); err != nil {
		t.Fatal(err)
	}
}

func scriptResource(name, path string) nodes.Resource {
	return nodes.Resource{Name: name, Type: "Generic Script", Properties: []string{"ScriptFilepath=" + path}}
}

// waitProblems waits until clusctl status would show n problems that contain all the given texts.
func waitProblems(t *testing.T, c *nodes.Cluster, n int, texts ...string) {
	t.Helper()
	nodes.Wait(t, func() error {
		return c.Do(func(cl *client.Client) error {
			remarks, err := cl.Remarks()
			found := slices.DeleteFunc(slices.Clone(remarks.Problems), func(line string) bool {
				return slices.ContainsFunc(texts, func(text string) bool { return !strings.Contains(line, text) })
			})
			if err == nil && len(found) != n {
				err = fmt.Errorf("want %d problems with %q, got %q", n, texts, remarks.Problems)
			}
			return err
		})
	})
}

// Creating a resource does not stop a service that an administrator has started on another node.
// The resource's first start stops that instance cleanly, and fails as long as it cannot.
func TestServiceRunsBeforeItsResource(t *testing.T) {
	dir := sharedDir(t)
	script, refuse := filepath.Join(dir, "service"), filepath.Join(dir, "refuse")
	writeScript(t, script, serviceScript)
	c := nodes.Start(t, nodes.Options{})
	events := func(want string) {
		t.Helper()
		if got, err := os.ReadFile(filepath.Join(dir, "events")); strings.Join(strings.Fields(string(got)), " ") != want {
			t.Fatalf("events %q (%v), want %q", got, err, want)
		}
	}
	startByHand := func() {
		t.Helper()
		if err := c.Nodes[2].Host.Do(func() error { return nodes.Command("", script, "online") }); err != nil {
			t.Fatal(err)
		}
	}
	startByHand()
	c.Group(t, "Web", scriptResource("web", script))
	c.Move(t, "Web", c.Nodes[0])
	events("start")
	c.OnlineGroup(t, "Web")
	c.WaitOnline(t, "Web", c.Nodes[0])
	events("start offline start")

	c.OfflineGroup(t, "Web")
	c.WaitGroup(t, "Web", "Offline")
	startByHand()
	writeScript(t, refuse, "")
	writeScript(t, script+"2", serviceScript)
	if err := c.Set("web", "ScriptFilepath="+script+"2"); err != nil {
		t.Fatal(err)
	}
	c.OnlineGroup(t, "Web")
	c.WaitGroup(t, "Web", "Failed")
	waitProblems(t, c, 1, `"web"`, "may run on NODE3", "the service does not stop")
	events("start offline start offline start")
	if err := os.Remove(refuse); err != nil {
		t.Fatal(err)
	}
	c.WaitOnline(t, "Web", c.Nodes[0])
	events("start offline start offline start terminate start")
}

// Stub scripts claim to run on every node, and never stop. After a restart of the cluster they
// block only themselves, and fixing or deleting them is a way out.
func TestStubScriptsBlockNoNode(t *testing.T) {
	dir := sharedDir(t)
	fixed, deleted := filepath.Join(dir, "fixed"), filepath.Join(dir, "deleted")
	writeScript(t, fixed, "#!/bin/sh\nexit 0\n")
	writeScript(t, deleted, "#!/bin/sh\nexit 0\n")
	c := nodes.Start(t, nodes.Options{})
	c.Group(t, "Fixed", scriptResource("fixed", fixed))
	c.Group(t, "Deleted", scriptResource("deleted", deleted))
	c.Group(t, "Other", nodes.Resource{Name: "other", Type: "Generic Application", Properties: []string{"CommandLine=/bin/sleep 600"}})
	c.OnlineGroup(t, "Other")
	c.WaitOnline(t, "Other", nil)
	for _, step := range []func(*nodes.Node) error{(*nodes.Node).KillAll, (*nodes.Node).Start} {
		for _, n := range c.Nodes {
			if err := step(n); err != nil {
				t.Fatal(err)
			}
		}
	}
	c.WaitActive(t)
	c.WaitOnline(t, "Other", nil)
	waitProblems(t, c, 3, `"fixed"`, fixed)
	waitProblems(t, c, 3, `"deleted"`, deleted)
	if out, err := c.Nodes[0].Clusd("", "status"); err != nil || !strings.Contains(out, fixed+") may run on NODE2") {
		t.Errorf("clusd status: %v\n%s", err, out)
	}
	c.OnlineGroup(t, "Fixed")
	c.WaitGroup(t, "Fixed", "Failed")

	c.Must(t, func(cl *client.Client) error { return cl.With(client.Resources, "deleted", (*client.Object).Delete) })
	writeScript(t, fixed, serviceScript)
	c.WaitOnline(t, "Fixed", nil)
	waitProblems(t, c, 0, "may run on")
}
