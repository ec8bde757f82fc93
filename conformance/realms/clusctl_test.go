//go:build system || long

package realms

import (
	"errors"
	"os"
	"strings"
	"testing"
)

// TestClusctl checks that clusctl logs on with the user's tickets under any host name that the
// realm knows, and that its errors explain how to fix a failed logon.
func TestClusctl(t *testing.T) {
	w := newWorld(t, "ctl")
	w.startMIT()
	w.services("host/" + aliasHost) // the alias has only a host principal
	w.onlyKeys(17, 18)
	w.startNode("  principals: \"alice@" + realmName + "=S-1-5-32-544\"\n")
	profile, clusctl := w.path("clusctl.yaml"), w.program("clusctl")
	ask := func(cache string, args ...string) (string, error) {
		t.Helper()
		return w.try("", append([]string{"env", "KRB5CCNAME=FILE:" + cache, "CLUSCTL_PROFILE=" + profile, clusctl}, args...)...)
	}
	served := func(cache string, args ...string) {
		t.Helper()
		if out, err := ask(cache, args...); err != nil || !strings.Contains(out, "NODE1") {
			t.Errorf("clusctl %v: %v\n%s", args, err, out)
		}
	}
	refused := func(want, cache string, args ...string) {
		t.Helper()
		if out, err := ask(cache, args...); err == nil || !strings.Contains(out, want) {
			t.Errorf("clusctl %v: %v, and not %q:\n%s", args, err, want, out)
		}
	}
	alice := w.ticket(mitUser, password)
	served(alice, "node", "list", "--host", nodeHost)
	served(alice, "node", "list", "--host", aliasHost)

	if out, err := ask(alice, "login", "--kerberos", "--host", nodeHost); err != nil {
		t.Fatalf("login: %v\n%s", err, out)
	}
	if text, err := os.ReadFile(profile); err != nil || string(text) != "hosts:\n- "+nodeHost+"\n- "+clusterHost+"\nkerberos: true\n" {
		t.Errorf("profile: %v\n%s", err, text)
	}
	served(alice, "node", "list")

	refused("the realm "+realmName+" knows no service MSServerClusterMgmtAPI/node1: use the name that it knows", alice, "node", "list", "--host", "node1")
	refused("tickets are for names, not for addresses such as "+nodeAddr, alice, "node", "list", "--host", nodeAddr)
	refused("omit --user", alice, "node", "list", "--kerberos", "--user", localUser)
	refused("the ticket of carol@"+realmName+" is not accepted, and the node's log gives the reason", w.ticket("carol", password), "node", "list")
	refused("there are no Kerberos tickets in "+w.path("none")+": run kinit", w.path("none"), "node", "list")
	w.write("damaged", "\x05\x04\x00\x0cdamaged", 0o600)
	refused("the file is damaged: run kinit", w.path("damaged"), "node", "list")
	short := w.path("short")
	w.must(password+"\n", "kinit", "-l", "2s", "-c", short, mitUser+"@"+realmName)
	w.until(func() error {
		out, _ := ask(short, "node", "list")
		if !strings.Contains(out, "the Kerberos tickets of alice@"+realmName+" in "+short+" have expired: run kinit") {
			return errors.New("tickets of 2 seconds have not expired: " + out)
		}
		return nil
	})
}
