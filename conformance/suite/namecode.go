package suite

import (
	"encoding/binary"
	"strings"

	"clusd/opnums/proplist"
	"clusd/opnums/win32"
	"clusd/opnums/wire"
)

// unusedHost is a valid name that no computer has.
const unusedHost = "CONFORM-UNUSED"

// readableName returns an online Network Name that the case must not change. The case must be Alone.
func (t *T) readableName() wire.HRes {
	if t.worker.run.target.Address.IsValid() {
		return t.online(t.networkName(t.group()))
	}
	return t.existing(networkNameType)
}

func nameCodeCases() (list []Case) {
	for name, check := range map[string]func(*T, *code, wire.HRes){
		"RESOURCE_GET_NETWORK_NAME": tellsNetBIOSName, "RESOURCE_GET_DNS_NAME": tellsDNSName, "RESOURCE_NETNAME_CHECK_AD_STATE": tellsAccountState,
	} {
		list = append(list,
			alone(codeCase(name, "an online name", func(t *T, c *code) { check(t, c, t.readableName()) })),
			codeCase(name, "an offline name", func(t *T, c *code) {
				const netBIOSLength = 15
				r, long := t.bareNetworkName(t.group()), t.hostLabel()+"-LONGER-IN-DNS"
				check(t, c, r)
				t.assign(r, setPrivate, text("Name", long[:netBIOSLength]), text("DnsName", long))
				check(t, c, r)
			}),
			codeCase(name, "a distributed name", func(t *T, c *code) {
				r := t.resOf(t.group(), t.kind("Distributed Network Name"))
				t.assign(r, setPrivate, text("Name", t.hostLabel()))
				check(t, c, r)
			}))
	}
	return append(list,
		codeCase("RESOURCE_NETNAME_CHECK_AD_STATE", "a name without an account", func(t *T, c *code) {
			const noController, noAccount = 1, 2
			r := t.resOf(t.group(), networkNameType)
			t.assign(r, setPrivate, text("Name", "CONFORM-ABSENT"))
			if state := t.output(r, c, nil)[0]; state&(noController|noAccount) == 0 {
				t.Errorf("the state is %d, as if the account had been found", state)
			}
		}),
		alone(codeCase("RESOURCE_NETNAME_REGISTER_DNS_RECORDS", "an online name", registersName)),
		codeCase("RESOURCE_TYPE_NETNAME_VALIDATE_NETNAME", "good and bad names", func(t *T, c *code) {
			const tooLong = 64
			t.output(networkNameType, c, sz(unusedHost))
			for _, name := range []string{"", `a\b`, "a*b", strings.Repeat("a", tooLong), t.worker.run.info.Node} {
				t.codeFails("the name "+name, networkNameType, c, sz(name))
			}
			t.codeFails("no input", networkNameType, c, nil)
		}))
}

// reportedByName returns a read-only private property of a network name, or nil.
func (t *T) reportedByName(r wire.HRes, name string) []byte {
	return t.property(r, codeNamed("RESOURCE_GET_RO_PRIVATE_PROPERTIES").number, name)
}

func upperText(b []byte) string { return strings.ToUpper(first(proplist.Text(b))) }

func tellsNetBIOSName(t *T, c *code, r wire.HRes) {
	t.equal("the name", upperText(t.output(r, c, nil)), upperText(t.valueOf(r, getPrivate, "Name")))
}

func tellsDNSName(t *T, c *code, r wire.HRes) {
	label, domain, _ := strings.Cut(upperText(t.output(r, c, nil)), ".")
	want := upperText(t.property(r, getPrivate, "DnsName"))
	if want == "" {
		want = upperText(t.valueOf(r, getPrivate, "Name"))
	}
	t.equal("the first label", label, want)
	if suffix := upperText(t.reportedByName(r, "DnsSuffix")); suffix != "" {
		t.equal("the domain", strings.TrimSuffix(domain, "."), suffix)
	}
}

func tellsAccountState(t *T, c *code, r wire.HRes) {
	const definedFlags = 0xf
	if state := binary.LittleEndian.Uint32(t.output(r, c, nil)); state&^definedFlags != 0 {
		t.Errorf("the state %#x has undefined flags", state)
	}
}

func registersName(t *T, c *code) {
	r := t.online(t.networkName(t.group()))
	updated := func() string { return string(t.reportedByName(r, "LastDNSUpdateTime")) }
	before := updated()
	err := t.tryOptional("registration in DNS", r, c, nil)
	if same(err, Status(win32.ErrResourceNotOnline)) {
		t.Fatalf("the server says that an online name is not online")
	}
	t.need(err == nil && before != "", "a DNS server that accepts the suite's names")
	t.eventually("new time of the last update of DNS", func() bool { return updated() != before })
}
