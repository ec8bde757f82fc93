package pacemaker

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
)

// cib returns a CIB with three nodes. Its constraints start on line 2, one on each line.
func cib(resources string, constraints []string) []byte {
	return []byte(`<cib><configuration><nodes><node id="1" uname="n1"/><node id="2" uname="n2"/><node id="3" uname="n3"/></nodes><resources>` +
		resources + "</resources><constraints>\n" + strings.Join(constraints, "\n") + "\n</constraints></configuration></cib>")
}

func nvpairs(kind string, pairs ...string) string {
	text := ""
	for _, pair := range pairs {
		name, value, _ := strings.Cut(pair, "=")
		text += fmt.Sprintf(`<nvpair name=%q value=%q/>`, name, value)
	}
	return "<" + kind + ">" + text + "</" + kind + ">"
}

func ofType(id, typeName string, parameters ...string) string {
	parts := strings.Split(typeName, ":")
	return fmt.Sprintf(`<primitive id=%q class=%q provider=%q type=%q>%s</primitive>`, id, parts[0], parts[1], parts[2], nvpairs("instance_attributes", parameters...))
}

func dummies(ids string) (text string) {
	for id := range strings.FieldsSeq(ids) {
		text += ofType(id, "ocf:heartbeat:Dummy")
	}
	return text
}

func wrap(kind, id, content string, meta ...string) string {
	return fmt.Sprintf("<%s id=%q>%s%s</%s>", kind, id, nvpairs("meta_attributes", meta...), content, kind)
}

func with(rsc, leader, more string) string {
	if !strings.Contains(more, "score") {
		more += ` score="INFINITY"`
	}
	return fmt.Sprintf(`<rsc_colocation id="c" rsc=%q with-rsc=%q %s/>`, rsc, leader, more)
}

func before(first, then, more string) string {
	return fmt.Sprintf(`<rsc_order id="o" first=%q then=%q %s/>`, first, then, more)
}

func ban(rsc, node string) string {
	return fmt.Sprintf(`<rsc_location rsc=%q node=%q score="-INFINITY"/>`, rsc, node)
}

// rule returns a location whose expressions are each an attribute, an operation and perhaps a value.
func rule(rsc, attributes string, expressions ...string) string {
	text := ""
	for _, x := range expressions {
		words := append(strings.Fields(x), "")
		text += fmt.Sprintf(`<expression attribute=%q operation=%q value=%q/>`, words[0], words[1], words[2])
	}
	return fmt.Sprintf(`<rsc_location rsc=%q><rule %s>%s</rule></rsc_location>`, rsc, attributes, text)
}

func set(attributes, ids string) string {
	return "<resource_set " + attributes + `><resource_ref id="` + strings.ReplaceAll(ids, " ", `"/><resource_ref id="`) + `"/></resource_set>`
}

// outline describes a manifest in one line, and then the kinds of the notes about meaning.
func outline(m *Manifest, notes []Note) string {
	var parts []string
	add := func(key string, values ...string) {
		if text := strings.Join(values, ","); text != "" {
			parts[len(parts)-1] += " " + key + "=" + text
		}
	}
	for _, k := range m.Clones {
		parts = append(parts, "clone "+k.Name)
		add("nodes", k.Nodes...)
		add("clones", k.NeedsClones...)
		add("needs", k.NeedsAttributes...)
	}
	for _, g := range m.Groups {
		var members, owners []string
		for _, r := range g.Resources {
			members, owners = append(members, strings.Join(append([]string{r.Name}, r.DependsOn...), ">")), r.PossibleOwners
		}
		parts = append(parts, g.Name+"("+strings.Join(members, " ")+")")
		add("nodes", owners...)
		add("clones", g.NeedsClones...)
		add("follows", g.Follows...)
		add("after", append(g.DependsOn, strings.Fields(g.DependsOnSet)...)...)
		add("needs", g.NeedsAttributes...)
		add("prefers", append(g.PrefersAttributes, g.PreferredOwners...)...)
	}
	for _, r := range m.Rules {
		parts = append(parts, fmt.Sprint(r.Type, r.Groups, " soft=", r.Soft))
	}
	var kinds []string
	for _, n := range notes {
		if name := map[Kind]string{LeftOut: "lost", Changed: "changed", Detail: "detail"}[n.Kind]; name != "" { //nolint:exhaustive // the others change no meaning
			kinds = withItem(kinds, fmt.Sprint(name, ":", n.Line))
		}
	}
	return strings.TrimSpace(strings.Join(parts, "; ") + " | " + strings.Join(kinds, " "))
}

type meaningCase struct {
	name, resources string
	constraints     []string
	want            string
}

