package suite

import (
	"encoding/binary"
	"fmt"
	"slices"
	"strings"

	"clusd/opnums/proplist"
	"clusd/opnums/win32"
	"clusd/opnums/wire"
)

// This file covers the computer accounts of network names. The suite has no access to the directory,
// so it observes an account through RESOURCE_NETNAME_CHECK_AD_STATE, and by starting its name.

// The flags of RESOURCE_NETNAME_CHECK_AD_STATE ([MS-CMRP] 3.1.4.3.1.59).
const (
	accountGood     uint32 = 0
	accountMissing  uint32 = 2
	accountWrongKey uint32 = 4
)

// Sizes of the fields of CLUS_NETNAME_PWD_INFO and CLUS_NETNAME_PWD_INFOEX ([MS-CMRP] 2.2.3.13 and 2.2.3.62).
const (
	shortPasswordSize, longPasswordSize = 32, 256
	controllerSize, guidTextSize        = 516, 128
)

// wrongPassword is the password of no account.
const wrongPassword = "Unused.1"

func accountCodeCases() (list []Case) {
	add := func(name, what string, run func(*T, *code)) {
		list = append(list, in3(alone(codeCase("RESOURCE_NETNAME_"+name, what, func(t *T, c *code) {
			t.needAccounts()
			run(t, c)
		}))))
	}
	for name, size := range map[string]int{"SET_PWD_INFO": shortPasswordSize, "SET_PWD_INFOEX": longPasswordSize} {
		add(name, "a wrong password", func(t *T, c *code) { storesPassword(t, c, size) })
		add(name, "an online name", func(t *T, c *code) {
			r, _ := t.nameWithAccount()
			t.codeFails("an online name", r, c, passwordInfo(size, "", ""), win32.ErrResourceOnline)
			in := passwordInfo(size, "", "")
			t.wants("an online name", &wire.NodeResourceControlIn{
				Resource: r, Node: t.here(), ControlCode: c.number, InBuffer: in, InBufferSize: uint32(len(in)),
			}, Status(win32.ErrResourceOnline))
			t.equal("the state of the account", t.accountState(r), accountGood)
		})
	}
	for name, in := range map[string][]byte{
		"SET_PWD_INFO": passwordInfo(shortPasswordSize, "", ""), "SET_PWD_INFOEX": passwordInfo(longPasswordSize, "", ""),
		"DELETE_CO": sz(strings.Repeat("0", 32)), "VALIDATE_VCO": sz(unusedHost), "RESET_VCO": sz(unusedHost), "CHECK_OU_PERMISSIONS": containerQuestion(),
	} {
		add(name, "a wrong type", func(t *T, c *code) { t.refusesWrongType(c, in) })
	}
	add("SET_PWD_INFOEX", "bad input", refusesBadPasswordInfo)
	add("DELETE_CO", "an account", deletesAccount)
	add("VALIDATE_VCO", "an account", validatesAccount)
	add("RESET_VCO", "an account", resetsAccount)
	add("CREDS_UPDATED", "an online name", func(t *T, c *code) {
		r, _ := t.nameWithAccount()
		t.output(r, c, nil)
		t.wantResState("the name", r, resOnline)
		t.equal("the state of the account", t.accountState(r), accountGood)
	})
	add("CHECK_OU_PERMISSIONS", "the cluster's container", checksContainer)
	for name, status := range map[string]win32.Status{"VALIDATE_VCO": win32.ErrInvalidParameter, "RESET_VCO": win32.ErrClusterInvalidRequest} {
		add(name, "another resource", func(t *T, c *code) {
			t.codeFails("another name", t.bareNetworkName(t.group()), c, sz(unusedHost), status)
		})
		add(name, "the cluster's own name", func(t *T, c *code) {
			core := t.coreName()
			t.codeFails("the cluster's name", core, c, t.valueOf(core, getPrivate, "Name"), win32.ErrAccessDenied)
		})
	}
	add("CHECK_OU_PERMISSIONS", "another resource", func(t *T, c *code) {
		t.codeFails("another name", t.bareNetworkName(t.group()), c, containerQuestion(), win32.ErrClusterInvalidRequest)
	})
	return list
}

// containerQuestion asks whether the cluster may create computers ([MS-CMRP] 2.2.3.34).
func containerQuestion() []byte {
	const version, mayCreate, computerClass = 1, 0x11, "bf967a86-0de6-11d0-a285-00aa003049e2"
	return slices.Concat(dword(version), dword(mayCreate), guidBytes(computerClass))
}

// passwordInfo returns a structure with wrongPassword in size bytes. controller and guid may be empty.
func passwordInfo(size int, controller, guid string) []byte {
	const hasGUID, hasController = 1, 2
	var flags uint32
	if guid != "" {
		flags |= hasGUID
	}
	if controller != "" {
		flags |= hasController
	}
	return slices.Concat(dword(flags), paddedTo(sz(wrongPassword), size), paddedTo(sz(controller), controllerSize), paddedTo(sz(guid), guidTextSize))
}

