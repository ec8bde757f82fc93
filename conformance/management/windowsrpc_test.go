//go:build system || long

package management

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"net"
	"net/netip"
	"os"
	"slices"
	"strings"
	"testing"
	"time"
	"unicode/utf16"

	"github.com/cloudsoda/go-smb2"

	"clusd/conformance/nodes"
	"clusd/internal/testkit/need"
	"clusd/internal/winproto/dcom"
	"clusd/msrpc"
	"clusd/msrpc/auth"
	"clusd/msrpc/ndr"
)

// These tests talk as the RPC client of Windows 10 does in the public captures of
// OTRF/Security-Datasets and sbousseaden/PCAP-ATTACK: with its presentation contexts, flags, logons
// and order of calls. They contain no captured bytes.

func TestWindowsRPCClient(t *testing.T) {
	need.Programs(t, "smbd")
	n := start(t, nodes.Options{Nodes: 1}).Nodes[0]
	waitLogged(t, n, "serving SMB")
	win := windowsClient{n}
	t.Run("endpoint lookup", win.lookUp)
	t.Run("WMI", win.useWMI)
	t.Run("pipes", win.usePipes)

	if err := n.Stop(); err != nil { // which saves the report
		t.Fatal(err)
	}
	if report, err := n.Clusd("", "windows-report", "--output", "json"); err != nil || !strings.Contains(report, `"refused":[]`) {
		t.Errorf("the report lists a lack: %v\n%s", err, report)
	}
}

// windowsClient holds the conversations with one node.
type windowsClient struct{ node *nodes.Node }

func syntaxOf(id string, major uint16) msrpc.SyntaxID {
	return msrpc.SyntaxID{ID: dcom.MustGUID(id), Major: major}
}

var (
	epmSyntax    = syntaxOf("e1af8308-5d1f-11c9-91a4-08002b14a0fa", 3)
	svcctlSyntax = syntaxOf("367abb81-9844-35f1-ad32-98f038001003", 2)
	winregSyntax = syntaxOf("338cd001-2244-31f1-aaaa-900038001003", 1)
	lsarpcSyntax = syntaxOf("12345778-1234-abcd-ef00-0123456789ab", 0)
	srvsvcSyntax = syntaxOf("4b324fc8-1670-01d3-1278-5a47bf6ee188", 3)

	// The transfer syntax that asks for both features of [MS-RPCE] 2.2.2.14.
	featureSyntax = syntaxOf("6cb71c2c-9812-4540-0300-000000000000", 1)
)

// The transfer syntaxes that Windows proposes in the first bind of an association, each in a
// presentation context of its own.
var (
	only32 = []msrpc.SyntaxID{msrpc.SyntaxNDR, featureSyntax}
	with64 = []msrpc.SyntaxID{msrpc.SyntaxNDR, msrpc.SyntaxNDR64, featureSyntax}
)

// winConn is a connection with several presentation contexts and logons. Its methods fail the test
// on an error.
type winConn struct {
	t       *testing.T
	conn    net.Conn
	maxFrag uint16
	group   uint32
	callID  uint32
	nextID  uint16                   // of a presentation context
	logons  map[uint32]*msrpc.Client // by auth_context_id
}

// winContext is an accepted presentation context, with the logon that its calls use.
type winContext struct {
	*winConn
	id                 uint16
	authID             uint32
	abstract, transfer msrpc.SyntaxID
	trailer            bool // the next request has a verification trailer
}

func newWinConn(t *testing.T, conn net.Conn) *winConn {
	t.Helper()
	return &winConn{t: t, conn: conn, logons: map[uint32]*msrpc.Client{}}
}

func dialLikeWindows(t *testing.T, n *nodes.Node, port uint16) *winConn {
	t.Helper()
	conn, err := n.DialContext(t.Context(), "tcp", fmt.Sprint(n.Address(), ":", port))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	w := newWinConn(t, conn)
	w.check(conn.SetDeadline(time.Now().Add(nodes.Patience)))
	return w
}

func (w *winConn) check(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatal(err)
	}
}

// as runs an exchange with the client of a logon. All clients share the connection's call IDs.
func (w *winConn) as(authID uint32, exchange func(*msrpc.Client)) {
	if w.logons[authID] == nil {
		w.logons[authID] = msrpc.NewClient(w.conn)
	}
	c := w.logons[authID]
	c.CallID = w.callID
	exchange(c)
	w.callID, w.group = c.CallID, c.Group
}

