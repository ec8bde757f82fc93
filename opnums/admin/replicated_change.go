package admin

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/failover"
	"clusd/failover/engine"
	"clusd/internal/api/clones"
	"clusd/internal/api/drbd"
	"clusd/internal/cluster/clonestore"
	"clusd/internal/workload/drbd/rule"
	"clusd/opnums/win32"
)

// This file changes a replicated disk. A change of Devices replaces a copy.

// ReplaceDiskCopy gives up one copy of a replicated disk for a blank device on the same or another
// node. It does not wait for the resync.
func (s *Session) ReplaceDiskCopy(req drbd.ReplaceRequest) error {
	s.ask("%s", describeReplacement(&req))
	if err := s.requireAll(); err != nil {
		return err
	}
	e := &cloneEdit{Session: s, Change: &clones.Change{Verb: clones.Update, Name: req.Name}}
	disk := newDiskPlan(e)
	var was diskLayout
	err := s.View(func(tx *registry.Tx) (failed error) {
		if failed = e.validateType(tx); failed != nil {
			return failed
		}
		if !drbd.IsType(e.Type) {
			return refusef(win32.ErrInvalidParameter, "clone %q has the type %s, not %s", req.Name, e.Type, drbd.Type)
		}
		was, _, failed = readLayout(tx, req.Name, nil)
		return failed
	})
	if err == nil {
		err = addReplacement(e.Change, was, &req)
	}
	if err == nil {
		err = e.prepare()
	}
	switch {
	case err != nil:
		return err
	case disk.was != was:
		return disk.errChangedMeanwhile()
	case disk.replaced == noCopy:
		return refusef(win32.ErrObjectAlreadyExists, "%s is a copy of %q already: a blank device at that path is refilled without a command",
			req.With, req.Name)
	}
	return s.Update(e.apply)
}

// replaceDiskCopy implements control.ReplaceDiskCopy.
func replaceDiskCopy(s *Session, req drbd.ReplaceRequest) (int, error) {
	return 1, s.ReplaceDiskCopy(req)
}

func describeReplacement(r *drbd.ReplaceRequest) string {
	return fmt.Sprintf("replace the copy of disk %s on %s with %s", r.Name, r.Node, r.With)
}

// addReplacement adds the properties that a request stands for.
func addReplacement(change *clones.Change, l diskLayout, req *drbd.ReplaceRequest) error {
	with, err := drbd.ParsePlacement(req.With)
	at := l.on(req.Node)
	switch {
	case err != nil:
		return refusef(win32.ErrInvalidParameter, "%v", err)
	case at < 0 && slices.ContainsFunc(l.copies[:], with.Same):
		return refusef(win32.ErrObjectAlreadyExists, "%s is a copy of %q already, and %q has none", with, req.Name, req.Node)
	case at < 0:
		return refusef(win32.ErrInvalidParameter, "%q has no copy on %q: name %s or %s", req.Name, req.Node, l.copies[0].Node, l.copies[1].Node)
	}
	l.copies[at] = with
	change.Properties = append(change.Properties, listProperty(drbd.PropDevices, l.devices()))
	if req.Address == "" {
		return nil
	}
	if !l.addresses[1-at].IsValid() {
		return refusef(win32.ErrInvalidParameter, "%q uses the addresses of its nodes: leave the address out, and set Addresses later", req.Name)
	}
	if l.addresses[at], err = netip.ParseAddr(req.Address); err != nil {
		return refusef(win32.ErrInvalidParameter, "%q is not an address such as 192.0.2.13", req.Address)
	}
	change.Properties = append(change.Properties, l.addressProperty())
	return nil
}

func (d *diskPlan) planChange() error {
	if err := d.checkFixed(); err != nil {
		return err
	}
	if d.Change.Nodes != nil || hasProperty(d.Change.Properties, drbd.PropDevices) {
		if err := d.View(d.planReplacement); err != nil {
			return err
		}
	}
	if hasProperty(d.Change.Properties, drbd.PropAddresses) {
		if err := d.checkAddressNodes(); err != nil {
			return err
		}
	}
	var list []*copySurvey
	for at := range d.will.copies {
		if at != d.replaced && (d.will.port != d.was.port || d.will.addresses[at] != d.was.addresses[at]) {
			list = append(list, d.keptCopy(at))
		}
	}
	d.surveyCopies(list...)
	if d.replaced != noCopy {
		// Only the WWID and sector size of the remaining device count. That it is in use is no fault.
		fresh, remaining := d.newCopy(d.replaced, ""), d.newCopy(1-d.replaced, "")
		d.surveyCopies(fresh, remaining)
		if d.will.adopt != "" && fresh.Size != 0 {
			fresh.Size += diskBlockSize // the survey has kept room for a stamp, which an adopted disk can do without
		}
		d.checkHolds(fresh, d.will.size)
		d.compareDisks(remaining, fresh)
		list = append(list, fresh)
	}
	d.noteFaults(list...)
	for _, s := range list {
		if err := d.checkUnused(s); err != nil {
			return err
		}
	}
	return nil
}

