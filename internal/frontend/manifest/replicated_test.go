package manifest

import (
	"errors"
	"io"
	"strings"
	"testing"
	"time"

	"clusd/internal/api/clones"
	"clusd/internal/api/drbd"
	"clusd/internal/frontend/ops"
	"clusd/internal/testkit/diskcluster"
	"clusd/internal/testkit/testnode"
	"clusd/internal/workload/drbd/rule"
	"clusd/opnums/client"
	"clusd/opnums/wire"
)

func TestReplicatedDisk(t *testing.T) {
	t.Parallel()
	nodes := diskcluster.Start(t, "NODE")
	n := serveNode(t, nodes[0].DB, nodes[0].Engine)
	const disk = "clones: [{name: data, type: Replicated Disk, properties: {Devices: [NODE1=/dev/a, NODE2=/dev/b]}"
	nodes[1].SetSurvey(drbd.Survey{Faults: []string{"it has data"}})
	if _, err := n.plan(t, disk+"}]"); err == nil || !strings.Contains(err.Error(), "NODE2: it has data") {
		t.Errorf("a device with data: %v", err)
	}
	nodes[1].SetSurvey(drbd.Survey{Size: diskcluster.Size})
	if _, err := n.plan(t, disk+", state: online}]"); err != nil {
		t.Errorf("a disk that is to start: %v", err)
	}
	_, err := n.plan(t, disk+"}, {name: more, type: Replicated Disk, properties: {Devices: [NODE1=/dev/a, NODE3=/dev/b]}}]")
	if err == nil || !strings.Contains(err.Error(), "/dev/a is already used") {
		t.Errorf("two new disks on one device: %v", err)
	}
	n.apply(t, disk+"}]")
	n.apply(t, "clones: [{name: data, type: Replicated Disk, properties: {Devices: [node2=/dev/b, NODE1=/dev/a]}}]")
	text := n.export(t)
	if steps, failed := n.plan(t, text); failed != nil || len(steps) > 0 || !strings.Contains(text, "7788") || !strings.Contains(text, "Minor") {
		t.Errorf("the export has the steps %+v: %v\n%s", steps, failed, text)
	}

	// A backup from before a growth restores the disk with its present size, also after a deletion.
	saved := n.backUp(t)
	for _, node := range nodes {
		node.SetSurvey(drbd.Survey{Size: 2 * diskcluster.Size})
	}
	n.do(t, ops.CloneChanger(clones.Change{Verb: clones.BringOnline, Name: "data", InstancesOnly: true}))
	nodes[0].Publish(t, "data", drbd.Report{State: drbd.UpToDate, Device: "/dev/a"}, rule.Current)
	const grown = "2147483648"
	succeed(t, testnode.Poll(t.Context(), time.Minute, func() error { // until the instance is online
		_, failed := n.plan(t, "clones: [{name: data, type: Replicated Disk, properties: {Size: "+grown+"}}]")
		return failed
	}))
	n.apply(t, "clones: [{name: data, type: Replicated Disk, properties: {Size: "+grown+"}}]")
	n.restore(t, saved, Selection{Groups: []string{"data"}})
	if text = n.export(t); !strings.Contains(text, grown) {
		t.Errorf("the export after the growth is\n%s", text)
	}
	n.do(t, ops.CloneChanger(clones.Change{Verb: clones.TakeOffline, Name: "data"}))
	succeed(t, testnode.Poll(t.Context(), time.Minute, func() error { // until the instances have stopped
		return n.connect(t.Context(), 0, ops.CloneChanger(clones.Change{Verb: clones.Delete, Name: "data"}))
	}))
	n.restore(t, saved, Selection{Groups: []string{"data", "data-primary"}})
	if text = n.export(t); !strings.Contains(text, drbd.PropAdopt) || !strings.Contains(text, grown) {
		t.Errorf("the export after the restore is\n%s", text)
	}

	// A backup from before a replacement does not undo it.
	n.do(t, ops.CloneChanger(clones.Change{Verb: clones.Delete, Name: "data"}))
	n.apply(t, strings.Replace(disk, "NODE2", "NODE3", 1)+"}]")
	if notes := n.restore(t, saved, Selection{Groups: []string{"data"}}); !strings.Contains(strings.Join(notes, ""), "its present devices") {
		t.Errorf("the restore notes %q", notes)
	}

	for i, address := range []string{"192.0.2.1", "192.0.2.2"} {
		adopted := &drbd.Adopted{Device: "/dev/sdb", Address: address, Port: 7800, Minor: 4, Up: true}
		nodes[i].SetSurvey(drbd.Survey{Size: diskcluster.Size, Adopted: adopted})
	}
	n.apply(t, "clones: [{name: old, type: Replicated Disk, promotable: true, notify: false, nodes: [NODE1, NODE2], properties: {Adopt: r0}}]")
	if text = n.export(t); !strings.Contains(text, "NODE2=/dev/sdb") {
		t.Errorf("the export after the adoption is\n%s", text)
	}
}

