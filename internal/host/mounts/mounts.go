// Package mounts reads the kernel's mount table, /proc/PID/mountinfo (proc(5)).
package mounts

import (
	"bufio"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/moby/sys/mountinfo"

	"clusd/internal/host/blockdev"
)

// Mount is a line of the table. Its paths have no escapes. They keep the kernel's suffix "//deleted".
type Mount struct {
	ID      string
	Parent  string // ID of the parent mount
	Device  string // major:minor of the file system
	Root    string // the directory of the file system that is mounted
	Point   string
	Type    string
	Source  string // may be empty
	Options string // of the file system, not of this mount
}

// Of returns the mount table of a process, or of "self", oldest first.
func Of(pid string) ([]Mount, error) {
	table, err := os.ReadFile(filepath.Join("/proc", pid, "mountinfo"))
	if err != nil {
		return nil, err
	}
	return Parse(string(table)), nil
}

// Parse returns the mounts of a table. It skips malformed lines. The kernel escapes every field but
// the options of a file system, so such a line is only the rest of options with a line break. One
// foreign mount must not fail the checks of all disks, nor keep the guardian from shutting one down.
func Parse(table string) (all []Mount) {
	reader := bufio.NewReader(nil) // the library would allocate one for each line
	for line := range strings.Lines(table) {
		reader.Reset(strings.NewReader(line))
		parsed, err := mountinfo.GetMountsFromReader(reader, nil)
		if err != nil {
			continue
		}
		m := parsed[0]
		// The library ends the options at a space, which CIFS may leave unescaped.
		options := line[strings.LastIndex(line, " "+m.VFSOptions)+1:]
		all = append(all, Mount{
			ID: strconv.Itoa(m.ID), Parent: strconv.Itoa(m.Parent), Device: fmt.Sprintf("%d:%d", m.Major, m.Minor),
			Root: m.Root, Point: m.Mountpoint, Type: m.FSType, Source: m.Source, Options: strings.TrimSuffix(options, "\n"),
		})
	}
	return all
}

// At returns the topmost mount at a mount point, and whether there is one.
func At(point string) (Mount, bool, error) {
	all, err := Of("self")
	if err != nil {
		return Mount{}, false, err
	}
	point = blockdev.Resolved(point)
	for _, m := range slices.Backward(all) {
		if m.Point == point {
			return m, true, nil
		}
	}
	return Mount{}, false, nil
}
