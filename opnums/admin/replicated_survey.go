package admin

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/internal/api/claims"
	"clusd/internal/api/control"
	"clusd/internal/api/drbd"
	"clusd/internal/cluster/claimindex"
	"clusd/opnums/win32"
)

// This file asks nodes whether they can keep a copy of a replicated disk, and judges the answers.

const (
	mebibyte      = 1 << 20
	minXFSSize    = 300 * mebibyte
	diskBlockSize = 4096
	// Sizes may differ by one part in sizeTolerance. More suggests that a wrong device was named.
	sizeTolerance = 100
)

// copySurvey is the question to one node, and its answer.
type copySurvey struct {
	drbd.Survey
	node    schema.Node
	request drbd.SurveyRequest
}

// keptCopy returns the question about a copy's network.
func (d *diskPlan) keptCopy(at int) *copySurvey {
	s := &copySurvey{node: d.host(d.will.copies[at].Node), request: drbd.SurveyRequest{FileSystem: drbd.NoFileSystem}}
	if address := d.will.addresses[at]; address.IsValid() {
		s.request.Address = address.String()
	}
	return s
}

// newCopy returns the question about all of a copy.
func (d *diskPlan) newCopy(at int, adopt string) *copySurvey {
	s := d.keptCopy(at)
	s.request.Device, s.request.Adopt = d.will.copies[at].Device, adopt
	if d.will.adopt == "" {
		s.request.FileSystem = d.will.fileSystem
	}
	if d.states[s.node.ID] == NodePaused && d.was.on(s.node.Name) < 0 {
		d.fault("%s: it is paused: resume it", s.node.Name)
	}
	return s
}

// presentCopy returns the question about a device that may hold its copy already, and may be in use.
func (d *diskPlan) presentCopy(at int) *copySurvey {
	s := d.newCopy(at, "")
	s.request.FileSystem = drbd.NoFileSystem
	s.request.Copy = &drbd.SurveyedCopy{Clone: d.name, Node: d.will.copies[at].Node, Size: d.was.size}
	return s
}

// surveyCopies fills in the answers, in parallel.
func (d *diskPlan) surveyCopies(list ...*copySurvey) {
	ctx, cancel := d.limitedContext(surveyTimeout)
	defer cancel()
	var wg sync.WaitGroup
	for _, s := range list {
		switch state, known := d.states[s.node.ID]; {
		case !known:
			s.Faults = []string{"the cluster has no node of this name"}
		case state != NodeUp && state != NodePaused:
			s.Faults = []string{"it is down: start it"}
		default:
			wg.Go(func() {
				if fault := d.askNode(ctx, s.node.ID, "", drbd.Type, control.SurveyReplicatedDisk, s.request, &s.Survey); fault != "" {
					s.Survey = drbd.Survey{Faults: []string{fault}}
				}
			})
		}
	}
	wg.Wait()
}

func (d *diskPlan) noteFaults(list ...*copySurvey) {
	for _, s := range list {
		for _, fault := range s.Faults {
			d.fault("%s: %s", s.node.Name, fault)
		}
	}
}

func (d *diskPlan) compareDisks(a, b *copySurvey) {
	if a.WWID != "" && a.WWID == b.WWID {
		d.fault("%s and %s see the same disk (%s): give each copy its own, or use it as a shared disk", a.node.Name, b.node.Name, a.WWID)
	}
	if a.SectorSize != b.SectorSize && min(a.SectorSize, b.SectorSize) > 0 {
		d.fault("the sectors have %d bytes on %s and %d on %s: use disks with one sector size", a.SectorSize, a.node.Name, b.SectorSize, b.node.Name)
	}
}

func sizeText(bytes uint64) string { return fmt.Sprintf("%d MiB (%d bytes)", bytes/mebibyte, bytes) }

// measured reports whether Size is an answer. A device with a fault may have none.
func (s *copySurvey) measured() bool { return s.Size != 0 || len(s.Faults) == 0 }

func (d *diskPlan) checkHolds(s *copySurvey, size uint64) {
	if s.measured() && s.Size < size {
		d.fault("%s: %s has room for %s, and the disk needs %s: use a larger device",
			s.node.Name, s.request.Device, sizeText(s.Size), sizeText(size))
	}
}

// settleSize judges the devices of a new disk, and fills in its size.
func (d *diskPlan) settleSize(a, b *copySurvey) {
	given, least := d.will.size, uint64(drbd.MinSize)
	smaller, larger := min(a.Size, b.Size), max(a.Size, b.Size)
	adopts := d.will.adopt != ""
	if d.will.fileSystem == "xfs" && !adopts {
		least = minXFSSize
	}
	d.will.size = cmp.Or(given, smaller)
	d.checkHolds(a, max(least, given))
	d.checkHolds(b, max(least, given))
	both := fmt.Sprintf("%s on %s and %s on %s", sizeText(a.Size), a.node.Name, sizeText(b.Size), b.node.Name)
	switch {
	case given != 0 && !adopts && (given < least || given%diskBlockSize != 0):
		d.fault("Size must be a multiple of %d, and at least %s", diskBlockSize, sizeText(least))
	case !a.measured() || !b.measured():
	case adopts && smaller != larger:
		d.fault("the data to adopt has %s: name two copies of one disk, and let DRBD connect them once", both)
	case adopts && d.will.size != smaller:
		d.fault("the data to adopt has %s: leave Size out", sizeText(smaller))
	case given == 0 && larger-smaller > larger/sizeTolerance:
		d.fault("the sizes of the devices differ by more than 1%%, with %s: use devices of one size", both)
	}
}

