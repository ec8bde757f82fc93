//go:build system || long

package management

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"testing"
	"unicode/utf16"

	"clusd/conformance/nodes"
	"clusd/internal/winproto/dcom"
	"clusd/msrpc"
	"clusd/msrpc/auth"
	"clusd/msrpc/ndr"
)

// The captures are older than the hardening of DCOM. They have levels below packet integrity, which
// [MS-DCOM] 3.2.4.1.1.2 and 3.2.4.2 raise. The tests use the raised levels.

func comID(n uint32) dcom.GUID {
	return dcom.MustGUID(fmt.Sprintf("%08x-0000-0000-c000-000000000046", n))
}

var (
	resolverSyntax   = syntaxOf("99fcfec4-5260-101b-bbcb-00aa0021347a", 0)
	activatorSyntax  = msrpc.SyntaxID{ID: comID(0x1a0)}
	remUnknownSyntax = msrpc.SyntaxID{ID: comID(0x143)}
	loginSyntax      = syntaxOf("f309ad18-d86a-11d0-a075-00c04fb68820", 0)
	clientIDSyntax   = syntaxOf("d4781cd6-e5d3-44df-ad94-930efe48a887", 0)
	clientIDExSyntax = syntaxOf("9f6c78ef-fce5-42fa-abea-3e7df91921dc", 0)
	servicesSyntax   = syntaxOf("9556dc99-828c-11cf-a37e-00aa003240c7", 0)
)

// useWMI activates WMI, logs on and gets a class. One connection carries three logons.
func (win windowsClient) useWMI(t *testing.T) {
	n := win.node
	login, exporter := activateLikeWindows(t, n)
	level := auth.Level(exporter.AuthnHint)
	w := dialLikeWindows(t, n, 135)
	unknown := w.propose(logonWith(auth.TypeSPNEGO, level, 0), remUnknownSyntax, with64...)
	clientID, err := unknown.queryInterface(exporter.RemUnknown, login, clientIDSyntax)
	w.check(err)
	if _, err = unknown.queryInterface(exporter.RemUnknown, login, clientIDExSyntax); !errors.Is(err, dcom.NoInterface) {
		t.Errorf("IWbemLoginClientIDEx: %v", err)
	}

	w.propose(logonWith(auth.TypeSPNEGO, level, 1), clientIDSyntax, msrpc.SyntaxNDR).invoke(clientID, 3, &struct {
		Machine           string `ndr:"unique"`
		Process, Reserved uint32
	}{"CLIENT1", 4242, 0})
	second := w.propose(msrpc.Bind{AuthID: 1}, loginSyntax, msrpc.SyntaxNDR) // without a token
	second.invoke(login, 3, &struct{ NoLocale, Reserved uint32 }{})
	services := second.ipidIn(second.invoke(login, 6, &struct {
		Namespace        string `ndr:"unique"`
		Locale           string `ndr:"unique"`
		Flags, NoContext uint32
	}{Namespace: `\\` + n.Address() + `\ROOT\MSCluster`, Locale: "ms_409,en-US,en"}), servicesSyntax)
	unknown.release(exporter.RemUnknown, clientID, login) // under the first logon

	third := w.propose(logonWith(auth.TypeNTLM, auth.LevelPrivacy, 2), servicesSyntax, msrpc.SyntaxNDR)
	if class := third.invoke(services, 6, getObjectIn("MSCluster_Cluster")); !bytes.Contains(class, []byte("QuorumType")) {
		t.Errorf("the class lacks a property: %q", class)
	}
	// A client that ignores the hint would send the secrets of resources in clear text.
	signed := w.propose(logonWith(auth.TypeNTLM, auth.LevelIntegrity, 3), servicesSyntax, msrpc.SyntaxNDR)
	if _, err = signed.try(&services, 6, w.request(getObjectIn("MSCluster_Cluster"))); !errors.Is(err, msrpc.FaultAccessDenied) {
		t.Errorf("a call without packet privacy: %v", err)
	}
}

// exporterInfo is a customREMOTE_REPLY_SCM_INFO ([MS-DCOM] 2.2.22.2.8.1).
type exporterInfo struct {
	OXID     uint64
	Bindings *struct {
		Count, Security uint16
		Units           []uint16 `ndr:"size=Count"`
	} `ndr:"unique"`
	RemUnknown dcom.GUID
	AuthnHint  uint32
	Version    [2]uint16
}