// needAccounts ends the case unless the cluster manages accounts in a domain.
func (t *T) needAccounts() {
	err := t.tryOptional("computer accounts of network names", t.coreName(), codeNamed("RESOURCE_NETNAME_CHECK_OU_PERMISSIONS"), containerQuestion())
	t.need(err == nil, "a cluster that has joined a domain")
}

func (t *T) accountState(r wire.HRes) uint32 {
	return binary.LittleEndian.Uint32(t.outputOnce(r, codeNamed("RESOURCE_NETNAME_CHECK_AD_STATE"), nil))
}

// nameWithAccount returns a new Network Name that is online and has its account. It stays failed after
// a failure. The case must be Alone.
func (t *T) nameWithAccount() (r wire.HRes, label string) {
	r = t.resWith(t.networkName(t.group()), "RestartAction", 0)
	label = fmt.Sprint("CONFORM-A", t.worker.run.names.Add(1))
	t.assign(r, setPrivate, text("Name", label))
	t.online(r)
	t.eventually("account of the name", func() bool {
		return upperText(t.reportedByName(r, "ObjectGUID")) != "" && t.accountState(r) == accountGood
	})
	return r, label
}

// staysOffline checks that a name does not come online.
func (t *T) staysOffline(r wire.HRes) {
	_, _ = t.call(&wire.OnlineResourceIn{Resource: r}) // it may fail at once, or later
	t.untilSettled(r)
	t.wantResState("the name without a usable account", r, resFailed)
}

// untilSettled waits until a resource that has been started is online or failed.
func (t *T) untilSettled(r wire.HRes) {
	t.eventually("end of the start", func() bool {
		state := t.whereabouts(r).State
		return state == resOnline || state == resFailed
	})
}

func storesPassword(t *T, c *code, size int) {
	const otherController, otherGUID = `\\` + unusedHost, "0123456789abcdef0123456789abcdef"
	r, _ := t.nameWithAccount()
	t.offline(r)
	t.output(r, c, passwordInfo(size, "", ""))
	t.equal("the state of the account", t.accountState(r), accountWrongKey)
	controller, guid := first(proplist.Text(t.reportedByName(r, "CreatingDC"))), first(proplist.Text(t.reportedByName(r, "ObjectGUID")))
	t.output(r, c, passwordInfo(size, otherController, otherGUID))
	t.equal("CreatingDC", t.reportedByName(r, "CreatingDC"), sz(otherController))
	t.equal("ObjectGUID", t.reportedByName(r, "ObjectGUID"), sz(otherGUID))
	t.output(r, c, passwordInfo(size, controller, guid)) // so that the server finds the account when the name is deleted
	t.staysOffline(r)
}

func refusesBadPasswordInfo(t *T, c *code) {
	const passwordRestriction = win32.Status(1325)
	r, in := t.bareNetworkName(t.group()), passwordInfo(longPasswordSize, "", "")
	t.codeFails("a short structure", r, c, in[:len(in)-1], win32.ErrInvalidParameter)
	copy(in[len(dword(0)):], sz(strings.Repeat("x", longPasswordSize/2)))
	t.codeFails("a password of 128 characters", r, c, in, passwordRestriction)
}

func deletesAccount(t *T, c *code) {
	r, _ := t.nameWithAccount()
	t.offline(r)
	t.outputOnce(r, c, t.reportedByName(r, "ObjectGUID"))
	t.equal("the state of the account", t.accountState(r), accountMissing)
	t.staysOffline(r)
}

func validatesAccount(t *T, c *code) {
	r, label := t.nameWithAccount()
	t.output(t.coreName(), c, sz(label))
	controller, _, _ := strings.Cut(strings.TrimLeft(upperText(t.reportedByName(r, "CreatingDC")), `\`), ".")
	t.need(controller != "", "a name that shows its controller")
	t.codeFails("the account of a domain controller", t.coreName(), c, sz(controller))
}

func resetsAccount(t *T, c *code) {
	r, label := t.nameWithAccount()
	t.offline(r)
	t.outputOnce(r, codeNamed("RESOURCE_NETNAME_SET_PWD_INFO"), passwordInfo(shortPasswordSize, "", ""))
	t.equal("the state before the reset", t.accountState(r), accountWrongKey)
	t.outputOnce(t.coreName(), c, sz(label))
	t.equal("the state after the reset", t.accountState(r), accountGood)
	t.online(r)
}

// checksContainer compares the answer ([MS-CMRP] 2.2.3.35) with what the cluster can do.
func checksContainer(t *T, c *code) {
	const headerSize = 12
	out := t.output(t.coreName(), c, containerQuestion())
	if len(out) < headerSize {
		t.Fatalf("the answer has %d bytes", len(out))
	}
	hasAccess, isDefault := binary.LittleEndian.Uint32(out), binary.LittleEndian.Uint32(out[4:])
	name, size := proplist.Text(out[headerSize:])
	t.equal("OUSize", binary.LittleEndian.Uint32(out[8:]), uint32(size))
	if isDefault > 1 || !strings.Contains(strings.ToUpper(name), "DC=") {
		t.Errorf("bDefaultOU is %d, and OUName is %q", isDefault, name)
	}
	t.nameWithAccount()
	t.equal("bHasAccess of a cluster that has created an account", hasAccess, uint32(1))
}
