package pacemaker

import (
	"bytes"
	"flag"
	"fmt"
	"os"
	"strings"
	"testing"
	"unicode/utf16"

	"clusd/internal/text/yamltext"
)

var update = flag.Bool("update", false, "rewrite testdata/cib.yaml")

func sample(tb testing.TB) []byte {
	tb.Helper()
	data, err := os.ReadFile("testdata/cib.xml")
	if err != nil {
		tb.Fatal(err)
	}
	return data
}

// convert returns the notes as comments, and the manifest.
func convert(data []byte) (string, error) {
	m, notes, err := Convert(data)
	if err != nil {
		return "", err
	}
	var b strings.Builder
	for _, n := range notes {
		fmt.Fprintf(&b, "# %s\n", n)
	}
	text, err := yamltext.Marshal(m)
	return b.String() + string(text), err
}

func TestSample(t *testing.T) {
	got, err := convert(sample(t))
	if err == nil && *update {
		err = os.WriteFile("testdata/cib.yaml", []byte(got), 0o644)
	}
	if want, _ := os.ReadFile("testdata/cib.yaml"); err != nil || got != string(want) || strings.Contains(got, "hunter2") {
		t.Errorf("error: %v; output:\n%s", err, got)
	}
	saved := []byte{0xff, 0xfe}
	for _, u := range utf16.Encode([]rune(`<?xml version="1.0" encoding="UTF-16"?>` + strings.ReplaceAll(string(sample(t)), "\n", "\r\n"))) {
		saved = append(saved, byte(u), byte(u>>8))
	}
	if again, err := convert(saved); err != nil || again != got {
		t.Errorf("UTF-16 with CRLF: error: %v; output:\n%s", err, again)
	}
}

// An attribute or element that the conversion does not know must give a note, wherever it is.
func TestNothingIsDroppedSilently(t *testing.T) {
	lines := strings.Split(string(sample(t)), "\n")
	plain, _ := convert(sample(t))
	tried := 0
	for i, line := range lines {
		head, tail, ok := strings.Cut(line, ` id="`)
		name := head[strings.LastIndex(head, "<")+1:]
		if !ok || !oneOf(name, "primitive", "template", "group", "clone", "op", "rsc_location", "rsc_colocation", "rsc_order", "resource_set", "meta_attributes") ||
			strings.Contains(plain, fmt.Sprintf("# line %d: %s %q is left out", i+1, name, tail[:strings.Index(tail, `"`)])) {
			continue
		}
		lines[i], tried = head+` novel="1" id="`+tail, tried+1
		if got, err := convert([]byte(strings.Join(lines, "\n"))); err != nil || !strings.Contains(got, fmt.Sprintf(`# line %d: novel="1"`, i+1)) {
			t.Errorf("%s: no note; error: %v", lines[i], err)
		}
		lines[i] = line
	}
	if tried < 25 {
		t.Errorf("only %d elements were tried", tried)
	}
}

func TestRefusals(t *testing.T) {
	set := `<resource_set sequential="false">` + strings.Repeat(`<resource_ref id="a"/>`, 3000) + "</resource_set>"
	for text, want := range map[string]string{
		"":                               "not one XML document",
		"primitive ip IPaddr2":           "cibadmin --query",
		"<cib><status/></cib>":           "not a CIB",
		"<cib>\n<configuration>\n</cib>": "line 3: invalid XML",
		`<!DOCTYPE cib [<!ENTITY e "x">]><cib a="&e;"/>`: "invalid XML",
		strings.Repeat("<a>", maxDepth+1):                "64 levels",
		`<configuration><resources><primitive id="a" class="lsb" type="a"/></resources><constraints><rsc_order>` +
			set + set + "</rsc_order></constraints></configuration>": "expand too far",
	} {
		if _, err := convert([]byte(text)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%.60q: error = %v, want %q", text, err, want)
		}
	}
}

func TestInvalidNamesAreLeftOut(t *testing.T) {
	const agent = ` class="ocf" provider="heartbeat" type="Dummy"/>`
	m, notes, err := Convert([]byte(`<cib><configuration><resources><primitive id="good"` + agent + `<primitive id="a&#10;b"` + agent +
		`<group id="` + strings.Repeat("g", 300) + `"><primitive id="inside"` + agent + `</group></resources></configuration></cib>`))
	if err != nil || len(m.Groups) != 1 || m.Groups[0].Name != "good" {
		t.Fatalf("got %+v, %v", m, err)
	}
	if text := fmt.Sprint(notes); !strings.Contains(text, "contains a line break") || !strings.Contains(text, "has 300 characters") {
		t.Errorf("the notes are %s", text)
	}
}

func FuzzConvert(f *testing.F) {
	f.Add(sample(f))
	f.Add(bytes.ReplaceAll(sample(f), []byte(` id="c`), []byte(` id-ref="c`)))
	for _, c := range append(cases(), diskCases()...) {
		f.Add(cib(c.resources, c.constraints))
	}
	f.Add([]byte(agentMetadata))
	f.Fuzz(func(t *testing.T, data []byte) {
		parseAgent(data)
		first, err := convert(data)
		if second, _ := convert(data); err == nil && first != second {
			t.Errorf("two conversions differ:\n%s\n%s", first, second)
		}
	})
}
