package ocf_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"clusd/resmon/types"
	"clusd/resmon/types/ocf"
)

// ParseMetadata accepts the forms that agents write, and rejects invalid input.
func TestParseMetadata(t *testing.T) {
	const text = `<?xml version="1.0"?><!DOCTYPE resource-agent SYSTEM "ra-api-1.dtd">
<resource-agent name="Elsewhere" version="0.9"><version>1.1</version>
<longdesc lang="de">Lang</longdesc><longdesc lang="en"> Long </longdesc><shortdesc>Short</shortdesc>
<parameters>
<parameter name="port" required="1" unique-group="addr"><content type="integer" default="80"/></parameter>
<parameter name="offset" reloadable="1"><content type="integer" default="-1"/></parameter>
<parameter name="any"><content type="integer" default=""/></parameter>
<parameter name="flag" reloadable="yes"><content type="boolean" default="yes"/></parameter>
<parameter name="level"><content type="select" default="a"><option value="a"/><option value="b"/></content></parameter>
<parameter name="wait"><content type="second" default="5s"/></parameter>
</parameters>
<actions><action name="start" timeout="5min"/><action name="stop" timeout="500ms"/><action name="monitor" timeout="5" interval="7s"/>
<action name="monitor" depth="10" timeout="30s" interval="40s"/><action name="reload-agent" timeout="1s"/></actions></resource-agent>`
	a, err := ocf.ParseMetadata("p", "n", []byte(text))
	if err != nil {
		t.Fatal(err)
	}
	if a.TypeName() != "ocf:p:n" || a.Long != "Long" || a.Short != "Short" || a.Version != "0.9" {
		t.Errorf("%+v", a)
	}
	if a.Actions[0].Timeout != 5*time.Minute || a.Actions[1].Timeout != 500*time.Millisecond || a.Actions[3].Depth != 10 {
		t.Errorf("%+v", a.Actions)
	}
	info := a.Info()
	formats := map[string]types.Format{}
	for _, p := range info.Properties {
		formats[p.Name] = p.Format
	}
	for name, want := range map[string]types.Format{
		"port": types.DWORD, "offset": types.Long, "any": types.SZ, "flag": types.DWORD, "level": types.SZ, "wait": types.SZ,
	} {
		if formats[name] != want {
			t.Errorf("%s has the format %v", name, formats[name])
		}
	}
	if info.LooksAlive != 7*time.Second || info.IsAlive != time.Minute || info.PendingTimeout != 5*time.Minute {
		t.Errorf("%v %v %v", info.LooksAlive, info.IsAlive, info.PendingTimeout)
	}
	if err := info.Validate(types.Properties{"level": "c"}); err == nil || !strings.Contains(err.Error(), "not one of a, b") {
		t.Error(err)
	}
	for _, bad := range []string{
		"", "<resource-agent", "<html/>", `<resource-agent name="x"><actions><action name="start"/></actions></resource-agent>`,
		strings.Replace(text, `name="port"`, `name="a=b"`, 1),
	} {
		if _, err := ocf.ParseMetadata("p", "n", []byte(bad)); err == nil {
			t.Errorf("%.40q was taken", bad)
		}
	}
}

// A broken, hanging or invalid agent is reported, and the others are still listed.
func TestBadAgents(t *testing.T) {
	dir := t.TempDir()
	write := func(name, body string) {
		path := filepath.Join(dir, "test", name)
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte("#!/bin/sh\n"+body+"\n"), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	write("good", `echo '<resource-agent name="good"><actions><action name="start"/><action name="stop"/><action name="monitor"/></actions></resource-agent>'`)
	write("helper", `echo '<resource-agent name="helper"><actions><action name="meta-data"/></actions></resource-agent>'`)
	write("fails", "echo no such module >&2; exit 1")
	write("endless", "while :; do echo xxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxx; done | head -c 3000000")
	write(".hidden", "exit 1")
	kinds, err := ocf.Folder(dir, "").List(t.Context())
	if len(kinds) != 1 || kinds[0].Name != "ocf:test:good" {
		t.Errorf("%+v", kinds)
	}
	if err == nil || !strings.Contains(err.Error(), "ocf:test:fails: exit status 1: no such module") ||
		!strings.Contains(err.Error(), "ocf:test:endless") || strings.Contains(err.Error(), "helper") {
		t.Error(err)
	}
}

func FuzzMetadata(f *testing.F) {
	f.Add([]byte(`<resource-agent name="x"><parameters><parameter name="p"><content type="integer" default="1"/></parameter></parameters>` +
		`<actions><action name="start" timeout="5m"/><action name="stop"/><action name="monitor" depth="10" interval="3"/></actions></resource-agent>`))
	f.Fuzz(func(t *testing.T, text []byte) {
		a, err := ocf.ParseMetadata("p", "n", text)
		if err != nil {
			return
		}
		info := a.Info()
		if info.LooksAlive <= 0 || info.IsAlive <= 0 {
			t.Errorf("polls: %v %v", info.LooksAlive, info.IsAlive)
		}
		properties := types.Properties{}
		for _, p := range info.Properties {
			if strings.ContainsAny(p.Name, "=\x00") || properties.Get(p.Name) != nil {
				t.Errorf("property %q", p.Name)
			}
			properties[p.Name] = p.Default
		}
		_ = info.Validate(properties)
	})
}
