package suite

import (
	"encoding/binary"
	"slices"
	"strings"

	"clusd/clusdb/sd"
	"clusd/opnums/proplist"
	"clusd/opnums/win32"
	"clusd/opnums/wire"
)

// clusterCodeCases returns the cases of the codes for the cluster's names, versions and security.
func clusterCodeCases() []Case {
	disruptive := func(codeName, name, function string, run func(*T, *code)) Case {
		return alone(codeCase(codeName, name, func(t *T, c *code) {
			t.disrupts()
			t.requireCode(function, t.cluster(), c, nil)
			run(t, c)
		}))
	}
	const upgrade, access = "CLUSTER_UPGRADE_CLUSTER_VERSION", "CLUSTER_SET_ACCOUNT_ACCESS"
	return []Case{
		codeCase("CLUSTER_GET_FQDN", "as that of the cluster name", func(t *T, c *code) {
			full := strings.ToLower(t.stringOutput(t.cluster(), c))
			host, _, _ := strings.Cut(full, ".")
			t.equal("the first label", host, strings.ToLower(t.worker.run.info.Cluster))
			t.inVersion3(func() {
				t.equal("the full name", full, strings.ToLower(t.stringOutput(t.coreName(), codeNamed("RESOURCE_GET_DNS_NAME"))))
			})
		}),
		disruptive("CLUSTER_SET_DNS_DOMAIN", "the suffix changes", "changing the DNS domain", changesDNSDomain),
		codeCase("CLUSTER_GET_OS_AND_OS_VERSION_INFO", "two strings and their lengths", checkSystemVersion),
		codeCase("CLUSTER_IS_READY_FOR_UPGRADE", "as the nodes' versions say", func(t *T, c *code) {
			t.requireCode(rollingUpgrades, t.cluster(), c, nil)
			_, _, all := t.nextLevelSupport()
			t.wantControl(t.cluster(), c.number, nil, incompatibleUnless(all))
			t.need(all, "nodes that support a higher version than the cluster has") // a server might always refuse
		}),
		disruptive(upgrade, "a check", rollingUpgrades, func(t *T, c *code) {
			const check = 1
			level, some, all := t.nextLevelSupport()
			t.wantControl(t.cluster(), c.number, dword(check), incompatibleUnless(all || !some))
			t.equal("the level afterwards", t.numberOf(t.cluster(), getROCommon, "ClusterFunctionalLevel"), level)
			t.need(!some, "a cluster that is not being upgraded")
		}),
		disruptive(upgrade, "no newer node", rollingUpgrades, func(t *T, c *code) {
			const perform = 2
			level, some, _ := t.nextLevelSupport()
			t.need(!some, "a cluster that is not being upgraded")
			t.equal("the version in the answer", t.output(t.cluster(), c, dword(perform)), dword(level))
			t.equal("the level afterwards", t.numberOf(t.cluster(), getROCommon, "ClusterFunctionalLevel"), level)
		}),
		disruptive(upgrade, "an unknown operation", rollingUpgrades, func(t *T, c *code) {
			for _, operation := range []uint32{0, 3} {
				t.wantControl(t.cluster(), c.number, dword(operation), Status(win32.ErrInvalidParameter))
			}
			t.badControlInput("half a number", t.cluster(), c, []byte{1, 0})
		}),
		disruptive("CLUSTER_CLEAR_UPGRADE_IN_PROGRESS", "without an upgrade", rollingUpgrades, func(t *T, c *code) {
			t.output(t.cluster(), c, nil)
		}),
		disruptive(access, "allow, deny and delete", "changing the access of an account", changesAccountAccess),
		disruptive(access, "the mask for changes alone", "changing the access of an account", func(t *T, c *code) {
			const change = sd.ClusterAll &^ sd.ClusterRead
			t.clusterACEs() // without a list, the clean-up would create one
			t.forgetsFictitiousSID(c)
			t.output(t.cluster(), c, accountAccessInput(fictitiousSID, change, allowAccount))
			own, _ := t.clusterACEs()
			t.equal("the mask", uint32(own[0].Mask), uint32(change))
		}),
		disruptive(access, "bad input", "changing the access of an account", rejectsAccountAccess),
		codeCase("CLUSTER_ENUM_AFFINITY_RULE_NAMES", "a list, whatever the input", func(t *T, c *code) { t.affinityRuleNames(c) }),
		codeCase("CLUSTER_ENUM_AFFINITY_RULE_NAMES", "as in the registry", rulesAreInRegistry),
	}
}

