//go:build long

package compat

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"clusd/conformance/nodes"
)

// lastWithoutStandbyChecks is the last release that neither probes on standbys nor reports a witness
// machine that is off.
const lastWithoutStandbyChecks release = "396bc96e"

func (r release) startForFaults(t *testing.T, o nodes.FaultOptions) *nodes.Cluster {
	t.Helper()
	check(t, nodes.Command("", "./build-releases"))
	o.Program = r.program()
	o.Timing = "tolerant"
	return nodes.StartForFaults(t, o)
}

// An update gets to its end, although the upgraded nodes report a fault that the others did not.
func TestUpdatePassesRevealedProblem(t *testing.T) {
	c := lastWithoutStandbyChecks.startForFaults(t, nodes.FaultOptions{Nodes: 4, Witness: true})
	first, dir := c.Nodes[0], t.TempDir()
	check(t, c.Witness.Stop())
	nodes.Wait(t, func() error { // the votes must settle
		out, err := first.Clusctl(t.Context(), "cluster", "update", "--dry-run", "--run", `: "$NODE"`)
		if err != nil {
			return fmt.Errorf("%w: %s", err, out)
		}
		return nil
	})
	var out string
	ended := make(chan error, 1)
	go func() {
		var err error
		out, err = first.Clusctl(t.Context(), "cluster", "update", "--yes", "--settle=0", "--wait-timeout=1m", "--run", ": > "+dir+`/"$NODE"`)
		ended <- err
	}()
	for _, n := range c.Nodes {
		nodes.Wait(t, func() error {
			select {
			case err := <-ended:
				t.Fatalf("the update has ended before %s: %v\n%s", n, err, out)
			default:
			}
			return os.Remove(filepath.Join(dir, n.Name))
		})
		check(t, n.Install(nodes.Clusd()))
		check(t, n.Stop())
		check(t, n.Start())
	}
	if err := <-ended; err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	check(t, first.AwaitProblem(t.Context(), "witness failed: "+c.Witness.Name))
}

// remoteScript controls an application that every node sees, because the nodes share its directory.
const remoteScript = `#!/bin/sh
cd "$(dirname "$0")"
case $1 in
online) touch running ;;
offline) if rm running; then touch stops; fi ;;
looksalive|isalive) test -e running ;;
*) exit 3 ;;
esac
`

// A standby that is upgraded by a reload leaves such an application running, and status names the
// script.
func TestScriptThatSeesTheOwner(t *testing.T) {
	c := lastWithoutStandbyChecks.startForFaults(t, nodes.FaultOptions{Nodes: 2})
	first, dir := c.Nodes[0], filepath.Dir(c.Nodes[0].Dir)
	script := filepath.Join(dir, "remote")
	check(t, os.WriteFile(script, []byte(remoteScript), 0o755))
	clusctl := func(args ...string) {
		t.Helper()
		if out, err := first.Clusctl(t.Context(), args...); err != nil {
			t.Fatalf("clusctl %q: %v\n%s", args, err, out)
		}
	}
	clusctl("group", "create", "Remote")
	clusctl("resource", "create", "Remote", "--group", "Remote", "--type", "Generic Script", "ScriptFilepath="+script)
	clusctl("group", "online", "Remote", "--wait")
	for _, n := range c.Nodes {
		check(t, n.Install(nodes.Clusd()))
		_, err := n.Clusd("", "reload")
		check(t, err)
		lastWithoutStandbyChecks.wantRunning(t, n, false)
	}
	check(t, nodes.Poll(t.Context(), 3*time.Minute, func() error {
		if out, _ := first.Clusctl(t.Context(), "status"); !strings.Contains(out, `"Remote" also seems to run on`) {
			return fmt.Errorf("the status is: %s", out)
		}
		return nil
	}))
	if _, err := os.Stat(filepath.Join(dir, "stops")); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("the application was stopped: %v", err)
	}
	clusctl("group", "offline", "Remote", "--yes", "--wait")
	clusctl("group", "rm", "Remote", "--resources", "--yes")
}
