package admin

import (
	"fmt"
	"strings"
	"testing"

	"clusd/clusdb/pb"
	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/internal/api/bulk"
	"clusd/internal/api/clones"
	"clusd/internal/api/drbd"
	"clusd/internal/testkit/diskcluster"
	"clusd/internal/workload/drbd/rule"
	"clusd/opnums/win32"
)

// Both copies of a disk in use have this stamp.
const recordedStamp = 40

var (
	firstCopy  = drbd.Report{State: drbd.Primary, Device: "/dev/vg/a", Connected: true, Size: diskcluster.Size}
	secondCopy = drbd.Report{State: drbd.UpToDate, Device: "/dev/vg/b", Connected: true, Size: diskcluster.Size}
)

// use makes the disk data run with its primary on N1.
func (d *diskTest) use() {
	d.Helper()
	d.awaitOnline("data-N1", "data-N2")
	d.stand(rule.Current, rule.Current)
	d.report(0, firstCopy)
	d.awaitOnline("data-primary")
	d.report(1, secondCopy)
}

// stand stores a record with the standings of N1 and N2.
func (d *diskTest) stand(first, second rule.Standing) {
	d.Helper()
	d.nodes[0].SetRecord(d, "data", &rule.Record{Epoch: 3, Copies: [2]rule.Copy{
		{Node: "n1", Standing: first, Stamp: recordedStamp}, {Node: "n2", Standing: second, Stamp: recordedStamp},
	}})
}

func (d *diskTest) report(at int, r drbd.Report) {
	d.Helper()
	d.nodes[at].Report(d, "data", r)
}

func (d *diskTest) record() rule.Record {
	d.Helper()
	return d.nodes[0].Record(d, "data")
}

// wantGiven compares NODE=PATH for each entry of the record that has Given.
func (d *diskTest) wantGiven(want string) {
	d.Helper()
	var got []string
	for _, c := range d.record().Copies {
		if c.Given != "" {
			got = append(got, c.Given)
		}
	}
	if strings.Join(got, " ") != want {
		d.Errorf("the record gives %q, want %q", got, want)
	}
}

func (d *diskTest) wantOutcome(want int, node, with string) {
	d.Helper()
	got, err := d.s.replaceDiskCopy(drbd.ReplaceRequest{Name: "data", Node: node, With: with})
	if err != nil || got != want {
		d.Fatalf("%s has the outcome %d, want %d: %v", with, got, want, err)
	}
}

func devicesProperty(list ...string) bulk.Property { return listProperty(drbd.PropDevices, list) }

func TestBlankDevicesAreGiven(t *testing.T) {
	d := newDiskTest(t)
	d.refused(d.replicate("data", "N1=/dev/sdb N2=/dev/mapper/mpatha", drbd.CreateRequest{}), "N1: the name /dev/sdb", "N2: the name", "a logical volume")
	succeed(t, d.replicate("data", "N2=/dev/vg/b N1=/dev/vg/a", drbd.CreateRequest{})) // the record has the other order
	d.wantGiven("n1=/dev/vg/a n2=/dev/vg/b")
	d.wantStartOn("data", "n2")

	// The record is lost before either copy has data.
	d.awaitOnline("data-N1", "data-N2")
	d.nodes[0].SetRecord(t, "data", nil)
	unclaimed := drbd.Report{State: drbd.Broken, Device: "/dev/vg/b", Unclaimed: true}
	d.report(1, unclaimed)
	d.refused(d.replace("N2", "N2=/dev/vg/other"), "may lack writes")
	succeed(t, d.set(devicesProperty("N2=/dev/vg/b", "N1=/dev/vg/a")))
	d.wantGiven("")
	d.wantOutcome(drbd.CopyReplaced, "N2", "N2=/dev/vg/b")
	d.wantGiven("n2=/dev/vg/b")
	wantError(t, "a retry", d.replace("N2", "N2=/dev/vg/b"), win32.ErrObjectAlreadyExists)

	d.use()
	d.refused(d.replace("N2", "N2=/dev/vg/b"), "is a copy of")
	d.report(1, unclaimed)
	d.stand(rule.Unproven, rule.Behind)
	d.refused(d.replace("N2", "N2=/dev/vg/b"), "may lack writes")
	d.stand(rule.Current, rule.Behind)
	d.nodes[1].SetSurvey(drbd.Survey{Size: diskcluster.Size, Faults: []string{"it has data"}})
	d.refused(d.replace("N2", "N2=/dev/vg/b"), "it has data")
	d.nodes[1].HoldCopy("/dev/vg/b", recordedStamp) // the report is late
	wantError(t, "a retry after the stamp", d.replace("N2", "N2=/dev/vg/b"), win32.ErrObjectAlreadyExists)
	d.nodes[1].SetSurvey(drbd.Survey{Size: diskcluster.Size})
	serial := d.record().Serial
	d.wantOutcome(drbd.CopyReplaced, "N2", "N2=/dev/vg/b")
	if d.record().Serial <= serial {
		t.Error("the change of the record does not void a swap")
	}

	d.refused(d.replace("N2", "N3=/dev/vdb"), "the name /dev/vdb")
	resized := firstCopy
	resized.Size += mebibyte
	d.report(0, resized)
	d.refused(d.replace("N2", "N3=/dev/vg/c"), "the disk needs 1025 MiB")
	d.report(0, firstCopy)
	d.wantOutcome(drbd.CopyReplaced, "N2", "N3=/dev/vg/c")
	d.wantGiven("n3=/dev/vg/c")
}

