package guest

import (
	"encoding/json"
	"reflect"
	"strings"
	"testing"
)

func TestWithMachine(t *testing.T) {
	const pin = "pc-i440fx-7.2"
	for _, c := range []struct{ os, machine, want string }{
		{`<type arch="x86_64">hvm</type>`, pin, `<type machine='pc-i440fx-7.2' arch="x86_64">hvm</type>`},
		{`<type machine = "pc">hvm</type>`, pin, `<type machine='pc-i440fx-7.2'>hvm</type>`},
		{`<type machine='q35'>hvm</type>`, "pc-q35-7.2", `<type machine='pc-q35-7.2'>hvm</type>`},
		{`<type machine='q35'>hvm</type>`, pin, ""},
		{`<type machine='pc-i440fx-9.0'>hvm</type>`, pin, ""},
		{`<type>hvm</type>`, "", ""},
		{`<type>hvm</type>`, "a'b", ""},
	} {
		whole := func(os string) string { return "<domain><metadata><type/></metadata><os>" + os + "</os></domain>" }
		if c.want == "" {
			c.want = c.os
		}
		if got := withMachine(whole(c.os), c.machine); got != whole(c.want) {
			t.Errorf("%s with %q: %s", c.os, c.machine, got)
		}
	}
}

func FuzzWithMachine(f *testing.F) {
	f.Add(`<domain><os><type machine="pc">hvm</type></os></domain>`, "pc-i440fx-7.2")
	f.Fuzz(func(t *testing.T, text, machine string) {
		if got := withMachine(text, machine); got != text && !strings.Contains(got, "<type machine='"+machine+"'") {
			t.Errorf("%q became %q", text, got)
		}
	})
}

func FuzzParseDomain(f *testing.F) {
	f.Add(`<domain><devices><disk type='file'><source file='/a'/><backingStore/></disk><hostdev/></devices></domain>`)
	f.Fuzz(func(t *testing.T, text string) {
		if d, err := parseDomain(text); err == nil && strings.Contains(d.obstacle(), "\n") {
			t.Errorf("the obstacle %q is no clause", d.obstacle())
		}
	})
}

func FuzzParseStatus(f *testing.F) {
	f.Add(`<domstatus state='paused'><domain><metadata><c:sent ticket='1' paused='true'/></metadata></domain></domstatus>`)
	f.Fuzz(func(t *testing.T, text string) {
		if parseStatus(text).isCopyOf("1") && !strings.Contains(text, "ticket") {
			t.Error("a domain without a label is a copy")
		}
	})
}

func FuzzParseCapabilities(f *testing.F) {
	f.Add(`<capabilities><host><cpu><feature name='x'/></cpu></host><guest><arch name='a'><domain type='kvm'/></arch></guest></capabilities>`)
	f.Fuzz(func(t *testing.T, text string) {
		if c, err := parseCapabilities(text); err == nil && c.CPU.difference(&c.CPU) != "" {
			t.Error("a CPU differs from itself")
		}
	})
}

func FuzzParseJob(f *testing.F) {
	f.Add("Job type: 2\n\nmemory_total: 18446744073709551615\nmemory_remaining: 0\n")
	f.Fuzz(func(t *testing.T, text string) {
		if percent := parseJob(text).percent(); percent > 99 {
			t.Errorf("%d%%", percent)
		}
	})
}

func FuzzMeminfo(f *testing.F) {
	f.Add("MemFree: 1 kB\nMemAvailable:\n")
	f.Fuzz(func(t *testing.T, text string) {
		if got := meminfo("MemAvailable: 7 kB\n"+text, "MemAvailable"); got != 7 || meminfo(text, "X") != 0 && !strings.Contains(text, "X:") {
			t.Errorf("got %d", got)
		}
	})
}

func FuzzParseSeal(f *testing.F) {
	f.Add([]byte(`{"ticket":"1","files":[{"path":"/a","size":1,"modified":2}]}`))
	f.Add([]byte(`{"ticket":"1"}`))
	f.Fuzz(func(t *testing.T, text []byte) {
		if s, err := parseSeal(text); err == nil && (s.Ticket == "" || len(s.Files) == 0) {
			t.Errorf("accepted %+v", s)
		}
	})
}

func FuzzParseDescription(f *testing.F) {
	f.Add([]byte(`{"domain":"g","hostCPU":{"features":[{"name":"x"}]},"media":{"/a":-1}}`))
	f.Fuzz(func(t *testing.T, text []byte) {
		d, err := parseDescription(text)
		if err != nil {
			return
		}
		again, _ := json.Marshal(d) // the next step fails too
		if same, err := parseDescription(again); err != nil || !reflect.DeepEqual(same.HostCPU, d.HostCPU) {
			t.Errorf("%s: %v", again, err)
		}
	})
}
