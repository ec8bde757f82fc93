package fileserver

import (
	"bytes"
	"strings"
	"testing"
)

// tdbtool dumps records in lines of 16 bytes.
func TestParseRecord(t *testing.T) {
	const shown = "\nkey 13 bytes\nSECDESC/data\ndata 18 bytes\n[000] 01 00 04 80 00 00 00 00  00 00 00 00 00 00 00 00  ....... .......\n[010] 14 FF                                             .. "
	want := append([]byte{1, 0, 4, 0x80}, append(make([]byte, 12), 0x14, 0xff)...)
	if got, err := parseRecord(shown); err != nil || !bytes.Equal(got, want) {
		t.Errorf("%x %v", got, err)
	}
	if got, err := parseRecord("fetch failed"); err != nil || len(got) != 0 {
		t.Errorf("%x %v", got, err)
	}
	for _, bad := range []string{"", "database not open", strings.Replace(shown, "18", "19", 1)} {
		if got, err := parseRecord(bad); err == nil {
			t.Errorf("%q: %x", bad, got)
		}
	}
}

// everybody is a descriptor written by Samba that grants full access to everyone.
const everybody = "\x01\x00\x04\x80\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x14\x00\x00\x00" +
	"\x04\x00\x1c\x00\x01\x00\x00\x00\x00\x00\x14\x00\xff\x01\x1f\x00\x01\x01\x00\x00\x00\x00\x00\x01\x00\x00\x00\x00"

// Samba grants access to everyone if it cannot parse a descriptor, so every truncated one must be
// rejected.
func FuzzDescriptor(f *testing.F) {
	for n := range everybody {
		if isDescriptor([]byte(everybody[:n])) {
			f.Errorf("the first %d bytes are taken for a whole one", n)
		}
	}
	f.Add([]byte(everybody))
	f.Fuzz(func(t *testing.T, b []byte) {
		if isDescriptor(b) && len(b) < 20 {
			t.Errorf("%x", b)
		}
	})
}
