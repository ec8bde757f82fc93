package suite

import (
	"bytes"
	"encoding/xml"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"
)

// TestCases checks that each case has a unique ID and a well-formed section number.
func TestCases(t *testing.T) {
	seen := map[string]bool{}
	section := regexp.MustCompile(`^[2-4](\.\d+)*$`)
	for _, c := range Cases() {
		id := c.ID()
		if seen[id] && c.Only != 2 {
			t.Errorf("%s: duplicate ID", id)
		}
		seen[id] = true
		if c.Spec != "" && !section.MatchString(c.Spec) || c.Run == nil || c.About == "" {
			t.Errorf("%s: %+v", id, c)
		}
	}
}

// TestWriters checks that every report format shows the failures.
func TestWriters(t *testing.T) {
	r := Report{Info: Info{Cluster: "DEMO"}, Took: time.Second, Results: []Result{
		{Case: Case{Name: "a < b", Kind: Method, About: "OpenGroup", Spec: "3.1.4.2.42", opnum: 41}, Dialect: Dialect{Version: 3}, Faults: []string{"status 5 & more"}},
		{Case: Case{Name: "good", Kind: Property, About: "group.Priority", Spec: "3.1.1.9"}, Dialect: Dialect{Version: 3}, Faults: []string{"status 1"}, Known: "as Windows"},
	}, LeftOut: []Result{{Case: Case{Name: "x", Kind: Sequence, About: "y"}, Lacks: "3 nodes"}}}
	for name, w := range map[string]struct {
		write func(b *bytes.Buffer) error
		want  []string
	}{
		"text":     {func(b *bytes.Buffer) error { return r.WriteText(b) }, []string{"FAIL OpenGroup: a < b", "status 5 & more", "0 of 2 passed, 1 known to differ, 1 left out", "3 nodes (1)"}},
		"markdown": {func(b *bytes.Buffer) error { return r.WriteMarkdown(b) }, []string{"| 41 | OpenGroup | 3 | 1 | 0 |", "## Properties", "as Windows"}},
		"html":     {func(b *bytes.Buffer) error { return r.WriteHTML(b) }, []string{"a &lt; b", "status 5 &amp; more", "as Windows"}},
		"junit":    {func(b *bytes.Buffer) error { return r.WriteJUnit(b) }, []string{`tests="3" failures="1" skipped="1"`, "status 5 &amp; more"}},
	} {
		var b bytes.Buffer
		if err := w.write(&b); err != nil {
			t.Errorf("%s: %v", name, err)
		}
		for _, s := range w.want {
			if !strings.Contains(b.String(), s) {
				t.Errorf("%s has no %q:\n%s", name, s, b.String())
			}
		}
		if name == "junit" && xml.Unmarshal(b.Bytes(), new(struct{ XMLName xml.Name })) != nil {
			t.Errorf("no XML:\n%s", b.String())
		}
	}
}

// unprovoked lists the status codes that no case triggers, with what each would require. The key is
// the opnum (0 for all methods) and the code.
func unprovoked() map[[2]int]string {
	const (
		volumes  = "shared volumes"
		witness  = "a disk or share that decides the quorum"
		starting = "a node that is starting"
		during   = "an object that goes during the call"
		reader   = "a read-only handle, which version 2 does not have"
		unnamed  = "a condition, which the text does not name"
	)
	return map[[2]int]string{
		{0, 8}: "a server that is out of memory", {0, 1745}: "a server without the method", {0, 1064}: "a server that fails",
		{0, 5073}: "a node that is shutting down", {0, 1372}: volumes, {0, 5948}: volumes, {0, 5069}: witness, {0, 5928}: witness,
		{0, 50}: "a node without group sets", {0, 5992}: during, {9, 5012}: during, {43, 5013}: during,
		{29, 70}: starting, {41, 70}: starting, {42, 70}: starting, {119, 70}: starting, {123, 70}: starting,
		{129, 70}: starting, {163, 70}: starting, {164, 70}: starting, {169, 70}: starting, {182, 70}: starting,
		{29, 5}: reader, {30, 5}: reader, {51, 5}: reader, {52, 5}: reader,
		{6, 5004}: witness, {6, 5023}: witness, {6, 5048}: witness,
		{123, 997}: volumes, {182, 997}: volumes, {182, 5001}: volumes, {182, 5008}: volumes, {182, 5964}: volumes, {182, 5965}: volumes,
		{10, 5023}: "nothing: 5019 tells of the state", {20, 5023}: "version 2, where 3 has 5019", {20, 5019}: "version 3, where 2 has 5023",
		{17, 5942}: "a provider that fails before the answer", {135, 5942}: "as 17",
		{49, 5960}: "a resource that its type has locked", {130, 5960}: "as 49",
		{72, 5019}: unnamed, {73, 5019}: unnamed, {167, 145}: unnamed, {168, 145}: unnamed, {183, 145}: unnamed, {179, 5019}: unnamed,
		{169, 5023}: unnamed, {172, 5980}: "a node that was evicted",
		{74, 5938}: "a file share of the cluster", {75, 5938}: "as 74", {105, 5945}: "version 3, which has the code", {106, 5945}: "as 105",
		{87, 6}: "a handle, which it has not", {108, 234}: "a new password for the service", {108, 5037}: "as 234",
		{173, 1314}: "a privilege, of which the text names none", {174, 1314}: "as 173", {175, 1722}: "a node that is partitioned",
	}
}

