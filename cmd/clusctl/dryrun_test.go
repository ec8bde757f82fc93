//go:build system || long

package main

import (
	"cmp"
	"errors"
	"regexp"
	"strings"
	"testing"

	"clusd/internal/api/control"
	"clusd/internal/api/forecast"
	"clusd/internal/frontend/ops"
	"clusd/internal/testkit/testnode"
	"clusd/opnums/client"
	"clusd/opnums/win32"
)

const dryRunObjects = "group create Gone; backup create old.clusbak; group rm Gone -y; group create Spare; " +
	"resource create spare --group Spare --type ocf:heartbeat:Dummy; resource create second --group Spare --type ocf:heartbeat:Dummy; " +
	`group create Bare; resource create bare --group Bare --type "Generic Application"; ` +
	"dep add second spare; checkpoint add spare /nowhere/file; resource secret set spare fake --file secret; " +
	"clone create idle --type ocf:heartbeat:Dummy; clone secret set idle fake --file secret; affinity create rule --type SameNode Slow; " +
	"backup recipient add age1jkajmtkpkmjsly9euv0797dehhcyd9ern7u7at3jhzw9w9m58q8qmjxv4v; cluster access grant S-1-5-32-545 --read; " +
	"faultdomain create Berlin --type site; groupset create Set; groupset add-group Set Spare; reg set Mine value 1; " +
	"node attribute set NODE2 disk=fast; node attribute set NODE3 disk=fast; group set Slow NeedsAttributes=disk=fast"

// Each dry run names its effects and changes nothing. One that is refused gets the real refusal.
func TestDryRuns(t *testing.T) {
	t.Parallel()
	b := newBench(t)
	b.write(t, "secret", "hidden")
	b.write(t, "stop.yaml", "groups: [{name: Slow, state: offline}, {name: New}]")
	b.write(t, "more.reg", "Windows Registry Editor Version 5.00\n\n[HKEY_LOCAL_MACHINE\\Cluster\\More]\n")
	b.must(t, dryRunObjects)
	b.write(t, "sites.xml", b.must(t, "faultdomain export"))
	b.must(t, `reg export \ before.reg`)
	before := b.state(t) + b.must(t, "backup recipient list")
	for _, row := range dryRuns(t) {
		pattern, refused := strings.CutPrefix(cmp.Or(row[1], noEffects+"\n$"), "!")
		out, err := b.clusctl(row[0] + " --dry-run")
		if (err != nil) != refused || !regexp.MustCompile(pattern).MatchString(out) {
			t.Errorf("%s --dry-run: %v, want refusal %t and %s:\n%s", row[0], err, refused, pattern, out)
		} else if refused {
			if actual, _ := b.clusctl(row[0] + " --yes"); actual != out {
				t.Errorf("%s prints\n%sbut its dry run prints\n%s", row[0], actual, out)
			}
		}
	}
	b.must(t, "reg diff before.reg")
	if after := b.state(t) + b.must(t, "backup recipient list"); after != before {
		t.Errorf("the dry runs have changed\n%s\ninto\n%s", before, after)
	}
}

// A request that arrives after its dry run has ended must not reach the cluster.
func TestLateRequestOfADryRun(t *testing.T) {
	login(t, startCluster(t, testnode.Program(t, "clusd")).hosts())
	err := newApp().run(t.Context(), func(c *client.Client) error {
		var run forecast.DryRun
		if err := ops.Call(c, control.BeginDryRun, control.None{}, &run); err != nil {
			return err
		}
		create := func() error { return c.CreateGroup("Draft", 0) }
		if err := c.WithinDryRun(run.ID, create); err != nil {
			return err
		}
		if err := c.WithinDryRun(run.ID, create); !client.Exists(err) {
			t.Errorf("the copy has forgotten the group: %v", err)
		}
		if err := ops.Call(c, control.EndDryRun, run, new(int)); err != nil {
			return err
		}
		if err := c.WithinDryRun(run.ID, create); !errors.Is(err, win32.ErrCancelled) {
			t.Errorf("after the end: %v", err)
		}
		return create()
	})
	if err != nil {
		t.Fatal(err)
	}
}