// A new disk starts beside its running group, in whatever order Devices names the nodes.
func TestNewDiskLeavesGroupInPlace(t *testing.T) {
	t.Parallel()
	nodes := diskcluster.Start(t, "NODE")
	n := serveNode(t, nodes[0].DB, nodes[0].Engine)
	disk := func(name, devices string) string {
		return "{name: " + name + ", type: Replicated Disk, state: online, properties: {Devices: " + devices + "}}"
	}
	role := func(name string) string {
		return "{name: " + name + "-primary, type: OCF Promotion, properties: {Clone: " + name + "}}"
	}
	wantStartOn := func(name, node string) {
		t.Helper()
		record := nodes[0].Record(t, name)
		for i, c := range record.Copies {
			starts := rule.Next(record, rule.Facts{Self: i, Backing: rule.Backing{Content: rule.Blank}}).Action == rule.Empty
			if starts != (c.Node == node) {
				t.Fatalf("%s does not start on %s: %+v", name, node, record)
			}
		}
	}
	apply := func(text string) { // the group is only partly online until the disk is ready
		t.Helper()
		steps, err := n.plan(t, text)
		succeed(t, err)
		succeed(t, (&Applier{Connect: n.connect, RetryTimeout: time.Second, Progress: io.Discard}).Apply(t.Context(), steps))
	}
	awaitOnline := func(node string) {
		t.Helper()
		var state *wire.GetGroupStateOut
		succeed(t, testnode.Poll(t.Context(), time.Minute, func() error {
			n.do(t, func(c *client.Client) error {
				return c.With(client.Groups, "Web", func(o *client.Object) (err error) { state, err = o.GroupState(); return err })
			})
			if name := client.Groups.StateName(state.State); name != "Online" {
				return errors.New("the group is " + name)
			}
			return nil
		}))
		if state.NodeName != node {
			t.Fatalf("the group is on %s, want %s", state.NodeName, node)
		}
	}
	const app = "{name: App, type: Generic Application, properties: {CommandLine: /bin/app}}"
	n.apply(t, "groups: [{name: Web, state: online, preferredOwners: [NODE2], resources: ["+app+"]}]")
	awaitOnline("NODE2")

	web := "\ngroups: [{name: Web, state: online, resources: [" + role("data") + "]}]"
	for _, groups := range []string{web, "\ngroups: [{name: New, resources: [" + app + ", " + role("data") + "]}]"} {
		_, err := n.plan(t, "clones: ["+disk("data", "[NODE1=/dev/a, NODE3=/dev/a]")+"]"+groups)
		if err == nil || !strings.Contains(err.Error(), `group "Web" runs on NODE2, which gets no copy`) {
			t.Errorf("a disk of other nodes: %v", err)
		}
	}
	apply("clones: [" + disk("data", "[NODE1=/dev/a, node2=/dev/a]") + "]" + web)
	wantStartOn("data", "node2")
	nodes[1].Publish(t, "data", drbd.Report{State: drbd.UpToDate}, rule.Current)
	awaitOnline("NODE2")

	// The disks of a new group start together.
	n.apply(t, "clones: ["+disk("one", "[NODE3=/dev/b, NODE1=/dev/b]")+", "+disk("two", `"NODE1=/dev/c,NODE3=/dev/c"`)+"]\n"+
		"groups: [{name: New, resources: ["+role("one")+", "+role("two")+"]}]")
	wantStartOn("one", "node3")
	wantStartOn("two", "node3")
}
