package pacemaker

import (
	"fmt"
	"strings"
	"testing"
)

// disk returns the clone D of the primitive d, for the DRBD resource rd, if id is d.
func disk(id string, meta ...string) string {
	return wrap("master", strings.ToUpper(id), ofType(id, "ocf:linbit:drbd", "drbd_resource=r"+id), meta...)
}

// onDisk returns the usual pair of constraints, in one line.
func onDisk(user, clone string) string {
	return with(user, clone, `with-rsc-role="Promoted"`) + before(clone, user, `first-action="promote" then-action="start"`)
}

const staleCopy = `<rsc_location id="drbd-fence-by-handler-rd-D" rsc="D"><rule role="Master" score="-INFINITY">` +
	`<expression attribute="#uname" operation="ne" value="n1"/></rule></rsc_location>`

func diskCases() []meaningCase {
	type list = []string
	const held = "needs=" + heldAttribute
	d, g, used := disk("d"), wrap("group", "g", dummies("a b")), onDisk("g", "D")
	const joined = "g(d-primary a>d-primary b>a)"
	avoidsReplica := with("g", "D", `with-rsc-role="Unpromoted" score="-INFINITY"`)
	return []meaningCase{
		{"a disk on two nodes", d + g, list{used, ban("D", "n1")}, "clone d nodes=N2,N3; " + joined + " nodes=N2,N3 |"},
		{"clone-max chooses no nodes for a disk", disk("d", "clone-max=2") + g, list{used}, "clone d; " + joined + " |"},
		{"a disk with one allowed node", d + g, list{used, ban("D", "n1"), ban("D", "n2")}, "clone d; " + joined + " nodes=N3 | changed:1"},
		{"a disk goes where its user can run", d + g, list{used, ban("g", "n1")}, "clone d; " + joined + " nodes=N2,N3 | changed:2"},
		{
			"one user does not limit another", d + g + dummies("c"),
			list{used, onDisk("c", "D"), ban("c", "n1")},
			"clone d; " + joined + "; c(c) nodes=N2,N3 follows=d-primary | changed:3 detail:3",
		},
		{
			"two disks under a group", d + disk("e") + g,
			list{used, onDisk("g", "E")},
			"clone d; clone e; g(d-primary e-primary a>d-primary>e-primary b>a) | changed:3",
		},
		{
			"a disk beside a disk", d + disk("e") + g,
			list{used, onDisk("g", "E"), with("E", "D", `rsc-role="Promoted" with-rsc-role="Promoted"`)},
			"clone d; clone e; g(d-primary e-primary>d-primary a>d-primary>e-primary b>a) | changed:2 changed:3 detail:4",
		},
		{"a disk after a group, on unknown nodes", d + g, list{before("g", "D", "")}, "clone d " + held + "; d-primary(d-primary); g(a b>a) | lost:1 changed:1 changed:2"},
		{"a stale copy", d + g, list{used, staleCopy}, "clone d " + held + "; " + joined + " | lost:3 changed:3"},
		{"two primaries of a disk", disk("d", "master-max=2") + g, list{used}, "g(a b>a) " + held + " | lost:1 lost:2 changed:2"},
		{"at the primary and away from replicas", d + g, list{avoidsReplica, used}, "clone d; " + joined + " |"},
		{"only away from replicas", d + g, list{avoidsReplica}, "clone d; d-primary(d-primary); g(a b>a) " + held + " | lost:2 changed:2"},
	}
}

func TestDiskIsAdopted(t *testing.T) {
	for _, agent := range []string{"ocf:linbit:drbd", "ocf:heartbeat:drbd"} {
		const monitor = `<operations><op name="monitor" interval="29s" timeout="20s"/></operations></primitive>`
		primitive := strings.Replace(ofType("d", agent, "drbd_resource=r0"), "</primitive>", monitor, 1)
		text := string(cib(wrap("clone", "D", primitive, "promotable=true", "notify=true"), nil))
		m, _, err := Convert([]byte(strings.Replace(text, `<node id="3" uname="n3"/>`, "", 1)))
		if err != nil {
			t.Fatal(err)
		}
		want := []Clone{{Name: "d", Type: "Replicated Disk", Promotable: true, Nodes: []string{"N1", "N2"}, Properties: properties{"Adopt": "r0"}}}
		if fmt.Sprint(m.Clones) != fmt.Sprint(want) {
			t.Errorf("%s: got %+v, want %+v", agent, m.Clones, want)
		}
	}
}

func TestDiskNotes(t *testing.T) {
	agent := func(parameters ...string) string { return ofType("x", "ocf:heartbeat:drbd", parameters...) }
	for _, c := range []struct {
		resources, note string
		clones          int
	}{
		{disk("d"), "both copies are UpToDate", 1},
		{disk("d", "promoted-max=2"), "exactly one primary", 0},
		{disk("d", "clone-max=1"), "two copies", 0},
		{disk("d", "clone-max=3"), "two copies", 0},
		{agent("drbd_resource=r0"), "only as a promotable clone", 0},
		{wrap("clone", "X", agent("drbd_resource=r0")), "only as a promotable clone", 0},
		{wrap("master", "X", agent("drbd_resource=all")), "does not name one", 0},
		{wrap("master", "X", agent("drbd_resource=r0", "clone_overrides_hostname=yes")), "float", 0},
		{wrap("master", "X", agent("drbd_resource=r0", "drbdconf=/etc/other")), "include your file", 1},
		{wrap("master", "X", agent("drbd_resource=r0", "wfc_timeout=5")), "wfc_timeout", 1},
		{disk("d") + wrap("master", "X", agent("drbd_resource=rd")), "already adopts", 1},
		{ofType("x", "heartbeat::drbddisk", "1=r0"), "--adopt", 0},
	} {
		m, notes, err := Convert(cib(c.resources, nil))
		if err != nil || len(m.Clones) != c.clones || !strings.Contains(fmt.Sprint(notes), c.note) {
			t.Errorf("%s: want %d clones and a note with %q; got %+v, %v, %v", c.resources, c.clones, c.note, m, notes, err)
		}
	}
}

func TestDeviceNames(t *testing.T) {
	for _, c := range []struct{ device, suffix, warning string }{
		{"/dev/drbd/by-res/rd", "/0", ""},
		{"/dev/drbd/by-res/rd/0", "", ""},
		{"/dev/drbd/by-res/rd2", "", ""},
		{"/dev/drbd7", "", ""},
		{"/dev/drbd/by-res/rd/1", "", "only the volume 0"},
		{"/dev/drbd/by-disk/vg0/data", "", "lacks"},
		{"/dev/drbd_rd", "", "lacks"},
		{"UUID=6ab3", "", "the disk below"},
		{"-L data", "", "the disk below"},
		{"/dev/disk/by-label/data", "", "the disk below"},
	} {
		m, notes, err := Convert(cib(ofType("fs", "ocf:heartbeat:Filesystem", "device="+c.device)+disk("d"), []string{onDisk("fs", "D")}))
		if err != nil {
			t.Fatal(err)
		}
		got, warned := m.Groups[0].Resources[1].Properties["device"], notes[0].Kind <= Changed
		if got != c.device+c.suffix || warned != (c.warning != "") || !strings.Contains(notes[0].Text, c.warning) {
			t.Errorf("%s: got %s and %q, want %s and %q", c.device, got, notes[0].Text, c.device+c.suffix, c.warning)
		}
	}
}
