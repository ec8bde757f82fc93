package manifest

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/internal/api/units"
	"clusd/internal/frontend/ops"
	"clusd/opnums/client"
)

func withService(properties string) string {
	return fmt.Sprintf("groups: [{name: G, resources: [{name: s, type: Generic Service, properties: {%s}}]}]", properties)
}

func TestNeededUnitIsRefused(t *testing.T) {
	n := startNode(t)
	wantRefusal := func(what string, err error) {
		t.Helper()
		if err == nil || !strings.Contains(err.Error(), "ssh.service cannot be clustered") {
			t.Errorf("%s: got %v", what, err)
		}
	}
	_, err := n.plan(t, withService("ServiceName: ssh"))
	wantRefusal("a new resource", err)
	_, err = n.plan(t, "clones: [{name: c, type: Generic Service, properties: {ServiceName: ssh}}]")
	wantRefusal("a new clone", err)

	n.apply(t, withService("ServiceName: sshd-sftp"))
	_, err = n.plan(t, withService("ServiceName: ssh.service"))
	wantRefusal("a changed resource", err)
	for class, name := range map[*client.Class]string{client.Resources: "s", client.Types: units.Type} {
		wantRefusal(class.Noun, n.connect(t.Context(), 0, func(c *client.Client) error {
			return c.With(class, name, func(o *client.Object) error { return ops.SetProperties(o, []string{"ServiceName:string=ssh"}) })
		}))
	}
}

func TestLocalServiceGetsAWarning(t *testing.T) {
	n := startNode(t)
	for name, warns := range map[string]bool{"rsyslog": true, "web": false} {
		m, err := parse(withService("ServiceName: " + name))
		succeed(t, err)
		n.do(t, func(c *client.Client) error {
			_, err = Plan(c, m)
			return err
		})
		if got := strings.Join(m.Warnings(), "\n"); strings.Contains(got, "the standbys lose their system logs") != warns {
			t.Errorf("%s: the warnings are %q", name, got)
		}
	}
}

// A resource that an earlier release has accepted can be changed, exported, deleted and restored.
func TestStoredNeededUnitStaysUsable(t *testing.T) {
	n := startNode(t)
	n.apply(t, withService("ServiceName: other"))
	n.do(t, func(c *client.Client) error {
		return c.With(client.Resources, "s", func(o *client.Object) error {
			id, err := o.ID()
			return errors.Join(err, n.db.Update(t.Context(), registry.Who{}, func(tx *registry.Tx) error {
				return schema.CreateObject(tx, schema.KeyResources, id+`\`+schema.KeyParameters, units.PropertyName, "ssh")
			}))
		})
	})
	n.set(t, client.Resources, "s", "ServiceName=ssh", "StartupParameters=-e") // as clients send whole lists back
	exported := n.export(t)
	n.apply(t, exported)
	n.do(t, func(c *client.Client) error {
		for class, name := range map[*client.Class]string{client.Resources: "s", client.Groups: "G"} {
			succeed(t, c.With(class, name, func(o *client.Object) error {
				if got := ops.NeededUnitWarnings(c, o); len(got) != 1 || !strings.Contains(got[0], "stopped on all nodes") {
					t.Errorf("the warnings for the %s are %q", class.Noun, got)
				}
				return nil
			}))
		}
		return nil
	})

	saved := n.backUp(t)
	n.remove(t, client.Resources, "s")
	n.restore(t, saved, Selection{Resources: []string{"s"}})
	if got := n.export(t); got != exported || !strings.Contains(got, ": ssh") {
		t.Errorf("the restore gives\n%sand not\n%s", got, exported)
	}
}

// Two resources can swap their units.
func TestApplySwapsServices(t *testing.T) {
	n := startNode(t)
	const file = "groups: [{name: G, resources: [{name: a, type: Generic Service, properties: {ServiceName: %s}}, " +
		"{name: b, type: Generic Service, properties: {ServiceName: %s}}]}]"
	n.apply(t, fmt.Sprintf(file, "x", "y"))
	n.do(t, func(c *client.Client) error { // as after a start
		return c.With(client.Resources, "a", func(o *client.Object) error {
			id, err := o.ID()
			return errors.Join(err, n.db.Update(t.Context(), registry.Who{}, func(tx *registry.Tx) error {
				return schema.CreateObject(tx, schema.KeyResources, id+`\`+schema.KeyParameters, units.PropertyUnits, []string{"x.service"})
			}))
		})
	})
	n.apply(t, fmt.Sprintf(file, "y", "x"))
}
