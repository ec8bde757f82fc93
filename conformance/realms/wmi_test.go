//go:build system || long

package realms

import (
	"strings"
	"testing"
)

// wmiScript queries and changes a group with impacket and the tickets of KRB5CCNAME.
const wmiScript = `import sys
from impacket.dcerpc.v5 import dcomrt
from impacket.dcerpc.v5.dcom import wmi
from impacket.dcerpc.v5.dtypes import NULL
dcom = dcomrt.DCOMConnection(sys.argv[1], doKerberos=True, kdcHost=sys.argv[2])
login = wmi.IWbemLevel1Login(dcom.CoCreateInstanceEx(wmi.CLSID_WbemLevel1Login, wmi.IID_IWbemLevel1Login))
services = login.NTLMLogin("//./root/MSCluster", NULL, NULL)
group = services.ExecQuery("SELECT Name, Description FROM MSCluster_ResourceGroup WHERE Name = 'Cluster Group'").Next(1000, 1)[0]
before, group.Description = group.Description, sys.argv[3]
try:
    result = services.PutInstance(group.marshalMe()).GetCallStatus(1000)
except wmi.DCERPCSessionError as e:
    result = e.get_error_code()
print("read %r, put %#x" % (before, result))
`

// TestWMIWithKerberos uses WMI with tickets of the MIT KDC.
func TestWMIWithKerberos(t *testing.T) {
	w := newWorld(t, "wmi")
	w.startMIT()
	w.onlyKeys(17, 18)
	w.startNode("  principals: \"alice@" + realmName + "=S-1-5-32-544, bob@" + realmName + "=S-1-5-32-545\"\nwindows: {management: true}\n")
	w.allow("S-1-5-32-545", "--read")
	for _, step := range []struct{ user, want string }{
		{mitUser, "put 0x0"}, {mitReadOnly, "read 'alice', put 0x80041003"}, {mitUser, "read 'alice', put 0x0"},
	} {
		cache := "KRB5CCNAME=" + w.ticket(step.user, password)
		w.must("", "env", cache, "kvno", "host/"+nodeHost)
		out := w.must(wmiScript, "env", cache, "/usr/bin/python3", "-", nodeHost, kdcAddr, step.user)
		if !strings.HasSuffix(out, step.want+"\n") {
			t.Errorf("%s got:\n%s\nwant: %s", step.user, out, step.want)
		}
	}
}
