package pacemaker

import (
	"cmp"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"clusd/internal/api/drbd"
)

// This file turns DRBD's agents into replicated disks. A CIB has only the name of a DRBD resource.
// The server reads the rest from drbdConf when the manifest is applied.

const (
	drbdConf   = "/etc/drbd.conf"
	diskCopies = 2

	// fencePrefix begins the ID of the location with which DRBD's handler bars a stale copy.
	fencePrefix = "drbd-fence-by-handler"

	needsPromotable = "DRBD becomes a Replicated Disk only as a promotable clone"
)

func (r *resource) isDisk() bool { return r.Type == drbd.Type }

// onlyDisks reports whether a group has nothing but the roles of replicated disks.
func (g *group) onlyDisks() bool {
	return !slices.ContainsFunc(g.resources, func(r *resource) bool { return r.promotes == nil || !r.promotes.primitive.isDisk() })
}

// setDiskType is setType for the agents of DRBD.
func (c *converter) setDiskType(r *resource, agentName string, cloned bool) bool {
	switch {
	case agentName == "drbddisk":
		c.leaveOut(r.from, "it only promotes a device that is run outside the cluster; take that over with clusctl disk replicate --adopt")
	case !cloned:
		c.leaveOut(r.from, needsPromotable)
	default:
		r.Type = drbd.Type
	}
	return r.isDisk()
}

// diskParameters converts the parameters of DRBD's agent. It returns why that fails, or "".
func (c *converter) diskParameters(r *resource, s settings) string {
	name := s.take("drbd_resource")
	switch {
	case drbd.CheckResourceName(name) != nil:
		return "its drbd_resource does not name one DRBD resource"
	case c.disks[name] != nil:
		return fmt.Sprintf("%q already adopts the DRBD resource %s", c.disks[name].name, name)
	case oneOf(cmp.Or(s.take("clone_overrides_hostname"), s.take("clone-overrides-hostname")), yes...):
		return "its copies float between nodes, and those of a Replicated Disk stay on two"
	}
	r.Properties[drbd.PropAdopt] = name
	if !s.accept("drbdconf", "", drbdConf) {
		c.dropSetting(Changed, s, "drbdconf", fmt.Sprintf("apply looks for %s in %s, so include your file there on both nodes", name, drbdConf))
	}
	c.ignore(s, "ignore_deprecation", "ignore_missing_notifications")
	return ""
}

// dropDiskOperations leaves out the intervals and timeouts that were chosen for the agent.
func (c *converter) dropDiskOperations(r *resource, owners []*element) {
	for _, owner := range owners {
		for _, list := range owner.all("operations") {
			if list.settled = true; len(c.follow(list).children) > 0 {
				c.note(Setting, r.from, "its operations are left out: a Replicated Disk has its own checks and timeouts")
			}
		}
	}
}

// againstDisk returns why a clone of DRBD cannot be a replicated disk, or "".
func againstDisk(k *clone) string {
	switch {
	case !k.out.Promotable:
		return needsPromotable
	case !oneOf(k.meta.peek("promoted-max"), "", "1"), !oneOf(k.meta.peek("master-max"), "", "1"):
		return "a Replicated Disk has exactly one primary: clusd has no cluster file system, and migrates a guest on such a disk by save and restore"
	case !oneOf(k.meta.take("clone-max"), "", fmt.Sprint(diskCopies)):
		return "its clone-max is not 2, and a Replicated Disk has two copies, both in this cluster"
	}
	return ""
}

// addDisk records a replicated disk, and tells the user how to hand it over.
func (c *converter) addDisk(k *clone) {
	name, _ := k.out.Properties[drbd.PropAdopt].(string)
	c.disks[name] = k
	e := k.primitive.from
	c.note(Advice, e, "it adopts the data of %s. Before you apply: see that both copies are UpToDate, stop the clone under Pacemaker, "+
		"and disable drbd.service. Keep the .res file, which apply reads", name)
	c.note(Advice, e, "to go back, take the clone offline while both copies are UpToDate, remove it, and start it under Pacemaker with its .res file")
	c.note(Advice, e, "files outside the CIB, such as a guest's definition, must name /dev/drbdN or %s: no other link remains", drbd.LinkPath(name))
	c.note(Setting, e, "clusd sets DRBD's protocol, fencing and other options itself, and runs no handler of the .res file")
}

