//go:build long

package databases

import (
	"errors"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"clusd/conformance/documents"
	"clusd/conformance/nodes"
)

// A client logs on with the role and the rule from the page of pgsql, and sees its failover.
func TestPgsqlClientSeesFailover(t *testing.T) {
	const page = "guides/postgresql-pgsql.md"
	steps, err := documents.Read("../../docs/" + page)
	steps = slices.DeleteFunc(steps, func(s documents.Step) bool { return s.Machine != "CLIENT" })
	if err != nil || len(steps) != 2 {
		t.Fatalf("the guide has other steps than this test expects: %+v, %v", steps, err)
	}
	before, after := steps[0], steps[1]
	exports := strings.Split(before.Command, "\n")[1] // after "set -e"

	c := start(t, nodes.Options{})
	s := &subject{service: postgres{c, readGuide(t, page)}, c: c}
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	follow := func(step documents.Step) error {
		script := strings.ReplaceAll(exports+"\n"+step.Command, "192.0.2.", "10.79.0.")
		return c.Network.Do(func() error {
			out, failed := nodes.Output("", "env", "-i", "PATH="+filepath.Dir(psql), "PGCONNECT_TIMEOUT=2", "/bin/bash", "-c", script)
			if wrong := step.Wrong(out, failed); wrong != "" {
				return errors.New(wrong)
			}
			return nil
		})
	}
	must(s.setUp())
	must(s.settle())
	must(follow(before))
	must(s.primary.Crash())
	must(poll(func() error { return follow(after) }))
}
