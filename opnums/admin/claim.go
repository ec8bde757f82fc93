package admin

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/failover"
	"clusd/opnums/property"
	"clusd/opnums/win32"
)

// claimProperties lists, by resource type, the properties that name the disk, volume group or guest
// that a resource writes to. Two resources with the same target could be online on different nodes,
// and neither node would notice.
var claimProperties = map[string][]string{
	TypePhysicalDisk:  {"Device", "MountPoint", "MountOptions", "FileSystem"},
	TypeStoragePool:   {"Devices", "VolumeGroup", "MountOptions"},
	"Virtual Machine": {"Domain", "URI"},
}

// claims holds the targets that a resource writes to.
type claims struct {
	targets map[string]string // descriptions for messages, by canonical name
	shared  bool              // safe to share: mounted read-only, or a cluster file system
}

// valueRunsWith names the value that is stored when a running resource is given another disk or
// guest. It holds the run number and the target that the resource keeps until that run ends.
const valueRunsWith = "RunsWith"

// claim rejects private properties that would make the resource write to the target of another
// resource that is running or set to run. Two offline resources may share a target: the next step
// of clusctl apply may give one of them another disk or other possible owners.
func (x *controlOp) claim(list []property.Assignment) error {
	names := claimProperties[x.types.of(x.kind).Name]
	switch {
	case x.compared || !slices.ContainsFunc(list, func(a property.Assignment) bool { return contains(names, a.Name) }):
		return nil
	case !x.updating:
		return x.compare(x.tx, list)
	}
	return errStale{schema.ClassResource, func(tx *registry.Tx) error { // in a view, so that other resources do not become preconditions
		err := x.compare(tx, list)
		x.compared = err == nil
		return err
	}}
}

func (x *controlOp) compare(tx *registry.Tx, list []property.Assignment) error {
	has, err := x.claimsOf(tx, x.entry, nil)
	if err != nil {
		return err
	}
	wants, err := x.claimsOf(tx, x.entry, list)
	if err != nil || maps.Equal(has.targets, wants.targets) && has.shared == wants.shared { // clients send unchanged values too
		return err
	}
	if x.runsWith, err = x.runsWithValue(tx, has); err != nil {
		return err
	}
	g, err := x.groupOf(tx, x.entry)
	if err != nil {
		return err
	}
	return x.checkTargetsFree(tx, wants, g.members)
}

// checkTargetsFree rejects claims on a disk that another resource uses, unless that is among
// members.
func (x *controlOp) checkTargetsFree(tx *registry.Tx, wants claims, members []string) error {
	cat, err := x.catalog(tx, schema.ClassResource)
	if err != nil {
		return err
	}
	for r := range cat.entries() {
		if claimProperties[x.types.of(r.kind).Name] == nil || contains(members, r.id) { // resources of one group are always on the same node
			continue
		}
		other, err := x.claimsOf(tx, r, nil)
		if err != nil {
			return fmt.Errorf("properties of %s: %w", r.name, err)
		}
		for what, name := range wants.targets {
			if other.targets[what] == "" || other.shared && wants.shared {
				continue
			}
			if both, err := x.couldRunApart(tx, r); err != nil {
				return err
			} else if both {
				return fmt.Errorf("%s is already used by resource %q, and the two resources could be online on different nodes at once: take that resource offline first, or choose another: %w",
					name, r.name, win32.ErrInvalidParameter)
			}
		}
	}
	return nil
}

// runsWithValue returns the content of valueRunsWith, or "" if the resource is not running or there
// is nothing to record. Storage pools are exempt, because btrfs can release a device while it is
// online.
func (x *controlOp) runsWithValue(tx *registry.Tx, has claims) (string, error) {
	live, err := x.liveResource(tx, x.entry)
	if err != nil || live.At == nil || has.shared || len(has.targets) != 1 || isType(x.types.of(x.kind), TypeStoragePool) {
		return "", err
	}
	for what := range has.targets {
		return strconv.FormatUint(live.Run, 10) + " " + what, nil
	}
	return "", nil
}

