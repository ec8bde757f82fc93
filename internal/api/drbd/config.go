// Package drbd has what the server, the clients and the resource type Replicated Disk share: its
// properties, requests and reports.
package drbd

import (
	"errors"
	"fmt"
	"net/netip"
	"path"
	"regexp"
	"strings"
	"unicode"
)

// Type is the name of the resource type.
const Type = "Replicated Disk"

// IsType reports whether a name means Type.
func IsType(name string) bool { return strings.EqualFold(name, Type) }

// The private properties. The server fills in Size, Minor, Port and Secret when it creates a clone.
const (
	PropDevices    = "Devices"    // MULTI_SZ: NODE=DEVICE for each of the two copies
	PropAddresses  = "Addresses"  // MULTI_SZ: NODE=ADDRESS; by default the address that nodes use
	PropPort       = "Port"       // DWORD
	PropMinor      = "Minor"      // DWORD; it cannot change
	PropSize       = "Size"       // QWORD: bytes of data; it can only rise
	PropFileSystem = "FileSystem" // SZ: what a new disk is formatted with
	PropAdopt      = "Adopt"      // SZ: the name of the DRBD resource whose data the disk takes over
	PropSecret     = "Secret"     // SZ

	PropCompareDays = "CompareDays" // DWORD: days between two comparisons; 0 for none
)

// Defaults and limits of the properties.
const (
	FirstPort = 7788
	MaxMinor  = 1<<20 - 1
	MinSize   = 16 << 20

	DefaultCompareDays = 30
	MaxCompareDays     = 3650

	DefaultFileSystem = "ext4"
	NoFileSystem      = "none"
)

// DevicePath returns the device through which the primary uses the disk.
func DevicePath(minor uint32) string { return fmt.Sprint("/dev/drbd", minor) }

// LinkPath returns udev's link to that device. name is the value of Adopt, or else that of the clone.
func LinkPath(name string) string { return "/dev/drbd/by-res/" + name + "/0" }

// Placement is an entry of Devices.
type Placement struct{ Node, Device string }

func (p Placement) String() string { return p.Node + "=" + p.Device }

// ParsePlacement parses NODE=DEVICE.
func ParsePlacement(text string) (Placement, error) {
	node, device, _ := strings.Cut(text, "=")
	p := Placement{strings.TrimSpace(node), strings.TrimSpace(device)}
	switch {
	case p.Node == "" || !strings.HasPrefix(p.Device, "/") || strings.ContainsFunc(text, unicode.IsControl):
		return p, fmt.Errorf("%q is not of the form NODE1=/dev/vg0/data", text)
	case path.Clean(p.Device) != p.Device:
		return p, fmt.Errorf("%q is not a path in its shortest form", p.Device)
	case len(p.Device) > maxDevicePath:
		return p, fmt.Errorf("DRBD takes no path of more than %d bytes: use a shorter link to the device of %s", maxDevicePath, p.Node)
	case strings.HasPrefix(p.Device, "/dev/drbd"):
		return p, fmt.Errorf("%s is a device of DRBD: name the disk below it", p.Device)
	}
	return p, nil
}

const maxDevicePath = 127

// ParseDevices parses the value of Devices.
func ParseDevices(texts []string) (list [2]Placement, err error) {
	if len(texts) != len(list) {
		return list, fmt.Errorf("a replicated disk has two copies, not %d: give NODE=DEVICE for each", len(texts))
	}
	for i, text := range texts {
		if list[i], err = ParsePlacement(text); err != nil {
			return list, err
		}
	}
	if strings.EqualFold(list[0].Node, list[1].Node) {
		return list, fmt.Errorf("both copies are on %s: name two nodes", list[0].Node)
	}
	return list, nil
}

// ParseAddresses parses the value of Addresses. The keys are node names in lower case.
func ParseAddresses(texts []string) (map[string]netip.Addr, error) {
	if len(texts) != 0 && len(texts) != 2 {
		return nil, errors.New("give NODE=ADDRESS for both copies, or for none")
	}
	all := map[string]netip.Addr{}
	for _, text := range texts {
		node, value, _ := strings.Cut(text, "=")
		node = strings.ToLower(strings.TrimSpace(node))
		address, err := netip.ParseAddr(strings.TrimSpace(value))
		if address = address.Unmap(); err != nil || node == "" || address.Zone() != "" || address.IsUnspecified() || address.IsMulticast() {
			return nil, fmt.Errorf("%q is not of the form NODE1=192.0.2.11", text)
		}
		for otherNode, other := range all {
			if otherNode == node || other == address || other.Is4() != address.Is4() {
				return nil, errors.New("the copies need two nodes, with different addresses of one IP version")
			}
		}
		all[node] = address
	}
	return all, nil
}

// ParseFileSystem parses the value of FileSystem.
func ParseFileSystem(text string) (string, error) {
	switch kind := strings.ToLower(text); kind {
	case "":
		return DefaultFileSystem, nil
	case DefaultFileSystem, "xfs", NoFileSystem:
		return kind, nil
	}
	return "", fmt.Errorf("%q is not ext4, xfs or none", text)
}

var resourceName = regexp.MustCompile(`^\w[\w.+-]{0,99}$`)

// CheckResourceName validates the value of Adopt.
func CheckResourceName(name string) error {
	if !resourceName.MatchString(name) || name == "all" {
		return fmt.Errorf("%q is not the name of a DRBD resource", name)
	}
	return nil
}