// checkFixed refuses a change of what the data on the devices depends on.
func (d *diskPlan) checkFixed() error {
	name := ""
	switch was, will := &d.was, &d.will; {
	case !will.placed() || will.port == 0:
		return refusef(win32.ErrInvalidParameter, "replicated disk %q needs Devices and Port: set another value instead of removing it", d.name)
	case was.size != will.size:
		name = drbd.PropSize
	case was.minor != will.minor || was.hasMinor != will.hasMinor:
		name = drbd.PropMinor
	case was.adopt != will.adopt:
		name = drbd.PropAdopt
	case was.fileSystem != will.fileSystem:
		name = drbd.PropFileSystem
	default:
		return nil
	}
	return refusef(win32.ErrInvalidParameter, "%s of replicated disk %q cannot change: leave it out, or create another disk", name, d.name)
}

// planReplacement finds the copy that the change gives up, if any.
func (d *diskPlan) planReplacement(tx *registry.Tx) error {
	c, err := d.find(tx)
	if err != nil {
		return err
	}
	if d.was.on(d.will.copies[0].Node) == 1 || d.was.on(d.will.copies[1].Node) == 0 { // the record goes by position
		slices.Reverse(d.will.copies[:])
		slices.Reverse(d.will.addresses[:])
	}
	for at, p := range d.will.copies {
		n := d.host(p.Node)
		rejoined := n.ID != 0 && !c.Wants(n.ID) // another node has taken the name of an evicted one
		switch {
		case p.Same(d.was.copies[at]) && !rejoined:
			d.will.copies[at] = d.was.copies[at]
		case d.replaced != noCopy:
			return refusef(win32.ErrInvalidParameter, "that would give up both copies of %q: replace one, and wait for its resync", d.name)
		default:
			d.replaced = at
		}
	}
	d.assign(listProperty(drbd.PropDevices, d.will.devices()))
	if d.replaced != noCopy || d.Change.Nodes != nil {
		err = d.assignNodes()
	}
	if err != nil || d.replaced == noCopy {
		return err
	}
	return cmp.Or(d.checkReplaceable(tx, c), d.followAddress(tx))
}

// checkReplaceable notes a fault unless the disk can do without the replaced copy.
func (d *diskPlan) checkReplaceable(tx *registry.Tx, c *clonestore.Clone) error {
	old, remaining := d.host(d.was.copies[d.replaced].Node), d.was.copies[1-d.replaced]
	why, err := d.whyNotCurrent(tx, c, remaining)
	if why != "" {
		d.fault("the remaining copy on %s may lack writes (%s): wait until clusctl clone show %s calls it current or, "+
			"if the other is lost for good, accept that with clusctl clone promote %[3]s %[1]s", remaining.Node, why, c.Name)
	}
	roles, unread := d.rolesByClone(tx)
	for _, r := range roles[registry.FoldName(c.Name)] {
		live, failed := d.liveResource(tx, r)
		g, missing := d.groupOf(tx, r)
		if failed = cmp.Or(failed, missing); failed != nil {
			return failed
		}
		if live.At != nil && live.At.Node == old.ID {
			d.fault("%s is the primary: first run clusctl group move %q %s", old.Name, g.name, remaining.Node)
		}
	}
	return cmp.Or(err, unread)
}