// activateLikeWindows returns the IPID of a new IWbemLevel1Login. Windows first calls ServerAlive2
// without a logon. A second connection then joins that association with one.
func activateLikeWindows(t *testing.T, n *nodes.Node) (dcom.GUID, *exporterInfo) {
	t.Helper()
	resolver := dialLikeWindows(t, n, 135).propose(msrpc.Bind{}, resolverSyntax, only32...)
	resolver.mentions(resolver.call(5, &struct{}{}), n.Address())
	w := dialLikeWindows(t, n, 135)
	w.group = resolver.group
	activator := w.propose(logonWith(auth.TypeNTLM, auth.LevelIntegrity, 0), activatorSyntax, msrpc.SyntaxNDR)
	if w.group != resolver.group {
		t.Errorf("the association is %#x, want %#x", w.group, resolver.group)
	}
	in := struct {
		NoOuter    uint32
		Properties *dcom.InterfacePointer `ndr:"unique"`
	}{Properties: w.activationProperties(n.Address())}
	reply, err := activator.try(nil, 4, w.request(&in))
	w.check(err)
	// The logon does not extend to the association's other connection.
	if _, err = resolver.try(nil, 1, make([]byte, 8)); !errors.Is(err, msrpc.FaultAccessDenied) {
		t.Errorf("SimplePing without a logon: %v", err)
	}

	var last struct {
		Info struct {
			Reserved uint32
			Exporter *exporterInfo `ndr:"unique"`
		}
	}
	_, err = ndr.Decode(reply[bytes.LastIndex(reply, serializationHeader)+16:], ndr.Format{}, &last)
	w.check(err)
	w.mentions(reply, n.Address()+"[135]")
	return w.ipidIn(reply, loginSyntax), last.Info.Exporter
}

// serializationHeader is the common header of type serialization version 1 ([MS-RPCE] 2.2.6.1).
var serializationHeader = []byte{1, 0x10, 8, 0, 0xcc, 0xcc, 0xcc, 0xcc}

func serialized[T any](w *winConn, value T) []byte {
	body := w.encoded(&struct{ Value T }{value})
	body = append(body, make([]byte, -len(body)&7)...)
	return slices.Concat(serializationHeader, binary.LittleEndian.AppendUint64(nil, uint64(len(body))), body)
}

// activationProperties returns the six properties that Windows sends, in its order ([MS-DCOM]
// 2.2.22). The class is in the second.
func (w *winConn) activationProperties(server string) *dcom.InterfacePointer {
	const anySession, localOrRemote, impersonate, tcp = 0xffffffff, 0x14, 2, 7
	type serverInfo struct {
		Reserved uint32
		Name     string `ndr:"unique"`
		Unset    [2]uint32
	}
	type remoteRequest struct {
		Impersonation uint32
		Count         uint16
		Protocols     []uint16 `ndr:"unique,size=Count"`
	}
	context := dcom.Custom{IID: comID(0x1c0), CLSID: comID(0x33b), Data: append([]byte{1, 0, 1, 0}, make([]byte, 44)...)}
	properties := [][]byte{
		serialized(w, [22]uint32{0: anySession, 4: uint32(auth.LevelNone), 10: localOrRemote, 11: 2}),
		serialized(w, struct {
			CLSID                                  dcom.GUID
			Context, Flags, Surrogate, Count, Mode uint32
			IIDs                                   []dcom.GUID `ndr:"unique,size=Count"`
			Size                                   uint32
			Version                                [2]uint16
		}{dcom.MustGUID("8bc3f05e-d86b-11d0-a075-00c04fb68820"), localOrRemote, 0, 0, 1, 0, []dcom.GUID{loginSyntax.ID}, 88, [2]uint16{5, 7}}),
		serialized(w, struct {
			Reserved    [4]uint32
			Client      *dcom.InterfacePointer `ndr:"unique"`
			NoPrototype uint32
		}{Client: context.Pointer()}),
		serialized(w, struct {
			Flags    uint32
			Server   *serverInfo `ndr:"unique"`
			Reserved uint32
		}{Server: &serverInfo{Name: server}}),
		serialized(w, [4]uint32{}), // no location
		serialized(w, struct {
			Reserved uint32
			Request  *remoteRequest `ndr:"unique"`
		}{Request: &remoteRequest{impersonate, 1, []uint16{tcp}}}),
	}
	return w.propertiesObject([]uint32{0x1b9, 0x1ab, 0x1a5, 0x1a6, 0x1a4, 0x1aa}, properties)
}

