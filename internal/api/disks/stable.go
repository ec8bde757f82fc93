package disks

import (
	"fmt"
	"path"
	"regexp"
	"strings"
)

// Names below /dev that each node assigns by itself, in the order in which it finds its disks.
var (
	kernelName = regexp.MustCompile(`^((sd|vd|hd|xvd|nvme|loop|md|dasd)[^-_./]+|(mmcblk|nbd|rbd|pmem|bcache|zd|sr|md/)\d[^/]*|` +
		`dm-.*|block/.*|disk/by-diskseq/.*)$`)
	multipathName = regexp.MustCompile(`^(mapper/|disk/by-id/dm-name-)mpath([a-z]{1,3}|\d+)((-part|p)?\d+)?$`)
)

// CheckName returns an error if a device name is malformed, or may mean different disks on
// different nodes. The error recommends a link or the given kind of tag.
func CheckName(device, tag string) error {
	if isTag(device) {
		return nil
	}
	if !path.IsAbs(device) || path.Clean(device) != device {
		return fmt.Errorf("%q is neither an absolute path, such as /dev/disk/by-id/wwn-..., nor UUID=, PARTUUID=, LABEL= or PARTLABEL=", device)
	}
	var instead string
	switch name := strings.TrimPrefix(device, "/dev/"); {
	case multipathName.MatchString(name):
		instead = "/dev/disk/by-id/dm-uuid-mpath-WWID, with the WWID that multipath -l shows"
	case kernelName.MatchString(name):
		instead = "a link in /dev/disk/by-id"
	default:
		return nil
	}
	return fmt.Errorf("the name %s may mean another disk after a restart or on another node: use %s, or %s", device, instead, tag)
}

// isTag reports whether a device is named by its contents, as in UUID=.
func isTag(device string) bool {
	name, value, _ := strings.Cut(device, "=")
	switch name {
	case "UUID", "PARTUUID", "LABEL", "PARTLABEL":
		return value != "" && !strings.ContainsAny(value, "/\x00 ")
	}
	return false
}

// TagOf returns the tag that a device name stands for, or "". udev's link for a tag counts as the
// tag, since it goes stale in the same way.
func TagOf(device string) string {
	if rest, ok := strings.CutPrefix(device, "/dev/disk/by-"); ok && !strings.Contains(rest, `\`) { // udev escapes with \x
		name, value, _ := strings.Cut(rest, "/")
		device = strings.ToUpper(name) + "=" + value
	}
	if !isTag(device) {
		return ""
	}
	return device
}

// UdevLink returns the path of udev's link for a tag.
func UdevLink(tag string) string {
	name, value, _ := strings.Cut(tag, "=")
	return path.Join("/dev/disk/by-"+strings.ToLower(name), value)
}
