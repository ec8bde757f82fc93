//go:build system || long

package resources

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"clusd/conformance/nodes"
	"clusd/conformance/suite"
	"clusd/opnums/client"
)

// The conformance suite passes on four nodes, and the manual has its results. CASES selects cases
// by a regular expression.
func TestSuite(t *testing.T) {
	lab := startSuiteLabInDomain(t, nodes.Clusd())
	if cases := os.Getenv("CASES"); cases != "" {
		out, err := lab.runSuite("", append(lab.allOptions(), "--run", cases)...)
		if t.Log(out); err != nil {
			t.Fail()
		}
		return
	}
	report := filepath.Join(lab.dir, "report.md")
	if _, err := lab.runSuite("", append(lab.allOptions(), "--format", "markdown", "--out", report)...); err != nil {
		t.Fatal(err)
	}
	results := shell(t, "cat %s", report) + "\n"
	totals, _, _ := strings.Cut(strings.TrimPrefix(results, "**Requirements: "), ".**")
	for _, row := range regexp.MustCompile(`(?m)^.*none of its cases calls.*$`).FindAllString(results, -1) {
		t.Errorf("a requirement names the wrong cases: %s", row)
	}
	wantInDocument(t, "../../docs/reference/conformance.md", `(?s)\*\*Requirements: .*`, results)
	wantInDocument(t, "../../README.md", `\d+ passed, .* not checked`, totals)
	if !strings.Contains(results, "## Compared with go-msrpc") {
		t.Error("the suite has made no call with go-msrpc")
	}
	deviations, err := suite.ParseDeviations([]byte(suite.ClusdDeviations))
	for _, d := range deviations {
		if !strings.Contains(results, d.Reason) {
			err = errors.Join(err, errors.New("clusd no longer deviates in "+d.Case))
		}
	}
	if err != nil {
		t.Error(err)
	}
}

// wantInDocument checks the text that a pattern matches in a file. With UPDATE set, it writes it.
func wantInDocument(t *testing.T, file, pattern, want string) {
	t.Helper()
	text, err := os.ReadFile(file)
	have := regexp.MustCompile(pattern).FindString(string(text))
	switch {
	case err != nil || have == "":
		t.Fatalf("%s has no %s: %v", file, pattern, err)
	case os.Getenv("UPDATE") != "":
		if err = os.WriteFile(file, []byte(strings.Replace(string(text), have, want, 1)), 0o600); err != nil {
			t.Fatal(err)
		}
	case have != want:
		fresh := slices.DeleteFunc(strings.Split(want, "\n"), func(line string) bool { return strings.Contains(have, line) })
		t.Errorf("%s is out of date; run make conformance. It lacks:\n%s", file, strings.Join(fresh, "\n"))
	}
}

// By default the suite passes on a cluster in use, and a client sees no event of an object that was
// there before.
func TestSuiteDisturbsNothing(t *testing.T) {
	lab := startSuiteLab(t, nodes.Clusd())
	const lastGroup = "Last"
	var port *client.Port
	if err := lab.Network.Do(func() error {
		watcher, err := client.Dial(t.Context(), client.Config{Nodes: []string{lab.Nodes[0].Address()}, User: nodes.User, Password: nodes.Password})
		if err == nil {
			t.Cleanup(func() { watcher.Close() })
			port, err = watcher.OpenPort([]string{"cluster", "node", "group", "resource", "type", "network", "interface", "quorum"})
		}
		return err
	}); err != nil {
		t.Fatal(err)
	}
	watched := make(chan error, 1)
	go func() { watched <- foreignEvents(port, lastGroup) }()
	if _, err := lab.runSuite("", "--script", lab.dir+"/stubborn"); err != nil {
		t.Error(err)
	}
	lab.Group(t, lastGroup)
	if err := <-watched; err != nil {
		t.Error(err)
	}
	expectTypeEvent(t, lab.Cluster, nodes.Resource{Name: "Beacon", Type: beaconType, Properties: []string{"Path=" + filepath.Join(lab.dir, "lit")}})
}

// foreignEvents reads events up to that of the object last. It returns those that are not about the
// suite's objects as errors.
func foreignEvents(port *client.Port, last string) (foreign error) {
	for {
		events, err := port.Next()
		if err != nil {
			return err
		}
		for _, e := range events {
			switch {
			case e.Name == last:
				return foreign
			case strings.HasPrefix(strings.ToLower(e.Name), suite.Prefix), e.Object == "node" && strings.HasPrefix(e.What, "group"):
			default:
				foreign = errors.Join(foreign, fmt.Errorf("%+v", e))
			}
		}
	}
}

// expectTypeEvent checks that clients receive a notification that the resource type's own code
// raises. No client request can cause one.
func expectTypeEvent(t *testing.T, c *nodes.Cluster, r nodes.Resource) {
	t.Helper()
	var port *client.Port
	c.Must(t, func(cl *client.Client) (err error) {
		port, err = cl.OpenPort([]string{"type", "resource"})
		return err
	})
	c.Group(t, "Coast", r)
	c.Online(t, r.Name)
	c.WaitProperty(t, r.Name, "LitBy", func(by string) bool { return by != "" })
	c.Offline(t, r.Name)
	c.Must(t, func(*client.Client) error {
		notified := false
		for {
			events, err := port.Next()
			if err != nil {
				return err
			}
			for _, e := range events {
				notified = notified || e.Object == "type" && e.Name == r.Type && e.What == "specific"
				if e.Name == r.Name && e.Detail == "OfflinePending" { // this event follows the type's
					if !notified {
						t.Errorf("%s sent no notification", r.Type)
					}
					return nil
				}
			}
		}
	})
}
