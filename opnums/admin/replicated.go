package admin

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"net/netip"
	"slices"
	"strings"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/internal/api/bulk"
	"clusd/internal/api/clones"
	"clusd/internal/api/disks"
	"clusd/internal/api/drbd"
	"clusd/internal/cluster/clonestore"
	"clusd/internal/workload/drbd/rule"
	"clusd/opnums/property"
	"clusd/opnums/proplist"
	"clusd/opnums/win32"
)

// This file has the rules for the clones of type Replicated Disk, whichever operation changes them.

// diskLayout holds the private properties of a replicated disk. A zero field is not set.
type diskLayout struct {
	copies            [2]drbd.Placement
	addresses         [2]netip.Addr // in the order of copies
	port, minor       uint32
	hasMinor          bool // 0 is a minor number
	size              uint64
	fileSystem, adopt string
}

func (l *diskLayout) placed() bool { return l.copies[0].Node != "" }

func (l *diskLayout) devices() []string { return []string{l.copies[0].String(), l.copies[1].String()} }

// on returns the position of a node's copy, or -1.
func (l *diskLayout) on(node string) int {
	return slices.IndexFunc(l.copies[:], func(p drbd.Placement) bool { return registry.SameName(p.Node, node) })
}

// takeAddresses gives each copy its address from the result of drbd.ParseAddresses.
func (l *diskLayout) takeAddresses(byNode map[string]netip.Addr) {
	for i, p := range l.copies {
		l.addresses[i] = byNode[strings.ToLower(p.Node)]
	}
}

func (l *diskLayout) addressProperty() bulk.Property {
	var list []string
	for i, address := range l.addresses {
		list = append(list, l.copies[i].Node+"="+address.String())
	}
	return listProperty(drbd.PropAddresses, list)
}

// readLayout returns the layout of a clone, which need not exist, after some properties are stored.
// It also returns all of Addresses, because the copies may be unknown yet.
func readLayout(tx *registry.Tx, clone string, list []property.Assignment) (l diskLayout, _ map[string]netip.Addr, _ error) {
	template, err := cloneTemplate(tx, clone, drbd.Type)
	if err != nil {
		return l, nil, err
	}
	var values databaseValues
	if values, err = mergedValues(&property.Object{Tx: tx, Key: template.key}, list); err != nil {
		return l, nil, err
	}
	var faults []string
	check := func(name string, invalid error) {
		if invalid != nil {
			faults = append(faults, name+": "+invalid.Error())
		}
	}
	if devices := values.list(drbd.PropDevices); len(devices) > 0 {
		l.copies, err = drbd.ParseDevices(devices)
		check(drbd.PropDevices, err)
	}
	addresses, err := drbd.ParseAddresses(values.list(drbd.PropAddresses))
	check(drbd.PropAddresses, err)
	l.takeAddresses(addresses)
	l.fileSystem, err = drbd.ParseFileSystem(values.text(drbd.PropFileSystem))
	check(drbd.PropFileSystem, err)
	if l.adopt = values.text(drbd.PropAdopt); l.adopt != "" {
		check(drbd.PropAdopt, drbd.CheckResourceName(l.adopt))
	}
	if l.port = values.number(drbd.PropPort); l.port > math.MaxUint16 {
		check(drbd.PropPort, fmt.Errorf("%d is not a TCP port", l.port))
	}
	l.minor, l.hasMinor = values.number(drbd.PropMinor), values.text(drbd.PropMinor) != ""
	l.size = property.Number(values[registry.FoldName(drbd.PropSize)].Data)
	if faults != nil {
		return l, nil, refusef(win32.ErrInvalidParameter, "%s", strings.Join(faults, "; "))
	}
	return l, addresses, nil
}

// noCopy stands for the position of a copy if there is none.
const noCopy = -1

// diskRules implements workloadRules.
type diskRules struct{ plainRules }

func (diskRules) edit(e *cloneEdit) workloadEdit { return newDiskPlan(e) }

// newDiskPlan returns the plan of a change, and makes it the workloadEdit of that change.
func newDiskPlan(e *cloneEdit) *diskPlan {
	d := &diskPlan{plainEdit: plainEdit{e}, name: e.Change.Name, replaced: noCopy, named: noCopy}
	e.workload = d
	return d
}

// diskPlan checks and completes the creation or the change of a replicated disk. It implements
// workloadEdit.
type diskPlan struct {
	plainEdit
	name      string
	was, will diskLayout
	addresses map[string]netip.Addr // what Addresses would be without the plan
	nodes     []schema.Node         // of the cluster
	states    map[uint32]uint32     // of those nodes
	replaced  int                   // the position of the copy that a change gives up
	renamed   [2]bool               // by position: the changed entry of Devices holds its copy already
	named     int                   // the position of the copy that a ReplaceRequest names
	fills     bool                  // Size is to rise to all that the devices hold
	first     int                   // the position of the copy on which a new disk starts
	faults    []string
}

func (d *diskPlan) fault(format string, args ...any) {
	if text := fmt.Sprintf(format, args...); !slices.Contains(d.faults, text) {
		d.faults = append(d.faults, text)
	}
}

