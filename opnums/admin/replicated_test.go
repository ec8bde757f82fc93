package admin

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/rs/zerolog"

	"clusd/clusdb/quorum"
	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/failover"
	"clusd/internal/api/bulk"
	"clusd/internal/api/clones"
	"clusd/internal/api/drbd"
	"clusd/internal/cluster/clonestore"
	"clusd/internal/testkit/diskcluster"
	"clusd/internal/workload/drbd/rule"
	"clusd/opnums/property"
	"clusd/opnums/proplist"
)

// diskTest is a cluster of the nodes N1 to N3.
type diskTest struct {
	*testing.T
	s     *Session
	nodes [3]*diskcluster.Node
}

func newDiskTest(t *testing.T) *diskTest {
	t.Helper()
	t.Parallel()
	nodes := diskcluster.Start(t, "N")
	c, err := New(Config{DB: nodes[0].DB, Engine: nodes[0].Engine, NodeName: "N1", Logger: zerolog.Nop()})
	succeed(t, err)
	return &diskTest{t, sessionOf(t, c, administrators), nodes}
}

func (d *diskTest) replicate(name, devices string, req drbd.CreateRequest) error {
	req.Name, req.Devices = name, strings.Fields(devices)
	_, err := d.s.ReplicateDisk(req)
	return err
}

func (d *diskTest) replace(node, with string) error {
	return d.s.ReplaceDiskCopy(drbd.ReplaceRequest{Name: "data", Node: node, With: with})
}

func (d *diskTest) set(p bulk.Property) error {
	return d.s.ChangeClone(clones.Change{Verb: clones.Update, Name: "data", Properties: []bulk.Property{p}})
}

func (d *diskTest) refused(err error, texts ...string) {
	d.Helper()
	for _, text := range texts {
		wantRefusal(d.T, err, text)
	}
}

func (d *diskTest) open(class schema.Class, name string) Object {
	d.Helper()
	o, err := d.s.Open(class, name, LevelAll)
	succeed(d.T, err)
	return o
}

// stored compares the nodes, devices, addresses, port, minor number and MiB of a disk.
func (d *diskTest) stored(name, want string) {
	d.Helper()
	c, err := d.s.FindClone(name)
	succeed(d.T, err)
	var l diskLayout
	succeed(d.T, d.s.View(func(tx *registry.Tx) error {
		l, _, err = readLayout(tx, name, nil)
		return err
	}))
	got := strings.ReplaceAll(fmt.Sprint(c.Nodes, l.copies, l.addresses, l.port, l.minor, l.size/mebibyte), "invalid IP", "-")
	if got != want || len(c.Concealed) != 1 {
		d.Errorf("got %s with the secrets %v, want %s", got, c.Concealed, want)
	}
}

func (d *diskTest) await(what string, done func() bool) {
	d.Helper()
	for deadline := time.Now().Add(30 * time.Second); !done(); time.Sleep(10 * time.Millisecond) {
		if time.Now().After(deadline) {
			list, err := d.s.Clones()
			d.Fatalf("timed out waiting for %s: %+v, %v", what, list, err)
		}
	}
}

func (d *diskTest) awaitOnline(names ...string) {
	d.Helper()
	for _, name := range names {
		d.await(name, func() bool {
			status, err := d.s.ResourceState(d.open(schema.ClassResource, name))
			return err == nil && status.State == failover.ResourceOnline
		})
	}
}

func (d *diskTest) addResource(name, kind string, list ...bulk.Property) error {
	_, err := d.s.CreateObjects([]bulk.Object{
		{Ref: bulk.Ref{Class: bulk.ClassGroup, Name: name}},
		{Ref: bulk.Ref{Class: bulk.ClassResource, Name: name}, Group: name, Type: kind, Properties: list},
	})
	return err
}

const twoCopies = "N1=/dev/vg/a N2=/dev/vg/b"

