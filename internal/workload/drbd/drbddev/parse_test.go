package drbddev

import (
	"net/netip"
	"strings"
	"testing"

	"clusd/internal/api/drbd"
)

const (
	volume = `<volume vnr="0"><device minor="3">/dev/drbd3</device><disk>/dev/vdb</disk><meta-disk>internal</meta-disk></volume>`
	first  = `<host name="a">` + volume + `<address family="ipv4" port="7790">192.0.2.1</address></host>`
	second = `<host floating="1">` + volume + `<address family="ipv4" port="7789">192.0.2.2</address></host>`
	dump   = `<config file="/etc/drbd.conf"><common/><resource name="r0">` + first + second + `</resource></config>`
)

func isSecond(a netip.Addr) bool { return a.String() == "192.0.2.2" }

func TestAdopt(t *testing.T) {
	for _, test := range []struct{ old, next, refusal string }{
		{"", "", ""},
		{"internal", "/dev/vdc", "external"},
		{volume, volume + volume, "2 volumes"},
		{first, first + first, "3 hosts"},
		{"/dev/vdb", "/dev/drbd1", "stacked"},
		{"</address>", `</address><proxy hostname="p"/>`, "Proxy"},
	} {
		list, err := parseConfiguration(strings.ReplaceAll(dump, test.old, test.next))
		if err != nil || len(list) != 1 {
			t.Fatal(list, err)
		}
		got, err := list[0].adopt(list[0].ownHost(isSecond))
		want := drbd.Adopted{Device: "/dev/vdb", Address: "192.0.2.2", Port: 7789, Minor: 3}
		if (err == nil) != (test.refusal == "") || err == nil && *got != want || err != nil && !strings.Contains(err.Error(), test.refusal) {
			t.Errorf("with %s: %+v, %v", test.next, got, err)
		}
	}
}

func TestCheckModule(t *testing.T) {
	for _, test := range []struct{ version, helper, refusal string }{
		{"8.4.11", "/sbin/drbdadm", ""}, {"8.4.11", "/bin/true", ""}, {"9.2.12", "/sbin/drbdadm", "9.2.12"}, {"8.4.11", "/opt/fence", "/opt/fence"},
	} {
		err := checkModule("version: "+test.version+" (api:1/proto:86-101)\n", test.helper)
		if (err == nil) != (test.refusal == "") || err != nil && !strings.Contains(err.Error(), test.refusal) {
			t.Errorf("%v: %v", test, err)
		}
	}
}

// Stamps are stored data, so neither their form nor the owner's number may change.
func TestStampFormat(t *testing.T) {
	s := stamp(Owner("Data", "NODE1"))<<ownerShift | closedFlag | 7
	if got := string(s.encode("")); got != "clusd stamp 1\n\xc0\x72\xe4\x1d\x00\x00\x00\x07" {
		t.Errorf("got %q", got)
	}
}

func FuzzConfiguration(f *testing.F) {
	f.Add(dump)
	f.Fuzz(func(t *testing.T, text string) {
		list, _ := parseConfiguration(text)
		for _, r := range list {
			if h := r.ownHost(isSecond); h != nil {
				if got, err := r.adopt(h); err == nil && got.Device == "" {
					t.Errorf("adopted %+v", got)
				}
			}
		}
	})
}

func FuzzBlock(f *testing.F) {
	f.Add(stamp(1<<40|5).encode("a=/dev/a\nb=/dev/b"), uint64(1<<30))
	f.Add(append(make([]byte, 60), 0x83, 0x74, 0x02, 0x6b, 0xff, 0, 0, 80), uint64(1<<20))
	f.Fuzz(func(t *testing.T, block []byte, size uint64) {
		if got := capacity(size, parseSuperblock(block)); got > size {
			t.Errorf("a device of %d bytes holds %d", size, got)
		}
		if s, devices := parseStamp(block); s != 0 && !strings.HasPrefix(string(block), string(s.encode(devices))) {
			t.Errorf("parsed %x", s)
		}
	})
}