const rollingUpgrades = "upgrades of the cluster's version"

// nextLevelSupport returns the major version, and whether some and all nodes support the next one.
func (t *T) nextLevelSupport() (level uint32, some, all bool) {
	level, all = t.numberOf(t.cluster(), getROCommon, "ClusterFunctionalLevel"), true
	for _, name := range t.configuredNodeNames() {
		newer := t.numberOf(t.node(name), getROCommon, "NodeHighestVersion")>>16 > level
		some, all = some || newer, all && newer
	}
	return level, some, all
}

func incompatibleUnless(ok bool) error {
	if ok {
		return nil
	}
	return Status(win32.ErrClusterUpgradeIncompatible)
}

func changesDNSDomain(t *T, c *code) {
	const suffix = "conformance.invalid"
	name, readOnly := t.coreName(), codeNamed("RESOURCE_GET_RO_PRIVATE_PROPERTIES").number
	was := t.property(name, readOnly, "DnsSuffix")
	t.need(was != nil, "a cluster name with the property DnsSuffix")
	t.cleanup(func(s *Session) error {
		return withoutCase(t.ctx, s, func(t *T) { t.wantControl(t.cluster(), c.number, was, nil) })
	})
	t.badControlInput("half a character", t.cluster(), c, []byte{'x'})
	t.output(t.cluster(), c, sz(suffix))
	t.equal("DnsSuffix", t.property(name, readOnly, "DnsSuffix"), sz(suffix))
	for on, reader := range map[any]string{t.cluster(): "CLUSTER_GET_FQDN", name: "RESOURCE_GET_DNS_NAME"} {
		_, domain, _ := strings.Cut(t.stringOutput(on, codeNamed(reader)), ".")
		t.equal("the domain of "+reader, strings.ToLower(domain), suffix)
	}
}

// checkSystemVersion checks an OS_AND_OS_VERSION_INFO ([MS-CMRP] 2.2.3.43), which does not say
// whether a length includes the terminator.
func checkSystemVersion(t *T, c *code) {
	const header = 8
	t.requireCode("the version of the operating system", t.cluster(), c, nil)
	info := t.output(t.cluster(), c, nil)
	rest := info[min(header, len(info)):]
	for i, what := range []string{"name", "version"} {
		s, size := proplist.Text(rest)
		if s == "" {
			t.Fatalf("no %s in % x", what, info)
		}
		if length := int(binary.LittleEndian.Uint32(info[4*i:])); length != size/2 {
			t.equal("the length of the "+what, length, size/2-1)
		}
		rest = rest[size:]
	}
}

// The operations of CLUSTER_SET_ACCOUNT_ACCESS, and an account that does not exist.
const (
	allowAccount = iota
	denyAccount
	deleteAccount

	fictitiousSID = "S-1-5-21-1-2-3-4444"
)

func accountAccessInput(sid string, mask sd.Mask, operation uint32) []byte {
	return proplist.Append(nil, []proplist.Property{
		text("AccountSID", sid),
		proplist.One("AccountAccessMask", proplist.SyntaxDWord, dword(uint32(mask))),
		proplist.One("AccountAccessType", proplist.SyntaxDWord, dword(operation)),
	})
}

// clusterACEs returns the entries of the cluster's descriptor: of fictitiousSID, and the others.
func (t *T) clusterACEs() (own, others []sd.ACE) {
	d, err := sd.Parse(t.valueOf(t.cluster(), getCommon, "Security Descriptor"))
	if err != nil {
		t.Fatalf("the cluster's security descriptor: %v", err)
	}
	t.need(d.DACL != nil, "a cluster with an access list")
	for _, ace := range d.DACL.ACEs {
		if ace.SID.String() == fictitiousSID {
			own = append(own, ace)
		} else {
			others = append(others, ace)
		}
	}
	return own, others
}