// logonWith returns a bind that logs on. Windows asks for header signing from packet integrity up.
func logonWith(authType uint8, level auth.Level, authID uint32) msrpc.Bind {
	b := msrpc.Bind{Flags: msrpc.PFCHeaderSign, AuthType: authType, Level: level, AuthID: authID}
	b.Auth = auth.NewNTLMClient(nodes.User, "WORKGROUP", nodes.Password)
	if authType == auth.TypeSPNEGO {
		b.Auth = auth.NewSPNEGOClient(nodes.User, "WORKGROUP", nodes.Password)
	}
	return b
}

// propose sends a bind, or an alter_context if the connection is bound. The server must accept one
// transfer syntax, and both features if they are proposed.
func (w *winConn) propose(b msrpc.Bind, iface msrpc.SyntaxID, transfers ...msrpc.SyntaxID) *winContext {
	w.t.Helper()
	const accepted, negotiated, bothFeatures = 0, 3, 3
	send := (*msrpc.Client).Alter
	if w.nextID == 0 {
		send, w.callID = (*msrpc.Client).Bind, 1 // Windows begins with call 2
	}
	b.Group, b.MaxFrag = w.group, w.maxFrag
	for _, transfer := range transfers {
		b.Contexts = append(b.Contexts, msrpc.Context{ID: w.nextID, Abstract: iface, Transfer: []msrpc.SyntaxID{transfer}})
		if transfer != featureSyntax { // whose ID Windows uses again
			w.nextID++
		}
	}
	var results []msrpc.Result
	var err error
	w.as(b.AuthID, func(c *msrpc.Client) { results, err = send(c, &b) })
	w.check(err)
	var chosen []*winContext
	for i, r := range results {
		if transfers[i] == featureSyntax && (r.Result != negotiated || r.Reason != bothFeatures) {
			w.t.Errorf("the features are answered with %+v", r)
		}
		if r.Result == accepted && r.Transfer == transfers[i] {
			chosen = append(chosen, &winContext{w, b.Contexts[i].ID, b.AuthID, iface, r.Transfer, b.Auth != nil})
		}
	}
	if len(chosen) != 1 {
		w.t.Fatalf("interface %s: the results are %+v", iface.ID.String(), results)
	}
	return chosen[0]
}

func (c *winContext) format() ndr.Format {
	if c.transfer == msrpc.SyntaxNDR64 {
		return ndr.Format{Syntax: ndr.NDR64}
	}
	return ndr.Format{}
}

// encoded returns the NDR of a struct, which must have no error.
func (w *winConn) encoded(in any) []byte {
	w.t.Helper()
	b, err := ndr.Append(nil, ndr.Format{}, in)
	w.check(err)
	return b
}

// withTrailer appends a verification trailer that announces header signing and repeats the
// presentation context ([MS-RPCE] 2.2.2.13).
func (c *winContext) withTrailer(stub []byte) []byte {
	const bitmask, lastContext = 0x0001, 0x4002
	return slices.Concat(stub, make([]byte, -len(stub)&3), c.encoded(&struct {
		Magic              [8]byte
		First, FirstSize   uint16
		Bits               uint32
		Second, SecondSize uint16
		Abstract, Transfer msrpc.SyntaxID
	}{[8]byte{0x8a, 0xe3, 0x13, 0x71, 0x02, 0xf4, 0x36, 0x71}, bitmask, 4, 1, lastContext, 40, c.abstract, c.transfer}))
}

// try makes a call on an object, which may be nil. It returns the fault, or else an error unless the
// stub ends with the status 0.
func (c *winContext) try(object *dcom.GUID, opnum uint16, stub []byte) (reply []byte, err error) {
	if c.trailer {
		stub, c.trailer = c.withTrailer(stub), false
	}
	c.as(c.authID, func(client *msrpc.Client) { reply, err = client.CallObject(c.id, opnum, object, stub) })
	if err == nil && !bytes.HasSuffix(reply, make([]byte, 4)) {
		err = fmt.Errorf("the response is %x", reply)
	}
	if err != nil {
		return nil, fmt.Errorf("opnum %d of %s: %w", opnum, c.abstract.ID.String(), err)
	}
	return slices.Clone(reply), nil
}

