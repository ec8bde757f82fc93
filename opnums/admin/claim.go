package admin

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"clusd/clusdb"
	"clusd/failover"
	"clusd/opnums/property"
	"clusd/opnums/win32"
)

// claiming has, by type, the properties that say what a resource writes to: a disk, a volume group, a guest. Two that have the same may be online
// on two nodes at once, and neither node sees the other.
var claimProperties = map[string][]string{
	TypePhysicalDisk:  {"Device", "MountPoint", "MountOptions", "FileSystem"},
	TypeStoragePool:   {"Devices", "VolumeGroup", "MountOptions"},
	"Virtual Machine": {"Domain", "URI"},
}

// claims are what a resource writes to.
type claims struct {
	targets map[string]string // what people call them, by the form that equal ones share
	shared  bool              // with others that share them, too: they only read, or the file system is made for it
}

// valueRunsWith is the value of a resource that got another disk or guest while it ran: the number of that run, and what it has until that ends.
const valueRunsWith = "RunsWith"

// claim refuses private properties by which the resource would write to what another one has that runs, or is to run. Of two that are offline
// nobody can say yet whether they are a mistake: one may get another disk, or other possible owners, in the next step of clusctl apply.
func (x *controlOp) claim(list []property.Assignment) error {
	names := claimProperties[x.types.of(x.kind).Name]
	switch {
	case x.compared || !slices.ContainsFunc(list, func(a property.Assignment) bool { return contains(names, a.Name) }):
		return nil
	case !x.updating:
		return x.compare(x.tx, list)
	}
	return errStale{clusdb.ClassResource, func(tx *clusdb.Tx) error { // a View, so that no other resource is guarded
		err := x.compare(tx, list)
		x.compared = err == nil
		return err
	}}
}

func (x *controlOp) compare(tx *clusdb.Tx, list []property.Assignment) error {
	has, err := x.claimsOf(tx, x.entry, nil)
	if err != nil {
		return err
	}
	wants, err := x.claimsOf(tx, x.entry, list)
	if err != nil || maps.Equal(has.targets, wants.targets) && has.shared == wants.shared { // clients send whole lists back
		return err
	}
	if x.runsWith, err = x.runsWithValue(tx, has); err != nil {
		return err
	}
	g, err := x.groupOf(tx, x.entry)
	if err != nil {
		return err
	}
	cat, err := x.catalog(tx, clusdb.ClassResource)
	if err != nil {
		return err
	}
	for i := range cat.list {
		r := &cat.list[i]
		if claimProperties[x.types.of(r.kind).Name] == nil || contains(g.members, r.id) { // a group is on one node at a time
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
				return fmt.Errorf("%s is that of the resource %q, and the two could be online on two nodes at once: take that one offline first, or name another: %w",
					name, r.name, win32.ErrInvalidParameter)
			}
		}
	}
	return nil
}

// keeps gives valueRunsWith for a resource that runs; "": it does not, or there is nothing to note. A btrfs can lose a device while it is online.
func (x *controlOp) runsWithValue(tx *clusdb.Tx, has claims) (string, error) {
	live, err := x.liveResource(tx, x.entry)
	if err != nil || live.At == nil || has.shared || len(has.targets) != 1 || isType(x.types.of(x.kind), TypeStoragePool) {
		return "", err
	}
	for what := range has.targets {
		return strconv.FormatUint(live.Run, 10) + " " + what, nil
	}
	return "", nil
}

// bothRun says whether another resource runs, or is to run, and there are two nodes that could have it and this one. Where they share fewer, each
// may mean a disk of its node's own.
func (x *controlOp) couldRunApart(tx *clusdb.Tx, r *entry) (bool, error) {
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

// claimsOf gives what a resource has, or would have with new properties.
func (s *Session) claimsOf(tx *clusdb.Tx, r *entry, list []property.Assignment) (claims, error) {
	key, err := tx.OpenKey(r.key, clusdb.KeyParameters)
	if err != nil && !errors.Is(err, clusdb.ErrNotFound) {
		return claims{}, err
	}
	values := map[string][]byte{}
	for _, name := range claimProperties[s.types.of(r.kind).Name] {
		if key != 0 {
			v, err := tx.Value(key, name)
			if err != nil && !errors.Is(err, clusdb.ErrNotFound) {
				return claims{}, err
			}
			values[name] = v.Data
		}
		for _, a := range list {
			if clusdb.SameName(a.Name, name) {
				values[name] = a.Data
			}
		}
	}
	text := func(name string) string { return clusdb.DecodeSZ(values[name]) }
	has := claims{
		targets: map[string]string{},
		shared:  slices.Contains(strings.Split(text("MountOptions"), ","), "ro") || slices.Contains([]string{"gfs2", "ocfs2"}, text("FileSystem")),
	}
	devices := clusdb.DecodeMultiSZ(values["Devices"])
	if text("MountPoint") != "" { // else the disk is only watched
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

// addRunning adds what a resource runs with, though it will have something else the next time.
func (s *Session) addRunning(tx *clusdb.Tx, r *entry, has *claims) error {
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

// sameDevice gives of the names that udev and LVM have for a device always the same one, as far as names tell: the server looks at no device.
func canonicalDevice(name string) string {
	if by, value, ok := strings.Cut(name, "="); ok && !strings.Contains(by, "/") { // UUID= and the like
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
	if part := strings.Split(name, "/"); len(part) == 4 && part[1] == "dev" && part[2] != "mapper" { // a volume: /dev/GROUP/VOLUME
		return "/dev/mapper/" + strings.ReplaceAll(part[2], "-", "--") + "-" + strings.ReplaceAll(part[3], "-", "--")
	}
	return name
}