// forgetsFictitiousSID arranges to delete the entries of fictitiousSID when the case ends.
func (t *T) forgetsFictitiousSID(c *code) {
	t.cleanup(func(s *Session) error {
		return withoutCase(t.ctx, s, func(t *T) {
			t.wantControl(t.cluster(), c.number, accountAccessInput(fictitiousSID, sd.ClusterAll, deleteAccount), nil)
		})
	})
}

func changesAccountAccess(t *T, c *code) {
	_, before := t.clusterACEs()
	t.forgetsFictitiousSID(c)
	change := func(mask sd.Mask, operation uint32) []sd.ACE {
		t.output(t.cluster(), c, accountAccessInput(fictitiousSID, mask, operation))
		own, others := t.clusterACEs()
		t.equal("the list of other accounts", others, before)
		return own
	}
	for operation, kind := range map[uint32]sd.ACEType{allowAccount: sd.Allow, denyAccount: sd.Deny} {
		for _, mask := range []sd.Mask{sd.ClusterRead, sd.ClusterAll} {
			if own := change(mask, operation); len(own) != 1 || own[0].Type != kind || own[0].Mask != mask {
				t.Errorf("operation %d with the mask %d gives the entries %+v", operation, mask, own)
			}
			t.equal("the number of entries after a deletion", len(change(mask, deleteAccount)), 0)
		}
	}
	change(sd.ClusterRead, allowAccount)
	change(sd.ClusterAll, denyAccount)
	t.equal("the number of entries after a deletion of both kinds", len(change(sd.ClusterRead, deleteAccount)), 0)
	const noAccess = 4
	grants := func(ace sd.ACE) bool { return ace.Type == sd.Allow && ace.Mask&sd.ClusterAll != 0 }
	t.equal("the mask for no access grants some", slices.ContainsFunc(change(noAccess, allowAccount), grants), false)
}

func rejectsAccountAccess(t *T, c *code) {
	const unknownMask = 8
	t.clusterACEs() // without a list, the clean-up would create one
	t.forgetsFictitiousSID(c)
	t.badControlInput("an unknown operation", t.cluster(), c, accountAccessInput(fictitiousSID, sd.ClusterRead, deleteAccount+1))
	t.badControlInput("an unknown mask", t.cluster(), c, accountAccessInput(fictitiousSID, unknownMask, allowAccount))
	t.badControlInput("not a SID", t.cluster(), c, accountAccessInput("nobody", sd.ClusterRead, allowAccount))
	t.badControlInput("one property", t.cluster(), c, number("AccountAccessType", allowAccount))
	own, _ := t.clusterACEs()
	t.equal("the number of entries", len(own), 0)
}

// affinityRuleNames returns the sorted names of the rules. controlTable has the code's value from
// clusapi.h. A server may also know the one that the specification prints.
func (t *T) affinityRuleNames(c *code) []string {
	const printed = 0x09402ddd
	t.requireCode("affinity rules", t.cluster(), c, nil)
	list := t.output(t.cluster(), c, nil)
	if _, err := t.control(t.cluster(), printed, nil, 1); !same(err, Status(win32.ErrInvalidFunction)) {
		t.equal("the answer to the printed code with a small buffer", outcome(err), outcome(Status(win32.ErrMoreData)))
	}
	return slices.Sorted(slices.Values(texts(list)))
}

// rulesAreInRegistry needs an existing rule, because no method creates one.
func rulesAreInRegistry(t *T, c *code) {
	const keyRead, needed = 0x20019, "an affinity rule under the registry key AffinityRules"
	listed := t.affinityRuleNames(c)
	opened, err := t.call(&wire.OpenKeyIn{Key: t.root(), SubKey: "AffinityRules", DesiredAccess: keyRead})
	t.need(err == nil, needed)
	var stored []string
	for {
		var out any
		if out, err = t.call(&wire.EnumKeyIn{Key: opened.(*wire.OpenKeyOut).Key, Index: uint32(len(stored))}); err != nil {
			break
		}
		stored = append(stored, out.(*wire.EnumKeyOut).KeyName)
	}
	t.need(len(stored) > 0, needed)
	slices.Sort(stored)
	t.equal("the list", listed, stored)
}
