package claims

import (
	"net/netip"
	"path"
	"slices"
	"strings"

	"clusd/internal/api/units"
)

// This file maps the spellings of each kind of thing to one claim. The functions return no claim
// for an empty name.

func address(text string) []Claim {
	text, _, _ = strings.Cut(text, "/")
	a, err := netip.ParseAddr(text)
	if err != nil || a.IsUnspecified() {
		return nil
	}
	return []Claim{{Key: AddressKey(a), Text: "the " + AddressKey(a)}}
}

// AddressKey returns the key of the claim on an IP address.
func AddressKey(a netip.Addr) string { return "address " + a.Unmap().WithZone("").String() }

func tcpPort(number string) []Claim {
	if number == "" {
		return nil
	}
	return []Claim{{Key: "TCP port " + number, Text: "the TCP port " + number, Reach: Node}}
}

func hostName(name, zone string) []Claim {
	if name == "" {
		return nil
	}
	return []Claim{{Key: "name " + strings.ToLower(name), Text: "the name " + name, Realm: strings.ToLower(strings.TrimSuffix(zone, "."))}}
}

// disk returns the claim of a mounted device. The resources of one group may share a device,
// because they are always on the same node.
func disk(device, fileSystem, options string) []Claim {
	if device == "" {
		return nil
	}
	shared := hasOption(options, "ro") || fileSystem == "gfs2" || fileSystem == "ocfs2"
	return []Claim{{Key: Device(device), Text: "the disk " + device, Reach: Storage, Shared: shared, InGroup: true}}
}

func hasOption(options, option string) bool {
	return slices.Contains(strings.Split(options, ","), option)
}

// Device maps the different udev and LVM names of a device to one name.
func Device(name string) string {
	if by, value, ok := strings.Cut(name, "="); ok && !strings.Contains(by, "/") { // for example UUID=
		name = "/dev/disk/by-" + strings.ToLower(by) + "/" + strings.Trim(value, `"`)
	}
	if path.IsAbs(name) {
		name = path.Clean(name)
	}
	if strings.HasPrefix(name, "/dev/disk/by-uuid/") || strings.HasPrefix(name, "/dev/disk/by-partuuid/") {
		return strings.ToLower(name)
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

// file returns the claim of a path. noun says what the path is.
func file(noun, name string, reach Reach) []Claim {
	if name == "" {
		return nil
	}
	name = noun + " " + path.Clean(name)
	return []Claim{{Key: name, Text: "the " + name, Reach: reach}}
}

func mountPoint(dir string) []Claim { return file("mount point", dir, Node) }

func guestFile(name string) []Claim { return file("guest definition", name, Storage) }

func volumeGroup(name string, shared bool) []Claim {
	if name == "" {
		return nil
	}
	name = path.Base(name) // LVM also accepts /dev/NAME
	return []Claim{{Key: "group " + name, Text: "the volume group " + name, Reach: Storage, Shared: shared}}
}

// exports returns a claim for each client of a directory. No client means all clients.
func exports(dir, clients string) (list []Claim) {
	if dir == "" {
		return nil
	}
	names := strings.Fields(strings.ToLower(clients))
	if len(names) == 0 {
		names = []string{"*"}
	}
	for _, name := range names {
		name = strings.NewReplacer("[", "", "]", "").Replace(name)
		if a, err := netip.ParseAddr(name); err == nil {
			name = a.String()
		} else if p, invalid := netip.ParsePrefix(name); invalid == nil {
			name = p.Masked().String()
		}
		what := "export of " + path.Clean(dir) + " to " + name
		list = append(list, Claim{Key: what, Text: "the " + what, Reach: Node})
	}
	return list
}

func container(runtime, name string) []Claim {
	if name == "" {
		return nil
	}
	return []Claim{{Key: "container " + runtime + " " + name, Text: "the container " + name, Reach: Node}}
}

func service(name string) []Claim {
	if name == "" {
		return nil
	}
	// A timer, a socket or a path stops its service, which usually has the same name.
	if unit := units.Name(name); path.Ext(unit) != ".target" {
		name = strings.TrimSuffix(unit, path.Ext(unit))
	}
	return []Claim{{Key: servicePrefix + name, Text: "the " + servicePrefix + name, Reach: Node}}
}

const servicePrefix = "service "

// Unit returns the unit of a claim of a service. A timer, a socket or a path counts as its service.
func (c Claim) Unit() string { return units.Name(strings.TrimPrefix(c.Key, servicePrefix)) }
