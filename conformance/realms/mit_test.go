//go:build system || long

package realms

import (
	"bytes"
	"os"
	"regexp"
	"strings"
	"testing"
)

const (
	mitUser     = "alice"
	mitService  = "MSServerClusterMgmtAPI/" + nodeHost
	mitTypes    = "aes256-cts:normal,aes128-cts:normal,rc4-hmac:normal"
	mitReadOnly = "bob"
)

// startMIT creates an MIT realm and starts its KDC.
func (w *world) startMIT() {
	w.t.Helper()
	w.write("kdc.conf", "[kdcdefaults]\nkdc_listen = "+kdcAddr+":88\nkdc_tcp_listen = "+kdcAddr+":88\n[realms]\n"+realmName+" = {\n"+
		"database_name = "+w.path("principal")+"\nkey_stash_file = "+w.path("stash")+"\nsupported_enctypes = "+mitTypes+"\n}\n[logging]\nkdc = STDERR\n", 0o600)
	w.kdc("kdb5_util", "create", "-s", "-r", realmName, "-P", "master")
	for _, user := range []string{mitUser, mitReadOnly, "carol"} {
		w.kdc("kadmin.local", "-q", "addprinc -pw "+password+" "+user)
	}
	w.services(mitService, "host/"+nodeHost, "cifs/"+nodeHost)
	w.background("kdc.log", []string{"KRB5_KDC_PROFILE=" + w.path("kdc.conf")}, "krb5kdc", "-n")
	w.listening(kdcAddr, "88")
}

// services creates service principals for the node and exports their keys.
func (w *world) services(names ...string) {
	w.t.Helper()
	for _, name := range names {
		w.kdc("kadmin.local", "-q", "addprinc -randkey "+name)
		w.kdc("kadmin.local", "-q", "ktadd -k "+w.path(allKeys)+" "+name)
	}
}

func (w *world) kdc(args ...string) {
	w.t.Helper()
	w.must("", append([]string{"env", "KRB5_KDC_PROFILE=" + w.path("kdc.conf")}, args...)...)
}

// TestMITRealm tests MIT tickets. They carry no logon information, so the configuration maps
// principals to SIDs.
func TestMITRealm(t *testing.T) {
	w := newWorld(t, "mit")
	w.startMIT()
	w.startNode("  principals: \"alice@" + realmName + "=S-1-5-32-544, bob@" + realmName + "=S-1-5-32-545\"\n")
	w.allow("S-1-5-32-545", "--read")
	w.leastPrivilege()
	alice := w.ticket(mitUser, password)
	w.refused(alice, nodeHost, "seal,krb5") // there is no keytab yet
	w.services("MSServerClusterMgmtAPI/node1", "host/node1", "MSServerClusterMgmtAPI/clus1", "host/clus1",
		"MSServerClusterMgmtAPI/"+clusterHost, "host/"+clusterHost)
	w.onlyKeys(17, 18, 23)
	for _, host := range []string{"node1", nodeHost, "clus1", clusterHost} {
		w.servedAt(alice, host, "seal,krb5")
		if out, ok := w.torture(alice, host, "seal,krb5,target_principal=host/"+host, "cluster.OpenCluster"); !ok {
			t.Errorf("smbtorture host/%s:\n%s", host, out)
		}
	}
	for _, options := range []string{"seal,krb5", "seal,spnego"} {
		w.served(alice, options)
		if out, ok := w.torture(alice, nodeHost, options+",target_principal="+mitService, "cluster.OpenCluster"); !ok {
			t.Errorf("smbtorture [%s]:\n%s", options, out)
		}
	}
	w.sealedRate(alice)
	bob := w.ticket(mitReadOnly, password)
	w.served(bob, "seal,krb5")
	if out, _ := w.rpcclient(bob, nodeHost, "seal,krb5", changeCommand); !strings.Contains(out, denied) {
		t.Errorf("a read-only user was allowed to make a change:\n%s", out)
	}
	w.refused(w.ticket("carol", password), nodeHost, "seal,krb5")
	w.logged("has no logon information, and the configuration gives it no SID")
	out, err := w.try("", w.program("clusd"), "keytab", "check", "--config", w.config, "--kdc", kdcAddr)
	if err != nil || !strings.Contains(out, "ok     MSServerClusterMgmtAPI/CLUS1\n") { // the cluster name comes from the node
		t.Errorf("clusd keytab check: %v\n%s", err, out)
	}
	w.preferredSHA2()
	w.noSecrets("node.log")
}

// preferredSHA2 checks a principal whose first key is of RFC 8009, the default of some KDCs. The log
// must name the type, and the command that it suggests must help.
func (w *world) preferredSHA2() {
	const service = "MSServerClusterMgmtAPI/" + aliasHost
	w.kdc("kadmin.local", "-q", "addprinc -randkey "+service)
	w.kdc("kadmin.local", "-q", "ktadd -k "+w.path(keytabName)+" -e aes256-cts-hmac-sha384-192:normal,aes256-cts:normal "+service)
	w.refused(w.ticket(mitUser, password), aliasHost, "seal,krb5")
	w.logged("it is encrypted with aes256-cts-hmac-sha384-192, which is not supported")
	advice := regexp.MustCompile(`\(MIT: (ktadd [^)]+)\)`).FindStringSubmatch(w.tail("node.log"))
	if advice == nil {
		w.t.Fatal("the log suggests no command")
	}
	w.kdc("kadmin.local", "-q", advice[1]+" -k "+w.path(keytabName)+" "+service)
	w.servedAt(w.ticket(mitUser, password), aliasHost, "seal,krb5")
}

// noSecrets checks that a log contains neither an account's password nor its NT hash.
func (w *world) noSecrets(log string) {
	w.t.Helper()
	text, err := os.ReadFile(w.path(log))
	if err != nil {
		w.t.Fatal(err)
	}
	users, err := os.ReadFile(w.path("node/users.json"))
	if err != nil {
		w.t.Fatal(err)
	}
	hash := regexp.MustCompile(`"nt_hash": "([0-9a-f]{32})"`).FindSubmatch(users)
	if hash == nil || !bytes.Contains(text, []byte("logged on")) {
		w.t.Fatalf("no hash in\n%s\nor no logon in\n%s", users, text)
	}
	for _, secret := range []string{password, string(hash[1])} {
		if bytes.Contains(bytes.ToLower(text), []byte(strings.ToLower(secret))) {
			w.t.Errorf("%s has the secret %s", log, secret)
		}
	}
}
