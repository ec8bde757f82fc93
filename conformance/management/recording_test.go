//go:build system || long

package management

import (
	"encoding/hex"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/oiweiwei/go-msrpc/dcerpc"
	"github.com/oiweiwei/go-msrpc/msrpc/dcom/wmio"

	"clusd/conformance/nodes"
	"clusd/internal/api/recording"
	"clusd/internal/testkit/need"
	"clusd/internal/testkit/testnode"
	"clusd/opnums/client"
	"clusd/opnums/proplist"
)

// canary is the value that no recording may have.
const canary = "Canary7Yellow"

// TestRecording records go-msrpc, impacket, pywinrm and Samba's rpcclient. Of three nodes, one
// restarts during the recording, and one is down for the report.
func TestRecording(t *testing.T) {
	need.Programs(t, "smbd", "rpcclient", python)
	c := start(t, nodes.Options{Nodes: 3, Config: nodes.HTTPConfig + managed})
	first, second, third := c.Nodes[0], c.Nodes[1], c.Nodes[2]
	waitLogged(t, second, "serving SMB")
	clusctl := func(want string, args ...string) {
		t.Helper()
		out, err := first.Clusctl(t.Context(), append([]string{"--host", first.Address(), "windows"}, args...)...)
		if err != nil || !regexp.MustCompile(want).MatchString(out) {
			t.Fatalf("%q: %v; want %s in\n%s", args, err, want, out)
		}
	}
	clusctl("Nothing has been recorded", "record", "status")
	clusctl(`NODE1 +on .*\nNODE2 +on .*\nNODE3 +on `, "record", "start", "--for", "30m")
	waitLogged(t, first, "record the calls of clients for 30m0s")
	refuseReader(t, first)
	sendCanaries(t, c, second)

	wsCheck(t, errors.Join(second.Stop(), second.Start())) // it keeps its calls, and records again
	c.WaitActive(t)
	useRPCClient(t, c, "ncacn_ip_tcp:"+second.Address()+"[seal]", "clusapi_get_cluster_version2")
	clusctl(`NODE1 +off .*\nNODE2 +off .*\nNODE3 +off `, "record", "stop")
	useRPCClient(t, c, "ncacn_ip_tcp:"+second.Address()+"[seal]", "clusapi_get_quorum_resource")
	wsCheck(t, first.CallHTTP("POST /windows/recording/page", `{"node":"NODE2","part":"windows-report"}`, `"data":"`))
	wsCheck(t, first.CallHTTP("POST /windows/check", "", "smb"))
	wsCheck(t, third.Stop())

	path := filepath.Join(t.TempDir(), "report.json")
	clusctl(`(?s)incomplete: NODE3: the node.*It reveals:.*addresses`, "report", path)
	waitLogged(t, first, `collect the \"calls\" of node \"NODE2\"`)
	text := testnode.ReadFile(t, path)
	checkRecordedCalls(t, text)
	stored, _ := filepath.Glob(filepath.Join(second.StateDir(), "recording-*"))
	if len(stored) != 1 {
		t.Fatalf("files of %s: %q", second, stored)
	}
	checkNoSecrets(t, text+testnode.ReadFile(t, stored[0]))
	r, err := recording.ParseReport([]byte(text))
	wsCheck(t, err)
	if r.Readiness == nil || len(r.Nodes) != 3 || !strings.Contains(string(r.Nodes[1].WindowsReport), `HKLM\\SOFTWARE\\Missing`) {
		t.Errorf("the report lacks the check, a node or its refused requests:\n%.5000s", text)
	}
	if info, failed := os.Stat(path); failed != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("the file: %v, %v", info, failed)
	}
}

func refuseReader(t *testing.T, n *nodes.Node) {
	t.Helper()
	for _, command := range [][]string{{"record", "start"}, {"record", "stop"}, {"record", "status"}, {"report", "-"}} {
		out, err := n.Clusctl(t.Context(), append([]string{"--host", n.Address(), "--user", reader, "windows"}, command...)...)
		if err == nil || !strings.Contains(strings.ToLower(out), "access") {
			t.Errorf("%q of a reader: %v\n%.1000s", command, err, out)
		}
	}
}

func useRPCClient(t *testing.T, c *nodes.Cluster, binding, commands string) {
	t.Helper()
	_, err := runClient(t, c, "", "rpcclient", "--configfile=/dev/null", binding, "--user", smbLogin(nodes.User), "--command", commands)
	wsCheck(t, err)
}

