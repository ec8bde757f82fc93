//go:build long

package sequences

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"clusd/conformance/internal/beats"
	"clusd/conformance/internal/rig"
	"clusd/conformance/nodes"
	"clusd/internal/testkit/sequence"
)

const (
	groupsPerNode = 8
	slowBeat      = 2 * time.Second // hundreds of applications share the machine
	largePatience = 3 * time.Minute
)

const furtherGroup = `  - name: %[1]s
    state: online
    resources:
      - name: %[1]s-app
        type: Generic Application
        properties: {CommandLine: "%s %s %s"}
`

// largeCluster is a cluster with many further groups, each of one application.
type largeCluster struct {
	*cluster
	t      *testing.T
	groups []string
}

func (c *largeCluster) addGroups(count int) error {
	program, err := beats.Program()
	text := []byte("groups:\n")
	for i := range count {
		name := fmt.Sprint("service", i)
		c.groups = append(c.groups, name)
		text = fmt.Appendf(text, furtherGroup, name, program, c.estate.file(name), slowBeat)
	}
	path := filepath.Join(c.estate.dir, "further.yaml")
	if err = errors.Join(err, os.WriteFile(path, text, 0o600)); err != nil {
		return err
	}
	if err := c.Run(largePatience, "", "apply", "--yes", "-f", path); err != nil {
		return err
	}
	return c.awaitRunning(nil)
}

// awaitRunning waits until all further groups run, either all on the named nodes or all on others.
func (c *largeCluster) awaitRunning(named []int) error {
	return nodes.Poll(c.t.Context(), largePatience, func() error {
		since, sides := c.estate.now(), map[bool]int{}
		nodes.Sleep(c.t.Context(), 2*slowBeat)
		for _, name := range c.groups {
			runs, err := c.estate.runs(name)
			if err != nil || len(runs) == 0 || runs[len(runs)-1].last < since {
				return errors.Join(err, fmt.Errorf("%s does not run: it ran %s", name, runs))
			}
			sides[slices.Contains(named, c.Number(runs[len(runs)-1].node))]++
		}
		if len(sides) > 1 {
			return fmt.Errorf("%d groups run on one side, and %d on the other", sides[true], sides[false])
		}
		return nil
	})
}

// Do carries out an action of sequence.MassFaults, and waits for its effect.
func (c *largeCluster) Do(a sequence.Action) error {
	switch err := c.cluster.Do(a); {
	case err != nil:
		return err
	case a.Verb == sequence.Start || a.Verb == sequence.Heal:
		return c.awaitRunning(nil)
	case len(a.Nodes) < c.Nodes:
		return c.awaitRunning(a.Nodes)
	}
	return nil
}

// TestSize runs $NODES nodes with the timing profile $TIMING.
func TestSize(t *testing.T) {
	shape := rig.Parse(t, fmt.Sprintf("nodes=%s timing=%s:", cmp.Or(os.Getenv("NODES"), "16"), cmp.Or(os.Getenv("TIMING"), "standard"))).Shape
	if shape.Nodes < 3 {
		t.Fatal("NODES must be at least 3")
	}
	began := time.Now()
	c := &largeCluster{cluster: form(t, shape), t: t}
	c.bound, c.outage = largePatience, largePatience
	t.Logf("%d nodes are whole after %s", c.Nodes, time.Since(began).Round(time.Second))
	if err := c.addGroups(groupsPerNode * c.Nodes); err != nil {
		t.Fatal(err)
	}
	t.Logf("%d groups run after %s", len(c.groups), time.Since(began).Round(time.Second))
	for _, s := range sequence.MassFaults(shape) {
		o, err := c.play(t.Context(), s, c)
		t.Logf("%s\n%s\n%s since the start", strings.Join(o.log, "\n"), o, time.Since(began).Round(time.Second))
		for _, name := range c.groups {
			runs, unread := c.estate.runs(name)
			err = errors.Join(err, unread, checkOneAtATime(name, runs))
		}
		if err != nil {
			t.Fatalf("%v\nthe logs are in %s", err, nodes.Kept(t))
		}
	}
}
