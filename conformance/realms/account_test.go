//go:build system || long

package realms

import (
	"strings"
	"syscall"

	"clusd/internal/host/dnsdomain"
	"clusd/internal/testkit/sigstop"
)

// accountScript prints, through impacket, the cluster's FQDN, the DNS name and the account state of
// a resource, and the domain that WMI reports.
const accountScript = `import struct, sys
from impacket.dcerpc.v5 import dcomrt, epm, transport
from impacket.dcerpc.v5.dcom import wmi
from impacket.dcerpc.v5.dtypes import NULL
from impacket.uuid import uuidtup_to_bin
host, user, password, name = sys.argv[1:]
clusapi = uuidtup_to_bin(("b97db8b2-4c63-11cf-bff6-08002be23f2f", "3.0"))
link = transport.DCERPCTransportFactory(epm.hept_map(host, clusapi, protocol="ncacn_ip_tcp"))
link.set_credentials(user, password)
rpc = link.get_dce_rpc()
rpc.set_auth_level(6)
rpc.connect()
rpc.bind(clusapi)
def call(opnum, stub):
    rpc.call(opnum, stub)
    return rpc.recv()
def control(opnum, handle, code):
    out = call(opnum, handle + struct.pack("<4I", code, 0, 0, 1024))
    assert out[-4:] == bytes(4), out
    return out[12:12 + struct.unpack_from("<I", out, 8)[0]]
cluster = call(0, b"")[-20:]
resource = call(8, struct.pack("<3I", len(name) + 1, 0, len(name) + 1) + (name + "\0").encode("utf-16le"))[-20:]
dcom = dcomrt.DCOMConnection(host, user, password)
login = wmi.IWbemLevel1Login(dcom.CoCreateInstanceEx(wmi.CLSID_WbemLevel1Login, wmi.IID_IWbemLevel1Login))
computer = login.NTLMLogin("//./root/cimv2", NULL, NULL).ExecQuery("SELECT Domain FROM Win32_ComputerSystem").Next(1000, 1)[0]
print(computer.Domain, control(106, cluster, 0x0700003d)[:-2].decode("utf-16le"),
      control(73, resource, 0x01000175)[:-2].decode("utf-16le"), *struct.unpack("<I", control(73, resource, 0x07002125)))
`

// accountStates checks that the node takes its domain from the machine account, and that it reports
// each state in which the controller can find the account of a name.
func (w *world) accountStates() {
	const core, member = "Cluster Name", "corp.example CLUS1.corp.example "
	reports := func(when, resource, want string) {
		w.t.Helper()
		out := w.must(accountScript, "/usr/bin/python3", "-", nodeAddr, localUser, password, resource)
		if !strings.HasSuffix(out, want+"\n") {
			w.t.Errorf("%s: got %swant %s", when, out, want)
		}
	}
	reports("a good account", core, member+"CLUS1.corp.example 0")
	for name, state := range map[string]string{"NOBODY": "2", "OTHER1": "4"} {
		w.must("", "env", "CLUSCTL_PASSWORD="+password, w.program("clusctl"), "--host", nodeAddr, "--user", localUser,
			"resource", "create", name, "--group", "Available Storage", "--type", "Network Name", "Name="+name)
		reports("a name without keys", name, member+name+".corp.example "+state)
	}

	w.samba("user", "disable", "CLUS1$")
	reports("a disabled account", core, " 8")
	w.samba("user", "enable", "CLUS1$")

	keys := w.exportKeys("CLUS1$")
	w.replaceKeytab(w.staleKeys())
	reports("an old key", core, " 4")
	w.replaceKeytab(keysOf(keys))
	outside := "CLUS1." + dnsdomain.Local()
	reports("an empty keytab", core, "WORKGROUP "+outside+" "+outside+" 1")
	w.replaceKeytab(keys)

	if err := sigstop.Send(-w.dc.Process.Pid); err != nil {
		w.t.Fatal(err)
	}
	defer syscall.Kill(-w.dc.Process.Pid, syscall.SIGCONT)
	reports("a controller that hangs", core, member+"CLUS1.corp.example 1")
}