func cases() []meaningCase {
	type list = []string
	const held, atPrimary, afterPromote = "needs=" + heldAttribute, `with-rsc-role="Promoted"`, `first-action="promote" then-action="start"`
	ab, abc := dummies("a b"), dummies("a b c")
	p, q := wrap("clone", "P", dummies("p")), wrap("clone", "Q", dummies("q"), "interleave=true")
	db, drbd := wrap("master", "DB", dummies("db")), wrap("master", "D", ofType("d", "ocf:linbit:drbd"))
	asymmetric := list{with("a", "DB", atPrimary), before("DB", "a", afterPromote+` symmetrical="false"`), before("DB", "a", `first-action="demote" then-action="stop" symmetrical="false"`)}
	return []meaningCase{
		{"together and in order", ab, list{with("b", "a", ""), before("a", "b", "")}, "a(a b>a) |"},
		{"an order of stops", ab, list{with("b", "a", ""), before("b", "a", `first-action="stop"`)}, "a(a b>a) |"},
		{"against the order", ab, list{with("b", "a", ""), before("b", "a", "")}, "a(a>b b) | changed:2"},
		{"without influence", ab, list{with("b", "a", `influence="false"`), before("a", "b", "")}, "a(a); b(b) follows=a |"},
		{
			"followers in order", abc,
			list{with("b", "a", ""), with("c", "a", ""), ban("b", "n3"), ban("c", "n3"), before("b", "c", "")},
			"a(a) prefers=N1,N2; b(b) nodes=N1,N2 follows=a; c(c) nodes=N1,N2 follows=a,b | changed:2 changed:3 detail:2 detail:3",
		},
		{"two leaders", abc, list{with("c", "a", ""), with("c", "b", "")}, "a(a b c>a>b) | changed:3 detail:2 detail:3"},
		{"a member as leader", wrap("group", "g", ab) + dummies("c"), list{with("c", "a", `influence="false"`), before("a", "c", "")}, "g(a b>a); c(c) follows=g | changed:2 changed:3"},
		{"colocated sets", abc, list{`<rsc_colocation score="INFINITY">` + set("", "c") + set("", "a b") + "</rsc_colocation>"}, "a(a b>a c>b) | detail:2"},
		{"ordered sets", abc, list{"<rsc_order>" + set(`sequential="false"`, "a b") + set("", "c") + "</rsc_order>"}, "a(a); b(b); c(c) after=a,b | changed:2"},
		{"apart", ab, list{with("b", "a", `score="-INFINITY"`)}, "a(a); b(b); DifferentNode[b a] soft=false | changed:2"},
		{"rather together", ab, list{with("b", "a", `score="10"`)}, "a(a); b(b); SameNode[b a] soft=false | detail:2"},
		{"by an attribute", ab, list{with("b", "a", `node-attribute="site"`)}, "a(a); b(b) " + held + " | lost:2 changed:2"},
		{"serialized", ab, list{before("a", "b", `kind="Serialize"`)}, "a(a); b(b) | lost:2"},
		{"a cycle of orders", ab, list{before("a", "b", ""), before("b", "a", "")}, "a(a) " + held + "; b(b) after=a " + held + " | lost:3 changed:2 changed:3"},
		{"not collocated", wrap("group", "g", ab, "collocated=false"), nil, "a(a); b(b) after=a | changed:1"},
		{"names that differ in case", wrap("group", "A", dummies("b")) + dummies("a"), nil, "A(b); a-2(a) |"},

		{"clones in order", p + q, list{before("P", "Q", "")}, "clone p; clone q clones=p |"},
		{"without interleave", p + q, list{before("Q", "P", "")}, "clone p clones=q; clone q | changed:2"},
		{"clones on other nodes", p + q, list{before("P", "Q", ""), ban("P", "n1"), ban("Q", "n2"), ban("Q", "n3")}, "clone p nodes=N2,N3; clone q nodes=N1; q-N1() after=p | changed:2"},
		{"a cloned group", wrap("clone", "G", wrap("group", "g", ab)) + dummies("c"), list{with("c", "G", ""), before("G", "c", "")}, "clone a; clone b clones=a; c(c) clones=b |"},
		{"fewer instances", wrap("clone", "P", dummies("p"), "clone-max=2"), list{`<rsc_location rsc="P" node="n3" score="1"/>`}, "clone p nodes=N3,N1 | changed:1"},
		{"a mount keeps its start order", db + dummies("a"), asymmetric, "clone db; db-primary(db-primary a>db-primary) | changed:4 detail:2"},
		{"beside any instance", db + dummies("a"), list{with("a", "DB", ""), before("DB", "a", "")}, "clone db; db-primary(db-primary); a(a) clones=db | detail:2"},
		{
			"a follower with fewer nodes", db + dummies("a"),
			list{with("a", "DB", atPrimary), before("DB", "a", afterPromote), ban("a", "n1")},
			"clone db; db-primary(db-primary); a(a) nodes=N2,N3 follows=db-primary | changed:2 detail:2",
		},
		{"several primaries", wrap("master", "DB", dummies("db"), "promoted-max=2") + dummies("a"), list{with("a", "DB", atPrimary)}, "clone db; a(a) " + held + " | lost:2 changed:1 changed:2"},
		{
			"a group named like its role", db + ab,
			list{with("a", "DB", atPrimary), before("DB", "a", afterPromote), with("b", "a", `influence="false"`), before("a", "b", "")},
			"clone db; db-primary-group(db-primary a>db-primary); b(b) follows=db-primary-group |",
		},

		{"without its storage", drbd + abc, list{with("a", "D", atPrimary), before("a", "b", "")}, "a(a) " + held + "; b(b) after=a " + held + "; c(c) | lost:1 lost:2 changed:2 changed:3"},
		{"without an earlier member", wrap("group", "g", ofType("x", "heartbeat::drbddisk")+ab), nil, "g(a b>a) " + held + " | lost:1 changed:1"},
		{"a refused service", wrap("group", "g", ofType("x", "systemd::libvirtd")+dummies("a")), nil, "g(a) " + held + " | lost:1 changed:1"},
		{"a needed unit", wrap("group", "g", ofType("x", "systemd::sshd")+dummies("a")), nil, "g(a) " + held + " | lost:1 changed:1"},
		{"a socket", wrap("group", "g", ofType("x", "systemd::shop.socket")+dummies("a")), nil, "g(x a>x) |"},
		{"a timer", wrap("group", "g", ofType("x", "systemd::report.timer")+dummies("a")), nil, "g(x a>x) |"},
		{"a ticket", ab, list{`<rsc_ticket rsc="a" ticket="t"/>`}, "a(a) " + held + "; b(b) | lost:2 changed:2"},
		{"one address twice", ofType("a", "ocf:heartbeat:IPaddr2", "ip=192.0.2.1") + ofType("b", "ocf:heartbeat:IPaddr", "ip=192.0.2.1"), nil, "a(a) | lost:1"},

		{
			"ping", wrap("clone", "P", ofType("p", "ocf:pacemaker:ping", "host_list=192.0.2.1")) + dummies("a"),
			list{rule("a", `score="-INFINITY" boolean-op="or"`, "pingd not_defined", "pingd lte 0")},
			"clone p; a(a) needs=pingd>0 | changed:2",
		},
		{"a ban by two tests", dummies("a"), list{rule("a", `score="-INFINITY"`, "site ne x", "#uname eq n2")}, "a(a) needs=site=x or #uname=N1 or #uname=N3 |"},
		{"a ban by names", dummies("a"), list{rule("a", `score="-INFINITY"`, "#uname ne n1", "#uname ne n2")}, "a(a) nodes=N1,N2 |"},
		{"a preference", dummies("a"), list{rule("a", `score="5"`, "site eq x"), rule("a", `score="9"`, "#uname eq n2")}, "a(a) prefers=site=x,N2 | detail:2"},
		{"a ban by the DC", dummies("a"), list{rule("a", `score="-INFINITY"`, "#is_dc eq false")}, "a(a) " + held + " | lost:2 changed:2"},
		{"a ban of the role", db, list{rule("DB", `score="-INFINITY" role="Promoted"`, "#uname eq n3")}, "clone db; db-primary(db-primary) nodes=N1,N2 |"},
		{"a pattern", ab, list{`<rsc_location rsc-pattern="!^a" node="n1" score="-INFINITY"/>`}, "a(a); b(b) nodes=N2,N3 |"},
	}
}