func TestReplicateDiskNamesAllFaults(t *testing.T) {
	d := newDiskTest(t)
	succeed(t, d.addResource("app", "Generic Application", textProperty("CommandLine", "/bin/app /dev/mapper/vg-b")))
	d.nodes[0].SetSurvey(drbd.Survey{Size: 100 * mebibyte, WWID: "w", SectorSize: 512, Faults: []string{"it has data"}})
	d.nodes[1].SetSurvey(drbd.Survey{Size: diskcluster.Size, WWID: "w", SectorSize: 4096, Ports: []uint32{7000}})
	d.refused(d.replicate("data", twoCopies, drbd.CreateRequest{Port: 7000, FileSystem: "xfs"}),
		"N1: it has data", "the same disk", "one sector size",
		"needs 300 MiB", "more than 1%", "N2: the TCP port 7000 is in use", `resource "app" names /dev/vg/b`)
	d.nodes[2].Monitor.Answer(nil)
	d.refused(d.replicate("data", "N3=/dev/a N9=/dev/a", drbd.CreateRequest{}), "N3: its version of clusd lacks", "N9: the cluster has no node")
	d.refused(d.replicate("data", "", drbd.CreateRequest{}), "needs Devices")
	d.refused(d.replicate("data", "N1=a N2=b", drbd.CreateRequest{Port: 70000, FileSystem: "fat"}), "Devices: ", "Port: ", "FileSystem: ")
	d.refused(d.replicate("data", twoCopies, drbd.CreateRequest{Addresses: []string{"N1=192.0.2.1", "N3=192.0.2.3"}}), "Addresses lacks N2")
	d.refused(d.replicate("data", twoCopies, drbd.CreateRequest{FileSystem: "none", MountPoint: "/srv"}), "cannot be mounted")
	d.refused(d.addResource("alone", drbd.Type), "use clusctl disk replicate")
	if list, err := d.s.Clones(); err != nil || len(list) > 0 {
		t.Errorf("the refusals have left %+v, %v", list, err)
	}
}

func TestReplicatedDiskIsCompletedAndGuarded(t *testing.T) {
	d := newDiskTest(t)
	d.nodes[1].SetSurvey(drbd.Survey{Size: 1020 * mebibyte, Ports: []uint32{drbd.FirstPort}, Minors: []uint32{0}})
	newGroup(t, d.s, "Files")
	succeed(t, d.replicate("data", twoCopies, drbd.CreateRequest{Group: "Files", MountPoint: "/srv/files"}))
	d.stored("data", "[N1 N2] [N1=/dev/vg/a N2=/dev/vg/b] [- -] 7789 1 1020")
	d.awaitOnline("data-N1", "data-N2")
	d.nodes[1].Publish(t, "data", drbd.Report{State: drbd.UpToDate}, rule.Current)
	d.awaitOnline("data-disk")

	d.refused(d.replicate("more", "N1=/dev/vg/a N3=/dev/vg/a", drbd.CreateRequest{Port: 7789}),
		`N1: the disk /dev/vg/a is already used by clone "data"`, `port 7789 is already used by clone "data"`)
	d.refused(d.replicate("more", "N1=/dev/c N3=/dev/c", drbd.CreateRequest{Group: "Files"}), "runs on N2, which gets no copy")
	succeed(t, d.replicate("more", "N1=/dev/vg/b N2=/dev/vg/a", drbd.CreateRequest{}))
	d.stored("more", "[N1 N2] [N1=/dev/vg/b N2=/dev/vg/a] [- -] 7790 2 1020")
	d.refused(d.addResource("below", TypePhysicalDisk, textProperty("Device", "/dev/vg/a"), textProperty("MountPoint", "/mnt")), "used by clone")

	for text, p := range map[string]bulk.Property{
		"cannot shrink":        privateProperty(drbd.PropSize, proplist.SyntaxULarge, nil),
		"Minor of":             numberProperty(drbd.PropMinor, 9),
		"Adopt of":             textProperty(drbd.PropAdopt, "r0"),
		"FileSystem of":        textProperty(drbd.PropFileSystem, "xfs"),
		"instead of removing":  listProperty(drbd.PropDevices, nil),
		"give up both copies":  listProperty(drbd.PropDevices, []string{"N1=/dev/x", "N2=/dev/x"}),
		"7788 is in use":       numberProperty(drbd.PropPort, drbd.FirstPort),
		`used by clone "more"`: numberProperty(drbd.PropPort, 7790),
	} {
		d.refused(d.set(p), text)
	}
	d.refused(d.s.ChangeClone(clones.Change{Verb: clones.Update, Name: "data", Nodes: &[]string{"N2"}, Force: true}), "those of its copies")
	succeed(t, d.set(numberProperty(drbd.PropPort, 7000)))
	succeed(t, d.set(listProperty(drbd.PropDevices, []string{"n2=/dev/vg/b", "N1=/dev/vg/a"})))
	d.stored("data", "[N1 N2] [N1=/dev/vg/a N2=/dev/vg/b] [- -] 7000 1 1020")

	instance := d.open(schema.ClassResource, "data-N1")
	for _, o := range []Object{instance, d.open(schema.ClassResourceType, drbd.Type)} {
		for _, p := range []bulk.Property{numberProperty(drbd.PropPort, 7001), textProperty(drbd.PropSecret, "other")} {
			d.refused(d.s.SetProperties(o, property.Private, oneProperty(p.Name, p.Syntax, p.Data)), "set it on the clone")
		}
	}
	unchanged, err := d.s.Properties(instance, property.Private, false)
	succeed(t, errors.Join(err, d.s.SetProperties(instance, property.Private, unchanged)))
}

