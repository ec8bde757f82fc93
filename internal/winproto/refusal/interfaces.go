package refusal

import (
	"cmp"
	"strings"
)

// interfaceNames holds the RPC and DCOM interfaces that Windows' tools may ask a cluster node for.
// go-msrpc has a longer table, but its package would link an RPC client into the server.
var interfaceNames = map[string]string{
	"b97db8b2-4c63-11cf-bff6-08002be23f2f": "MS-CMRP: ClusAPI",
	"d6105110-8917-41a5-aa32-8e0aa2933dc9": "MS-CSVP: IClusterCleanup",
	"f1d6c29c-8fbe-4691-8724-f6d8deaeafc8": "MS-CSVP: IClusterFirewall",
	"85923ca7-1b6b-4e83-a2e4-f5ba3bfbb8a3": "MS-CSVP: IClusterLog",
	"2931c32c-f731-4c56-9feb-3d5f1c5e72bf": "MS-CSVP: IClusterNetwork2",
	"491260b5-05c9-40d9-b7f2-1f7bdae0927f": "MS-CSVP: IClusterSetup",
	"12108a88-6858-4467-b92f-e6cf4568dfb6": "MS-CSVP: IClusterStorage2",
	"11942d87-a1de-4e7f-83fb-a840d9c5928d": "MS-CSVP: IClusterStorage3",
	"e3c9b851-c442-432b-8fc6-a7faafc09d3b": "MS-CSVP: IClusterUpdate",
	"000001a0-0000-0000-c000-000000000046": "MS-DCOM: activation",
	"99fcfec4-5260-101b-bbcb-00aa0021347a": "MS-DCOM: object resolver",
	"4fc742e0-4a10-11cf-8273-00aa004ae673": "MS-DFSNM: DFS namespaces",
	"50abc2a4-574d-40b3-9d66-ee4fd5fba076": "MS-DNSP: DNS server",
	"e3514235-4b06-11d1-ab04-00c04fc2dcd2": "MS-DRSR: directory replication",
	"3919286a-b10c-11d0-9ba8-00c04fd92ef5": "MS-DSSP: role in the domain",
	"82273fdc-e32a-18c3-3f78-827929dc23ea": "MS-EVEN: classic event log",
	"f6beaff7-1e19-4fbb-9f8f-b89e2018337c": "MS-EVEN6: event log",
	"6b5bdd1e-528c-422c-af8c-a4079be4fe48": "MS-FASP: firewall",
	"a8e0653c-2744-4389-a61d-7373df8b2292": "MS-FSRVP: shadow copies of shares",
	"12345778-1234-abcd-ef00-0123456789ab": "MS-LSAD: local security authority",
	"12345678-1234-abcd-ef00-01234567cffb": "MS-NRPC: Netlogon",
	"00020400-0000-0000-c000-000000000046": "MS-OAUT: IDispatch",
	"da5a86c5-12c2-4943-ab30-7f74a813d853": "MS-PCQ: performance counters",
	"12345678-1234-abcd-ef00-0123456789ab": "MS-RPRN: print spooler",
	"338cd001-2244-31f1-aaaa-900038001003": "MS-RRP: remote registry",
	"894de0c0-0d55-11d3-a322-00c04fa321a1": "MS-RSP: remote shutdown",
	"d95afe70-a6d5-4259-822e-2c84da1ddb0d": "MS-RSP: remote shutdown",
	"12345778-1234-abcd-ef00-0123456789ac": "MS-SAMR: account database",
	"367abb81-9844-35f1-ad32-98f038001003": "MS-SCMR: service control",
	"4b324fc8-1670-01d3-1278-5a47bf6ee188": "MS-SRVS: server service",
	"ccd8c074-d0e5-4a40-92b4-d074faa6ba28": "MS-SWN: SMB witness",
	"86d35949-83c9-4044-b424-db363231fd0c": "MS-TSCH: task scheduler",
	"8fb6d884-2388-11d0-8c35-00c04fda2795": "MS-W32T: time service",
	"6bffd098-a112-3610-9833-46c3f87e345a": "MS-WKST: workstation service",
}

// probeNames holds the DCOM interfaces that Windows' clients ask an object for, and do without.
// The name of the first is the one in Windows' registry; [MS-WMI] does not have it.
var probeNames = map[string]string{
	"9f6c78ef-fce5-42fa-abea-3e7df91921dc": "WMI: IWbemLoginClientIDEx", // at each logon
}

// isProbe reports whether a refusal shows no lack. A bind to such an interface is no probe, and
// its text differs by the version.
func isProbe(kind Kind, what string) bool {
	return kind == Interface && probeNames[strings.ToLower(what)] != ""
}

// Name returns the specification and the purpose of a well-known interface. It returns "" for any
// other entry.
func (e *Entry) Name() string {
	if e.Kind != Interface {
		return ""
	}
	id, _, _ := strings.Cut(e.What, " ")
	id = strings.ToLower(strings.Trim(id, "{}"))
	return cmp.Or(interfaceNames[id], probeNames[id])
}