func TestMeaning(t *testing.T) {
	for _, c := range append(cases(), diskCases()...) {
		m, notes, err := Convert(cib(c.resources, c.constraints))
		if err != nil {
			t.Errorf("%s: %v", c.name, err)
		} else if got := outline(m, notes); got != c.want {
			t.Errorf("%s:\n got %s\nwant %s\n%v", c.name, got, c.want, notes)
		}
	}
}

func convertFile(t *testing.T, name string) (*Manifest, []Note) {
	t.Helper()
	data, err := os.ReadFile("testdata/applied/" + name + ".xml")
	if err != nil {
		t.Fatal(err)
	}
	m, notes, err := Convert(data)
	if err != nil {
		t.Fatal(err)
	}
	return m, notes
}

func TestCommonConfigurations(t *testing.T) {
	for name, want := range map[string]string{
		"postgres-paf":   "clone db; db-primary(db-primary>address address) | changed:14 changed:15",
		"address-2000":   "clone store; store-primary(store-primary); front(front) follows=store-primary | changed:12 detail:12",
		"one-way":        "database(database) prefers=NODE1; tape(tape) nodes=NODE1 follows=database | changed:9 detail:9",
		"no-order":       "clone cache; cache-primary(cache-primary writers>cache-primary) | detail:12",
		"unordered":      "volume(volume data>volume logs>volume) | detail:5",
		"beside-a-clone": "clone proxy; entry(entry) clones=proxy |",
	} {
		if got := outline(convertFile(t, name)); got != want {
			t.Errorf("%s:\n got %s\nwant %s", name, got, want)
		}
	}
}