// whyNotCurrent returns "" if both the report of a copy and the record say that it has every write.
func (d *diskPlan) whyNotCurrent(tx *registry.Tx, c *clonestore.Clone, p drbd.Placement) (string, error) {
	instance, at := c.On(d.host(p.Node).ID)
	if at < 0 {
		return "it has no instance", nil
	}
	live, errLive := d.liveResource(tx, &entry{id: instance.Resource})
	attributes, _, errReport := engine.NodeAttributes(tx, instance.Node)
	text, errText := c.Record(tx)
	record, errRecord := rule.DecodeRecord(text)
	if err := cmp.Or(errLive, errReport, errText, errRecord); err != nil {
		return "", err
	}
	current := func(x rule.Copy) bool { return registry.SameName(x.Node, p.Node) && x.Standing == rule.Current }
	switch report := drbd.DecodeReport(attributes[drbd.ReportAttribute(c.Name)]); {
	case live.State != failover.ResourceOnline:
		return "its instance is not online", nil
	case report == nil || report.Device != p.Device: // as just after its own replacement
		return "it has not reported on " + p.Device + " yet", nil
	case !report.Usable():
		return "it is " + report.Summary(), nil
	case !slices.ContainsFunc(record.Copies[:], current):
		return "the cluster's record does not call it current", nil
	}
	return "", nil
}

// followAddress gives a copy on a new node its address in the network of the remaining copy, if the
// disk has Addresses and the change leaves them alone.
func (d *diskPlan) followAddress(tx *registry.Tx) error {
	n, peer := d.host(d.will.copies[d.replaced].Node), d.will.addresses[1-d.replaced]
	if n.ID == 0 || !peer.IsValid() || d.will.addresses[d.replaced].IsValid() || hasProperty(d.Change.Properties, drbd.PropAddresses) {
		return nil
	}
	address, err := d.addressBeside(tx, n, peer)
	if !address.IsValid() {
		d.fault("%s: the cluster knows no address of it in the network of %s: name one with --address, or in Addresses", n.Name, peer)
		return err
	}
	d.will.addresses[d.replaced] = address
	d.assign(d.will.addressProperty())
	return nil
}

// addressBeside returns a node's address in the network in which another node has peer, if any.
func (s *Session) addressBeside(tx *registry.Tx, n schema.Node, peer netip.Addr) (netip.Addr, error) {
	interfaces, err := s.catalog(tx, schema.ClassNetInterface)
	if err != nil {
		return netip.Addr{}, err
	}
	family, shared, own := schema.ValIPv6Addresses, "", map[string]netip.Addr{}
	if peer.Is4() {
		family = schema.ValIPv4Addresses
	}
	for e := range interfaces.entries() {
		node, errNode := tx.String(e.key, schema.ValNode)
		network, errNetwork := tx.String(e.key, schema.ValNetwork)
		addresses, errAddresses := tx.Strings(e.key, family)
		if err = cmp.Or(errNode, errNetwork, errAddresses); err != nil {
			return netip.Addr{}, err
		}
		if slices.Contains(addresses, peer.String()) {
			shared = network
		} else if node == NodeNumber(n) && len(addresses) > 0 {
			own[network], _ = netip.ParseAddr(addresses[0]) // a malformed one counts as none
		}
	}
	return own[shared], nil
}

// passOwnership puts the node of the new copy in place of the old one among the owners of the role's
// group and of its resources. Otherwise the group could not fail over.
func (d *diskPlan) passOwnership(tx *registry.Tx, c *clonestore.Clone) error {
	old, fresh := d.host(d.was.copies[d.replaced].Node), d.host(d.will.copies[d.replaced].Node)
	if _, at := c.On(fresh.ID); at >= 0 {
		return nil
	}
	evicted := old.ID == 0 || old.ID == fresh.ID
	pass := func(key registry.KeyID, name string) error {
		list, err := tx.Strings(key, name)
		switch at := slices.Index(list, NodeNumber(old)); {
		case len(list) == 0 || contains(list, NodeNumber(fresh)), at < 0 && !evicted:
			return err
		case at < 0:
			list = append(list, NodeNumber(fresh))
		default:
			list[at] = NodeNumber(fresh)
		}
		return tx.SetStrings(key, name, list)
	}
	roles, err := d.rolesByClone(tx)
	for _, r := range roles[registry.FoldName(c.Name)] {
		g, missing := d.groupOf(tx, r)
		if missing != nil {
			return missing
		}
		err = cmp.Or(err, pass(g.key, schema.ValPreferredOwners))
		for _, id := range g.members {
			key, failed := optionalKey(tx, schema.KeyResources, id)
			if key != 0 {
				failed = pass(key, schema.ValPossibleOwners)
			}
			err = cmp.Or(err, failed)
		}
	}
	return err
}
