package shapes

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"clusd/conformance/mutants"
	"clusd/msrpc"
	"clusd/opnums/client"
	"clusd/opnums/proplist"
)

func TestFindsMutants(t *testing.T) {
	s := startSite(t, mutants.LetShapes)
	clusd := s.shapes(t)
	run := func(mutant string) *Report {
		server := s.admin
		server.Domain = mutant
		report, err := compareWith(t.Context(), server, clusd)
		must(t, err)
		return report
	}
	if report := run(""); report.Differing() > 0 {
		t.Fatalf("without a mutant:\n%s", text(t, report))
	}
	for _, m := range mutants.ShapeMutants() {
		report := run(m.Name)
		if out := text(t, report); report.Differing() == 0 || !regexp.MustCompile(m.Cases).MatchString(out) {
			t.Errorf("the report of the mutant %q does not match %q:\n%s", m.Name, m.Cases, out)
		}
	}
}

// furnish gives each object of a site a description and a private property, and adds a third-party
// type with a resource.
func furnish(t *testing.T, c *client.Client) {
	t.Helper()
	must(t, c.CreateType(canary+" type", canary, canary+".dll", 5000, 60000))
	must(t, c.CreateResource("Cluster Group", canary+" resource", canary+" type"))
	value := proplist.AppendText(nil, canary+strings.Repeat("x", firstBufferBytes/2)) // it needs a second call
	set := func(o *client.Object) error {
		return o.SetProperties([]client.Property{
			{Name: "Description", Syntax: proplist.SyntaxSZ, Data: proplist.AppendText(nil, canary)},
			{Name: canary + "Property", Syntax: proplist.SyntaxSZ, Data: value, Private: true},
		})
	}
	must(t, set(c.Cluster()))
	value = proplist.AppendText(nil, canary)
	for _, class := range []*client.Class{client.Nodes, client.Groups, client.Resources, client.Types, client.Networks, client.Interfaces} {
		must(t, c.Each(class, func(o *client.Object) error {
			if err := set(o); !errors.Is(err, client.Later) {
				return err
			}
			return nil
		}))
	}
}

func assertNoCanary(t *testing.T, s *site, report *Report) {
	t.Helper()
	out := strings.ToLower(text(t, report))
	for _, secret := range []string{canary, "192.0.2", "127.0.0.1", s.admin.Host[strings.LastIndex(s.admin.Host, ":"):], strings.ToLower(password)} {
		if strings.Contains(out, secret) {
			t.Errorf("the report has %q:\n%s", secret, out)
		}
	}
}

func TestSiteStaysPrivate(t *testing.T) {
	s := startSite(t)
	clusd := s.shapes(t)
	furnish(t, connect(t, s.admin))
	if !strings.Contains(formatTable(t, s.shapes(t)), canary) {
		t.Fatal("the survey has met no canary")
	}
	s.observed()

	report, err := compareWith(t.Context(), s.admin, clusd)
	must(t, err)
	if report.Differing() > 0 || report.withheld == 0 || report.otherTypes == 0 {
		t.Errorf("the site's values and properties count as differences, or are not counted:\n%s", text(t, report))
	}
	assertNoCanary(t, s, report)
	requests, _ := s.observed()
	for _, name := range []string{canary + " type", canary + " resource"} {
		if slices.ContainsFunc(requests, func(c msrpc.Call) bool {
			return strings.Contains(string(c.Stub), string(proplist.AppendText(nil, name)))
		}) {
			t.Errorf("a request has asked for %q", name)
		}
	}

	// If clusd refuses each call, the report prints all that it has of each answer.
	for i, known := range clusd {
		clusd[i] = shape{subject: known.subject, call: known.call, result: "a refusal"}
	}
	report, err = compareWith(t.Context(), s.admin, clusd)
	must(t, err)
	assertNoCanary(t, s, report)
	if out := text(t, report); !strings.Contains(out, "CommandLine (SZ)") || !strings.Contains(out, "Priority (DWORD)") {
		t.Errorf("the report lacks the properties that the server's code defines:\n%s", out)
	}
}