// dropFence reports a location of DRBD's fence-peer handler. Nothing would lift it as a ban, but
// without it the stale copy could be promoted.
func (c *converter) dropFence(e *element) {
	c.drop(LeftOut, e, "it says that a copy is stale. Let DRBD resync under Pacemaker until both are UpToDate and it is gone, and import again")
	for _, x := range c.subjects(e, "") {
		if u := x.unit(); u != nil {
			c.hold(u, e, "one of its copies is stale")
		}
	}
}

// diskNodes returns the nodes of a disk's copies, or nil if the CIB does not tell them.
func (c *converter) diskNodes(k *clone) []string {
	switch len(k.nodes) {
	case diskCopies:
		return k.nodes
	case len(c.nodes):
		c.note(Advice, k.from, "the CIB does not say which two nodes have the copies of %q: give the clone those of the .res file as nodes", k.name)
	default:
		c.note(Changed, k.from, "its locations limit only the primary of %q: give the clone the two nodes of the .res file as nodes", k.name)
	}
	if k.afterClone != nil || k.afterGroups != nil {
		k.afterClone, k.afterGroups = nil, nil
		c.note(LeftOut, k.from, "the start order of %q is left out, because its nodes are unknown", k.name)
		c.hold(&k.unit, k.from, "its start order is left out")
	}
	return nil
}

var (
	resourceLink = regexp.MustCompile(`/dev/drbd/by-res/([\w.+-]+)(/\d+)?`)
	otherLink    = regexp.MustCompile(`/dev/drbd(/by-disk/|_)`)
	contentName  = regexp.MustCompile(`^(UUID=|LABEL=|-[UL]|--uuid|--label|/dev/disk/by-(uuid|label)/)`)
)

// renameDevices adapts the parameters that name the device of a replicated disk.
func (c *converter) renameDevices() {
	if len(c.disks) == 0 {
		return
	}
	for _, k := range c.clones {
		c.renameDevicesOf(k.primitive, &k.unit)
	}
	for _, g := range c.groups {
		for i := 0; g.into == nil && i < len(g.resources); i++ {
			c.renameDevicesOf(g.resources[i], &g.unit)
		}
	}
}

func (c *converter) renameDevicesOf(r *resource, u *unit) {
	const advice = "name /dev/drbdN or /dev/drbd/by-res/NAME/0"
	for _, key := range slices.Sorted(maps.Keys(r.Properties)) {
		value, ok := r.Properties[key].(string)
		if !ok || !r.isAgent() {
			continue
		}
		name := strings.TrimSuffix(key, ":string")
		switch {
		case otherLink.MatchString(value):
			c.note(Changed, r.from, "its parameter %q has a link that a Replicated Disk lacks: %s", name, advice)
		case oneOf(name, "device", "path", "encrypted_dev") && contentName.MatchString(value) && c.besideDisk(u):
			c.note(Changed, r.from, "its parameter %q has a UUID or label, which the disk below DRBD shows too: if it means DRBD's device, %s", name, advice)
		}
		r.Properties[key] = resourceLink.ReplaceAllStringFunc(value, func(link string) string {
			parts := resourceLink.FindStringSubmatch(link)
			switch adopted, volume := parts[1], parts[2]; {
			case c.disks[adopted] == nil:
			case oneOf(volume, "", "/0"):
				return drbd.LinkPath(adopted)
			default:
				c.hold(u, r.from, "it uses %.200s, and a Replicated Disk has only the volume 0", link)
			}
			return link
		})
	}
}

// besideDisk reports whether a unit needs a replicated disk on its node.
func (c *converter) besideDisk(u *unit) bool {
	needed := reachable(c, besideOf, u)
	return slices.ContainsFunc(c.clones, func(k *clone) bool { return k.primitive.isDisk() && needed[&k.unit] })
}