// claimOf returns the claim of some properties on some nodes, or on all if none is named.
func (d *diskPlan) claimOf(set map[string]string, nodes ...schema.Node) claimindex.Change {
	change := claimindex.Change{Name: d.name, Type: drbd.Type, Clone: d.name, Owners: []string{}, Set: set}
	for _, n := range nodes {
		change.Owners = append(change.Owners, NodeNumber(n))
	}
	return change
}

// rival returns the conflict of one property with another resource, or nil.
func (d *diskPlan) rival(name string, value any, nodes ...schema.Node) (*claimindex.Conflict, error) {
	verdicts, err := d.judgeClaims([]claimindex.Change{d.claimOf(map[string]string{name: fmt.Sprint(value)}, nodes...)})
	if err != nil {
		return nil, err
	}
	return verdicts[0].Conflict, nil
}

// chooseNumbers fills in a missing port and minor number. No resource on any node has them, so that
// a copy can move there later.
func (d *diskPlan) chooseNumbers(list []*copySurvey) error {
	named, err := d.claims.Devices()
	if err == nil && d.will.port == 0 {
		used := slices.Concat(list[0].Ports, list[1].Ports)
		d.will.port, err = d.firstFree(drbd.PropPort, drbd.FirstPort, func(n uint32) bool { return slices.Contains(used, n) })
	}
	if err == nil && !d.will.hasMinor {
		used, devices := slices.Concat(list[0].Minors, list[1].Minors), slices.Concat(slices.Collect(maps.Values(named))...)
		d.will.minor, err = d.firstFree(drbd.PropMinor, 0, func(n uint32) bool {
			return slices.Contains(used, n) || slices.Contains(devices, drbd.DevicePath(n))
		})
	}
	return err
}

func (d *diskPlan) firstFree(name string, first uint32, used func(uint32) bool) (uint32, error) {
	for n := first; ; n++ {
		if conflict, err := d.rival(name, n); err != nil || conflict == nil && !used(n) {
			return n, err
		}
	}
}

// checkUnused names the port, the minor number and the device that a node is to gain, if they are in use.
func (d *diskPlan) checkUnused(s *copySurvey) (err error) {
	if s.node.ID == 0 {
		return nil
	}
	joins := d.was.on(s.node.Name) < 0
	if joins || d.will.port != d.was.port {
		err = d.checkNumber(s.node, drbd.PropPort, d.will.port, s.Ports, fmt.Sprint("the TCP port ", d.will.port))
	}
	if joins && err == nil {
		err = d.checkNumber(s.node, drbd.PropMinor, d.will.minor, s.Minors, "the device "+drbd.DevicePath(d.will.minor))
	}
	if s.request.Device == "" || err != nil {
		return err
	}
	return d.checkBacking(s.node, s.request.Device)
}

func (d *diskPlan) checkNumber(n schema.Node, name string, value uint32, used []uint32, thing string) error {
	remedy := "free it, or choose another " + name
	if name == drbd.PropMinor && d.was.hasMinor {
		remedy = "free it, or choose another node"
	}
	conflict, err := d.rival(name, value, n)
	if conflict != nil {
		d.fault("%s: %s", conflict, remedy)
	} else if slices.Contains(used, value) {
		d.fault("%s: %s is in use, or is in DRBD's configuration: %s", n.Name, thing, remedy)
	}
	return err
}

// checkBacking names the resources that could use a device on a node. Those without claims count too,
// because the device is about to be overwritten.
func (d *diskPlan) checkBacking(n schema.Node, device string) error {
	const remedy = "choose another device, or change or delete the holder first"
	conflict, err := d.rival(drbd.PropDevices, drbd.Placement{Node: n.Name, Device: device}, n)
	if conflict != nil {
		d.fault("%s: %s: %s", n.Name, conflict, remedy)
		return nil
	}
	named, unread := d.claims.Devices()
	return cmp.Or(err, unread, d.View(func(tx *registry.Tx) error {
		for _, id := range slices.Sorted(maps.Keys(named)) {
			if !slices.ContainsFunc(named[id], func(name string) bool { return claims.Device(name) == claims.Device(device) }) {
				continue
			}
			r, failed := d.lookup(tx, schema.ClassResource, id)
			if errors.Is(failed, win32.ErrResourceNotFound) {
				continue
			}
			if failed != nil {
				return failed
			}
			owners, _, failed := ownerSet(tx, r)
			if failed != nil {
				return failed
			}
			if !drbd.IsType(r.kind) && (len(owners) == 0 || contains(owners, NodeNumber(n))) {
				d.fault("%s: resource %q names %s: %s", n.Name, r.name, device, remedy)
			}
		}
		return nil
	}))
}
