package suite

import (
	"bytes"
	"encoding/binary"
	"slices"
	"strings"

	"clusd/opnums/proplist"
)

// inputCase returns the test for a code that takes input or changes state, or nil if there is none.
func inputCase(c *code) func(t *T) {
	for suffix, run := range map[string]func(t *T, c *code){
		"_SET_COMMON_PROPERTIES": setsCommon, "_SET_PRIVATE_PROPERTIES": setsPrivate,
		"_VALIDATE_COMMON_PROPERTIES": validates, "_VALIDATE_PRIVATE_PROPERTIES": validates,
		"_REGISTRY_CHECKPOINT": checkpoints(0x010000a9, 0x014000a6, `Software\Conformance`),
		"_CHECKPOINT_64BIT":    checkpoints(0x010000a9, 0x014000a6, `Software\Conformance`),
		"_CHECKPOINT_32BIT":    checkpoints(0x010000a9, 0x014000a6, `Software\Conformance`),
		"_CRYPTO_CHECKPOINT":   checkpoints(0x010000b5, 0x014000b2, `1\Conformance\Keys`),
		"_CHECK_VOTER_EVICT":   votes, "_CHECK_VOTER_DOWN": votes,
		"_UPGRADE_CLUSTER_VERSION": refuses(87, dword(9)),
		"_CLEAR_UPGRADE_IN_PROGRESS": func(t *T, c *code) {
			t.need(t.worker.run.target.Spare != nil, "a spare node") // a spare node implies that no upgrade is in progress
			t.wantControl(t.cluster(), c.number, nil, nil)
		},
		"_NODE_REPLACEMENT":              refuses(87, append(sz(Prefix+"none"), sz(Prefix+"other")...)),
		"_SCALEOUTNODE_PLACEMENT_UPDATE": refuses(13, nil),
		"_INFRASTRUCTURE_FILESERVER":     changesAll,
		"_INFRASTRUCTURE_SOFS_CHANGED":   changesAll,
		"_SET_DNS_DOMAIN":                refuses(13, []byte{'x'}),
		"_SET_ACCOUNT_ACCESS":            accountAccess,
		"_VALIDATE_PATH":                 finds,
		"_VALIDATE_DIRECTORY":            finds,
	} {
		if strings.HasSuffix(c.name, suffix) {
			return func(t *T) { run(t, c) }
		}
	}
	return nil
}

// wantControl sends a control code and checks its status.
func (t *T) wantControl(on any, code uint32, in []byte, want error) {
	if _, err := t.control(on, code, in, 1024); !same(err, want) {
		t.Errorf("%s, want %s", outcome(err), outcome(want))
	}
}

// changesAll skips a code whose effect is cluster-wide and cannot be undone.
func changesAll(t *T, _ *code) { t.need(false, "a cluster that may be changed permanently") }

func refuses(want Status, in []byte) func(t *T, c *code) {
	return func(t *T, c *code) { t.wantControl(t.sample(c.object), c.number, in, want) }
}

// own returns an object that the case may change. It creates the object if a client can; otherwise
// it returns an existing one, and changes to it must be undone.
func (t *T) own(object string) any {
	switch object {
	case "resource":
		return t.res()
	case "group":
		return t.group()
	case "groupset":
		return t.set()
	case "resourcetype":
		return t.aType()
	case "node":
		return t.here()
	case "network":
		return t.network()
	case "netinterface":
		return t.netInterface()
	}
	return t.cluster()
}

// setsCommon sets a property and reads it again.
func setsCommon(t *T, c *code) {
	on := t.own(c.object)
	if c.object == "groupset" { // group sets have no description
		t.wantControl(on, c.number, number("StartupCount", 3), nil)
		t.equal("the property", t.numberOf(on, getCommon, "StartupCount"), uint32(3))
		return
	}
	list, err := proplist.Parse(t.described(on))
	if err != nil {
		t.Fatalf("%v", err)
	}
	t.equal("the property that was set is read", bytes.Equal(t.valueOf(on, getCommon, "Description"), list[0].Values[0].Data), true)
}

func setsPrivate(t *T, c *code) {
	on := t.own(c.object)
	t.marked(on)
	t.equal("the property that was set is read", bytes.Equal(t.valueOf(on, getPrivate, "Conformance"), sz("marked")), true)
}