// TestEventsOfVersion1 checks that every version 1 event has a case, except the quorum event.
func TestEventsOfVersion1(t *testing.T) {
	const (
		notTold   = registryBelow | 0x20000000 | 0x80000000 // filter flags and client-side events
		elsewhere = reconnected | 0x10000000                // in flood and unreachable
	)
	missing := ^uint32(notTold | elsewhere)
	for _, e := range slices.Concat(objectEvents(), groupEvents(), adapterEvents(), spareEvents()) {
		missing &^= e.one
	}
	if missing != 0 {
		t.Errorf("no case for %#x", missing)
	}
}

// TestListedCodes checks that every status code listed for a method has a case or is in unprovoked.
func TestListedCodes(t *testing.T) {
	type listed struct {
		opnum   int
		code    Status
		version uint16
	}
	seen := map[listed]bool{}
	for _, c := range Cases() {
		for _, code := range c.codes {
			for _, v := range c.versions() {
				seen[listed{c.opnum, code, v}] = true
			}
		}
	}
	why, needed := unprovoked(), map[[2]int]bool{}
	for line := range strings.Lines(methodTable) {
		f := strings.Split(strings.TrimSpace(line), ",")
		opnum, err := strconv.Atoi(f[0])
		if err != nil {
			continue // the header
		}
		for i, version := range []uint16{3, 2} {
			for _, s := range strings.Fields(f[2+i]) {
				code, err := strconv.Atoi(s)
				if err != nil {
					t.Fatal(err)
				}
				if seen[listed{opnum, Status(code), version}] {
					continue
				}
				reason := [2]int{opnum, code}
				if why[reason] == "" {
					reason[0] = 0
				}
				if needed[reason] = true; why[reason] == "" {
					t.Errorf("%d %s, version %d: no case for %d", opnum, methodOf(uint16(opnum)).API, version, code)
				}
			}
		}
	}
	for of := range why {
		if !needed[of] {
			t.Errorf("opnum %d, code %d: unused entry in unprovoked", of[0], of[1])
		}
	}
}

// TestReached checks that reached prefers the current network, falls back to a client network, and
// skips interfaces without an address.
func TestReached(t *testing.T) {
	nics := []nic{
		{"ONE", "heartbeat", []string{"10.0.0.1"}, false},
		{"ONE", "office", []string{"192.0.2.1", "2001:db8::1"}, true},
		{"TWO", "heartbeat", []string{"10.0.0.2"}, false},
		{"TWO", "guests", []string{"198.51.100.2"}, true},
		{"TWO", "office", []string{"2001:db8::2"}, true},
		{"THREE", "heartbeat", []string{"10.0.0.3"}, false},
		{"THREE", "office", nil, true},
	}
	for _, x := range []struct{ from, node, want string }{
		{"192.0.2.1", "TWO", "2001:db8::2"}, {"10.0.0.1", "TWO", "10.0.0.2"}, {"203.0.113.9", "TWO", "198.51.100.2"}, {"192.0.2.1", "THREE", ""},
	} {
		if got := reached(nics, x.from, x.node); got != x.want {
			t.Errorf("%s from %s: %q, want %q", x.node, x.from, got, x.want)
		}
	}
}

// TestChanged checks that changed reports only the differences.
func TestChanged(t *testing.T) {
	if err := changed([]string{"a", "b", "b"}, []string{"b", "a", "b"}); err != nil {
		t.Error(err)
	}
	err := changed([]string{"a", "b", "b"}, []string{"b", "a", "new"})
	if err == nil || !strings.HasSuffix(err.Error(), `removed ["b"], added ["new"]`) {
		t.Error(err)
	}
}

// TestDeviations checks that every known deviation names an existing case.
func TestDeviations(t *testing.T) {
	for id := range deviations() {
		if !slices.ContainsFunc(Cases(), func(c Case) bool { return c.ID() == id }) {
			t.Errorf("%s is not a case", id)
		}
	}
}
