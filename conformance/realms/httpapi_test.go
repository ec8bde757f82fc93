//go:build system || long

package realms

import (
	"strings"
	"testing"

	"clusd/internal/testkit/need"
)

// TestHTTPAPIKerberos logs curl on by Negotiate. curl sends channel bindings only from version 8.10
// on, so the node does not require them. TestWSManKerberos tests that requirement.
func TestHTTPAPIKerberos(t *testing.T) {
	need.Programs(t, "curl")
	w := newWorld(t, "httpapi")
	w.startMIT()
	w.services("HTTP/" + nodeHost)
	w.onlyKeys(17, 18)
	w.startNode("  principals: \"alice@" + realmName + "=S-1-5-32-544\"\nhttp: {port: 3347, channel_binding: false}\n")
	w.listening(nodeAddr, "3347")
	curl := func(cache, want, path string, args ...string) {
		t.Helper()
		// The node does not know its domain here, so its certificate lacks nodeHost.
		command := []string{"env", "KRB5CCNAME=" + cache, "curl", "-sSk", "--noproxy", "*"}
		if out, _ := w.try("", append(append(command, args...), "https://"+nodeHost+":3347/api/v1"+path)...); !strings.Contains(out, want) {
			t.Errorf("%s %v: no %s in %s", path, args, want, out)
		}
	}
	alice, none, jar := w.ticket(mitUser, password), w.path("no-tickets"), w.path("cookies")
	curl(alice, `"name":"Web"`, "/groups", "--negotiate", "-u", ":", "--json", `{"name":"Web"}`)
	curl(none, "ERROR_ACCESS_DENIED", "/groups", "--negotiate", "-u", ":")
	curl(alice, `"mayChange":true`, "/session", "--negotiate", "-u", ":", "-X", "POST", "-c", jar)
	curl(none, `"user":"alice"`, "/session", "-b", jar)
	w.logged(`"http_scheme":"Negotiate"`)
}