// refusal returns an error with all faults, or nil.
func (d *diskPlan) refusal() error {
	if d.faults == nil {
		return nil
	}
	outcome := "changed"
	if d.Verb == clones.Create {
		outcome = "created"
	}
	return refusef(win32.ErrInvalidState, "replicated disk %q was not %s: %s", d.name, outcome, strings.Join(d.faults, "; "))
}

// host returns the node of a name. Its ID is 0 if the cluster has no such node.
func (d *diskPlan) host(name string) schema.Node {
	if at := slices.IndexFunc(d.nodes, func(n schema.Node) bool { return registry.SameName(n.Name, name) }); at >= 0 {
		return d.nodes[at]
	}
	return schema.Node{Name: name}
}

// plan asks the nodes about a change of a replicated disk, and adds to the change what follows from
// their answers. It stores nothing.
func (d *diskPlan) plan() error {
	if d.Verb != clones.Create && d.Verb != clones.Update {
		return nil
	}
	if err := d.View(d.load); err != nil {
		return err
	}
	plan := d.planChange
	if d.Verb == clones.Create {
		plan = d.planNew
	}
	err := plan()
	return cmp.Or(d.ctx.Err(), err, d.refusal())
}

// editDisk returns the plan for an operation on a replicated disk that exists, with its present
// layout.
func (s *Session) editDisk(name string) (*diskPlan, error) {
	if err := s.requireAll(); err != nil {
		return nil, err
	}
	d := newDiskPlan(&cloneEdit{Session: s, Change: &clones.Change{Verb: clones.Update, Name: name}})
	return d, s.View(func(tx *registry.Tx) error {
		if err := d.validateType(tx); err != nil {
			return err
		}
		if !drbd.IsType(d.Type) {
			return refusef(win32.ErrInvalidParameter, "clone %q has the type %s, not %s", name, d.Type, drbd.Type)
		}
		return d.load(tx)
	})
}

// requireUpgrade refuses work that an instance of an earlier release would not do.
func (d *diskPlan) requireUpgrade(work string) error {
	if d.db.AllKnow(registry.RoutineVersion) {
		return nil
	}
	return refusef(win32.ErrClusterUpgradeIncompatible, "a node with an earlier release of clusd cannot %s a replicated disk: upgrade all nodes first", work)
}

func (d *diskPlan) load(tx *registry.Tx) (err error) {
	if _, missing := d.find(tx); missing == nil && d.Verb == clones.Create {
		return refusef(win32.ErrObjectAlreadyExists, "clone %q already exists", d.name)
	}
	if d.was, _, err = readLayout(tx, d.name, nil); err != nil {
		return err
	}
	if d.will, d.addresses, err = readLayout(tx, d.name, privateValues(d.Change.Properties)); err != nil {
		return err
	}
	d.nodes, err = schema.Nodes(tx)
	d.states = map[uint32]uint32{}
	for _, n := range d.nodes {
		if err == nil {
			d.states[n.ID], err = d.nodeState(tx, n)
		}
	}
	return err
}

// assign adds a property to the change, in place of one that the caller has given.
func (d *diskPlan) assign(p bulk.Property) {
	same := func(other bulk.Property) bool { return other.Private && registry.SameName(other.Name, p.Name) }
	d.Change.Properties = append(slices.DeleteFunc(slices.Clone(d.Change.Properties), same), p)
}

func numberProperty(name string, n uint32) bulk.Property {
	return privateProperty(name, proplist.SyntaxDWord, registry.EncodeDWord(n))
}

func sizeProperty(bytes uint64) bulk.Property {
	return privateProperty(drbd.PropSize, proplist.SyntaxULarge, binary.LittleEndian.AppendUint64(nil, bytes))
}

func (d *diskPlan) planNew() error {
	if !d.will.placed() && d.will.adopt == "" {
		return refusef(win32.ErrInvalidParameter, "a replicated disk needs Devices, with NODE=DEVICE for each of its two copies, or Adopt")
	}
	if !d.db.AllKnow(registry.DatabaseVersion) {
		d.fault("a node has an earlier release of clusd: finish the upgrade first")
	}
	if d.will.adopt != "" {
		if err := d.takeAdopted(); err != nil || !d.will.placed() {
			return err
		}
	}
	if err := cmp.Or(d.checkAddressNodes(), d.assignNodes()); err != nil {
		return err
	}
	if d.will.adopt == "" {
		d.checkStableName(0)
		d.checkStableName(1)
	}
	list := []*copySurvey{d.newCopy(0, d.will.adopt), d.newCopy(1, d.will.adopt)}
	d.surveyCopies(list...)
	d.noteFaults(list...)
	d.compareDisks(list[0], list[1])
	d.settleSize(list[0], list[1])
	if err := cmp.Or(d.chooseNumbers(list), d.checkUnused(list[0]), d.checkUnused(list[1])); err != nil {
		return err
	}
	d.assign(listProperty(drbd.PropDevices, d.will.devices()))
	d.assign(numberProperty(drbd.PropPort, d.will.port))
	d.assign(numberProperty(drbd.PropMinor, d.will.minor))
	d.assign(sizeProperty(d.will.size))
	return nil
}