// validates validates a correct property list and a malformed one. Neither may change the object.
func validates(t *T, c *code) {
	on, name := t.sample(c.object), "Description"
	if strings.Contains(c.name, "PRIVATE") {
		name = "Conformance"
	}
	t.wantControl(on, c.number, proplist.Append(nil, []proplist.Property{text(name, "judged")}), nil)
	t.wantControl(on, c.number, []byte{1, 0}, Status(13))
	out, err := t.control(on, objectOf(on)<<24|getCommon, nil, 1<<16)
	t.equal("validation stored the property", err == nil && bytes.Contains(out.OutBuffer, sz("judged")), false)
}

// checkpoints returns a test that adds a checkpoint, finds it in the list, and deletes it.
func checkpoints(list, remove uint32, path string) func(t *T, c *code) {
	return func(t *T, c *code) {
		add := c.number
		if add == remove {
			add = remove - 4 // the matching add code
		}
		r := t.res()
		listed := func() bool {
			out, err := t.control(r, list, nil, 1024)
			return err == nil && bytes.Contains(out.OutBuffer, sz(path))
		}
		t.wantControl(r, add, sz(path), nil)
		t.equal("the checkpoint is listed", listed(), true)
		t.wantControl(r, remove, sz(path), nil)
		t.equal("the deleted checkpoint is listed", listed(), false)
	}
}

// finds validates a path that exists on no server. A client cannot know a path that does exist.
func finds(t *T, c *code) {
	_, err := t.control(t.sample(c.object), c.number, sz(`/no such path/conformance`), 0)
	if err == nil || same(err, Status(1)) {
		t.Errorf("%s for a nonexistent path, want a not-found status", outcome(err))
	}
}

// votes asks whether the cluster would keep quorum without this node, and compares the response
// with the vote weights that the cluster reports.
func votes(t *T, c *code) {
	t.wantControl(t.cluster(), c.number, sz("no node"), Status(87))
	out, err := t.control(t.cluster(), c.number, sz(t.nodeID()), 4)
	if err != nil {
		t.Fatalf("%s, want success", outcome(err))
	}
	all, own := t.weights()
	left := all - own
	if strings.HasSuffix(c.name, "_EVICT") {
		all = left
		if left == 0 && !t.worker.run.info.single() { // another node gets the vote
			all, left = 1, 1
		}
	}
	const kept, lost = 0, 1
	want := dword(lost)
	if 2*left > all {
		want = dword(kept)
	}
	t.equal("answer", out.OutBuffer, want)
}

// weights returns the total number of votes and those of the node under test.
func (t *T) weights() (all, own uint32) {
	weight := func(on any, name string) uint32 {
		b := t.property(on, getROCommon, name)
		t.need(len(b) == 4, "the vote weight properties") // introduced in Windows Server 2012 R2
		return binary.LittleEndian.Uint32(b)
	}
	all = weight(t.cluster(), "WitnessDynamicWeight")
	for _, name := range slices.Concat(t.worker.run.info.Nodes, t.worker.run.info.Down, t.worker.run.info.Paused) {
		one := weight(t.node(name), "DynamicWeight")
		if all += one; name == t.worker.run.info.Node {
			own = one
		}
	}
	return all, own
}

// accountAccess grants read access to a nonexistent account and then removes it.
func accountAccess(t *T, c *code) {
	request := func(kind uint32) []byte {
		return proplist.Append(nil, []proplist.Property{
			text("AccountSID", "S-1-5-21-1-2-3-4444"),
			proplist.One("AccountAccessMask", proplist.SyntaxDWord, dword(1)), proplist.One("AccountAccessType", proplist.SyntaxDWord, dword(kind)),
		})
	}
	cluster := t.cluster()
	before := t.valueOf(cluster, getCommon, "Security Descriptor")
	t.wantControl(cluster, c.number, request(0), nil)
	t.equal("the descriptor is as before", bytes.Equal(t.valueOf(cluster, getCommon, "Security Descriptor"), before), false)
	t.wantControl(cluster, c.number, request(2), nil)
	t.equal("the descriptor has the account in the end", bytes.Contains(t.valueOf(cluster, getCommon, "Security Descriptor"), dword(4444)), false)
	t.wantControl(cluster, c.number, request(3), Status(87))
}
