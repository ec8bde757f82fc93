package drbd

import (
	"slices"
	"strings"
)

// CreateRequest is the input of control.ReplicateDisk. It needs Name, and Devices or Adopt.
type CreateRequest struct {
	Name       string   `json:"name"`
	Devices    []string `json:"devices,omitempty"`
	Addresses  []string `json:"addresses,omitempty"`
	Port       uint32   `json:"port,omitempty"`
	FileSystem string   `json:"fileSystem,omitempty"`
	Adopt      string   `json:"adopt,omitempty"`
	Group      string   `json:"group,omitempty"`      // of the role; it is created if it is missing
	MountPoint string   `json:"mountPoint,omitempty"` // if set, a Physical Disk mounts the disk there
}

// CreateResult is the output of control.ReplicateDisk.
type CreateResult struct {
	Name    string   `json:"name"`
	Group   string   `json:"group"`
	Device  string   `json:"device"` // see DevicePath
	Devices []string `json:"devices"`
	Size    uint64   `json:"size"`
	Port    uint32   `json:"port"`
	Warning string   `json:"warning,omitempty"`
}

// MountName returns the name of the Physical Disk that is created with a clone.
func MountName(clone string) string { return clone + "-disk" }

// ReplaceRequest is the input of control.ReplaceDiskCopy.
type ReplaceRequest struct {
	Name    string `json:"name"`
	Node    string `json:"node"`              // its copy is given up, or gets another name
	With    string `json:"with"`              // NODE=DEVICE
	Address string `json:"address,omitempty"` // of the new copy, if the disk has Addresses
}

// The outputs of control.ReplaceDiskCopy.
const (
	CopyReplaced = 1 // the device is filled from the other copy
	CopyRenamed  = 2 // the device holds the copy already
)

// Same reports whether two entries name the same copy.
func (p Placement) Same(other Placement) bool {
	return strings.EqualFold(p.Node, other.Node) && p.Device == other.Device
}

// SameDevices reports whether two values of Devices are valid, and name the same copies in any order.
func SameDevices(a, b []string) bool {
	one, errOne := ParseDevices(a)
	other, errOther := ParseDevices(b)
	return errOne == nil && errOther == nil && slices.ContainsFunc(one[:], other[0].Same) && slices.ContainsFunc(one[:], other[1].Same)
}
