package opnums

import (
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/cockroachdb/datadriven"

	"clusd/clusdb/registry"
	"clusd/opnums/property"
	"clusd/opnums/proplist"
	"clusd/opnums/win32"
	"clusd/opnums/wire"
)

// propertyWorld is the server for a script in testdata/property.
type propertyWorld struct {
	*client
	o       opened
	handles map[string]any
}

// TestProperties runs the scripts. A property is written as NAME FORMAT VALUE. The value "-" is
// empty, which selects the default.
func TestProperties(t *testing.T) {
	t.Parallel()
	files, err := filepath.Glob("testdata/property/*.txt")
	if err != nil || len(files) == 0 {
		t.Fatalf("no scripts: %v", err)
	}
	for _, file := range files {
		t.Run(strings.TrimSuffix(filepath.Base(file), ".txt"), func(t *testing.T) {
			s := newServer(t)
			c := s.client(administrator())
			w := &propertyWorld{client: c, o: openAllObjects(t, c)}
			w.handles = map[string]any{
				"cluster": w.o.cluster, "node": w.o.node, "group": w.o.group, "name": w.o.res, "network": w.o.net,
				"interface": w.o.iface, "set": w.o.set,
			}
			datadriven.RunTest(t, file, func(t *testing.T, d *datadriven.TestData) string {
				t.Helper()
				return w.command(t, d)
			})
		})
	}
}

// handle finds the object of a command: one of the above, a type in "type:NAME", or a resource made
// by "resource".
func (w *propertyWorld) handle(t *testing.T, d *datadriven.TestData) any {
	t.Helper()
	name := d.CmdArgs[0].Key
	if name == "type" {
		return strings.ReplaceAll(d.CmdArgs[0].Vals[0], "_", " ")
	}
	h, ok := w.handles[name]
	if !ok {
		t.Fatalf("%s: no object %q", d.Pos, name)
	}
	return h
}

func (w *propertyWorld) command(t *testing.T, d *datadriven.TestData) string {
	t.Helper()
	if d.Cmd == "resource" { // resource NAME type=A_TYPE
		var kind string
		d.ScanArgs(t, "type", &kind)
		out := must[wire.CreateResourceOut](t, w.client, 9, wire.CreateResourceIn{
			Group: w.o.group, ResourceName: d.CmdArgs[0].Key, ResourceType: strings.ReplaceAll(kind, "_", " "),
		})
		w.handles[d.CmdArgs[0].Key] = out.Resource
		return outcome(out.Status)
	}
	h := w.handle(t, d)
	if d.Cmd == "raw" { // a client's direct write to the registry
		w.raw(t, d)
		return ""
	}
	codes := map[string]uint32{
		"enum-common": 0x51, "ro-common": 0x55, "common": 0x59, "set-common": 0x40005e, "validate-common": 0x61, "formats-common": 0x65,
		"enum-private": 0x79, "ro-private": 0x7d, "private": 0x81, "set-private": 0x400086, "validate-private": 0x89, "formats-private": 0x8d,
		"resource-formats-common": 0x69, "resource-formats-private": 0x91,
	}
	code, ok := codes[d.Cmd]
	if !ok {
		t.Fatalf("%s: no command %q", d.Pos, d.Cmd)
	}
	var in []byte
	if strings.HasPrefix(d.Cmd, "set-") || strings.HasPrefix(d.Cmd, "validate-") {
		in = proplist.Append(nil, scriptProperties(t, d))
	}
	out := w.ctl(t, h, uint32(objectByte(h))<<24|code, in, roomy)
	switch {
	case out.Status != 0 || in != nil:
		return outcome(out.Status)
	case strings.HasPrefix(d.Cmd, "enum-"):
		return chosen(d, registry.DecodeMultiSZ(out.OutBuffer))
	}
	list, err := proplist.Parse(out.OutBuffer)
	if err != nil {
		t.Fatalf("%s: %v", d.Pos, err)
	}
	lines := make([]string, len(list))
	for i, p := range list {
		lines[i] = showProperty(p)
	}
	return chosen(d, lines)
}

func objectByte(h any) byte {
	switch h.(type) {
	case wire.HRes:
		return 1
	case string:
		return 2
	case wire.HGroup:
		return 3
	case wire.HNode:
		return 4
	case wire.HNetwork:
		return 5
	case wire.HNetInterface:
		return 6
	case wire.HGroupSet:
		return 8
	}
	return 7
}

func outcome(code uint32) string {
	if code == 0 {
		return "ok"
	}
	return win32.Status(code).Error()
}

