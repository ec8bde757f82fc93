//go:build system || long

package management

import (
	"bytes"
	_ "embed"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"clusd/conformance/nodes"
	"clusd/internal/testkit/need"
)

//go:embed testdata/dcom.py
var dcomScript string

// TestDCOM tests activation, the object resolver and MS-CSVP's logs on one cluster.
func TestDCOM(t *testing.T) {
	c := start(t, nodes.Options{})
	n := c.Nodes[1]
	t.Run("impacket", func(t *testing.T) {
		testImpacketDCOM(t, c, n.Address(), n.Name, n.Name, 40) // 80 contexts; a connection holds 64
		nodes.Wait(t, func() error {
			report, err := n.Clusd("", "windows-report")
			if err == nil && (!strings.Contains(report, "MS-CSVP ClusterSetup") || !strings.Contains(report, "11111111-2222-3333-4444-555555555555")) {
				err = fmt.Errorf("the report lacks the refused classes:\n%s", report)
			}
			return err
		})
	})
	t.Run("cluster address", func(t *testing.T) {
		owner := c.WaitOnline(t, "Cluster Group", nil)
		testImpacketDCOM(t, c, clusterAddress.Addr().String(), nodes.ClusterName, owner.Name, 1)
	})
	t.Run("tshark", func(t *testing.T) { testDissectedDCOM(t, c, n) })
	t.Run("logs", func(t *testing.T) { testClusterLogs(t, n) })
	t.Run("smbclient", func(t *testing.T) { testFetchedLog(t, c, n) })
}

// testImpacketDCOM runs the script against an address that has the given name and is on node.
func testImpacketDCOM(t *testing.T, c *nodes.Cluster, address, name, node string, rounds int) {
	t.Helper()
	need.Programs(t, python)
	got, err := runClient(t, c, dcomScript, python, "-", address, nodes.User, nodes.Password, fmt.Sprint(rounds))
	if err != nil {
		t.Fatal(err)
	}
	want := fmt.Sprintf(`alive without logon: %[1]s
ping without logon: error rpc_s_access_denied
activation without logon: error rpc_s_access_denied
unknown class: error 0x80040154
unknown interface: error 0x80004002
setup: error 0x80070032
class object: 16
bindings: %[1]s[135] %[2]s[135]
log: ClusterLogs\%[3]s_cluster.log
resolved: %[1]s[135] %[2]s[135]
unknown exporter: error 0x776
ping: 0
unknown set: error 0x778
rounds: %[4]d
released: error RPC_E_DISCONNECTED
`, address, name, node, rounds)
	if got != want {
		t.Errorf("got:\n%s\nwant:\n%s", got, want)
	}
}

// testDissectedDCOM has Wireshark read the node's answers to impacket.
func testDissectedDCOM(t *testing.T, c *nodes.Cluster, n *nodes.Node) {
	t.Helper()
	need.Programs(t, python, "tshark", "text2pcap", "mergecap")
	const script = `import sys
from impacket.dcerpc.v5 import dcomrt
from impacket.uuid import string_to_bin
dcom = dcomrt.DCOMConnection("127.0.0.1", sys.argv[1], sys.argv[2], authLevel=5)
log = dcom.CoCreateInstanceEx(string_to_bin("88E7AC6D-C561-4F03-9A60-39DD768F867D"), dcomrt.IID_IUnknown)
log.get_cinstance().get_string_bindings()[0]["aNetworkAddr"] = "127.0.0.1[135]\0"  # stay on the relay
log.get_cinstance().set_auth_level(5)
log.RemQueryInterface(1, [string_to_bin("85923CA7-1B6B-4E83-A2E4-F5BA3BFBB8A3")]).RemRelease()
resolver = dcomrt.IObjectExporter(dcom.get_dce_rpc())
resolver.ServerAlive2()
resolver.ResolveOxid2(log.get_oxid(), [7])
resolver.SimplePing(resolver.ComplexPing(addToSet=[log.get_oid()])["pSetId"])
`
	finish := relayDCOM(t, c, n)
	_, err := runClient(t, c, script, python, "-", nodes.User, nodes.Password)
	sessions := finish()
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	merged := filepath.Join(dir, "all.pcapng")
	merge := []string{"-a", "-w", merged}
	for i, session := range sessions {
		file := filepath.Join(dir, fmt.Sprint(i))
		if err = os.WriteFile(file, session.Bytes(), 0o600); err == nil {
			_, err = runClient(t, c, "", "text2pcap", "-q", "-r", `^(?<dir>[<>]) (?<data>[0-9a-f]+)$`,
				"-4", "10.0.0.1,10.0.0.2", "-T", fmt.Sprint("135,", 40000+i), file, file+".pcapng")
		}
		if err != nil {
			t.Fatal(err)
		}
		merge = append(merge, file+".pcapng")
	}
	if _, err = runClient(t, c, "", "mergecap", merge...); err != nil {
		t.Fatal(err)
	}
	out, err := runClient(t, c, "", "tshark", "-r", merged, "-Y", "dcerpc.pkt_type == 2", "-P", "-V")
	if err != nil || strings.Contains(out, "Malformed") {
		t.Fatalf("%v\n%s", err, out)
	}
	for _, want := range []string{
		"RemoteCreateInstance response", "RemQueryInterface response S_OK[1] -> S_OK", "RemRelease response -> S_OK",
		"ServerAlive2 response", "ResolveOxid2 response -> S_OK", "ComplexPing response -> S_OK", "SimplePing response -> S_OK",
		"OBJREF_STANDARD", "AuthenticationHint: 6", n.Name + "[135]", "host/" + n.Name,
	} {
		if !strings.Contains(out, want) {
			t.Errorf("tshark does not show %q", want)
		}
	}
	if t.Failed() {
		t.Log(out)
	}
}

// relayDCOM relays port 135 of the clients' loopback address to a node. finish waits for the
// connections to end, and returns the PDUs of each as input for text2pcap.
func relayDCOM(t *testing.T, c *nodes.Cluster, n *nodes.Node) (finish func() []*bytes.Buffer) {
	t.Helper()
	var l net.Listener
	if err := c.Network.Do(func() (err error) { l, err = net.Listen("tcp", "127.0.0.1:135"); return err }); err != nil {
		t.Fatal(err)
	}
	var sessions []*bytes.Buffer
	var work sync.WaitGroup
	var mu sync.Mutex
	relay := func(session *bytes.Buffer, direction byte, to, from net.Conn) {
		defer to.Close()
		for pdu := make([]byte, 1<<16); ; {
			const header = 16
			_, err := io.ReadFull(from, pdu[:header])
			size := max(header, binary.LittleEndian.Uint16(pdu[8:]))
			if err == nil {
				_, err = io.ReadFull(from, pdu[header:size])
			}
			if err != nil {
				return
			}
			mu.Lock()
			fmt.Fprintf(session, "%c %s\n", direction, hex.EncodeToString(pdu[:size]))
			mu.Unlock()
			_, _ = to.Write(pdu[:size]) // the client reports a lost connection
		}
	}
	work.Go(func() {
		for client, err := l.Accept(); err == nil; client, err = l.Accept() {
			server, failed := n.DialContext(t.Context(), "tcp", n.Address()+":135")
			if failed != nil {
				t.Error(failed)
				client.Close()
				continue
			}
			session := &bytes.Buffer{}
			sessions = append(sessions, session)
			work.Go(func() { relay(session, '>', server, client) })
			work.Go(func() { relay(session, '<', client, server) })
		}
	})
	return func() []*bytes.Buffer {
		l.Close()
		work.Wait()
		return sessions
	}
}
