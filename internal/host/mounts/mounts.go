// Package mounts reads the kernel's mount table, /proc/PID/mountinfo (proc(5)).
package mounts

import (
	"bufio"
	"cmp"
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

// Of returns the mount table of a process, or of "self", oldest first. See Parse for errors.
func Of(pid string) ([]Mount, error) {
	table, err := os.ReadFile(filepath.Join("/proc", pid, "mountinfo"))
	if err != nil {
		return nil, err
	}
	return Parse(string(table))
}

// Parse returns the mounts of a table. If a line is malformed, it returns the other mounts and an
// error. The caller must not conclude from such a list that a file system is not mounted.
func Parse(table string) ([]Mount, error) {
	var all []Mount
	var malformed error
	reader := bufio.NewReader(nil) // the library would allocate one for each line
	for line := range strings.Lines(table) {
		reader.Reset(strings.NewReader(line))
		parsed, err := mountinfo.GetMountsFromReader(reader, nil)
		if err != nil {
			malformed = cmp.Or(malformed, err)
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
	if malformed != nil {
		return all, fmt.Errorf("read the mount table: %w", malformed)
	}
	return all, nil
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
