package wsman

import (
	"bytes"
	"context"
	"fmt"
	"net"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"

	"clusd/internal/text/usertext"
	"clusd/internal/winproto/cim"
	"clusd/internal/winproto/httpauth"
	"clusd/internal/winproto/refusal"
	"clusd/msrpc/auth"
)

const thingURI = uriWMI + "root/test/Thing"

// things is a namespace of one class. It records what it is asked.
type things struct {
	cim.Namespace

	class *cim.Class
	all   []*cim.Instance
	got   *cim.Instance // the argument of Put or Invoke
	asked string
}

func newThings(n int) *things {
	base := cim.NewClass("Base", nil, nil, []cim.Property{
		{Name: "Name", Type: cim.String, Qualifiers: cim.Qualifiers{cim.Flag("key", cim.ToSubclass)}},
	}, nil)
	extra := cim.NewClass("Extra", nil, nil, []cim.Property{{Name: "Size", Type: cim.Uint32}, {Name: "a <b>", Type: cim.String}}, nil)
	ns := &things{class: cim.NewClass("Thing", base, nil, []cim.Property{
		{Name: "Count", Type: cim.Uint32},
		{Name: "Tags", Type: cim.String | cim.Array},
		{Name: "Since", Type: cim.DateTime},
		{Name: "Peer", Type: cim.Reference, ClassName: "Thing"},
		{Name: "Extra", Type: cim.Object},
		{Name: "None", Type: cim.Uint8 | cim.Array},
	}, []cim.Method{{Name: "Tag", Returns: cim.Uint32, Parameters: []cim.Parameter{{Name: "Tags", Type: cim.String | cim.Array, In: true}}}})}
	for i := range n {
		ns.all = append(ns.all, &cim.Instance{Class: ns.class, Values: []cim.Value{
			fmt.Sprint("thing ", i), uint32(i),
			[]string{" <&\"\r\n", "ü😀"},
			"20300131120000.500000+000", `Thing.Name="a\"b"`,
			&cim.Instance{Class: extra, Values: []cim.Value{uint32(7), "x"}}, nil,
		}})
	}
	return ns
}

func (*things) Name() string { return `ROOT\Test` }

func (ns *things) Class(_ context.Context, name string) (*cim.Class, error) {
	if !strings.EqualFold(name, ns.class.Name) {
		return nil, cim.Errorf(cim.InvalidClass, "no class %q", name)
	}
	return ns.class, nil
}

func (ns *things) Classes(context.Context, string, bool) ([]*cim.Class, error) {
	return []*cim.Class{ns.class.Super, ns.class}, nil
}

func (ns *things) Instance(context.Context, cim.Path) (*cim.Instance, error) { return ns.all[0], nil }

func (ns *things) Instances(context.Context, string, bool) ([]*cim.Instance, error) {
	return ns.all, nil
}

func (ns *things) Put(_ context.Context, inst *cim.Instance) (*cim.Instance, error) {
	ns.got = inst
	return ns.all[0], nil
}

