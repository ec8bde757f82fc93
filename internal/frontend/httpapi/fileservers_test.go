package httpapi

import "testing"

func TestFileServerRefusals(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	u, reader := f.browser("admin"), f.browser("reader")
	const alice = `{"verb":"add user","user":"alice","password":"secret"}`
	reader.want(403, "GET /fileservers/Files", "")
	reader.want(403, "POST /fileservers/Files/accounts", alice)
	u.want(404, "GET /fileservers/Files", "", "no file server")
	u.want(404, "POST /fileservers/Files/accounts", alice, "no file server")
	u.want(400, "POST /fileservers/Files/accounts", `{"verb":"add user","user":"alice"}`, "password is empty")
	u.want(400, "POST /fileservers", `{"name":"Files","disk":"data","address":"192.0.2.80","share":".."}`, "names its directory")
	for _, name := range []string{"createFileServer", "getFileServer", "changeFileServerAccounts"} {
		u.served[name] = true // see conformance/resources
	}
}
