//go:build system || long

package realms

import (
	"os"
	"strings"
	"testing"

	"clusd/internal/testkit/need"
)

const (
	logText    = "the node's log"
	smbRefused = "session setup failed: NT_STATUS_LOGON_FAILURE"
)

// overSMB runs one of Samba's clients with the tickets of a cache, and returns its output.
func (w *world) overSMB(cache, program string, args ...string) string {
	out, _ := w.try("", append([]string{
		"env", "KRB5CCNAME=" + cache, program, "--configfile=" + w.path("client.conf"), "--use-krb5-ccache=" + cache, "--use-kerberos=required",
	}, args...)...)
	return out
}

// fetchLog reads a file from the share of logs, and checks the output.
func (w *world) fetchLog(cache, host, want string, options ...string) {
	w.t.Helper()
	if out := w.overSMB(cache, "smbclient", append(options, "//"+host+"/ClusterLogs", "-c", "get smb.log -")...); !strings.Contains(out, want) {
		w.t.Errorf("%s %s: got %q, want %q", host, options, out, want)
	}
}

// readsRegistry checks that a client can use the pipe winreg.
func (w *world) readsRegistry(cache string) {
	w.t.Helper()
	if out := w.overSMB(cache, "rpcclient", nodeHost, "-d10", "-c", "winreg_enumkey SOFTWARE"); !strings.Contains(out, "'Cluster'") {
		w.t.Errorf("winreg:\n%s", out[max(0, len(out)-3000):])
	}
}

// namesDomain checks that the node reports its domain, and knows the domain's administrator.
func (w *world) namesDomain(admin string) {
	w.t.Helper()
	out := strings.ToLower(w.overSMB(admin, "rpcclient", nodeHost, "-c", "lsaquery 12; getusername"))
	for _, want := range []string{"domain dns name: " + strings.ToLower(realmName), "account name: administrator"} {
		if !strings.Contains(out, want) {
			w.t.Errorf("lsarpc: the output lacks %q:\n%s", want, out)
		}
	}
}

// smbOfDomain is a part of TestSambaDomain, after reader has got read access. admin is the ticket
// cache of the domain's administrator.
func (w *world) smbOfDomain(admin string) {
	w.logged("serving SMB")
	w.write("node/reports/smb.log", logText, 0o600)
	for _, dialect := range []string{"NT1", "SMB2_10", "SMB3_11"} {
		w.fetchLog(admin, nodeHost, logText, "--option=client min protocol=NT1", "--max-protocol="+dialect)
	}
	w.fetchLog(admin, clusterHost, logText) // the domain maps cifs/ to the SPN host/
	w.readsRegistry(admin)
	w.namesDomain(admin)
	w.fetchLog(w.ticket("reader", password), nodeHost, logText)
	w.logged(`"user":"reader","domain":"` + realmName + `","sid":"` + w.sidOf("user", "reader") + `"`)
	w.fetchLog(w.ticket("keeper", password), nodeHost, logText) // through a group of the domain
	w.fetchLog(w.ticket("stranger", password), nodeHost, smbRefused)
	w.logged("the account may not read the cluster")
}

// TestSMBKerberos logs on to the node's SMB server with tickets of an MIT realm.
func TestSMBKerberos(t *testing.T) {
	need.Programs(t, "smbd", "smbclient", "rpcclient")
	w := newWorld(t, "smb")
	w.startMIT()
	w.kdc("kadmin.local", "-q", "addprinc -pw "+password+" "+localUser)
	w.onlyKeys(17, 18, 23)
	w.startNode("  principals: \"alice@" + realmName + "=S-1-5-32-544, bob@" + realmName + "=S-1-5-32-545\"\nwindows: {smb: on}\n")
	w.logged("serving SMB")
	w.write("node/reports/smb.log", logText, 0o600)
	fetch := func(user, want string) {
		t.Helper()
		w.fetchLog(w.ticket(user, password), nodeHost, want)
	}

	fetch(mitUser, logText) // with MIT's PAC, which has no logon information
	w.logged(`"user":"alice","domain":"` + realmName + `","sid":"S-1-5-32-544"`)
	w.kdc("kadmin.local", "-q", "modprinc +no_auth_data_required cifs/"+nodeHost)
	fetch(mitUser, logText)
	cache := w.ticket(mitUser, password)
	w.readsRegistry(cache)
	w.fetchByImpacket(cache, logText, "smb3", "kerberos") // version 0.10 sends no GSS checksum
	fetch(mitReadOnly, smbRefused)
	w.logged("the account may not read the cluster")
	w.allow("S-1-5-32-545", "--read")
	fetch(mitReadOnly, logText)
	fetch(localUser, smbRefused) // a principal is not the local account of the same name
	w.logged("the configuration gives it no SID")

	config, err := os.ReadFile(w.config)
	if err != nil {
		t.Fatal(err)
	}
	w.write("clusd.yaml", strings.Replace(string(config), "bob@", "*@", 1), 0o600)
	w.must("", w.program("clusd"), "reload", "--config", w.config)
	w.listening(nodeAddr, "445")
	fetch("carol", logText)
	w.logged(`"user":"carol","domain":"` + realmName + `","sid":"S-1-5-32-545"`)
}