func TestNewDiskStartsBesideItsGroup(t *testing.T) {
	d := newDiskTest(t)
	succeed(t, d.replicate("data", "N2=/dev/a N1=/dev/a", drbd.CreateRequest{Group: "Files"}))
	d.wantStartOn("data", "n2")
	d.awaitOnline("data-N1", "data-N2")
	d.nodes[1].Publish(t, "data", drbd.Report{State: drbd.UpToDate}, rule.Current)
	d.awaitOnline("data-primary")
	succeed(t, d.replicate("logs", "N1=/dev/b N2=/dev/b", drbd.CreateRequest{Group: "Files"}))
	d.wantStartOn("logs", "n2")
	succeed(t, d.replicate("old", "N1=/dev/c N2=/dev/c", drbd.CreateRequest{Adopt: "old"}))
	d.wantStartOn("old")
}

// wantStartOn compares the nodes on which the stored record lets a blank device become the first copy.
func (d *diskTest) wantStartOn(name string, want ...string) {
	d.Helper()
	var text string
	succeed(d.T, d.s.View(func(tx *registry.Tx) (failed error) {
		text, failed = (&clonestore.Clone{Name: name}).Record(tx)
		return failed
	}))
	record, err := rule.DecodeRecord(text)
	succeed(d.T, err)
	var got []string
	for i, c := range record.Copies {
		if rule.Next(record, rule.Facts{Self: i, Backing: rule.Backing{Content: rule.Blank}}).Action == rule.Empty {
			got = append(got, c.Node)
		}
	}
	if !slices.Equal(got, want) {
		d.Errorf("%s starts on %v, want %v: %s", name, got, want, text)
	}
}

func TestAdoptDRBD(t *testing.T) {
	d := newDiskTest(t)
	adopt := drbd.CreateRequest{Adopt: "r0"}
	configure := func(at int, size uint64, a drbd.Adopted) {
		a.Device, a.Address = "/dev/sdb", fmt.Sprint("198.51.100.", at+1)
		d.nodes[at].SetSurvey(drbd.Survey{Size: size * mebibyte, Adopted: &a})
	}
	succeed(t, d.replicate("deleted", twoCopies, drbd.CreateRequest{Adopt: "deleted"}))
	configure(1, 500, drbd.Adopted{Port: 7800, Minor: 4, Up: true})
	d.refused(d.replicate("data", "", adopt), "on two nodes, and has it on N2")
	configure(2, 501, drbd.Adopted{Port: 7801, Minor: 5})
	d.refused(d.replicate("data", "", adopt), "N2: DRBD still runs r0", "port 7800 on N2 and 7801", "minor 4 on N2 and 5", "the data to adopt has")
	configure(2, 500, drbd.Adopted{Port: 7800, Minor: 4})
	succeed(t, d.s.ChangeClone(clones.Change{
		Verb: clones.Create, Name: "data", Type: drbd.Type, Properties: []bulk.Property{textProperty(drbd.PropAdopt, "r0")},
	}))
	d.stored("data", "[N2 N3] [N2=/dev/sdb N3=/dev/sdb] [198.51.100.2 198.51.100.3] 7800 4 500")
	d.refused(d.replicate("again", "", adopt), `/dev/sdb is already used by clone "data"`)
	d.refused(d.replace("N3", "N1=/dev/sdb"), "its instance is not online", "name one with --address")
}

