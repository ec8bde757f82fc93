package drbd

import (
	"fmt"
	"maps"
	"strings"
	"testing"
)

// expect compares a result with want. An error has to contain what follows "error: " in want.
func expect(t *testing.T, input string, got any, err error, want string) {
	t.Helper()
	cause, fails := strings.CutPrefix(want, "error: ")
	if fails != (err != nil) || fails && !strings.Contains(err.Error(), cause) || !fails && fmt.Sprint(got) != want {
		t.Errorf("%q gives %v, %v; want %s", input, got, err, want)
	}
}

func TestParseDevices(t *testing.T) {
	longest := "/" + strings.Repeat("x", maxDevicePath-1)
	for input, want := range map[string]string{
		" A = /dev/vg0/data ,B=/dev/x=y": "[A=/dev/vg0/data B=/dev/x=y]",
		"A=/a,B=" + longest:              "[A=/a B=" + longest + "]",
		"A=/a,B=" + longest + "x":        "error: shorter link",
		"A=/a":                           "error: two copies, not 1",
		"A=/a,B=/b,C=/c":                 "error: two copies, not 3",
		"A=/a,a=/b":                      "error: both copies are on A",
		"A=/a,/dev/sdb":                  "error: not of the form",
		"A=/a,=/dev/sdb":                 "error: not of the form",
		"A=/a,B=sdb":                     "error: not of the form",
		"A=/a,B=/dev/s\ndb":              "error: not of the form",
		"A=/a,B=/dev/../dev/drbd0":       "error: shortest form",
		"A=/dev/drbd0,B=/b":              "error: the disk below it",
	} {
		got, err := ParseDevices(strings.Split(input, ","))
		expect(t, input, got, err, want)
	}
}

func TestParseAddresses(t *testing.T) {
	for input, want := range map[string]string{
		"":                               "map[]",
		"A=192.0.2.1 B=::ffff:192.0.2.2": "map[a:192.0.2.1 b:192.0.2.2]",
		"A=2001:db8::1 B=2001:db8::2":    "map[a:2001:db8::1 b:2001:db8::2]",
		"A=192.0.2.1":                    "error: for both copies",
		"A=192.0.2.1 a=192.0.2.2":        "error: two nodes",
		"A=192.0.2.1 B=192.0.2.1":        "error: different addresses",
		"A=192.0.2.1 B=2001:db8::2":      "error: one IP version",
		"A=192.0.2.1 =192.0.2.2":         "error: not of the form",
		"A=192.0.2.1 B=192.0.2.2:7788":   "error: not of the form",
		"A=192.0.2.1 B=0.0.0.0":          "error: not of the form",
		"A=192.0.2.1 B=224.0.0.1":        "error: not of the form",
		"A=fe80::1%eth0 B=fe80::2%eth0":  "error: not of the form",
	} {
		got, err := ParseAddresses(strings.Fields(input))
		expect(t, input, got, err, want)
	}
}

func TestParseFileSystem(t *testing.T) {
	for input, want := range map[string]string{"": "ext4", "ext4": "ext4", "XFS": "xfs", "none": "none", "ntfs": "error: is not ext4"} {
		got, err := ParseFileSystem(input)
		expect(t, input, got, err, want)
	}
}

func TestCheckResourceName(t *testing.T) {
	for name, valid := range map[string]bool{
		"r0": true, "web_data-1.a+b": true, strings.Repeat("r", 100): true, strings.Repeat("r", 101): false,
		"": false, "all": false, "-r": false, "r0/0": false, "..": false, "r0\n": false,
	} {
		if err := CheckResourceName(name); (err == nil) != valid {
			t.Errorf("%q gives %v", name, err)
		}
	}
}

func FuzzProperties(f *testing.F) {
	f.Add("A=/dev/sda", " B = /dev/sdb")
	f.Add("A=192.0.2.1", "B=::ffff:192.0.2.2")
	f.Add("XFS", "r0")
	f.Fuzz(func(t *testing.T, a, b string) {
		if list, err := ParseDevices([]string{a, b}); err == nil {
			again, errAgain := ParseDevices([]string{list[0].String(), list[1].String()})
			expect(t, a+b, again, errAgain, fmt.Sprint(list))
		}
		if all, err := ParseAddresses([]string{a, b}); err == nil {
			var texts []string
			for name, address := range all {
				texts = append(texts, name+"="+address.String())
			}
			if again, _ := ParseAddresses(texts); len(all) != 2 || !maps.Equal(all, again) {
				t.Errorf("%v comes back as %v", all, again)
			}
		}
		if kind, err := ParseFileSystem(a); err == nil && kind != "ext4" && kind != "xfs" && kind != "none" {
			t.Errorf("the file system %q is accepted", kind)
		}
		if CheckResourceName(b) == nil && (b[0] == '-' || strings.ContainsAny(b, "/ \n\"")) {
			t.Errorf("the name %q is accepted", b)
		}
	})
}