// sendCanaries stores the canary through each interface that takes values, and reads it through all.
func sendCanaries(t *testing.T, c *nodes.Cluster, n *nodes.Node) {
	t.Helper()
	const regSZ, createKey, setValue = 1, 2, 1
	text := proplist.AppendText(nil, canary)
	c.Group(t, wmiGroup, nodes.Resource{Name: wmiResource, Type: "Generic Application", Properties: []string{"CommandLine=/bin/true " + canary}})
	c.Must(t, func(cl *client.Client) error {
		err := cl.With(client.Resources, wmiResource, func(o *client.Object) error {
			secret := client.Property{Name: "Environment.A", Private: true, Syntax: proplist.SyntaxSecret, Data: text}
			failed := o.SetProperties([]client.Property{secret})
			_, unread := o.Properties()
			return errors.Join(failed, unread)
		})
		err = errors.Join(err, cl.Batch([]client.Command{{Type: createKey, Name: "Tool"}, {Type: setValue, Name: "Colour", Kind: regSZ, Data: text}}))
		_, unread := cl.ValuesOf("Tool")
		return errors.Join(err, unread)
	})

	w := winrm{c: c, URL: "http://" + n.Address() + ":5985/wsman"}
	got := w.must(t, wsCall("put", "ResourceGroup", wmiGroup, wsObject{"Description": {canary}}), wsCall("get", "Resource", wmiResource, nil))
	wsEqual(t, "the stored canary", got[1].column("PrivateProperties.CommandLine"), "/bin/true "+canary)
	w.send(t, wsCall("UpdateCloudWitnessKey", "Cluster", "", wsObject{"AccountKey": {canary}})) // refused: there is no witness

	dcom := dialWMI(t, n, nodes.User)
	dcom.smartQuery("SELECT * FROM MSCluster_ResourceGroup WHERE Description = '"+canary+"'", 0, 10)
	dcom.exec(`MSCluster_ResourceGroup.Name="`+wmiGroup+`"`, "ExecuteGroupControl", wmio.Values{"ControlCode": int32(1), "InputBuffer": text}, 0)

	_, err := dialEventLog(t, n, dcerpc.WithSeal()).query("System", "*[EventData[Data='"+canary+"']]", oldestFirst, 10)
	wsCheck(t, err)
	smbCluster{Cluster: c}.impacket(t, n, nodes.User, "smb3", "read")
	useRPCClient(t, c, n.Address(), "srvinfo; lsaquery")
	out, err := runClient(t, c, readToolValue, python, "-", n.Address(), nodes.User, nodes.Password)
	if err != nil || !strings.Contains(out, canary) {
		t.Errorf("the remote registry: %v\n%s", err, out)
	}
}

const readToolValue = `
import sys
from impacket.dcerpc.v5 import rrp, transport
host, user, password = sys.argv[1:]
dce = transport.SMBTransport(host, filename=r"\winreg", username=user, password=password).get_dce_rpc()
dce.connect()
dce.bind(rrp.MSRPC_UUID_RRP)
key = rrp.hBaseRegOpenKey(dce, rrp.hOpenLocalMachine(dce)["phKey"], r"Cluster\Tool")["phkResult"]
print(rrp.hBaseRegQueryValue(dce, key, "Colour"), rrp.hBaseRegEnumValue(dce, key, 0)["lpType"])
`

// checkRecordedCalls looks for a line of each interface. The parts of a pattern stand in this order.
func checkRecordedCalls(t *testing.T, text string) {
	t.Helper()
	for _, parts := range [][]string{
		{`"method":"ApiResourceControl"`, `SET_PRIVATE_PROPERTIES"`, `{"name":"Environment.A","syntax":98304,"size":28,"withheld":true}`},
		{`"method":"ApiExecuteBatch"`, `{"command":1,"name":"Colour","type":1,"size":28,"withheld":true}`},
		{`"user":"reader"`, `"interface":"rpc"`, `"method":"logon"`},
		{`"node":"NODE2"`, `"method":"ApiGetClusterVersion2"`, `"MajorVersion":`},
		{`"node":"NODE2"`, `"method":"ept_map"`, `"Tower":"b97db8b2-4c63-11cf-bff6-08002be23f2f v3.0`},
		{`"interface":"wsman"`, `"method":"Put"`, `"status":200`, `<Selector Name='Name'>Shop</Selector>`, `<Description>(withheld)<`},
		{`"interface":"wsman"`, `"method":"UpdateCloudWitnessKey"`, `<AccountKey>(withheld)<`},
		{`"interface":"cim"`, `"method":"Instance"`, `"CommandLine":"(withheld)"`, `"Type":"Generic Application"`},
		{`"interface":"IWbemServices"`, `"method":"ExecQuery"`, `WHERE Description = '(withheld)'`},
		{`"interface":"cim"`, `"method":"Query"`, `"Name":"Shop"`},
		{`"method":"Invoke"`, `"InputBuffer":{"size":28,"withheld":true}`, `"Method":"ExecuteGroupControl"`},
		{`"interface":"eventlog"`, `"method":"EvtRpcRegisterLogQuery"`, `"Path":"System"`},
		{`"interface":"winreg"`, `"Name":"computername"`, `"text":["NODE2"]`},
		{`"interface":"winreg"`, `"status":2,`, `"SubKey":"SOFTWARE\\Missing"`},
		{`"interface":"winreg"`, `"Name":"Colour"`, `"Data":{"size":28,"withheld":true}`},
		{`"interface":"svcctl"`, `"Name":"ClusSvc"`},
		{`"interface":"srvsvc"`, `"Name":"NODE2"`},
		{`"interface":"lsarpc"`, `"status":0`},
	} {
		for i := range parts {
			parts[i] = regexp.QuoteMeta(parts[i])
		}
		if pattern := strings.Join(parts, ".*"); !regexp.MustCompile(pattern).MatchString(text) {
			t.Errorf("no call matches %s", pattern)
		}
	}
	if strings.Contains(text, "ApiGetQuorumResource") {
		t.Error("a call was recorded after the stop")
	}
}

func checkNoSecrets(t *testing.T, text string) {
	t.Helper()
	for _, secret := range []string{canary, nodes.Password} {
		wide := proplist.AppendText(nil, secret)
		for _, form := range []string{secret, hex.EncodeToString([]byte(secret)), hex.EncodeToString(wide[:len(wide)-3]), fmt.Sprintf("%d,0,%d,0,%d,0", secret[0], secret[1], secret[2])} {
			if at := strings.Index(text, form); at >= 0 {
				t.Errorf("the recording has %s: %s", secret, text[max(0, at-300):at+len(form)])
			}
		}
	}
}