// propertiesObject puts serialized properties behind a header that has their kinds and sizes.
func (w *winConn) propertiesObject(kinds []uint32, properties [][]byte) *dcom.InterfacePointer {
	header := struct {
		Total, Own, Reserved, Destination, Count uint32
		NoClassInfo                              dcom.GUID
		Kinds                                    []dcom.GUID `ndr:"unique,size=Count"`
		Sizes                                    []uint32    `ndr:"unique,size=Count"`
		NoData                                   uint32
	}{Destination: 2, Count: uint32(len(kinds))}
	for i, p := range properties {
		header.Kinds, header.Sizes = append(header.Kinds, comID(kinds[i])), append(header.Sizes, uint32(len(p)))
	}
	body := slices.Concat(properties...)
	header.Own = uint32(len(serialized(w, header)))
	header.Total = header.Own + uint32(len(body))
	blob := slices.Concat(binary.LittleEndian.AppendUint64(nil, uint64(header.Total)), serialized(w, header), body)
	return dcom.Custom{IID: comID(0x1a2), CLSID: comID(0x338), Data: blob}.Pointer()
}

// request returns the stub of a DCOM call: an ORPCTHIS of version 5.7, and the parameters.
func (w *winConn) request(in any) []byte {
	w.t.Helper()
	this := struct {
		Version         [2]uint16
		Flags, Reserved uint32
		Causality       dcom.GUID
		NoExtensions    uint32
	}{Version: [2]uint16{5, 7}, Causality: dcom.GUID{TimeLow: 1}}
	return append(w.encoded(&this), w.encoded(in)...)
}

// invoke calls a method that must succeed, and returns the stub of the response.
func (c *winContext) invoke(ipid dcom.GUID, opnum uint16, in any) []byte {
	c.t.Helper()
	reply, err := c.try(&ipid, opnum, c.request(in))
	c.check(err)
	return reply
}

// objectReference is a STDOBJREF ([MS-DCOM] 2.2.18.2).
type objectReference struct {
	Flags, Refs uint32
	OXID, OID   uint64
	IPID        dcom.GUID
}

// ipidIn returns the IPID of the OBJREF_STANDARD for an interface in a response.
func (w *winConn) ipidIn(reply []byte, iface msrpc.SyntaxID) dcom.GUID {
	w.t.Helper()
	_, rest, _ := bytes.Cut(reply, append([]byte("MEOW\x01\x00\x00\x00"), w.encoded(&iface)[:16]...))
	var ref objectReference
	_, err := ndr.Decode(rest, ndr.Format{}, &ref)
	w.check(err)
	return ref.IPID
}

// queryInterface asks an object for one interface, with five references.
func (c *winContext) queryInterface(remUnknown, object dcom.GUID, iface msrpc.SyntaxID) (dcom.GUID, error) {
	c.t.Helper()
	stub := c.request(&struct {
		Object dcom.GUID
		Refs   uint32
		Count  uint16
		IIDs   []dcom.GUID `ndr:"size=Count"`
	}{object, 5, 1, []dcom.GUID{iface.ID}})
	var reply []byte
	var err error
	c.as(c.authID, func(client *msrpc.Client) { reply, err = client.CallObject(c.id, 3, &remUnknown, stub) })
	c.check(err)
	var out struct {
		That           [2]uint32
		Pointer, Count uint32
		Result         dcom.HRESULT
		Reference      objectReference
	}
	_, err = ndr.Decode(reply, ndr.Format{}, &out)
	if c.check(err); out.Result != dcom.OK {
		return dcom.GUID{}, out.Result
	}
	return out.Reference.IPID, nil
}

// release gives up the five references of each interface in one call.
func (c *winContext) release(remUnknown dcom.GUID, ipids ...dcom.GUID) {
	c.t.Helper()
	type references struct {
		IPID            dcom.GUID
		Public, Private uint32
	}
	in := struct {
		Count uint16
		List  []references `ndr:"size=Count"`
	}{Count: uint16(len(ipids))}
	for _, ipid := range ipids {
		in.List = append(in.List, references{ipid, 5, 0})
	}
	c.invoke(remUnknown, 5, &in)
}

// getObjectIn returns the parameters of IWbemServices::GetObject.
func getObjectIn(path string) any {
	type bstr struct {
		Bytes, Count uint32
		Units        []uint16 `ndr:"size=Count"`
	}
	units := utf16.Encode([]rune(path))
	return &struct {
		Path             *bstr `ndr:"unique"`
		Flags, NoContext uint32
		Object           *uint32 `ndr:"unique"` // points to a NULL pointer
		NoResult         uint32
	}{Path: &bstr{2 * uint32(len(units)), uint32(len(units)), units}, Object: new(uint32)}
}
