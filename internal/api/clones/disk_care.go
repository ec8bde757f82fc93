package clones

import (
	"encoding/binary"
	"fmt"
	"slices"
	"strings"
	"time"

	"clusd/internal/api/drbd"
	"clusd/internal/api/reason"
	"clusd/opnums/win32"
)

// This file follows the growth, the comparison and the repair of a replicated disk.

// DiskSize returns the property Size of a disk, or 0 if the clone comes without its properties.
func (c *Clone) DiskSize() uint64 {
	const width = 8
	for _, p := range c.Stored {
		if p.Private && strings.EqualFold(p.Name, drbd.PropSize) && len(p.Data) == width {
			return binary.LittleEndian.Uint64(p.Data)
		}
	}
	return 0
}

// DifferingBytes returns the greatest difference that a copy reports.
func (c *Clone) DifferingBytes() (n uint64) {
	for _, i := range c.Instances {
		if i.Copy != nil {
			n = max(n, i.Copy.DifferingBytes)
		}
	}
	return n
}

var growthSteps = map[drbd.GrowthStep]string{
	drbd.GrowsDevice:     "it grows its device",
	drbd.AwaitsMount:     "its file system grows when it is mounted",
	drbd.GrowsFileSystem: "it grows its file system",
}

var comparisonSteps = map[drbd.ComparisonStep]string{
	drbd.ComparisonWaits: "a comparison waits until both copies are current and connected",
	drbd.ComparisonReads: "it reads its device for a comparison",
	drbd.ComparisonReady: "it has read its device for a comparison",
	drbd.ComparisonRuns:  "it is being compared",
}

// CopyWork returns a line for each copy that grows, is being compared or cannot be read.
func (c *Clone) CopyWork() (lines []string) {
	for _, i := range c.Instances {
		r := i.Copy
		if r == nil {
			continue
		}
		growth := growthSteps[r.Growth]
		if r.GrowthError != "" {
			growth = "its growth has failed: " + r.GrowthError
		}
		clauses := slices.DeleteFunc([]string{growth, comparisonSteps[r.Comparison], r.ReadError}, func(s string) bool { return s == "" })
		if len(clauses) > 0 {
			lines = append(lines, i.Node+": "+strings.Join(clauses, "; "))
		}
	}
	return lines
}

// CareOutcome is what has become of a growth, a comparison or a repair. It is zero while that goes on.
type CareOutcome struct {
	Ended  bool
	Failed bool
	Text   string // the failure, or a remark on a success
}

func careFailure(format string, args ...any) CareOutcome {
	return CareOutcome{Ended: true, Failed: true, Text: fmt.Sprintf(format, args...)}
}

// GrownTo judges the growth of a disk to a size. A growth that has to wait for an administrator has
// ended, with a remark.
func (c *Clone) GrownTo(size uint64) CareOutcome {
	at := slices.IndexFunc(c.Instances, func(i Instance) bool { return i.copyIs(drbd.Primary) })
	if at < 0 && c.State == Pending { // as in a move
		return CareOutcome{}
	}
	if at < 0 {
		return CareOutcome{Ended: true, Text: "it has no primary, and grows when its group is online"}
	}
	switch i := &c.Instances[at]; {
	case i.Copy.GrowthError != "":
		return careFailure("disk %q cannot grow on %s: %s; it tries again by itself", c.Name, i.Node, i.Copy.GrowthError)
	case i.Copy.Size < size:
		return CareOutcome{}
	case i.Copy.Growth == drbd.AwaitsMount:
		return CareOutcome{Ended: true, Text: "its file system is not mounted, and grows when it is"}
	default:
		return CareOutcome{Ended: i.Copy.Growth == ""}
	}
}

// staleReadErrorTime is how long a copy may take to learn of a comparison, and to withdraw the
// error of an earlier reading.
const staleReadErrorTime = 10 * time.Second

// Comparison follows one comparison of the copies of a disk.
type Comparison struct {
	Number  uint64
	Ordered time.Time
	reading []string // the nodes that were seen to read without an error
}

// Observe judges the present state of the disk.
func (w *Comparison) Observe(c *Clone, now time.Time) CareOutcome {
	compared := 0
	for _, i := range c.Instances {
		r := i.Copy
		if r == nil {
			continue
		}
		began := slices.Contains(w.reading, i.Node)
		switch {
		case r.ReadError != "" && (began || r.Compared >= w.Number || now.Sub(w.Ordered) >= staleReadErrorTime):
			return careFailure("the copy of disk %q on %s cannot be read: %s; see clusctl status", c.Name, i.Node, r.ReadError)
		case r.Compared >= w.Number:
			compared++
		case r.ReadError == "" && r.Comparison == drbd.ComparisonReads && !began:
			w.reading = append(w.reading, i.Node)
		}
	}
	return CareOutcome{Ended: compared == diskCopies}
}

const diskCopies = 2

// inStep reports whether both copies of a disk are current and connected.
func (c *Clone) inStep() bool {
	apart := func(i Instance) bool { return !i.Copy.Usable() || !i.Copy.Connected }
	return len(c.Instances) == diskCopies && !slices.ContainsFunc(c.Instances, apart)
}

// RoleToMoveForRepair returns the primary role of a disk if it must move to a node before that
// node's copy can repair the other, and otherwise nil. It refuses a move that no repair would follow.
func (c *Clone) RoleToMoveForRepair(node string) (*Member, error) {
	switch i := c.InstanceOn(node); {
	case !drbd.IsType(c.Type):
		return nil, reason.Errorf(win32.ErrInvalidParameter, "clone %q has the type %s, not %s", c.Name, c.Type, drbd.Type)
	case i == nil:
		return nil, reason.Errorf(win32.ErrClusterNodeNotFound, "disk %q has no copy on a node %q", c.Name, node)
	case i.Promoted || len(c.Promoted) == 0 || !c.inStep() || c.DifferingBytes() == 0: // the server says what is lacking
		return nil, nil
	}
	role, err := c.SwitchableRole(node)
	if err != nil {
		return nil, err
	}
	return &role, nil
}

// Repaired judges the repair of a disk.
func (c *Clone) Repaired() CareOutcome {
	for _, i := range c.Instances {
		switch {
		case i.copyIs(drbd.Broken):
			return careFailure("the copy of disk %q on %s is %s", c.Name, i.Node, i.CopySummary())
		case i.Copy != nil && i.Copy.Apart == drbd.ApartToRead && i.Copy.ReadError != "":
			return careFailure("the copy of disk %q on %s cannot be read: %s; see clusctl status", c.Name, i.Node, i.Copy.ReadError)
		}
	}
	return CareOutcome{Ended: c.inStep() && c.DifferingBytes() == 0}
}
