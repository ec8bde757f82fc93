//go:build system || long

package realms

import (
	"strings"
	"testing"
)

// dcomScript activates ClusterLog and ClusterCleanup with impacket and one ticket of KRB5CCNAME.
const dcomScript = `import os, sys
from impacket.dcerpc.v5 import dcomrt, rpcrt
from impacket.krb5.ccache import CCache
from impacket.uuid import string_to_bin
cache = CCache.loadFile(os.environ["KRB5CCNAME"])
user, realm = cache.principal.prettyPrint().decode().split("@")
ticket = cache.getCredential(sys.argv[2] + "@" + realm, anySPN=False).toTGS()
for name, clsid, iid in (("log", "88E7AC6D-C561-4F03-9A60-39DD768F867D", "85923CA7-1B6B-4E83-A2E4-F5BA3BFBB8A3"),
                         ("cleanup", "A6D3E32B-9814-4409-8DE3-CFA673E6D3DE", "D6105110-8917-41A5-AA32-8E0AA2933DC9")):
    dcom = dcomrt.DCOMConnection(sys.argv[1], user, domain=realm, TGS=ticket, doKerberos=True)
    try:
        unknown = dcom.CoCreateInstanceEx(string_to_bin(clsid), dcomrt.IID_IUnknown)
        print(name, unknown.RemQueryInterface(1, [string_to_bin(iid)]).RemRelease()["ErrorCode"])
    except rpcrt.DCERPCException as e:
        print(name, hex(e.get_error_code()) if e.get_error_code() else e)
`

// TestDCOMWithKerberos activates and calls objects with tickets of the MIT KDC.
func TestDCOMWithKerberos(t *testing.T) {
	w := newWorld(t, "dcom")
	w.startMIT()
	w.services("RPCSS/" + nodeHost)
	w.onlyKeys(17, 18)
	w.startNode("  principals: \"alice@" + realmName + "=S-1-5-32-544, bob@" + realmName + "=S-1-5-32-545\"\nwindows: {management: true}\n")
	w.allow("S-1-5-32-545", "--read")
	for _, c := range []struct{ user, service, want string }{
		{mitUser, "RPCSS/" + nodeHost, "log 0\ncleanup 0\n"},
		{mitReadOnly, "host/" + nodeHost, "log 0\ncleanup 0x80070005\n"},
	} {
		cache := "KRB5CCNAME=" + w.ticket(c.user, password)
		w.must("", "env", cache, "kvno", c.service)
		if out := w.must(dcomScript, "env", cache, "/usr/bin/python3", "-", nodeHost, c.service); !strings.HasSuffix(out, c.want) {
			t.Errorf("%s got:\n%s\nwant:\n%s", c.user, out, c.want)
		}
	}
}
