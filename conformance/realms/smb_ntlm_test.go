//go:build system || long

package realms

import (
	"slices"
	"strings"
	"testing"

	"clusd/internal/testkit/need"
	"clusd/internal/testkit/sambadc"
)

const (
	corpAdmin  = `CORP\` + domainAdmin
	domainUser = "jörg"
	domainPass = "D0main.pass" // also of the domain's user that has the name of the local account
	allowSMB1  = "--option=client min protocol=NT1"
)

// byNTLM runs one of Samba's clients with NTLM, and checks that its output has a text.
func (w *world) byNTLM(user, secret, want, program string, args ...string) {
	w.t.Helper()
	out, _ := w.try("", append([]string{program, "--configfile=" + w.path("client.conf"), "--use-kerberos=off", "-U", user + "%" + secret}, args...)...)
	if !strings.Contains(out, want) {
		w.t.Errorf("%s %s as %s: got %q, want %q", program, args, user, out, want)
	}
}

// fetchByNTLM reads a file from the share of logs, and checks the output.
func (w *world) fetchByNTLM(user, secret, want string, options ...string) {
	w.t.Helper()
	w.byNTLM(user, secret, want, "smbclient", append(options, "//"+nodeAddr+"/ClusterLogs", "-c", "get smb.log -")...)
}

// fetchByImpacket does the same with impacket. cache is a ticket cache, or "".
func (w *world) fetchByImpacket(cache, want string, args ...string) {
	w.t.Helper()
	out, err := w.try("", append([]string{"env", "KRB5CCNAME=" + cache, "/usr/bin/python3", "testdata/smb_logon.py", nodeHost}, args...)...)
	if err != nil || !strings.Contains(out, want) {
		w.t.Errorf("impacket %s: got %q, %v; want %q", args, out, err, want)
	}
}

// audited checks that a line of the node's log has all the texts. A logon is audited before it is
// answered.
func (w *world) audited(texts ...string) {
	w.t.Helper()
	if w.countAudited(texts...) == 0 {
		w.t.Errorf("no line about SMB has %q", texts)
	}
}

func (w *world) countAudited(texts ...string) (n int) {
	w.t.Helper()
	for line := range strings.Lines(w.must("", "grep", `"protocol":"smb"`, w.path("node.log"))) {
		if !slices.ContainsFunc(texts, func(text string) bool { return !strings.Contains(line, text) }) {
			n++
		}
	}
	return n
}

// TestSMBDomainNTLM logs on to the SMB server of a joined cluster by its address.
func TestSMBDomainNTLM(t *testing.T) {
	need.Programs(t, "smbd", "smbclient", "rpcclient", "/usr/bin/python3")
	w := newWorld(t, "smbntlm")
	dc := sambadc.Provision(t, kdcAddr, "rpc", "dns")
	w.startNode("windows: {smb: on, smb1: true}\n")
	w.logged("serving SMB")
	w.write("node/reports/smb.log", logText, 0o600)
	w.fetchByNTLM(corpAdmin, adminPass, smbRefused) // outside a domain
	dc.Tool("user", "create", domainUser, domainPass)
	dc.Tool("user", "create", localUser, domainPass)
	dc.Start(w.ns, "53", "135")
	w.asLocalUser(adminPass, nodeAddr, localUser, password, "cluster domain join corp.example", "corp.example")

	w.smbClientsByNTLM(corpAdmin, adminPass)
	w.audited(`"user":"Administrator","domain":"CORP","sid":"S-1-5-21-`, "logged on")
	w.fetchByNTLM(domainAdmin+"@corp.example", adminPass, logText)
	w.byNTLM(domainAdmin+"@corp.example", adminPass, "Account Name: Administrator, Authority Name: CORP", "rpcclient", nodeAddr, "-c", "getusername")
	w.smbClientsByNTLM(`CORP\`+localUser, password)
	w.fetchByNTLM(`NODE1\`+localUser, password, logText)

	w.smbRefusalsByNTLM(dc)

	w.asLocalUser("", nodeAddr, localUser, password, "cluster domain passwd", "has a new password")
	dc.Stop()
	for _, dialect := range []string{"NT1", "SMB3"} {
		w.fetchByNTLM(corpAdmin, adminPass, "session setup failed: NT_STATUS_NO_LOGON_SERVERS", allowSMB1, "--max-protocol="+dialect)
	}
	w.audited(domainAdmin, "failed: domain CORP: ")
	w.fetchByNTLM(localUser, password, logText)
	dc.Start(w.ns, "53", "135")
	w.fetchByNTLM(corpAdmin, adminPass, logText) // over a secure channel with the new password
}

// smbClientsByNTLM checks that an account with full access is served in each dialect, with a MIC
// (Samba) and without (impacket).
func (w *world) smbClientsByNTLM(account, secret string) {
	w.t.Helper()
	for _, dialect := range []string{"NT1", "SMB2_10", "SMB3_11"} {
		w.fetchByNTLM(account, secret, logText, allowSMB1, "--max-protocol="+dialect)
	}
	for _, dialect := range []string{"smb1", "smb3"} {
		w.fetchByImpacket("", logText, dialect, account+"%"+secret)
	}
	_, user, _ := strings.Cut(account, `\`)
	w.byNTLM(account, secret, "Account Name: "+user, "rpcclient", nodeAddr, "-c", "getusername")
}

// smbRefusalsByNTLM checks the access and the refusals of domain users.
func (w *world) smbRefusalsByNTLM(dc *sambadc.Controller) {
	const noAccess = "tree connect failed: NT_STATUS_ACCESS_DENIED"
	w.fetchByNTLM(`CORP\`+localUser, domainPass, noAccess) // the domain's user is not the local account
	w.fetchByNTLM(`CORP\`+domainUser, domainPass, noAccess)
	w.byNTLM(`CORP\`+domainUser, domainPass, "NT_STATUS_ACCESS_DENIED", "rpcclient", nodeAddr, "-c", "srvinfo")
	w.audited(domainUser, "the account may not read the cluster")
	// A session without access gains nothing from another one on its connection.
	outsider := `CORP\` + localUser + "%" + domainPass
	w.fetchByImpacket("", "logon STATUS_LOGON_FAILURE\n"+logText+"\nshare STATUS_ACCESS_DENIED\n"+logText+"\nlogon closed\n", "smb2",
		corpAdmin+"%wrong", corpAdmin+"%"+adminPass, outsider, corpAdmin+"%"+adminPass, `NODE1\`+localUser+"%"+password)
	w.audited("Administrator has already logged on over this connection")
	w.allow(sidLine.FindStringSubmatch(dc.Tool("user", "show", domainUser))[1], "--read")
	w.fetchByNTLM(`CORP\`+domainUser, domainPass, logText)
	w.byNTLM(`CORP\`+domainUser, domainPass, "NODE1", "rpcclient", nodeAddr, "-c", "srvinfo")

	before := w.countAudited("authentication refused")
	w.fetchByNTLM(`CORP\`+domainUser, "wrong", smbRefused)
	w.audited(domainUser, "failed: wrong password")
	if n := w.countAudited("authentication refused") - before; n != 1 {
		w.t.Errorf("one wrong password was audited %d times", n)
	}
	w.fetchByNTLM(`CORP\nobody`, domainPass, smbRefused)
	w.fetchByNTLM(localUser, "wrong", smbRefused)
	w.fetchByNTLM("", "", smbRefused)
	dc.Tool("user", "disable", domainUser)
	w.fetchByNTLM(`CORP\`+domainUser, domainPass, smbRefused)
	w.audited(domainUser, "failed: account is disabled")
}
