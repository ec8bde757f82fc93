package main

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/dustin/go-humanize"

	"clusd/internal/api/clones"
	"clusd/internal/api/drbd"
	"clusd/internal/frontend/ops"
	"clusd/internal/text/printable"
	"clusd/opnums/client"
)

// This file has what clone show, clone list and why add for a clone of the type Replicated Disk.

// copyState returns the state of a copy for a cell of a table.
func copyState(i *clones.Instance) string {
	switch {
	case i.Copy == nil:
		return i.CopySummary()
	case i.Copy.State == drbd.Resyncing:
		return fmt.Sprintf("resyncing %d%%", i.Copy.Percent)
	}
	return string(i.Copy.State)
}

// addCopyColumns adds the reports to a table that has a row for each instance.
func addCopyColumns(t *table, c *clones.Clone) {
	t.columns = append(t.columns, column{"COPY", "copy", false}, column{"CONNECTED", "connected", false}, column{"DEVICE", "device", false})
	for i := range c.Instances {
		var connected, device string
		if r := c.Instances[i].Copy; r != nil {
			if connected, device = "no", r.Device; r.Connected {
				connected = "yes"
			}
		}
		t.rows[i] = append(t.rows[i], copyState(&c.Instances[i]), connected, device)
	}
}

// addCopiesColumn adds the copies to a table that has a row for each clone, if one is a disk.
func addCopiesColumn(t *table, list []clones.Clone) {
	if !slices.ContainsFunc(list, func(c clones.Clone) bool { return drbd.IsType(c.Type) }) {
		return
	}
	t.columns = append(t.columns, column{"COPIES", "copies", false})
	for row := range list {
		var states []string
		if c := &list[row]; drbd.IsType(c.Type) {
			for i := range c.Instances {
				states = append(states, copyState(&c.Instances[i]))
			}
		}
		t.rows[row] = append(t.rows[row], strings.Join(states, ", "))
	}
}

// copyNotes returns a line for each fact that the table and cloneTrouble lack, each after a line
// break.
func copyNotes(c *clones.Clone) (text string) {
	const mebibyte = 1 << 20
	for n := range c.Instances {
		i := &c.Instances[n]
		if i.Copy == nil || i.Broken() || i.Copy.Usable() && i.Copy.Detail == "" {
			continue
		}
		text += "\n" + printable.String(i.Node+": "+i.Copy.Summary())
		if left := i.Copy.RemainingBytes; left > 0 {
			text += fmt.Sprintf(" (%d MiB left)", max(left/mebibyte, 1))
		}
	}
	for _, line := range careNotes(c) {
		text += "\n" + printable.String(line)
	}
	if drbd.IsType(c.Type) && len(c.Instances) == 1 {
		text += "\nThe second copy is missing: see clusctl disk replace --help"
	}
	return text
}

// careNotes returns a line each for the size of a disk, for the work on its copies, and for the
// result of the last comparison.
func careNotes(c *clones.Clone) (lines []string) {
	if !drbd.IsType(c.Type) {
		return nil
	}
	if size := c.DiskSize(); size != 0 {
		lines = append(lines, "Size: "+humanize.IBytes(size))
	}
	lines = append(lines, c.CopyWork()...)
	var compared time.Time
	for _, i := range c.Instances {
		if i.Copy != nil && i.Copy.ComparedAt.After(compared) {
			compared = i.Copy.ComparedAt
		}
	}
	if !compared.IsZero() {
		lines = append(lines, "Last comparison: "+compared.Local().Format(time.DateTime))
	}
	if differing := c.DifferingBytes(); differing != 0 {
		lines = append(lines, fmt.Sprintf("The copies differ in %s: see clusctl disk repair --help", humanize.IBytes(differing)))
	}
	return lines
}

// copiesOfGroup returns a sentence for each copy of the disks whose role or instance is in a group.
func copiesOfGroup(c *client.Client, group string) (sentences []string) {
	list, _ := ops.Clones(c) // the rest of an explanation is useful without them
	for n := range list {
		disk := &list[n]
		if !drbd.IsType(disk.Type) || !slices.ContainsFunc(disk.Members(), func(m clones.Member) bool { return strings.EqualFold(m.Group, group) }) {
			continue
		}
		for _, i := range disk.Instances {
			sentences = append(sentences, fmt.Sprintf("The copy of disk %q on %s is %s.", disk.Name, i.Node, i.CopySummary()))
		}
	}
	return sentences
}