func TestRenameDiskCopy(t *testing.T) {
	d := newDiskTest(t)
	succeed(t, d.replicate("data", twoCopies, drbd.CreateRequest{}))
	d.use()
	d.stand(rule.Current, rule.Behind)
	for _, stamp := range []uint32{recordedStamp - 1, recordedStamp + 2} {
		d.nodes[0].HoldCopy("/dev/sdb", stamp)
		d.refused(d.replace("N1", "N1=/dev/sdb"), "/dev/sdb has data", "N1 is the primary", "may lack writes")
	}
	d.nodes[0].HoldCopy("/dev/sdb", recordedStamp+1)
	d.wantOutcome(drbd.CopyRenamed, "N1", "N1=/dev/sdb")
	d.wantGiven("")
	if c := d.record().Copies[0]; c.Standing != rule.Current || c.Stamp != recordedStamp {
		t.Errorf("the rename has changed the entry to %+v", c)
	}

	// A stored kernel name does not keep the other copy from being replaced.
	d.report(0, drbd.Report{State: drbd.Primary, Device: "/dev/sdb"})
	d.wantOutcome(drbd.CopyReplaced, "N2", "N2=/dev/vg/new")
	d.wantGiven("n2=/dev/vg/new")

	d.nodes[0].HoldCopy("/dev/vg/x", recordedStamp)
	d.nodes[1].HoldCopy("/dev/vg/y", recordedStamp)
	succeed(t, d.set(devicesProperty("N2=/dev/vg/y", "N1=/dev/vg/x")))
	d.stored("data", "[N1 N2] [N1=/dev/vg/x N2=/dev/vg/y] [- -] 7788 0 1024")
	d.wantGiven("")

	d.nodes[2].HoldCopy("/dev/vg/z", recordedStamp)
	d.refused(d.replace("N2", "N3=/dev/vg/z"), "/dev/vg/z has data")
}

