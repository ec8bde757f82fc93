package realms

import (
	"os"
	"strings"
	"testing"

	"clusd/internal/skip"
)

// TestSMBKerberos logs on to the node's SMB server with tickets of an MIT realm.
func TestSMBKerberos(t *testing.T) {
	skip.UnlessInstalled(t, "smbd", "smbclient", "rpcclient")
	w := newWorld(t, "smb")
	w.startMIT()
	w.kdc("kadmin.local", "-q", "addprinc -pw "+password+" "+localUser)
	w.onlyKeys(17, 18, 23)
	w.startNode("  principals: \"alice@" + realmName + "=S-1-5-32-544, bob@" + realmName + "=S-1-5-32-545\"\nwindows: {smb: on}\n")
	w.logged("serving SMB")
	w.write("node/reports/smb.log", "the node's log\n", 0o600)
	run := func(user, program string, args ...string) string {
		cache := w.ticket(user, password)
		out, _ := w.try("", append([]string{
			"env", "KRB5CCNAME=" + cache, program, "--configfile=" + w.path("client.conf"), "--use-krb5-ccache=" + cache, "--use-kerberos=required",
		}, args...)...)
		return out
	}
	fetch := func(user, want string) {
		t.Helper()
		if out := run(user, "smbclient", "//"+nodeHost+"/ClusterLogs", "-c", "get smb.log -"); !strings.Contains(out, want) {
			t.Errorf("%s: got %q, want %q", user, out, want)
		}
	}

	// MIT adds a PAC to tickets since 1.20. Older versions of Samba refuse any PAC, newer ones only
	// that of a domain.
	if out := run(mitUser, "smbclient", "//"+nodeHost+"/ClusterLogs", "-c", "get smb.log -"); !strings.Contains(out, "the node's log") {
		w.logged("Samba accepts no ticket with a PAC")
	}
	w.kdc("kadmin.local", "-q", "modprinc +no_auth_data_required cifs/"+nodeHost)

	fetch(mitUser, "the node's log")
	w.logged(`"user":"alice","domain":"` + realmName + `","sid":"S-1-5-32-544"`)
	if out := run(mitUser, "rpcclient", nodeHost, "-d10", "-c", "winreg_enumkey SOFTWARE"); !strings.Contains(out, "'Cluster'") {
		t.Errorf("winreg:\n%s", out[max(0, len(out)-3000):])
	}
	fetch(mitReadOnly, "NT_STATUS_ACCESS_DENIED")
	w.allow("S-1-5-32-545", "--read")
	fetch(mitReadOnly, "the node's log")
	fetch(localUser, "session setup failed") // a principal is not the local account of the same name
	w.logged("auth.principals gives its principal no SID")

	config, err := os.ReadFile(w.config)
	if err != nil {
		t.Fatal(err)
	}
	w.write("clusd.yaml", strings.Replace(string(config), "bob@", "*@", 1), 0o600)
	w.must("", w.program("clusd"), "reload", "--config", w.config)
	w.listening(nodeAddr, "445")
	fetch("carol", "the node's log")
	w.logged(`"user":"*","domain":"` + realmName + `","sid":"S-1-5-32-545"`)
}
