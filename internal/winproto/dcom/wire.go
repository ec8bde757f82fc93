package dcom

import (
	"encoding/binary"
	"errors"
	"fmt"
	"unicode/utf16"

	"github.com/oiweiwei/go-msrpc/midl/uuid"
)

// GUID identifies a class (CLSID), an interface (IID) or one interface of one object (IPID). It can
// be a field of a struct for package ndr.
type GUID = uuid.UUID

// MustGUID parses a constant GUID.
func MustGUID(s string) GUID { return *uuid.MustParse(s) }

// comGUID returns one of the GUIDs that COM reserves for itself.
func comGUID(n uint32) GUID {
	return GUID{TimeLow: n, ClockSeqHiAndReserved: 0xc0, Node: [6]byte{5: 0x46}}
}

// HRESULT is the result of a COM method ([MS-ERREF] 2.1). As an error it is a failure.
type HRESULT uint32

// The results that DCOM and most interfaces use.
const (
	OK              HRESULT = 0
	NotImplemented  HRESULT = 0x80004001 // E_NOTIMPL
	NoInterface     HRESULT = 0x80004002 // E_NOINTERFACE
	Failed          HRESULT = 0x80004005 // E_FAIL
	Disconnected    HRESULT = 0x80010108 // RPC_E_DISCONNECTED
	VersionMismatch HRESULT = 0x80010110 // RPC_E_VERSION_MISMATCH
	InvalidObject   HRESULT = 0x80010114 // RPC_E_INVALID_OBJECT
	NoClass         HRESULT = 0x80040154 // REGDB_E_CLASSNOTREG
	NotRegistered   HRESULT = 0x800401fb // CO_E_OBJNOTREG
	AccessDenied    HRESULT = 0x80070005 // E_ACCESSDENIED
	OutOfMemory     HRESULT = 0x8007000e // E_OUTOFMEMORY
	InvalidArgument HRESULT = 0x80070057 // E_INVALIDARG
)

func (h HRESULT) Error() string { return fmt.Sprintf("HRESULT 0x%08x", uint32(h)) }

// ResultOf returns OK for nil, the HRESULT that err wraps, or else Failed.
func ResultOf(err error) HRESULT {
	if err == nil {
		return OK
	}
	result := Failed
	errors.As(err, &result)
	return result
}

// version is a COMVERSION ([MS-DCOM] 2.2.11).
type version struct{ Major, Minor uint16 }

var serverVersion = version{5, 7}

func (v version) served() bool {
	return v.Major == serverVersion.Major && v.Minor <= serverVersion.Minor
}

// orpcThis is the first parameter of every request ([MS-DCOM] 2.2.13.3).
type orpcThis struct {
	Version         version
	Flags, Reserved uint32
	Causality       GUID
	Extensions      *extentArray `ndr:"unique"`
}

type extentArray struct {
	Size, Reserved uint32
	Count          uint32    `ndr:"-"` // Size, rounded up to an even number
	Extents        []*extent `ndr:"unique,size=Count"`
}

type extent struct {
	ID     GUID
	Size   uint32
	Padded uint32 `ndr:"-"` // Size, rounded up to a multiple of 8
	Data   []byte `ndr:"size=Padded"`
}

// orpcThatSize is the size of an ORPCTHAT without flags and extensions, which is all zeros.
const orpcThatSize = 8

// InterfacePointer is an MInterfacePointer ([MS-DCOM] 2.2.14). A parameter of an interface type is
// a field of type *InterfacePointer with the tag `ndr:"unique"`.
type InterfacePointer struct {
	Size uint32
	Data []byte `ndr:"size=Size"` // an OBJREF
}

func pointerTo(objref []byte) *InterfacePointer {
	return &InterfacePointer{Size: size32(len(objref)), Data: objref}
}

func size32(n int) uint32 { return uint32(n) } //nolint:gosec // sizes are far below 4 GiB

// The fields of an OBJREF ([MS-DCOM] 2.2.18).
const (
	objrefSignature  = 0x574f454d // "MEOW"
	objrefStandard   = 1
	objrefCustom     = 4
	customHeaderSize = 48
)

var le = binary.LittleEndian