// call makes a call that must succeed, and returns the stub of the response.
func (c *winContext) call(opnum uint16, in any) []byte {
	c.t.Helper()
	stub, err := ndr.Append(nil, c.format(), in)
	c.check(err)
	reply, err := c.try(nil, opnum, stub)
	c.check(err)
	return reply
}

// open makes a call whose response begins with a context handle.
func (c *winContext) open(opnum uint16, in any) ndr.Handle {
	c.t.Helper()
	return ndr.Handle(c.call(opnum, in))
}

// mentions checks that a response has a text.
func (w *winConn) mentions(reply []byte, text string) {
	w.t.Helper()
	wide, err := binary.Append(nil, binary.LittleEndian, utf16.Encode([]rune(text)))
	if err != nil || !bytes.Contains(reply, wide) {
		w.t.Errorf("the response lacks %q: %q", text, reply)
	}
}

type handleIn struct{ Handle ndr.Handle }

// lookUp finds the service control manager and calls it. A 64-bit client asks the
// endpoint mapper in NDR64, but for an endpoint of NDR.
func (win windowsClient) lookUp(t *testing.T) {
	n := win.node
	type tower struct {
		Size   uint32
		Floors []byte `ndr:"size=Size"`
	}
	for _, transfers := range [][]msrpc.SyntaxID{only32, with64} {
		mapper := dialLikeWindows(t, n, 135).propose(msrpc.Bind{}, epmSyntax, transfers...)
		if best := transfers[len(transfers)-2]; mapper.transfer != best {
			t.Errorf("the endpoint mapper chose %+v", mapper.transfer)
		}
		floors := mapper.towerOf(svcctlSyntax, netip.MustParseAddr(n.Address()))
		reply := mapper.call(3, &struct {
			Object    *dcom.GUID `ndr:"ptr"`
			Tower     *tower     `ndr:"ptr"`
			Handle    ndr.Handle
			MaxTowers uint32
		}{Object: new(dcom.GUID), Tower: &tower{uint32(len(floors)), floors}, MaxTowers: 4})
		const portFromEnd = 11 // the port, and the floor of the address
		_, rest, found := bytes.Cut(reply, floors[:len(floors)-portFromEnd])
		if !found {
			t.Fatalf("the response has no tower like the request's: %x", reply)
		}
		manager := dialLikeWindows(t, n, binary.BigEndian.Uint16(rest))
		manager.propose(logonWith(auth.TypeNTLM, auth.LevelPrivacy, 0), svcctlSyntax, only32...).queryService()
	}
}

// towerOf returns the floors of an interface at port 135 of an address ([C706] appendix L).
func (w *winConn) towerOf(iface msrpc.SyntaxID, addr netip.Addr) []byte {
	const uuidFloor, rpcFloor, tcpFloor, ipFloor = 0x0d, 0x0b, 0x07, 0x09
	le := binary.LittleEndian
	floors := le.AppendUint16(nil, 5)
	add := func(protocol byte, left, right []byte) {
		floors = append(append(le.AppendUint16(floors, uint16(1+len(left))), protocol), left...)
		floors = append(le.AppendUint16(floors, uint16(len(right))), right...)
	}
	for _, s := range []msrpc.SyntaxID{iface, msrpc.SyntaxNDR} {
		b := w.encoded(&s)
		add(uuidFloor, b[:18], b[18:])
	}
	add(rpcFloor, nil, []byte{0, 0})
	add(tcpFloor, nil, []byte{0, 135})
	add(ipFloor, nil, addr.AsSlice())
	return floors
}

// queryService makes the calls of "sc query", which begin with ROpenSCManager2.
func (c *winContext) queryService() {
	c.t.Helper()
	const connect, queryStatus, running = 1, 4, 4
	manager := c.open(64, &struct{ NoDatabase, Access uint32 }{0, connect})
	service := c.open(16, &struct {
		Manager ndr.Handle
		Name    string
		Access  uint32
	}{manager, "ClusSvc", queryStatus})
	if status := c.call(6, &handleIn{service}); binary.LittleEndian.Uint32(status[4:]) != running {
		c.t.Errorf("the status of ClusSvc is %x", status)
	}
	c.call(0, &handleIn{service})
	c.call(0, &handleIn{manager})
}

// smbPipe is a named pipe. Its other methods are those of the SMB connection.
type smbPipe struct {
	net.Conn
	file *smb2.File
}

