package mounts

import (
	"slices"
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
		if got := Parse(line + "\n"); !slices.Equal(got, []Mount{want}) {
			t.Errorf("%q: got %q", line, got)
		}
	}
}

// A file system may leave a line break in its options.
func TestLineBreakInOptionsHidesNoMount(t *testing.T) {
	for _, rest := range []string{"", "b,nolease", "30 22 8:16 / /srv rw x ext4 /dev/sdb rw"} {
		got := Parse("30 22 0:9 / /share rw - cifs //s/q rw,username=a\n" + rest + "\n" + rootLine)
		if len(got) != 2 || got[0].Point != "/share" || got[1].Point != "/" {
			t.Errorf("%q: got %q", rest, got)
		}
	}
}

// Whatever precedes a line, its mount is found.
func FuzzParse(f *testing.F) {
	f.Add(`36 35 98:0 /mnt1 /mnt\0402 rw,noatime master:1 - ext3 /dev/root rw`)
	f.Fuzz(func(t *testing.T, table string) {
		if got := Parse(table + "\n" + rootLine); len(got) == 0 || got[len(got)-1].Source != "/dev/sda1" {
			t.Errorf("%q: got %q", table, got)
		}
	})
}
