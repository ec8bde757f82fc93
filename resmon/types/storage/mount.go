package storage

import (
	"bufio"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"clusd/internal/host/blockdev"
)

// mounted is a line of /proc/self/mountinfo.
type mounted struct {
	id      string
	parent  string // ID of the parent mount
	device  string // major:minor of the file system
	point   string
	options string // mount options
	kind    string
	source  string
	super   string // superblock options
}

// mounts returns the mount table of a process, or of "self", oldest first.
func mounts(pid string) ([]mounted, error) {
	f, err := os.Open(filepath.Join("/proc", pid, "mountinfo"))
	if err != nil {
		return nil, err
	}
	defer f.Close() //nolint:errcheck // only read
	var all []mounted
	lines := bufio.NewScanner(f)
	lines.Buffer(nil, 1<<20)
	for lines.Scan() {
		if m, ok := parseMount(lines.Text()); ok {
			all = append(all, m)
		}
	}
	return all, lines.Err()
}

// parseMount reads a line: id parent major:minor root point options [fields] - kind source super.
func parseMount(line string) (mounted, bool) {
	before, after, ok := strings.Cut(line, " - ")
	f, g := strings.Fields(before), strings.Fields(after)
	if !ok || len(f) < 6 || len(g) < 3 {
		return mounted{}, false
	}
	return mounted{id: f[0], parent: f[1], device: f[2], point: plain(f[4]), options: f[5], kind: g[0], source: plain(g[1]), super: g[2]}, true
}

// plain undoes the octal escapes of mountinfo.
func plain(s string) string {
	var out strings.Builder
	for i := 0; i < len(s); i++ {
		if s[i] == '\\' && i+3 < len(s) {
			if n, err := strconv.ParseUint(s[i+1:i+4], 8, 8); err == nil {
				out.WriteByte(byte(n))
				i += 3
				continue
			}
		}
		out.WriteByte(s[i])
	}
	return out.String()
}

// escapeMount is the opposite of plain.
func escapeMount(s string) string {
	return strings.NewReplacer(`\`, `\134`, " ", `\040`, "\t", `\011`, "\n", `\012`).Replace(s)
}

// mountsOf returns the mounts of the given devices or files.
func mountsOf(pid string, devices []string) ([]mounted, error) {
	all, err := mounts(pid)
	return slices.DeleteFunc(all, func(m mounted) bool { return !m.backs(devices) }), err
}

// on returns the foreign mounts on top of ours, oldest first. They block an unmount although no
// process uses them. It follows parent IDs, not paths, because older mounts may be hidden under
// ours.
func on(ours []mounted) ([]mounted, error) {
	all, err := mounts("self")
	parents, are := map[string]string{}, map[string]bool{}
	for _, m := range all {
		parents[m.id] = m.parent
	}
	for _, m := range ours {
		are[m.id] = true
	}
	return slices.DeleteFunc(all, func(m mounted) bool {
		at := m.parent
		// The root mount is its own parent, or its parent is not in the table.
		for at != parents[at] && !are[at] {
			at = parents[at]
		}
		return are[m.id] || !are[at]
	}), err
}

// mountAt returns the topmost mount at a mount point.
func mountAt(point string) (mounted, bool, error) {
	all, err := mounts("self")
	if err != nil {
		return mounted{}, false, err
	}
	point = blockdev.Resolved(point)
	for _, m := range slices.Backward(all) {
		if m.point == point {
			return m, true, nil
		}
	}
	return mounted{}, false, nil
}

// backs reports whether the mount is of one of the devices, or of a loop device for one of the
// files.
func (m mounted) backs(devices []string) bool {
	return slices.ContainsFunc(devices, func(d string) bool {
		if d == "" { // "" would match any device without a backing file
			return false
		}
		n := blockdev.Number(d)
		return m.source == d || backing(m.source) == d || n != "" && (n == m.device || n == blockdev.Number(m.source)) // btrfs has its own numbers
	})
}

// backing returns the file behind a loop device, or "".
func backing(device string) string {
	b, err := os.ReadFile(filepath.Join("/sys/block", filepath.Base(device), "loop/backing_file"))
	if err != nil {
		return ""
	}
	return strings.TrimSuffix(strings.TrimSpace(string(b)), " (deleted)")
}

// place creates a mount point and returns its resolved path.
func place(point string) (string, error) {
	if err := os.MkdirAll(point, 0o755); err != nil {
		return "", fmt.Errorf("property MountPoint: %w", err)
	}
	return filepath.EvalSymlinks(point)
}