// chosen returns the lines that start with one of the arguments after the object. It returns all
// lines if there is no such argument, and their number for "count".
func chosen(d *datadriven.TestData, lines []string) string {
	if d.HasArg("count") {
		return strconv.Itoa(len(lines))
	}
	var b strings.Builder
	for _, line := range lines {
		keep := len(d.CmdArgs) == 1
		for _, a := range d.CmdArgs[1:] {
			keep = keep || strings.HasPrefix(line+" ", a.Key+" ")
		}
		if keep {
			b.WriteString(line + "\n")
		}
	}
	return b.String()
}

func scriptProperties(t *testing.T, d *datadriven.TestData) []proplist.Property {
	t.Helper()
	var list []proplist.Property
	for line := range strings.Lines(d.Input) {
		f := strings.SplitN(strings.TrimSuffix(line, "\n"), " ", 3)
		if len(f) < 3 {
			t.Fatalf("%s: %q", d.Pos, line)
		}
		syntax, data := scriptValue(t, f[1], f[2])
		list = append(list, proplist.One(strings.ReplaceAll(f[0], "_", " "), syntax, data))
	}
	return list
}

func scriptValue(t *testing.T, format, value string) (proplist.Syntax, []byte) {
	t.Helper()
	syntax := map[string]proplist.Syntax{
		"SZ": proplist.SyntaxSZ, "EXPAND_SZ": proplist.SyntaxExpandSZ, "MULTI_SZ": proplist.SyntaxMultiSZ, "BINARY": proplist.SyntaxBinary, "DWORD": proplist.SyntaxDWord,
		"ULARGE": proplist.SyntaxULarge, "LONG": proplist.SyntaxLong, "FILETIME": proplist.SyntaxFileTime, "WORD": proplist.SyntaxWord,
	}[format]
	switch {
	case syntax == 0:
		t.Fatalf("format %q", format)
	case value == "-":
		return syntax, nil
	case syntax == proplist.SyntaxSZ || syntax == proplist.SyntaxExpandSZ:
		return syntax, registry.EncodeSZ(value)
	case syntax == proplist.SyntaxMultiSZ:
		return syntax, registry.EncodeMultiSZ(strings.Split(value, "|"))
	case syntax == proplist.SyntaxBinary:
		data, err := hex.DecodeString(value)
		if err != nil {
			t.Fatal(err)
		}
		return syntax, data
	}
	n, err := strconv.ParseUint(value, 0, 64)
	if err != nil {
		t.Fatal(err)
	}
	return syntax, binary.LittleEndian.AppendUint64(nil, n)[:syntax.Size()]
}

func showProperty(p proplist.Property) string {
	var b strings.Builder
	b.WriteString(p.Name)
	for _, v := range p.Values {
		switch v.Syntax { //nolint:exhaustive // the rest is shown as bytes
		case proplist.SyntaxSZ, proplist.SyntaxExpandSZ, proplist.SyntaxExpandedSZ:
			fmt.Fprintf(&b, " %#x %q", uint32(v.Syntax), registry.DecodeSZ(v.Data))
		case proplist.SyntaxMultiSZ:
			fmt.Fprintf(&b, " %#x %q", uint32(v.Syntax), registry.DecodeMultiSZ(v.Data))
		case proplist.SyntaxDWord, proplist.SyntaxULarge, proplist.SyntaxWord:
			fmt.Fprintf(&b, " %#x %d", uint32(v.Syntax), property.Number(v.Data))
		default:
			fmt.Fprintf(&b, " %#x %x", uint32(v.Syntax), v.Data)
		}
	}
	return b.String()
}

// raw writes values of the given REG type number below the object: "raw OBJECT key=Parameters" and
// lines of NAME TYPE HEX.
func (w *propertyWorld) raw(t *testing.T, d *datadriven.TestData) {
	t.Helper()
	path := `Groups\` + must[wire.GetGroupIDOut](t, w.client, 47, wire.GetGroupIDIn{Group: w.o.group}).ID
	if d.HasArg("key") {
		path += `\` + d.CmdArgs[1].Vals[0]
	}
	key := must[wire.OpenKeyOut](t, w.client, 30, wire.OpenKeyIn{Key: rootKey(t, w.client), SubKey: path, DesiredAccess: 0x02000000}).Key
	for line := range strings.Lines(d.Input) {
		f := strings.Fields(line)
		n, err := strconv.ParseUint(f[1], 10, 32)
		if err != nil {
			t.Fatal(err)
		}
		data, err := hex.DecodeString(strings.Join(f[2:], ""))
		if err != nil {
			t.Fatal(err)
		}
		wantStatus(t, line, set(t, w.client, key, f[0], uint32(n), data), 0)
	}
}