func TestRestoredDiskTakesLaterDevices(t *testing.T) {
	d := newDiskTest(t)
	succeed(t, d.replicate("data", twoCopies, drbd.CreateRequest{Addresses: []string{"N1=192.0.2.1", "N2=192.0.2.2"}}))
	role := d.open(schema.ClassResource, "data-primary")
	succeed(t, d.s.SetPossibleOwners(role, []string{"N1", "N2"}))
	d.awaitOnline("data-N1", "data-N2")
	d.stand(rule.Unknown, rule.Unknown)
	d.report(0, drbd.Report{State: drbd.Waiting, Device: "/dev/vg/a", LaterDevices: []string{"N1=/dev/vg/a", "N3=/dev/vg/c"}})
	if err := d.replace("N1", "N1=/dev/vg/blank"); err == nil || strings.Contains(err.Error(), "clone promote") {
		t.Errorf("the replacement of the later copy: %v", err)
	}
	d.nodes[2].HoldCopy("/dev/vg/c", 3*recordedStamp)

	// A copy becomes current between the plan and the update.
	moved := []bulk.Property{devicesProperty("N1=/dev/vg/a", "N3=/dev/vg/c")}
	late := &cloneEdit{Session: d.s, Change: &clones.Change{Verb: clones.Update, Name: "data", Properties: moved}}
	succeed(t, late.prepare())
	d.stand(rule.Unknown, rule.Current)
	d.refused(d.s.Update(late.apply), "has started meanwhile")
	d.stand(rule.Unknown, rule.Unknown)

	d.wantOutcome(drbd.CopyRenamed, "N2", "N3=/dev/vg/c")
	d.stored("data", "[N1 N3] [N1=/dev/vg/a N3=/dev/vg/c] [192.0.2.1 192.0.2.3] 7788 0 1024")
	d.wantOwners(role, "1 3")
	d.awaitOnline("data-N3")
	found := rule.Facts{Self: 1, Backing: rule.Backing{Content: rule.Stamped, Consistent: true, Stamp: 3 * recordedStamp}}
	if record := d.record(); rule.Next(record, found).Action != rule.Attach {
		t.Errorf("N3 does not attach its device with the record %+v", record)
	}

	d.nodes[0].SetRecord(t, "data", nil)
	d.nodes[0].HoldCopy("/dev/vg/d", 0)
	d.wantOutcome(drbd.CopyRenamed, "N1", "N1=/dev/vg/d")
	if record := d.record(); record.Serial != 0 {
		t.Errorf("a rename has started the record %+v", record)
	}
}

func (d *diskTest) grow(size uint64) error {
	_, err := d.s.GrowDisk(drbd.GrowRequest{Name: "data", Size: size})
	return err
}

func TestGrowDisk(t *testing.T) {
	d := newDiskTest(t)
	succeed(t, d.replicate("data", twoCopies, drbd.CreateRequest{}))
	d.use()
	d.refused(d.grow(0), "first enlarge both")
	d.nodes[0].AnswerSurveys(func(r drbd.SurveyRequest) drbd.Survey {
		if want := (drbd.SurveyedCopy{Clone: "data", Node: "N1", Size: diskcluster.Size}); r.Copy == nil || *r.Copy != want {
			return drbd.Survey{Faults: []string{fmt.Sprint("it is asked about ", r.Copy)}}
		}
		return drbd.Survey{Size: 3 * diskcluster.Size}
	})
	d.refused(d.grow(0), "first enlarge both")
	d.refused(d.set(sizeProperty(2*diskcluster.Size)), "N2: /dev/vg/b has room for 1024 MiB")
	d.nodes[1].SetSurvey(drbd.Survey{Size: 2*diskcluster.Size + 512})
	d.refused(d.grow(diskcluster.Size-diskBlockSize), "cannot shrink")
	d.refused(d.grow(diskcluster.Size+512), "multiple of 4096")
	both := []bulk.Property{sizeProperty(2 * diskcluster.Size), devicesProperty("N1=/dev/vg/a", "N2=/dev/vg/new")}
	d.refused(d.s.ChangeClone(clones.Change{Verb: clones.Update, Name: "data", Properties: both}), "cannot change at once")
	resized := secondCopy
	resized.Size += 2 * mebibyte
	d.report(1, resized)
	d.refused(d.grow(diskcluster.Size+mebibyte), "a copy has 1026 MiB")
	d.report(1, secondCopy)

	// No copy is current any more between the plan and the update.
	late := &cloneEdit{Session: d.s, Change: &clones.Change{Verb: clones.Update, Name: "data", Properties: both[:1]}}
	succeed(t, late.prepare())
	d.stand(rule.Unproven, rule.Behind)
	d.refused(d.s.Update(late.apply), "no copy is current")
	d.stand(rule.Current, rule.Behind)

	succeed(t, d.grow(0))
	d.stored("data", "[N1 N2] [N1=/dev/vg/a N2=/dev/vg/b] [- -] 7788 0 2048")
	grown := d.record()
	if grown.Chores.FileSystemSize != 2*diskcluster.Size {
		t.Errorf("the record is %+v", grown)
	}
	d.nodes[0].SetSurvey(drbd.Survey{Size: 3 * diskcluster.Size})
	for _, size := range []uint64{0, 2 * diskcluster.Size} { // the first answer was lost
		if err := d.grow(size); err != nil || d.record() != grown {
			t.Errorf("the retry with the size %d gives %+v: %v", size, d.record(), err)
		}
	}

	d.nodes[1].Stop()
	d.await("the loss of N2", func() bool {
		state, err := d.s.NodeState(d.open(schema.ClassNode, "N2"))
		return err == nil && state == NodeDown
	})
	d.refused(d.grow(3*diskcluster.Size), "N2: it is down")
}