func TestReplaceDiskCopy(t *testing.T) {
	d := newDiskTest(t)
	succeed(t, d.replicate("data", twoCopies, drbd.CreateRequest{Addresses: []string{"N1=192.0.2.1", "N2=192.0.2.2"}}))
	role := d.open(schema.ClassResource, "data-primary")
	succeed(t, d.s.SetPossibleOwners(role, []string{"N1", "N2"}))
	d.awaitOnline("data-N1", "data-N2")
	primary := drbd.Report{State: drbd.Primary, Device: "/dev/vg/a"}
	d.nodes[0].Publish(t, "data", primary, rule.Behind)
	d.awaitOnline("data-primary")
	d.refused(d.replace("N2", "N3=/dev/c"), "record does not call it current")
	d.nodes[0].Publish(t, "data", drbd.Report{State: drbd.Resyncing, Device: primary.Device}, rule.Current)
	d.refused(d.replace("N2", "N2=/dev/c"), "it is resyncing")
	d.nodes[0].Publish(t, "data", drbd.Report{State: drbd.UpToDate, Device: "/dev/earlier"}, rule.Current)
	d.refused(d.replace("N2", "N3=/dev/c"), "has not reported on /dev/vg/a")
	d.nodes[0].Publish(t, "data", primary, rule.Current)
	d.refused(d.replace("N1", "N3=/dev/c"), `group move "data-primary" N2`)
	d.refused(d.replace("N2", "N2=/dev/vg/b"), "is a copy of")
	d.refused(d.replace("N2", "N1=/dev/c"), "both copies are on N1")
	busy := drbd.Survey{Size: diskcluster.Size - 1, Ports: []uint32{drbd.FirstPort}, Minors: []uint32{0}}
	d.nodes[2].SetSurvey(busy)
	d.refused(d.replace("N2", "N3=/dev/c"), "use a larger device", "7788 is in use", "/dev/drbd0 is in use")

	// On the same node, the port and the minor number are in use by the disk itself.
	busy.Size++
	d.nodes[1].SetSurvey(busy)
	succeed(t, d.replace("N2", "N2=/dev/new"))

	// The remaining copy falls behind between the plan and the update.
	d.nodes[2].SetSurvey(drbd.Survey{Size: 2 * diskcluster.Size})
	moved := listProperty(drbd.PropDevices, []string{"N3=/dev/c", "N1=/dev/vg/a"})
	late := &cloneEdit{Session: d.s, Change: &clones.Change{Verb: clones.Update, Name: "data", Properties: []bulk.Property{moved}}}
	succeed(t, late.prepare())
	d.nodes[0].Publish(t, "data", primary, rule.Behind)
	d.refused(d.s.Update(late.apply), "may lack writes")
	d.nodes[0].Publish(t, "data", primary, rule.Current)

	old := d.open(schema.ClassResource, "data-N2")
	succeed(t, d.set(moved))
	d.refused(d.s.Update(late.apply), "meanwhile")
	d.stored("data", "[N1 N3] [N1=/dev/vg/a N3=/dev/c] [192.0.2.1 192.0.2.3] 7788 0 1024")
	d.awaitOnline("data-N3")
	d.await("the stop of the old instance", func() bool { return !contains(d.nodes[1].Monitor.Running(), old.ID) })
	d.wantOwners(role, "1 3")

	d.nodes[1].SetSurvey(drbd.Survey{Size: diskcluster.Size})
	d.nodes[2].Stop()
	d.await("the loss of N3", func() bool {
		state, err := d.s.NodeState(d.open(schema.ClassNode, "N3"))
		return err == nil && state == NodeDown
	})
	d.refused(d.replace("N3", "N3=/dev/d"), "N3: it is down")
	succeed(t, d.s.Rehearse(func() error { return d.replace("N3", "N2=/dev/d") }))
	succeed(t, d.s.ForceEvictNode(d.open(schema.ClassNode, "N3")))
	succeed(t, d.replace("N3", "N2=/dev/d"))
	d.stored("data", "[N1 N2] [N1=/dev/vg/a N2=/dev/d] [192.0.2.1 192.0.2.2] 7788 0 1024")
	d.awaitOnline("data-N2", "data-primary")
	d.wantOwners(role, "1 2")
}