// A name from a type's declaration is shown for the resources of that type only.
func TestRedact(t *testing.T) {
	has := func(names ...string) (list []property) {
		for _, name := range names {
			list = append(list, property{name, "SZ"})
		}
		return list
	}
	server := []shape{
		{subject: typeSubject("MSMQ"), call: declaration, properties: has("Declared", "Bad\x1b[2J")},
		{subject: resourceSubject("MSMQ"), private: true, properties: has("Declared", "Site", "Known", "KNOWN")},
		{subject: "group", private: true, properties: has("Declared", "Known")},
	}
	withheld := redact(server, []shape{{subject: resourceSubject("MSMQ"), properties: has("Known")}})
	got := fmt.Sprint(withheld, server[0].properties, server[1].properties, server[2].properties)
	if want := "5 [Declared (SZ)] [Declared (SZ) Known (SZ)] []"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

// A property that clusd lists only once it is set is noted. It is a difference with another type.
func TestOptionalProperty(t *testing.T) {
	clusd := []shape{
		{subject: "group", call: privateFormats, properties: []property{{"Optional", "SZ"}}},
		{subject: "group", call: privateValues},
	}
	for format, want := range map[string]int{"SZ": 0, "DWORD": 1} {
		var r Report
		r.compare([]shape{{subject: "group", call: privateValues, private: true, properties: []property{{"Optional", format}}}}, clusd)
		if out := text(t, &r); r.Differing() != want || !strings.Contains(out, "Optional ("+format+")") {
			t.Errorf("want %d differences, and the property in:\n%s", want, out)
		}
	}
}

func TestEndsEarly(t *testing.T) {
	s := startSite(t)
	ctx, cancel := context.WithCancelCause(t.Context())
	defer cancel(nil)
	cause := errors.New(canary)
	const openGroup = 119
	s.intercept(func(c *msrpc.Call) error {
		if c.Opnum == openGroup {
			cancel(cause)
			<-c.Context().Done()
		}
		return nil
	})
	report, err := Compare(ctx, s.admin)
	if !errors.Is(err, cause) || report == nil || !strings.Contains(text(t, report), "incomplete") {
		t.Fatalf("got %+v, %v; want an incomplete report and the cause", report, err)
	}
	assertNoCanary(t, s, report)
}

func TestRefusedLogon(t *testing.T) {
	s := startSite(t)
	wrong := s.admin
	wrong.Password = "wrong"
	for server, want := range map[Server]string{wrong: "log on: ", s.reader: "needs read access"} {
		if report, err := Compare(t.Context(), server); report != nil || err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %+v, %v; want only an error with %q", server.User, report, err, want)
		}
	}
}

// No output of a control code gets into a shape, except as the name of a property.
func FuzzDecode(f *testing.F) {
	value := proplist.AppendText(nil, canary)
	f.Add(value)
	f.Add(proplist.Append(nil, []proplist.Property{proplist.One("Name", proplist.SyntaxSZ, value)}))
	f.Add(proplist.AppendValues(nil, []proplist.Value{{Syntax: proplist.SyntaxName, Data: value}, {Syntax: 0x616e6163}}))
	words := regexp.MustCompile(`^(\s|\[|\]|\d\d?|0x00[01].00[01].|a|an|as|bytes|data|format|given|list|malformed|more|of|property|strings?|` +
		`syntax|terminator|than|the|unknown|values?|without|` + strings.Join(formatNames, "|") + `)*$`)
	f.Fuzz(func(t *testing.T, data []byte) {
		for _, decode := range []decoder{fixedSize, anyData, oneString, stringList, nameList, valueList, propertyList, formatList} {
			s := decode(data)
			texts := []string{s.form, s.empty, s.tail}
			for _, p := range s.properties {
				texts = append(texts, p.format)
			}
			if all := strings.Join(texts, " "); !words.MatchString(all) {
				t.Errorf("the shape has %q", all)
			}
		}
	})
}
