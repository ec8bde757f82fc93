//go:build long

package compat

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"clusd/conformance/nodes"
)

// A format is refused while a node would ignore it. A problem that an earlier leader has announced
// gets its end from an upgraded one, and no second beginning.
func TestAlertsAcrossUpgrade(t *testing.T) {
	const withoutFormats release = "396bc96e"
	check(t, nodes.Command("", "./build-releases"))
	c := nodes.StartForFaults(t, nodes.FaultOptions{Timing: "standard", Program: withoutFormats.program()})
	dir := t.TempDir()
	script, url := filepath.Join(dir, "pager"), filepath.Join(dir, "url")
	check(t, os.WriteFile(script, []byte("#!/bin/sh\necho \"$CLUSD_EVENT_ID $CLUSD_EVENT_KIND: $CLUSD_EVENT_TEXT\" >>\"$0.out\"\n"), 0o700))
	check(t, os.WriteFile(url, []byte("http://127.0.0.1:9/"), 0o600))
	first := c.Nodes[0]
	setFormat := []string{"alert", "set", "chat", "--webhook", "--format", "slack", "--file", url}
	refuses := func(why string) {
		t.Helper()
		out, err := first.Clusctl(t.Context(), setFormat...)
		if err == nil || !strings.Contains(out+err.Error(), why) {
			t.Errorf("want %q, got %v\n%s", why, err, out)
		}
		if out, err = first.Clusctl(t.Context(), "alert", "list"); err != nil || strings.Contains(out, "chat") {
			t.Errorf("the receivers after a refusal: %v\n%s", err, out)
		}
	}
	run := func(args ...string) {
		t.Helper()
		if out, err := first.Clusctl(t.Context(), args...); err != nil {
			t.Fatalf("clusctl %s: %v\n%s", args, err, out)
		}
	}
	manifest := filepath.Join(dir, "drill.yaml")
	check(t, os.WriteFile(manifest, []byte("groups: [{name: Drill, state: online, resources: "+
		"[{name: drill, type: Generic Application, properties: {CommandLine: /bin/false}}]}]"), 0o600))
	run("alert", "set", "ops", "--problems-only", "--script", script)
	run("apply", "--yes", "-f", manifest)
	awaitOneEvent(t, script+".out", `problem: group "Drill" is Failed`)

	refuses("the server has no formats")
	for i, n := range c.Nodes {
		check(t, n.Install(nodes.Clusd()))
		_, err := n.Clusd("", "reload")
		check(t, err)
		c.WaitActive(t)
		if i < len(c.Nodes)-1 {
			refuses("a newer version of clusd on every node")
		}
	}
	nodes.Wait(t, func() error { // the nodes announce their versions in the background
		_, err := first.Clusctl(t.Context(), append(setFormat, "--dry-run")...)
		return err
	})
	run("group", "rm", "Drill", "--resources", "--yes")
	awaitOneEvent(t, script+".out", `problem-ended: ended: group "Drill" is Failed`)
	awaitOneEvent(t, script+".out", `problem: group "Drill" is Failed`)
}

// awaitOneEvent waits until the lines with a text have exactly one ID.
func awaitOneEvent(t *testing.T, path, text string) {
	t.Helper()
	nodes.Wait(t, func() error {
		sent, err := os.ReadFile(path)
		ids := map[string]bool{}
		for line := range strings.Lines(string(sent)) {
			if id, found := strings.CutSuffix(line, " "+text+"\n"); found {
				ids[id] = true
			}
		}
		if len(ids) != 1 {
			return fmt.Errorf("want one event %q (error %w):\n%s", text, err, sent)
		}
		return nil
	})
}