// Adopted data fills its device, so a blank one of the same size has no block left for a stamp.
func TestReplaceAdoptedCopyWithSameSize(t *testing.T) {
	d := newDiskTest(t)
	succeed(t, d.replicate("data", twoCopies, drbd.CreateRequest{Adopt: "data"}))
	d.awaitOnline("data-N1", "data-N2")
	d.nodes[0].Publish(t, "data", drbd.Report{State: drbd.Primary, Device: "/dev/vg/a"}, rule.Current)
	d.nodes[1].SetSurvey(drbd.Survey{Size: diskcluster.Size - 2*diskBlockSize})
	d.refused(d.replace("N2", "N2=/dev/new"), "use a larger device")
	d.nodes[1].SetSurvey(drbd.Survey{Size: diskcluster.Size - diskBlockSize})
	succeed(t, d.replace("N2", "N2=/dev/new"))
}

func (d *diskTest) wantOwners(r Object, want string) {
	d.Helper()
	var got []string
	succeed(d.T, d.s.View(func(tx *registry.Tx) error {
		nodes, err := d.s.possibleOwners(tx, &entry{key: r.Key})
		for _, n := range nodes {
			got = append(got, NodeNumber(n))
		}
		return err
	}))
	if !slices.Equal(got, strings.Fields(want)) {
		d.Errorf("the possible owners are %v, want %s", got, want)
	}
}

func TestStoredCloneOfDRBDAgentKeepsRunning(t *testing.T) {
	d := newDiskTest(t)
	for name, kind := range map[string]string{"linbit": "ocf:linbit:drbd", "retired": "ocf:heartbeat:drbd"} {
		succeed(t, d.s.Update(func(tx *registry.Tx) error { // as an earlier release has stored it
			c := &clonestore.Clone{Name: name, Type: kind, PromotedMax: 1, Online: true, Nodes: []uint32{1}}
			return errors.Join(schema.CreateObject(tx, schema.KeyResourceTypes, kind), schema.Touch(tx, schema.ClassResourceType),
				c.AddSet(tx), c.AddRole(tx), c.Reconcile(tx, []schema.Node{{ID: 1, Name: "N1"}}, func(string) bool { return false }))
		}))
		d.awaitOnline(name + "-N1")
		d.nodes[0].Publish(t, name, drbd.Report{}, rule.Unknown) // for the score
		d.awaitOnline(name + "-primary")
		succeed(t, d.s.ChangeClone(clones.Change{Verb: clones.Update, Name: name, Nodes: &[]string{"N1", "N2"}}))
		d.awaitOnline(name + "-N2")
		d.refused(d.s.ChangeClone(clones.Change{Verb: clones.Create, Name: "new", Type: kind}), "use the type Replicated Disk")
	}
}

func TestWitnessWarning(t *testing.T) {
	t.Parallel()
	voter := quorum.Vote{Weight: true}
	for third, warns := range map[quorum.Vote]bool{voter: false, {}: true, {Weight: true, Leaving: true}: true} {
		if got := witnessWarning(quorum.Quorum{Votes: []quorum.Vote{voter, voter, third}}); (got != "") != warns {
			t.Errorf("with %+v: %q", third, got)
		}
	}
}
