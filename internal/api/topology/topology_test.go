package topology

import (
	"errors"
	"reflect"
	"slices"
	"strings"
	"testing"

	"clusd/internal/api/names"
	"clusd/opnums/win32"
)

const sample = `<Topology>
  <Site Name="Berlin" Description="" Location="a &lt;b&gt; &amp; &#34;c&#34;">
    <Rack Name="R1" Description="row 2" Location="">
      <Node Name="N1" Description="" Location="U7"/>
    </Rack>
  </Site>
  <Node Name="N2" Description="" Location=""/>
</Topology>
`

func findGroup(name string) string {
	if strings.HasPrefix(names.Fold(name), "g") {
		return strings.ToUpper(name)
	}
	return ""
}

func twoNodes() *Config {
	return &Config{Domains: []Domain{{ID: "1", Name: "N1", Type: Node}, {ID: "2", Name: "N2", Type: Node}}}
}

func applyXML(c *Config, text string) (*Config, error) {
	change, err := ParseXML(text)
	if err != nil {
		return nil, err
	}
	return c.Apply(change, findGroup)
}

func sampleConfig(t *testing.T) *Config {
	t.Helper()
	c, err := applyXML(twoNodes(), sample)
	if err == nil {
		c, err = c.Apply(&Change{Rules: []RuleEdit{{Verb: Create, Name: "R", Type: SameNode, Add: []string{"g1", "G1", "g2"}}}}, findGroup)
	}
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func TestApply(t *testing.T) {
	c := sampleConfig(t)
	if got := c.XML(); got != sample {
		t.Errorf("got\n%s", got)
	}
	next, err := c.Apply(&Change{
		Rules:   []RuleEdit{{Verb: Update, Name: "r", Soft: new(true), Remove: []string{"g1"}}},
		Domains: []DomainEdit{{Verb: Put, Name: "n2", Parent: new("c")}, {Verb: Create, Name: "C", Type: Chassis, Parent: new("r1")}, {Verb: Update, Name: "R1", NewName: "R2"}},
	}, findGroup)
	if err != nil {
		t.Fatal(err)
	}
	if want := (Rule{Name: "R", Type: SameNode, Enabled: true, Soft: true, Groups: []string{"G2"}}); !reflect.DeepEqual(next.Rules, []Rule{want}) {
		t.Errorf("rules: %+v", next.Rules)
	}
	if got := next.Path(next.Domain("N2")); !slices.Equal(got, []string{"Site:Berlin", "Rack:R2", "Chassis:C"}) {
		t.Errorf("path: %q", got)
	}
	if !reflect.DeepEqual(c, sampleConfig(t)) {
		t.Error("Apply changed its receiver")
	}
}

func TestRefusals(t *testing.T) {
	c := sampleConfig(t)
	var many []string
	for i := range MaxRuleGroups {
		many = append(many, "g"+strings.Repeat("x", i))
	}
	for _, x := range []struct {
		edit any
		want win32.Status
	}{
		{RuleEdit{Verb: Create, Name: "r", Type: SameNode}, win32.ErrObjectAlreadyExists},
		{RuleEdit{Verb: Create, Name: `a\b`, Type: SameNode}, win32.ErrInvalidName},
		{RuleEdit{Verb: Create, Name: "S"}, win32.ErrInvalidParameter},
		{RuleEdit{Verb: Update, Name: "R", Type: 5}, win32.ErrInvalidParameter},
		{RuleEdit{Verb: Delete, Name: "S"}, win32.ErrFileNotFound},
		{RuleEdit{Verb: Update, Name: "R", Add: []string{"x"}}, win32.ErrGroupNotFound},
		{RuleEdit{Verb: Update, Name: "R", Remove: []string{"g3"}}, win32.ErrGroupNotFound},
		{RuleEdit{Verb: Update, Name: "R", Add: many}, win32.ErrNoSystemResources},
		{DomainEdit{Verb: Create, Name: "n1", Type: Site}, win32.ErrObjectAlreadyExists},
		{DomainEdit{Verb: Create, Name: "N3", Type: Node}, win32.ErrClusterNodeNotFound},
		{DomainEdit{Verb: Create, Name: "E", Type: 5000}, win32.ErrInvalidParameter},
		{DomainEdit{Verb: Update, Name: "Berlin", Parent: new("R1")}, win32.ErrInvalidParameter},
		{DomainEdit{Verb: Update, Name: "R1", Parent: new("R1")}, win32.ErrInvalidParameter},
		{DomainEdit{Verb: Update, Name: "R1", Parent: new("Bonn")}, win32.ErrFileNotFound},
		{DomainEdit{Verb: Update, Name: "R1", NewName: "berlin"}, win32.ErrObjectAlreadyExists},
		{DomainEdit{Verb: Update, Name: "R1", Location: new("\x1b[2J")}, win32.ErrInvalidParameter},
		{DomainEdit{Verb: Delete, Name: "R1"}, win32.ErrDirNotEmpty},
		{DomainEdit{Verb: Delete, Name: "N2"}, win32.ErrInvalidParameter},
	} {
		var change Change
		switch e := x.edit.(type) {
		case RuleEdit:
			change.Rules = []RuleEdit{e}
		case DomainEdit:
			change.Domains = []DomainEdit{e}
		}
		if _, err := c.Apply(&change, findGroup); !errors.Is(err, x.want) {
			t.Errorf("%+v: got %v, want %v", x.edit, err, x.want)
		}
	}
}

func TestInvalidXML(t *testing.T) {
	for text, want := range map[string]string{
		"":                             "Topology is missing",
		"<Site/>":                      "one element Topology",
		"<Topology/><Topology/>":       "one element Topology",
		"<Topology>\n<Site>":           "line 2: a Site has no Name",
		"<Topology>x</Topology>":       "text is allowed only",
		"<Topology><Room/></Topology>": `unknown type "Room"`,
		`<Topology><Site Name="a">`:    "unexpected EOF",
		`<Topology><Site Nam="a"/>`:    `unknown attribute "Nam"`,

		`<!DOCTYPE a [<!ENTITY b "c">]><Topology/>`:             "document type",
		`<Topology><Site Name="a"/><Rack Name="A"/></Topology>`: "occurs twice",
		"<Topology>" + strings.Repeat(`<Site Name="a">`, 9999):  "a Site cannot be inside a Site",
		"<Topology" + strings.Repeat(` a=""`, 99999) + "/>":     "at most",
		strings.Repeat(" ", MaxBytes+1):                         "at most",
	} {
		if _, err := ParseXML(text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%.60q: got %v, want %q", text, err, want)
		}
	}
}

// The XML of any accepted document describes the same tree.
func FuzzParseXML(f *testing.F) {
	f.Add(sample)
	f.Add("\uFEFF<?xml version='1.0' encoding='utf-16'?><topology><!-- a --><chassis name='c'><node name='n2'/></chassis></topology>")
	f.Fuzz(func(t *testing.T, text string) {
		c, err := applyXML(twoNodes(), text)
		if err != nil {
			return
		}
		again, err := applyXML(twoNodes(), c.XML())
		if err != nil || !reflect.DeepEqual(c, again) {
			t.Fatalf("%+v\nbecame %+v, %v", c, again, err)
		}
	})
}