const agentMetadata = `<resource-agent><parameters><parameter name="plug"/><parameter name="delay"/>
<parameter name="count"><content type="integer" default="1"/></parameter></parameters>
<actions><action name="on"/><action name="off"/><action name="status"/><action name="reboot"/><action name="monitor"/></actions></resource-agent>`

func TestProperties(t *testing.T) {
	const device, agent = "stonith::fence_x", "ocf:heartbeat:X"
	for _, c := range []struct{ typeName, parameters, want, note string }{
		{device, "pcmk_host_list=n1,n2 action=reboot", "FenceAlways:1 Plugs:[N1=n1 N2=n2]", "no device switches N3 off"},
		{device, "pcmk_reboot_timeout=3min action=off", "FenceAlways:1 FenceTimeout:180000 Plugs:[N1=n1 N2=n2 N3=n3] StayOff:1", "Plugs names all nodes"},
		{device, "plug=n2 missing_as_off=1", "FenceAlways:1 Plugs:[N2] plug:n2", "a wrong plug would count"},
		{device, "pcmk_host_map=n1:4;n2:4", "FenceAlways:1", "one machine for several nodes"},
		{device, "pcmk_host_map=n1:4 delay=30 pcmk_off_timeout=20", "FenceAlways:1 Plugs:[N1=4] delay:30", "ends before its delay"},
		{agent, "count=7 netmask=24 target-role=started", "count:7 netmask:string:24", "does not list it"},
		{agent, "name=x", "", "cannot pass a parameter of that name"},
		{agent, "count=022", "", heldAttribute},
		{agent, "plug=lrm://", "", heldAttribute},
	} {
		text := cib(ofType("r", c.typeName, strings.Fields(c.parameters)...)+dummies("other"), nil)
		m, notes, err := ConvertFor(text, func(string) []byte { return []byte(agentMetadata) })
		if err != nil {
			t.Fatal(err)
		}
		if got := fmt.Sprint(m.Groups[0].Resources[0].Properties); got != "map["+c.want+"]" || !strings.Contains(fmt.Sprint(notes), c.note) {
			t.Errorf("%s: got %s, want %s and a note with %q in %v", c.parameters, got, c.want, c.note, notes)
		}
		if m.Groups[0].WaitForPowerOff || m.Groups[1].WaitForPowerOff != (c.typeName == device) {
			t.Errorf("%s: only the other group must wait for the power-off, and only with a device: %+v", c.parameters, m.Groups)
		}
	}
}

func TestPlugsKeepTheirNames(t *testing.T) {
	m, _ := convertFile(t, "fence-names")
	const want = "[NODE1=node1.example.org NODE2=node2.example.org NODE3=node3.example.org]"
	if got := fmt.Sprint(m.Groups[0].Resources[0].Properties["Plugs"]); got != want {
		t.Errorf("Plugs = %s, want %s", got, want)
	}
}

func TestNotesComeInOrderOfDanger(t *testing.T) {
	options := "<crm_config>" + nvpairs("cluster_property_set", "pe-input-series-max=1", "batch-limit=2", "no-quorum-policy=ignore") + "</crm_config><nodes>"
	_, notes, err := Convert([]byte(strings.Replace(string(cib(dummies("a"), []string{`<rsc_ticket rsc="a"/>`})), "<nodes>", options, 1)))
	var kinds []Kind
	for _, n := range notes {
		kinds = append(kinds, n.Kind)
	}
	if want := []Kind{LeftOut, Changed, Setting, Setting, NoEffect}; err != nil || !slices.Equal(kinds, want) ||
		notes[4].Text != "left out: batch-limit, pe-input-series-max" {
		t.Errorf("got %v of the kinds %v, want the kinds %v; error: %v", notes, kinds, want, err)
	}
}

// The limit of work must not refuse a configuration of the size of a large cluster.
func TestManyGroups(t *testing.T) {
	const count = 8000
	var resources strings.Builder
	var constraints []string
	for i := range count {
		a, b := fmt.Sprint("a", i), fmt.Sprint("b", i)
		resources.WriteString(dummies(a + " " + b))
		constraints = append(constraints, with(b, a, ""), before(a, b, ""), with(a, "P", ""), before("P", a, ""))
	}
	if m, _, err := Convert(cib(resources.String()+wrap("clone", "P", dummies("p")), constraints)); err != nil || len(m.Groups) != count {
		t.Errorf("error: %v, or not %d groups", err, count)
	}
}
