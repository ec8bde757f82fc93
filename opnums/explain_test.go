package opnums

import (
	"bytes"
	"strings"
	"testing"

	"github.com/rs/zerolog"

	"clusd/clusdb/registry"
	"clusd/opnums/admin"
	"clusd/opnums/proplist"
	"clusd/opnums/win32"
)

// The resource type validates new private properties together with the stored ones. A list with one
// invalid property changes nothing. The reason is logged, and a client can ask for it.
func TestTypeValidatesProperties(t *testing.T) {
	t.Parallel()
	s := newLiveServer(t)
	var log bytes.Buffer
	ifaces, err := New(Config{DB: s.db, Engine: s.engine, NodeName: testNode, Logger: zerolog.New(&log)})
	if err != nil {
		t.Fatal(err)
	}
	s.iface = ifaces[0]
	c := s.client(administrator())
	r := c.makeResource(t, c.makeGroup(t, "G"), "app", "Generic Application")
	text := func(name, value string) proplist.Property {
		return proplist.One(name, proplist.SyntaxSZ, registry.EncodeSZ(value))
	}
	const set, validate, get = 0x01400086, 0x01000089, 0x01000081
	for _, x := range []struct {
		what string
		list []proplist.Property
		want win32.Status
		why  string
	}{
		{"relative program", []proplist.Property{text("CommandLine", "sleep 1")}, win32.ErrInvalidParameter, `"sleep" is not an absolute path`},
		{"one of two", []proplist.Property{text("CurrentDirectory", "/tmp"), text("CommandLine", "'")}, win32.ErrInvalidParameter, "CommandLine"},
		{"another format", []proplist.Property{proplist.One("CommandLine", proplist.SyntaxDWord, dword(1))}, win32.ErrInvalidData, "in the wrong format"},
		{"common", []proplist.Property{text("Description", "x")}, win32.ErrInvalidParameter, "is a common property"},
		{"good", []proplist.Property{text("CommandLine", "/bin/sleep 1"), text("Own", "anything")}, 0, ""},
		{"type's own default", []proplist.Property{proplist.One("CommandLine", proplist.SyntaxSZ, nil)}, 0, ""},
	} {
		in := proplist.Append(nil, x.list)
		log.Reset()
		why := registry.DecodeSZ(c.ask(t, r, 0x01000000|admin.ControlExplainPrivate, in))
		if (why == "") != (x.want == 0) || !strings.Contains(why, x.why) {
			t.Errorf("%s: explained by %q", x.what, why)
		}
		before := c.ask(t, r, get, nil)
		wantStatus(t, x.what+": validate", c.ctl(t, r, validate, in, 0).Status, x.want)
		wantStatus(t, x.what+": set", c.ctl(t, r, set, in, 0).Status, x.want)
		if changed := !bytes.Equal(before, c.ask(t, r, get, nil)); changed == (x.want != 0) {
			t.Errorf("%s: changed %v", x.what, changed)
		}
		if quoted := strings.ReplaceAll(log.String(), `\"`, `"`); !strings.Contains(quoted, x.why) {
			t.Errorf("%s: logged %s", x.what, quoted)
		}
	}
	if why := registry.DecodeSZ(c.ask(t, r, 0x01000000|admin.ControlExplainCommon, proplist.Append(nil, []proplist.Property{
		proplist.One("RestartAction", proplist.SyntaxDWord, dword(9)),
	}))); !strings.Contains(why, "RestartAction: 9 is not from 0 to 2") {
		t.Errorf("common: %q", why)
	}
}