func (p smbPipe) Read(b []byte) (int, error)  { return p.file.Read(b) }
func (p smbPipe) Write(b []byte) (int, error) { return p.file.Write(b) }

// usePipes opens several pipes in one session. Only that of the registry has a logon of
// its own, and it stays open while the others are used.
func (win windowsClient) usePipes(t *testing.T) {
	n := win.node
	tcp := dialLikeWindows(t, n, 445)
	dialer := smb2.Dialer{Initiator: &smb2.NTLMInitiator{User: nodes.User, Password: nodes.Password}}
	session, err := dialer.DialConn(t.Context(), tcp.conn, n.Address())
	tcp.check(err)
	ipc, err := session.Mount("IPC$")
	tcp.check(err)
	pipe := func(name string) *winConn {
		file, err := ipc.OpenFile(name, os.O_RDWR, 0)
		tcp.check(err)
		w := newWinConn(t, smbPipe{tcp.conn, file})
		w.maxFrag = 4280
		return w
	}

	const maximumAllowed = 0x02000000
	registry := pipe("winreg").propose(logonWith(auth.TypeNTLM, auth.LevelPrivacy, 0), winregSyntax, only32...)
	machine := registry.open(2, &struct{ NoServer, Access uint32 }{0, maximumAllowed})
	pipe("lsarpc").propose(msrpc.Bind{}, lsarpcSyntax, only32...).lookUpAdministrators(n)
	pipe("svcctl").propose(msrpc.Bind{}, svcctlSyntax, only32...).queryService()
	pipe("srvsvc").propose(msrpc.Bind{}, srvsvcSyntax, with64...).describeServer(n)
	registry.call(26, &handleIn{machine}) // BaseRegGetVersion, which precedes the first BaseRegOpenKey
	const key, keyBytes = "SOFTWARE", 18  // with the NUL
	type counted struct {
		Bytes, MaxBytes uint16
		Text            string `ndr:"unique"`
	}
	software := registry.open(15, &struct {
		Parent          ndr.Handle
		Name            counted
		Options, Access uint32
	}{machine, counted{keyBytes, keyBytes, key}, 0, maximumAllowed})
	registry.call(5, &handleIn{software})
}

// lookUpAdministrators makes the calls of LookupAccountSid.
func (c *winContext) lookUpAdministrators(n *nodes.Node) {
	c.t.Helper()
	type quality struct {
		Size                    uint32
		Impersonation           uint16
		Tracking, EffectiveOnly uint8
	}
	type attributes struct {
		Size    uint32
		Unset   [4]uint32
		Quality *quality `ndr:"unique"`
	}
	const lookupNames = 0x800
	policy := c.open(44, &struct {
		Server     string `ndr:"unique"`
		Attributes attributes
		Access     uint32
	}{n.Address(), attributes{Size: 24, Quality: &quality{12, 2, 1, 0}}, lookupNames})
	type sid struct {
		Revision, Count uint8
		Authority       [6]byte
		Parts           []uint32 `ndr:"size=Count"`
	}
	type sids struct {
		Count uint32
		List  []*sid `ndr:"unique,size=Count"`
	}
	c.mentions(c.call(57, &struct {
		Policy                    ndr.Handle
		SIDs                      sids
		NoNames                   [2]uint32
		Level                     uint16
		Mapped, Options, Revision uint32
	}{Policy: policy, SIDs: sids{1, []*sid{{1, 2, [6]byte{5: 5}, []uint32{32, 544}}}}, Level: 1, Revision: 2}), "Administrators")
	c.call(0, &handleIn{policy})
}

// describeServer makes the calls of "net view", in NDR64.
func (c *winContext) describeServer(n *nodes.Node) {
	c.t.Helper()
	type container struct {
		Count    uint32
		NoShares ndr.Uptr
	}
	type shares struct {
		Level     ndr.Uptr // a DWORD, padded to the alignment of the union
		Arm       uint32
		Container *container `ndr:"unique"`
	}
	server := `\\` + n.Address()
	c.mentions(c.call(15, &struct {
		Server   string `ndr:"unique"`
		Shares   shares
		MaxBytes uint32
		Resume   *uint32 `ndr:"unique"`
	}{server, shares{1, 1, new(container)}, 0xffffffff, new(uint32)}), "ClusterLogs")
	c.mentions(c.call(21, &struct {
		Server string `ndr:"unique"`
		Level  uint32
	}{server, 101}), n.Name)
}