func appendGUID(b []byte, g GUID) []byte {
	b = le.AppendUint16(le.AppendUint16(le.AppendUint32(b, g.TimeLow), g.TimeMid), g.TimeHiAndVersion)
	return append(append(b, g.ClockSeqHiAndReserved, g.ClockSeqLow), g.Node[:]...)
}

func readGUID(b []byte) GUID {
	return GUID{
		TimeLow: le.Uint32(b), TimeMid: le.Uint16(b[4:]), TimeHiAndVersion: le.Uint16(b[6:]),
		ClockSeqHiAndReserved: b[8], ClockSeqLow: b[9], Node: [6]byte(b[10:16]),
	}
}

func appendObjref(b []byte, kind uint32, iid GUID) []byte {
	return appendGUID(le.AppendUint32(le.AppendUint32(b, objrefSignature), kind), iid)
}

// Custom is an object that travels by value, as an OBJREF_CUSTOM ([MS-DCOM] 2.2.18.6).
type Custom struct {
	IID, CLSID GUID // CLSID names the class that decodes Data
	Data       []byte
}

// Pointer marshals the object.
func (c Custom) Pointer() *InterfacePointer {
	b := appendObjref(make([]byte, 0, customHeaderSize+len(c.Data)), objrefCustom, c.IID)
	b = le.AppendUint32(appendGUID(b, c.CLSID), 0) // no extension
	b = le.AppendUint32(b, size32(len(c.Data)))    // reserved; some clients read it as the size
	return pointerTo(append(b, c.Data...))
}

// Custom unmarshals an object that was sent by value. The result's Data aliases p.Data. p may be
// nil, which is an error. Errors wrap InvalidArgument.
func (p *InterfacePointer) Custom() (Custom, error) {
	if p == nil || len(p.Data) < customHeaderSize || le.Uint32(p.Data) != objrefSignature {
		return Custom{}, fmt.Errorf("the interface pointer is missing or malformed: %w", InvalidArgument)
	}
	if kind := le.Uint32(p.Data[4:]); kind != objrefCustom {
		return Custom{}, fmt.Errorf("the OBJREF has type %d, not OBJREF_CUSTOM: %w", kind, InvalidArgument)
	}
	return Custom{IID: readGUID(p.Data[8:]), CLSID: readGUID(p.Data[24:]), Data: p.Data[customHeaderSize:]}, nil
}

// stdObjref is a STDOBJREF ([MS-DCOM] 2.2.18.2).
type stdObjref struct {
	Flags, Refs uint32
	OXID, OID   uint64
	IPID        GUID
}

// pointer marshals the reference as an OBJREF_STANDARD.
func (r stdObjref) pointer(iid GUID, resolver *bindings) *InterfacePointer {
	b := le.AppendUint32(le.AppendUint32(appendObjref(nil, objrefStandard, iid), r.Flags), r.Refs)
	b = appendGUID(le.AppendUint64(le.AppendUint64(b, r.OXID), r.OID), r.IPID)
	b = le.AppendUint16(le.AppendUint16(b, resolver.Count), resolver.SecurityOffset)
	for _, unit := range resolver.Units {
		b = le.AppendUint16(b, unit)
	}
	return pointerTo(b)
}

// bindings is a DUALSTRINGARRAY ([MS-DCOM] 2.2.19): a list of addresses, then a list of
// authentication services.
type bindings struct {
	Count, SecurityOffset uint16
	Units                 []uint16 `ndr:"size=Count"`
}

// newBindings lists TCP addresses and authentication services. All services have the same principal.
func newBindings(addresses []string, services []uint8, principal string) *bindings {
	const towerTCP, reserved = 7, 0xffff
	var units []uint16
	text := func(s string) { units = append(append(units, utf16.Encode([]rune(s))...), 0) }
	for _, a := range addresses {
		units = append(units, towerTCP)
		text(a)
	}
	units = append(units, 0)
	offset := len(units)
	for _, s := range services {
		units = append(units, uint16(s), reserved)
		text(principal)
	}
	if len(services) == 0 {
		units = append(units, 0)
	}
	units = append(units, 0)
	return &bindings{Count: uint16(len(units)), SecurityOffset: uint16(offset), Units: units} //nolint:gosec // a few names
}
