package probe

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/coreos/go-systemd/v22/unit"

	"clusd/internal/api/reason"
)

// This file finds what a machine mounts when it boots.

const byteOrderMark = "\ufeff"

// bootMount is a file system that a machine mounts by itself, at boot or at the first access.
type bootMount struct {
	source, point string
	origin        string // what asks for it, as in "line 3 of /etc/fstab"
	remedy        string
}

// bootMounts returns the mounts of disks that /etc/fstab and enabled units ask for.
func (m *machine) bootMounts() []bootMount {
	fstab, _ := os.ReadFile(filepath.Join(m.root, "etc/fstab")) // a node need not have one
	list := parseFstab(string(fstab))
	links, _ := fs.Glob(os.DirFS(m.root), "etc/systemd/system/*.target.*/*mount") // the pattern is valid
	for _, link := range links {
		name := filepath.Base(link)
		if mount, ok := parseMountUnit(name, m.readUnit(strings.TrimSuffix(name, filepath.Ext(name))+".mount")); ok {
			list = append(list, mount)
		}
	}
	return list
}

// readUnit returns the text of a unit's file. It is empty if the unit is masked or missing.
func (m *machine) readUnit(name string) string {
	for _, dir := range unitDirs {
		if text, err := os.ReadFile(filepath.Join(m.root, dir, name)); err == nil {
			return string(text)
		}
	}
	return ""
}

// parseFstab returns the entries of fstab(5) that mount a disk without a command.
func parseFstab(text string) (list []bootMount) {
	number := 0
	for line := range strings.Lines(strings.TrimPrefix(text, byteOrderMark)) {
		number++
		fields := strings.Fields(line)
		if len(fields) < 2 || strings.HasPrefix(fields[0], "#") {
			continue
		}
		fields = append(fields, "", "") // the type and the options may be missing
		source, options := plainSource(unescapeOctal(fields[0])), strings.Split(fields[3], ",")
		if isAutomatic(options) && needsOneWriter(source, fields[2], options) {
			list = append(list, bootMount{
				source: source, point: filepath.Clean(unescapeOctal(fields[1])),
				origin: fmt.Sprintf("line %d of /etc/fstab", number),
				remedy: "remove the disk from /etc/fstab there, and run systemctl daemon-reload",
			})
		}
	}
	return list
}

// parseMountUnit returns the mount of a disk that a unit's file describes. name is the enabled
// unit.
func parseMountUnit(name, text string) (_ bootMount, ok bool) {
	settings, _ := unit.DeserializeOptions(strings.NewReader(strings.TrimPrefix(text, byteOrderMark))) // systemd skips bad lines too
	values := map[string]string{}
	for _, s := range settings {
		if s.Section == "Mount" {
			values[s.Name] = s.Value
		}
	}
	mount := bootMount{
		source: plainSource(values["What"]), point: filepath.Clean(values["Where"]),
		origin: "the unit " + name, remedy: "run systemctl disable " + reason.ShellQuote(name) + " there",
	}
	return mount, needsOneWriter(mount.source, values["Type"], strings.Split(values["Options"], ","))
}

// isAutomatic reports whether systemd mounts an entry with these options by itself.
func isAutomatic(options []string) bool {
	automatic := true
	for _, option := range options {
		switch name, _, _ := strings.Cut(strings.Replace(option, "comment=systemd.", "x-systemd.", 1), "="); name {
		case "x-systemd.automount", "x-systemd.wanted-by", "x-systemd.required-by":
			return true
		case "auto", "noauto":
			automatic = name == "auto"
		}
	}
	return automatic
}

// needsOneWriter reports whether a mount is of a disk or an image that only one node may mount.
func needsOneWriter(source, fileSystem string, options []string) bool {
	isPath := filepath.IsAbs(source) && !strings.HasPrefix(source, "//") // that is a share
	bound := slices.Contains(options, "bind") || slices.Contains(options, "rbind")
	clustered := fileSystem == "gfs2" || fileSystem == "ocfs2"
	isDisk := isPath || tagName.MatchString(source)
	return isDisk && !bound && !clustered
}

var (
	tagName     = regexp.MustCompile(`^(PART)?(UUID|LABEL)=`)
	octalEscape = regexp.MustCompile(`\\[0-3][0-7][0-7]`)
)

// plainSource removes the quotes from the value of a tag.
func plainSource(source string) string {
	tag := tagName.FindString(source)
	if tag == "" {
		return source
	}
	return tag + strings.Trim(source[len(tag):], `"'`)
}

func unescapeOctal(field string) string {
	return octalEscape.ReplaceAllStringFunc(field, func(escape string) string {
		n, _ := strconv.ParseUint(escape[1:], 8, 8) // the pattern admits nothing else
		return string([]byte{byte(n)})
	})
}