func TestGrowDiskWithoutFileSystem(t *testing.T) {
	d := newDiskTest(t)
	succeed(t, d.replicate("data", twoCopies, drbd.CreateRequest{FileSystem: drbd.NoFileSystem}))
	d.use()
	for _, n := range d.nodes {
		n.SetSurvey(drbd.Survey{Size: 3 * diskcluster.Size})
	}
	succeed(t, d.set(sizeProperty(2*diskcluster.Size)))
	succeed(t, d.set(numberProperty(drbd.PropCompareDays, 7)))
	d.refused(d.set(numberProperty(drbd.PropCompareDays, drbd.MaxCompareDays+1)), drbd.PropCompareDays)
	if chores := d.record().Chores; chores != (rule.Chores{FileSystemSize: 2 * diskcluster.Size}) {
		t.Errorf("the record orders %+v", chores)
	}

	succeed(t, d.s.Update(func(tx *registry.Tx) error {
		return tx.SetMember(&pb.Member{Copy: 99, Node: 9, Version: registry.RoutineVersion - 1})
	}))
	_, err := d.s.CompareDisk("data")
	for _, refusal := range []error{err, d.grow(0), d.s.RepairDisk(drbd.RepairRequest{Name: "data", Node: "N1"})} {
		wantError(t, "with an older node", refusal, win32.ErrClusterUpgradeIncompatible)
	}
}

func TestCompareAndRepairDisk(t *testing.T) {
	d := newDiskTest(t)
	succeed(t, d.replicate("data", twoCopies, drbd.CreateRequest{}))
	d.use()
	repair := func(node string) error { return d.s.RepairDisk(drbd.RepairRequest{Name: "data", Node: node}) }
	compare := func(want uint64) {
		t.Helper()
		if got, err := d.s.CompareDisk("data"); err != nil || got != want || d.record().Chores.Ordered != want {
			t.Errorf("the comparison has the number %d, want %d: %v", got, want, err)
		}
	}
	compare(1)
	compare(2)
	record := d.record()
	record.Chores.Compared = 5
	d.nodes[0].SetRecord(t, "data", &record)
	compare(6)
	d.refused(repair("N1"), "not known to differ")

	differing := secondCopy
	differing.Compared, differing.DifferingBytes = 9, diskBlockSize
	d.report(1, differing)
	compare(10)
	d.refused(repair("N2"), "only the primary")
	d.refused(repair("N3"), "name N1 or N2")
	succeed(t, repair("n1"))
	if got := d.record().Epoch; got != record.Epoch+1 {
		t.Errorf("the epoch has gone from %d to %d", record.Epoch, got)
	}

	refuseBoth := func(why string) {
		t.Helper()
		_, err := d.s.CompareDisk("data")
		d.refused(err, why)
		d.refused(repair("N1"), why)
	}
	d.stand(rule.Current, rule.Behind)
	refuseBoth("record does not call it current")
	d.stand(rule.Current, rule.Current)
	differing.Connected = false
	d.report(1, differing)
	refuseBoth("it is not connected")
}

func TestDifferenceNeedsChoice(t *testing.T) {
	d := newDiskTest(t)
	succeed(t, d.replicate("data", twoCopies, drbd.CreateRequest{}))
	d.use()
	for _, n := range d.nodes {
		n.SetSurvey(drbd.Survey{Size: 2 * diskcluster.Size})
	}
	d.stand(rule.Current, rule.Behind)
	record := d.record()
	record.Chores.DifferingKiB = 4
	d.nodes[0].SetRecord(t, "data", &record)
	d.refused(d.grow(0), "its copies differ")

	apart := firstCopy
	apart.Connected, apart.Apart = false, drbd.ApartToChoose
	d.report(0, apart)
	d.refused(d.s.RepairDisk(drbd.RepairRequest{Name: "data", Node: "N2"}), "lacks the latest writes")
	succeed(t, d.s.RepairDisk(drbd.RepairRequest{Name: "data", Node: "N1"}))
	succeed(t, d.grow(0))
}
