//go:build long

package resources

import (
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"clusd/conformance/nodes"
	"clusd/conformance/suite"
	"clusd/opnums/client"
)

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
