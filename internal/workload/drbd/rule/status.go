package rule

import (
	"fmt"
	"strconv"
	"strings"
)

// Disk is DRBD's state of a disk. A greater value is a better disk.
type Disk int

// The states of a disk.
const (
	DiskDetached Disk = iota // also failed, not yet attached, or unknown
	DiskInconsistent
	DiskOutdated
	DiskConsistent
	DiskUpToDate
)

// Link is DRBD's state of a connection.
type Link int

// The states of a connection.
const (
	StandAlone Link = iota // DRBD does not try to connect
	Connecting
	Syncing // connected, before or during a resync in either direction
	Connected
)

// Status is what the kernel says of one device. Its view of the peer may be out of date.
type Status struct {
	Exists               bool
	Primary, PeerPrimary bool
	Disk, PeerDisk       Disk
	Link                 Link
	Frozen               bool // I/O is suspended
	Sending              bool // it is the source of a resync that has begun and is not paused
	Paused               bool // this side keeps resyncs from copying
	Comparing            bool
}

// Linked reports whether the device is connected to its peer.
func (s Status) Linked() bool { return s.Link >= Syncing }

// InSync reports whether DRBD now completes a write only when both copies have it.
func (s Status) InSync() bool {
	return s.Link == Connected && s.Disk == DiskUpToDate && s.PeerDisk == DiskUpToDate
}

// HasData reports whether the device can reach a copy, its own or the peer's.
func (s Status) HasData() bool { return s.Disk != DiskDetached || s.Link != StandAlone }

// Counters are the figures of one device.
type Counters struct {
	WrittenKiB, ReadKiB uint64 // of the backing device; they wrap around
	OutOfSyncKiB        uint64
	// LocalRequests wait for the backing device, or for a part of it that a resync or a comparison holds.
	LocalRequests uint64
	PeerRequests  uint64 // that the peer has not answered
}

var diskStates = map[string]Disk{
	"Inconsistent": DiskInconsistent, "Outdated": DiskOutdated, "Consistent": DiskConsistent, "UpToDate": DiskUpToDate,
}

func parseLink(name string) Link {
	switch {
	case name == "StandAlone", name == "Unconfigured":
		return StandAlone
	case name == "Connected", strings.HasPrefix(name, "Verify"):
		return Connected
	case strings.Contains(name, "Sync"), strings.HasPrefix(name, "WFBitMap"):
		return Syncing
	}
	return Connecting
}

// ParseStatus finds a device in the text of /proc/drbd, as DRBD 8.4 writes it.
func ParseStatus(text string, minor uint32) (s Status, c Counters, err error) {
	_, rest, found := strings.Cut(text, fmt.Sprintf("\n%2d: cs:", minor))
	if s.Exists = found; !found || strings.HasPrefix(rest, "Unconfigured") {
		return s, c, nil
	}
	first, rest, _ := strings.Cut(rest, "\n")
	second, _, _ := strings.Cut(rest, "\n")
	words := strings.Fields(first) // connection, roles, disks, perhaps the protocol, flags
	if len(words) < 4 || !strings.HasPrefix(words[1], "ro:") || !strings.HasPrefix(words[2], "ds:") {
		return s, c, fmt.Errorf("/proc/drbd has the unknown line %q", first)
	}
	disk, peerDisk, _ := strings.Cut(strings.TrimPrefix(words[2], "ds:"), "/")
	s.Link, s.Disk, s.PeerDisk = parseLink(words[0]), diskStates[disk], diskStates[peerDisk]
	s.Primary, s.PeerPrimary = strings.HasPrefix(words[1], "ro:Primary/"), strings.HasSuffix(words[1], "/Primary")
	s.Sending, s.Comparing = words[0] == "SyncSource", strings.HasPrefix(words[0], "Verify")
	flags := words[len(words)-1]
	s.Frozen, s.Paused = strings.HasPrefix(flags, "s"), strings.Contains(flags, "u")
	figures := map[string]uint64{}
	for word := range strings.FieldsSeq(second) {
		name, value, _ := strings.Cut(word, ":")
		figures[name], _ = strconv.ParseUint(value, 10, 64) // not every word has a number
	}
	return s, Counters{figures["dw"], figures["dr"], figures["oos"], figures["lo"], figures["pe"]}, nil
}
