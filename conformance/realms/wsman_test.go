//go:build system || long

package realms

import (
	"path/filepath"
	"strings"
	"testing"
)

// TestWSManKerberos tests the logon and the sealing of WS-Management with MIT's GSS-API.
func TestWSManKerberos(t *testing.T) {
	w := newWorld(t, "wsman")
	w.startMIT()
	w.services("HTTP/"+nodeHost, "WSMAN/"+nodeHost)
	w.onlyKeys(17, 18)
	w.startNode("  principals: \"alice@" + realmName + "=S-1-5-32-544\"\nwindows: {management: true}\n")
	script, err := filepath.Abs("testdata/wsman_kerberos.py")
	if err != nil {
		t.Fatal(err)
	}
	alice, certificate := w.ticket(mitUser, password), w.path("node/tls.crt")
	const served, refused = "CLUS1\nCLUS1\n", "HTTP 401\n"
	for _, c := range []struct {
		want string
		args []string
	}{
		{served, []string{"HTTP", "Kerberos"}},
		{served, []string{"WSMAN", "Negotiate"}},
		{served, []string{"host", "bare"}},
		{served, []string{"HTTP", "Negotiate", certificate}},
		{refused, []string{"HTTP", "unbound", certificate}},
		{refused, []string{"cifs", "Kerberos"}},
	} {
		if out, _ := w.try("", append([]string{"env", "KRB5CCNAME=" + alice, "/usr/bin/python3", script, nodeHost}, c.args...)...); out != c.want {
			t.Errorf("%s: got %q, want %q", strings.Join(c.args, " "), out, c.want)
		}
	}
	w.logged("the logon is not bound to this TLS connection")
}