// couldRunApart reports whether r is running or set to run, and has at least two possible owners in
// common with this resource. With fewer, the same device name may mean a local disk on each node.
func (x *controlOp) couldRunApart(tx *registry.Tx, r *entry) (bool, error) {
	live, err := x.liveResource(tx, r)
	if err != nil || live.At == nil && live.Writer == 0 && live.Persistent != failover.WishOnline {
		return false, err
	}
	mine, err := x.possibleOwners(tx, x.entry)
	if err != nil {
		return false, err
	}
	theirs, err := x.possibleOwners(tx, r)
	common := 0
	for _, n := range mine {
		if slices.Contains(theirs, n) {
			common++
		}
	}
	return common > 1, err
}

// claimsOf returns the targets of a resource. If list is not nil, it returns the targets that the
// resource would have with those properties.
func (s *Session) claimsOf(tx *registry.Tx, r *entry, list []property.Assignment) (claims, error) {
	key, err := tx.OpenKey(r.key, schema.KeyParameters)
	if err != nil && !errors.Is(err, registry.ErrNotFound) {
		return claims{}, err
	}
	values := map[string][]byte{}
	for _, name := range claimProperties[s.types.of(r.kind).Name] {
		if key != 0 {
			v, err := tx.Value(key, name)
			if err != nil && !errors.Is(err, registry.ErrNotFound) {
				return claims{}, err
			}
			values[name] = v.Data
		}
		for _, a := range list {
			if registry.SameName(a.Name, name) {
				values[name] = a.Data
			}
		}
	}
	text := func(name string) string { return registry.DecodeSZ(values[name]) }
	has := claims{
		targets: map[string]string{},
		shared:  slices.Contains(strings.Split(text("MountOptions"), ","), "ro") || slices.Contains([]string{"gfs2", "ocfs2"}, text("FileSystem")),
	}
	devices := registry.DecodeMultiSZ(values["Devices"])
	if text("MountPoint") != "" { // otherwise the disk is only monitored
		devices = append(devices, text("Device"))
	}
	for _, device := range devices {
		if device != "" {
			has.targets[canonicalDevice(device)] = "the disk " + device
		}
	}
	if group := text("VolumeGroup"); group != "" {
		has.targets["group "+group] = "the volume group " + group
	}
	if domain := text("Domain"); domain != "" {
		has.targets["guest "+domain+" "+cmp.Or(text("URI"), "qemu:///system")] = "the guest " + domain
	}
	if list != nil {
		return has, nil
	}
	return has, s.addRunning(tx, r, &has)
}

// addRunning adds the target that a running resource still uses although its properties have
// changed.
func (s *Session) addRunning(tx *registry.Tx, r *entry, has *claims) error {
	noted, err := tx.String(r.key, valueRunsWith)
	run, what, ok := strings.Cut(noted, " ")
	if err != nil || !ok {
		return err
	}
	live, err := s.liveResource(tx, r)
	if err == nil && run == strconv.FormatUint(live.Run, 10) {
		has.targets[what], has.shared = what, false
	}
	return err
}

// canonicalDevice maps the different udev and LVM names of a device to one name. It works on the
// text alone and does not inspect the device.
func canonicalDevice(name string) string {
	if by, value, ok := strings.Cut(name, "="); ok && !strings.Contains(by, "/") { // for example UUID=
		return "/dev/disk/by-" + strings.ToLower(by) + "/" + value
	}
	for _, same := range [][2]string{
		{"/dev/disk/by-id/wwn-0x", "/dev/disk/by-id/scsi-3"},
		{"/dev/disk/by-id/dm-uuid-mpath-", "/dev/disk/by-id/scsi-"},
		{"/dev/disk/by-id/dm-name-", "/dev/mapper/"},
	} {
		if rest, ok := strings.CutPrefix(name, same[0]); ok {
			return same[1] + rest
		}
	}
	if part := strings.Split(name, "/"); len(part) == 4 && part[1] == "dev" && part[2] != "mapper" { // a logical volume: /dev/GROUP/VOLUME
		return "/dev/mapper/" + strings.ReplaceAll(part[2], "-", "--") + "-" + strings.ReplaceAll(part[3], "-", "--")
	}
	return name
}
