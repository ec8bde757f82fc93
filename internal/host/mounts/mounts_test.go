package mounts

import (
	"slices"
	"strings"
	"testing"
)

const rootLine = "22 1 8:1 / / rw - ext4 /dev/sda1 rw\n"

// Lines of mountinfo as the kernel writes them.
func TestParse(t *testing.T) {
	for line, want := range map[string]Mount{
		`36 35 98:0 /mnt1 /mnt\0402 rw,noatime master:1 - ext3 /dev/root\134x rw,errors=continue`: {
			"36", "35", "98:0", "/mnt1", "/mnt 2", "ext3", `/dev/root\x`, "rw,errors=continue",
		},
		"1 2 8:1 /old//deleted /a rw - ext4 /dev/sda1 ro": {"1", "2", "8:1", "/old//deleted", "/a", "ext4", "/dev/sda1", "ro"},
		"1 2 0:3 / /a rw shared:1 master:2 - tmpfs  rw":   {"1", "2", "0:3", "/", "/a", "tmpfs", "", "rw"},
		"1 2 0:3 / /a rw - tmpfs - rw":                    {"1", "2", "0:3", "/", "/a", "tmpfs", "-", "rw"},
		"1 2 0:3 / /a\u00a0b\r rw - tmpfs none rw":        {"1", "2", "0:3", "/", "/a\u00a0b\r", "tmpfs", "none", "rw"},
		"1 2 0:3 / /a rw - cifs //s/q rw,unc=a b,nolease": {"1", "2", "0:3", "/", "/a", "cifs", "//s/q", "rw,unc=a b,nolease"},
	} {
		got, err := Parse(line + "\n")
		if err != nil || !slices.Equal(got, []Mount{want}) {
			t.Errorf("%q: got %q, %v", line, got, err)
		}
	}
}

// A malformed line is an error, and does not hide the lines after it.
func TestMalformedLine(t *testing.T) {
	for _, line := range []string{"", "30 22 8:16 / /srv", "30 22 8:16 / /srv rw x ext4 /dev/sdb rw"} {
		got, err := Parse(rootLine + line + "\n" + rootLine)
		if err == nil || len(got) != 2 {
			t.Errorf("%q: got %q, %v", line, got, err)
		}
	}
}

// No line is dropped without an error.
func FuzzParse(f *testing.F) {
	f.Add(rootLine + `36 35 98:0 /mnt1 /mnt\0402 rw,noatime master:1 - ext3 /dev/root rw`)
	f.Fuzz(func(t *testing.T, table string) {
		got, err := Parse(table)
		lines := slices.Collect(strings.Lines(table))
		if (len(got) == len(lines)) != (err == nil) {
			t.Errorf("%q: got %q, %v", table, got, err)
		}
	})
}