// checkStableName notes a fault if a device that is to be overwritten has a name that may pass to
// another disk. A blank device has no tag such as UUID=.
func (d *diskPlan) checkStableName(at int) {
	p := d.will.copies[at]
	if err := disks.CheckName(p.Device, "one in /dev/disk/by-path, or a logical volume"); err != nil {
		d.fault("%s: %v", p.Node, err)
	}
}

// checkAddressNodes refuses Addresses of other nodes than those of the copies.
func (d *diskPlan) checkAddressNodes() error {
	if at := slices.Index(d.will.addresses[:], netip.Addr{}); at >= 0 && len(d.addresses) > 0 {
		return refusef(win32.ErrInvalidParameter, "Addresses lacks %s: give NODE=ADDRESS for both copies, or for none", d.will.copies[at].Node)
	}
	return nil
}

// assignNodes gives the clone the nodes of its copies, and refuses any others.
func (d *diskPlan) assignNodes() error {
	names := []string{d.will.copies[0].Node, d.will.copies[1].Node}
	if given := d.Change.Nodes; given != nil {
		asked, errAsked := nodeIDs(d.nodes, *given)
		needed, errNeeded := nodeIDs(d.nodes, names)
		if err := cmp.Or(errAsked, errNeeded); err != nil {
			return err
		}
		if !slices.Equal(asked, needed) {
			return refusef(win32.ErrInvalidParameter, "the nodes of replicated disk %q are those of its copies, %s and %s: "+
				"leave the nodes out, or move a copy with clusctl disk replace", d.name, names[0], names[1])
		}
	}
	d.Change.Nodes = &names
	return nil
}

// firstRecord returns the record of a new disk after the second copy has found its device blank. The
// disk then starts on the first. Without it, the instances would race, and the group would have to
// follow the result.
func (d *diskPlan) firstRecord() *rule.Record {
	first, second := strings.ToLower(d.will.copies[d.first].Node), strings.ToLower(d.will.copies[1-d.first].Node)
	record, self, _ := rule.Enroll(rule.Record{}, second, first) // an empty record takes any nodes
	record.Copies[self].Give(d.will.copies[1-d.first])
	record.Copies[1-self].Give(d.will.copies[d.first])
	return rule.Next(record, rule.Facts{Self: self, Backing: rule.Backing{Content: rule.Blank}}).Record
}

// mayConfigure accepts that the instance of a replaced copy still runs. It has no role, and the
// planner stops it.
func (d *diskPlan) mayConfigure(tx *registry.Tx, c *clonestore.Clone, surplus []clonestore.Instance) error {
	if err := d.mayDelete(tx, surplus); err != nil && !errors.Is(err, win32.ErrResourceOnline) {
		return err
	}
	return d.confirm(tx, c)
}

// confirm repeats, in the update that stores the clone, the checks that must still hold. It also
// stores what the plan needs besides the properties.
func (d *diskPlan) confirm(tx *registry.Tx, c *clonestore.Clone) error {
	now, _, err := readLayout(tx, c.Name, nil)
	switch {
	case err != nil:
		return err
	case now != d.was:
		return d.errChangedMeanwhile()
	case d.Verb == clones.Create && d.will.adopt == "":
		err = c.SetRecord(tx, d.firstRecord().Encode())
	case d.Verb == clones.Create:
	case d.changesDevices():
		err = d.confirmDevices(tx)
	case d.will.size != d.was.size:
		err = d.confirmGrowth(tx)
	case d.will == d.was:
		return nil
	}
	if err != nil {
		return err
	}
	return d.takeClaims(tx, d.claimOf(map[string]string{
		drbd.PropDevices: strings.Join(d.will.devices(), "\n"), drbd.PropPort: fmt.Sprint(d.will.port), drbd.PropMinor: fmt.Sprint(d.will.minor),
	}, d.host(d.will.copies[0].Node), d.host(d.will.copies[1].Node)))
}

func (d *diskPlan) errChangedMeanwhile() error {
	return refusef(win32.ErrInvalidState, "another request has changed replicated disk %q meanwhile: check it, and try again", d.name)
}

// checkProperties refuses the private properties of a single instance, and defaults of the type.
// Both would bypass the plan.
func (diskRules) checkProperties(x *controlOp, p *property.Object, list []property.Assignment) error {
	ofType := x.class == schema.ClassResourceType
	ofInstance := x.class == schema.ClassResource && x.key != 0 && x.id != bulk.CloneOwner(x.name)
	for i, a := range list {
		if ofType && a.Data != nil {
			return refusef(win32.ErrInvalidParameter, "%s belongs to one disk, so the type has no default for it: set it on the clone", a.Name)
		}
		if !ofInstance {
			continue
		}
		// Clients send back the lists that they have read.
		if changes, err := p.ChangesAtNextStart(property.Private, list[i:i+1]); changes || a.Secret || err != nil {
			return cmp.Or(err, refusef(win32.ErrInvalidParameter, "both copies of a replicated disk need the same %s: set it on the clone", a.Name))
		}
	}
	return nil
}