func (ns *things) Query(ctx context.Context, query string) (*cim.Result, error) {
	if ns.asked = query; query == "slow" {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	return &cim.Result{Class: ns.class, Columns: []string{"Since", "Count"}, Instances: ns.all}, nil
}

func (ns *things) Associators(_ context.Context, p cim.Path, f cim.AssociationFilter) ([]*cim.Instance, error) {
	ns.asked = fmt.Sprint(p, f)
	return ns.all, nil
}

func (ns *things) References(ctx context.Context, p cim.Path, f cim.AssociationFilter) ([]*cim.Instance, error) {
	return ns.Associators(ctx, p, f)
}

func (ns *things) Invoke(_ context.Context, _ cim.Path, _ string, in *cim.Instance) (*cim.Instance, error) {
	ns.got = in
	return &cim.Instance{Class: ns.class.Methods[0].Output(), Values: []cim.Value{uint32(0)}}, nil
}

func serve(tb testing.TB, ns *things) *Server {
	tb.Helper()
	s := &Server{cfg: Config{
		Refusals: &refusal.Log{},
		Open:     func(context.Context, string, *auth.Identity, net.Addr) (cim.Namespace, error) { return ns, nil },
	}}
	tb.Cleanup(s.cursors.clear)
	return s
}

func (s *Server) ask(sid string, request []byte) string {
	response, _ := s.answer(context.Background(), request, &httpauth.Session{Identity: &auth.Identity{SID: sid}}, nil)
	return string(response)
}

func envelope(action, uri, headers, body string) []byte {
	return []byte(envelopeStart + "<s:Header><wsa:Action>" + action + "</wsa:Action><wsman:ResourceURI>" + uri + "</wsman:ResourceURI>" +
		headers + "</s:Header><s:Body>" + body + envelopeEnd)
}

func selector(name, value string) string {
	return `<wsman:SelectorSet><wsman:Selector Name="` + name + `">` + value + "</wsman:Selector></wsman:SelectorSet>"
}

func enumerate(uri, more string) []byte {
	return envelope(actionEnumerate, uri, "", "<n:Enumerate><wsman:OptimizeEnumeration/><wsman:MaxElements>2</wsman:MaxElements>"+more+"</n:Enumerate>")
}

func filter(dialect, content string) string {
	return `<wsman:Filter Dialect="` + dialect + `">` + content + "</wsman:Filter>"
}

type example struct {
	request []byte
	want    string
}

func examples() []example {
	first := selector("Name", "thing 0")
	get := func(headers string) []byte { return envelope(actionGet, thingURI, first+headers, "") }
	reference := "<wsa:ReferenceParameters><wsman:ResourceURI>" + thingURI + "</wsman:ResourceURI>" + first + "</wsa:ReferenceParameters>"
	return []example{
		{envelope("", "", "", `<i:Identify xmlns:i="`+nsIdentity+`"/>`), "Stack: 3.0"},
		{get(""), `xsi:type="p:Thing_Type"><p:Count>0</p:Count><p:Extra xmlns:ep=`},
		{get(""), "<p:Since><cim:Datetime>2030-01-31T12:00:00.5Z</cim:Datetime></p:Since>"},
		{get(`<wsman:OptionSet><wsman:Option Name="msftwinrm:UsePreciseArrays">true</wsman:Option></wsman:OptionSet>`), `<p:None xsi:nil="true" msftwinrm:IsNullArray="true"/>`},
		{envelope(actionGet, uriDMTF+"thing", first, ""), "<p:Name>thing 0</p:Name>"},
		{envelope(actionGet, uriSchema+"*", selector("ClassName", "Thing"), ""), `<PROPERTY NAME="Name" TYPE="string" CLASSORIGIN="Base" PROPAGATED="true"><QUALIFIER NAME="key"`},
		{envelope(actionGet, uriSchema+"*", selector("ClassName", "Thing"), ""), `<PARAMETER.ARRAY NAME="Tags" TYPE="string"><QUALIFIER NAME="ID"`},
		{enumerate(uriSchema+"*", "<wsman:EnumerationMode>EnumerateObjectAndEPR</wsman:EnumerationMode>"), `</CLASS><wsa:EndpointReference>`},
		{enumerate(thingURI, "<wsman:EnumerationMode>EnumerateEPR</wsman:EnumerationMode>"), "<wsman:Items><wsa:EndpointReference>"},
		{enumerate(thingURI, filter(dialectWQL, "q")), "</Datetime></Since><Count>1</Count></wsman:XmlFragment></wsman:Items></n:"},
		{enumerate(thingURI, filter(dialectSelector, selector("count", "02"))), "<p:Count>2</p:Count>"},
		{enumerate(thingURI, filter(dialectAssociation, "<AssociatedInstances><Object>"+reference+"</Object></AssociatedInstances>")), "thing 1"},
		{envelope(thingURI+"/tag", thingURI, "", "<Tag_INPUT><Tags>a</Tags></Tag_INPUT>"), "<p:ReturnValue>0</p:ReturnValue></p:Tag_OUTPUT>"},

		{envelope(thingURI+"/Tag", thingURI, "", "<Other_INPUT/>"), "wsman:SchemaValidationError"},
		{envelope(actionPut, thingURI, first, "<Thing><Name>other</Name></Thing>"), "cannot rename"},
		{envelope(actionPut, thingURI, first, "<Thing><Count>-1</Count></Thing>"), "wsman:InvalidParameter"},
		{envelope(actionGet, thingURI, "", ""), "wsman:InvalidSelectors"},
		{envelope(actionGet, thingURI+"s", first, ""), `cimUnsignedInt">5</p:CIMStatusCode>`},
		{envelope(nsTransfer+"/Create", thingURI, "", ""), "wsa:ActionNotSupported"},
		{enumerate(thingURI, filter("xpath", "/")), "n:FilterDialectRequestedUnavailable"},
		{get(`<wsman:New s:mustUnderstand="true"/>`), "s:MustUnderstand"},
		{get("<wsman:MaxEnvelopeSize>100</wsman:MaxEnvelopeSize>"), "wsman:EncodingLimit"},
		{get("<wsa:ReplyTo><wsa:Address>elsewhere</wsa:Address></wsa:ReplyTo>"), "wsman:UnsupportedFeature"},
		{envelope(actionEnumerate, thingURI, "<wsman:OperationTimeout>PT0.001S</wsman:OperationTimeout>", "<n:Enumerate>"+filter(dialectWQL, "slow")+"</n:Enumerate>"), "wsman:TimedOut"},
		{[]byte(`<!DOCTYPE a [<!ENTITY b "c">]><a>&b;</a>`), "document type"},
		{bytes.Repeat([]byte("<a>"), maxDepth+1), "the limits are"},
		{get(strings.Repeat("<a/>", maxElements)), "the limits are"},
		{[]byte("<a/><a/>"), "one root"},
	}
}

func TestRequests(t *testing.T) {
	s := serve(t, newThings(3))
	for _, e := range examples() {
		for _, request := range [][]byte{e.request, toUTF16(e.request), toUTF16(e.request)[2:]} {
			response := []byte(s.ask("S-1", request))
			text, _ := usertext.ToUTF8(response)
			if _, err := parseXML(response); err != nil || !strings.Contains(text, e.want) || isUTF16(response) != isUTF16(request) {
				t.Errorf("%.900s\ngot %s (%v)\nwant %s", e.request, text, err, e.want)
			}
		}
	}
	var refused []string
	for _, e := range s.cfg.Refusals.Entries() {
		refused = append(refused, e.What)
	}
	if want := []string{"action " + nsTransfer + "/Create on " + thingURI, "dialect xpath", "header New"}; !slices.Equal(refused, want) {
		t.Errorf("refusals %q, want %q", refused, want)
	}
}

func TestOnlyIdentifyNeedsNoLogon(t *testing.T) {
	s := serve(t, newThings(1))
	for i, e := range examples() {
		if _, status := s.answer(t.Context(), e.request, nil, nil); (status == http.StatusOK) != (i == 0) {
			t.Errorf("status %d for %.900s", status, e.request)
		}
	}
}

func TestPutReadsWhatGetWrote(t *testing.T) {
	ns := newThings(1)
	s, key := serve(t, ns), selector("Name", "thing 0")
	_, body, _ := strings.Cut(s.ask("S-1", envelope(actionGet, thingURI, key, "")), "<s:Body>")
	response := s.ask("S-1", envelope(actionPut, thingURI, key, strings.TrimSuffix(body, envelopeEnd)))
	for _, name := range []string{"Name", "Count", "Tags", "Since", "Peer", "None"} {
		if got, want := fmt.Sprintf("%#v", ns.got.Get(name)), fmt.Sprintf("%#v", ns.all[0].Get(name)); got != want {
			t.Fatalf("%s: got %s, want %s\n%s", name, got, want, response)
		}
	}
	if extra := ns.got.Get("Extra").(*cim.Instance); extra.Class.Name != "Extra" || extra.Get("Size") != "7" {
		t.Errorf("embedded object %+v", extra)
	}
}

var contextPattern = regexp.MustCompile("<n:EnumerationContext>uuid[^<]+</n:EnumerationContext>")

func TestPullsKeepToTheEnvelopeSize(t *testing.T) {
	const size, n = "<wsman:MaxEnvelopeSize>8192</wsman:MaxEnvelopeSize>", 50
	s := serve(t, newThings(n))
	for _, encode := range []func([]byte) []byte{bytes.Clone, toUTF16} {
		text, all := s.ask("S-1", envelope(actionEnumerate, thingURI, "", "<n:Enumerate/>")), ""
		for !strings.Contains(text, "EndOfSequence") {
			pull := encode(envelope(actionPull, thingURI, size, "<n:Pull>"+contextPattern.FindString(text)+"<n:MaxElements>99</n:MaxElements></n:Pull>"))
			stolen, response, repeated := s.ask("S-2", pull), s.ask("S-1", pull), s.ask("S-1", pull)
			text, _ = usertext.ToUTF8([]byte(response))
			if all += text; len(response) > 8192 || !strings.Contains(text, "<n:Items><p:Thing") {
				t.Fatalf("%d bytes: %s", len(response), text)
			}
			if faults, _ := usertext.ToUTF8([]byte(stolen + repeated)); strings.Count(faults, "n:InvalidEnumerationContext") != 2 {
				t.Fatalf("a pull of another account, and a repeated one: %s", faults)
			}
		}
		for i := range n {
			if count := strings.Count(all, fmt.Sprint("<p:Count>", i, "<")); count != 1 {
				t.Errorf("item %d came %d times", i, count)
			}
		}
	}
}

func TestOpenEnumerationsAreBounded(t *testing.T) {
	var s cursors
	defer s.clear()
	oldest := &cursor{account: "a", values: 1}
	for _, c := range []*cursor{oldest, {account: "a", values: maxAccountValues}, {account: "b", values: maxValues - maxAccountValues}} {
		if err := s.keep(c); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := s.take(oldest.id, "a"); err == nil || s.keep(&cursor{account: "c", values: 1}) == nil {
		t.Error("a limit of values was exceeded")
	}
	for range 2 * maxAccountCursors {
		if err := s.keep(&cursor{account: "a", values: 1}); err != nil || len(s.open) > maxAccountCursors+1 {
			t.Fatalf("%d are open: %v", len(s.open), err)
		}
	}
}

// FuzzAnswer checks that every request gets well-formed XML of a bounded size.
func FuzzAnswer(f *testing.F) {
	for _, e := range examples() {
		if len(e.request) < minEnvelope && !bytes.Contains(e.request, []byte("slow")) {
			f.Add(e.request)
		}
	}
	s := serve(f, newThings(3))
	f.Fuzz(func(t *testing.T, request []byte) {
		response := s.ask("S-1", request)
		if _, err := parseXML([]byte(response)); err != nil || len(response) > maxEnvelope {
			t.Errorf("%v: %s", err, response)
		}
	})
}

// copySealer leaves messages as they are.
type copySealer struct{}

func (copySealer) Wrap([]byte) []byte                    { return []byte("header") }
func (copySealer) Unwrap(_, data []byte) ([]byte, error) { return data, nil }

// FuzzUnseal checks that any data survives the framing, even if it looks like framing.
func FuzzUnseal(f *testing.F) {
	_, sealed := seal(copySealer{}, framing{protocolSPNEGO, "\t"}, "UTF-8", []byte("text"))
	f.Add(sealed)
	f.Fuzz(func(t *testing.T, data []byte) {
		want := framing{protocolKerberos, strings.Repeat("\t", len(data)%2)}
		contentType, body := seal(copySealer{}, want, "UTF-8", data)
		if got, form, err := unseal(copySealer{}, contentType, body); err != nil || form != want || !bytes.Equal(got, data) {
			t.Errorf("%q, %q, %v", got, form, err)
		}
		_, _, _ = unseal(copySealer{}, contentType, data)
		if cut := data[len(withoutPadding(data)):]; len(bytes.Trim(cut, "\x00")) > 0 {
			t.Errorf("%q was taken for padding", cut)
		}
	})
}

// BenchmarkEnumerate measures this package's share of a query of 10,000 objects with 70 properties.
func BenchmarkEnumerate(b *testing.B) {
	var props []cim.Property
	for i := range 35 {
		props = append(props, cim.Property{Name: fmt.Sprint("NumericProperty", i), Type: cim.Uint32, Default: uint32(900000)},
			cim.Property{Name: fmt.Sprint("TextProperty", i), Type: cim.String, Default: "Generic Application"})
	}
	ns := &things{all: slices.Repeat([]*cim.Instance{cim.NewInstance(cim.NewClass("Thing", nil, nil, props, nil))}, 10000)}
	s := serve(b, ns)
	for b.Loop() {
		page := s.ask("S-1", envelope(actionEnumerate, thingURI, "", "<n:Enumerate/>"))
		for next := contextPattern.FindString(page); next != ""; next = contextPattern.FindString(page) {
			page = s.ask("S-1", envelope(actionPull, thingURI, "", "<n:Pull>"+next+"<n:MaxElements>32000</n:MaxElements></n:Pull>"))
		}
		if !strings.Contains(page, "EndOfSequence") {
			b.Fatal(page)
		}
	}
}
