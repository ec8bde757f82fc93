package wmi

import (
	"slices"
	"unicode/utf16"

	"clusd/internal/winproto/dcom"
	"clusd/internal/winproto/wmio"
)

// bstr is the FLAGGED_WORD_BLOB of a BSTR ([MS-OAUT] 2.2.23).
type bstr struct {
	Bytes, Count uint32
	Units        []uint16 `ndr:"size=Count"`
}

func newBSTR(s string) *bstr {
	units := utf16.Encode([]rune(s))
	return &bstr{Bytes: 2 * uint32(len(units)), Count: uint32(len(units)), Units: units}
}

// String returns the text before the first NUL, which some clients append. NULL is empty.
func (b *bstr) String() string {
	if b == nil {
		return ""
	}
	units := b.Units
	if end := slices.Index(units, 0); end >= 0 {
		units = units[:end]
	}
	return string(utf16.Decode(units))
}

// slot is what an [in, out, unique] parameter of an interface type points to. A client passes a
// slot for each result that it wants. The response must have a slot exactly where the request has.
type slot struct {
	Pointer *dcom.InterfacePointer `ndr:"unique"`
}

// emptied returns the response's slot for a slot of the request.
func (s *slot) emptied() *slot {
	if s == nil {
		return nil
	}
	return new(slot)
}

// objectPointer marshals an IWbemClassObject ([MS-WMI] 2.2.4).
func objectPointer(o wmio.Encoded) *dcom.InterfacePointer {
	return dcom.Custom{IID: iidClassObject, CLSID: clsidClassObject, Data: o.Unit()}.Pointer()
}

type establishPositionIn struct {
	Reserved1 string `ndr:"unique"`
	Reserved2 uint32
}

type loginIn struct {
	Namespace string `ndr:"unique"`
	Locale    string `ndr:"unique"`
	Flags     flags
	Context   *dcom.InterfacePointer `ndr:"unique"`
}

type clientInfoIn struct {
	Machine           string `ndr:"unique"`
	Process, Reserved uint32
}

// lookupIn is the request of OpenNamespace and GetObject.
type lookupIn struct {
	Path       *bstr `ndr:"unique"`
	Flags      flags
	Context    *dcom.InterfacePointer `ndr:"unique"`
	Object     *slot                  `ndr:"unique"`
	CallResult *slot                  `ndr:"unique"`
}

// enumIn is the request of CreateClassEnum and CreateInstanceEnum.
type enumIn struct {
	Class   *bstr `ndr:"unique"`
	Flags   flags
	Context *dcom.InterfacePointer `ndr:"unique"`
}

type queryIn struct {
	Language *bstr `ndr:"unique"`
	Query    *bstr `ndr:"unique"`
	Flags    flags
	Context  *dcom.InterfacePointer `ndr:"unique"`
}

type putIn struct {
	Instance   *dcom.InterfacePointer `ndr:"unique"`
	Flags      flags
	Context    *dcom.InterfacePointer `ndr:"unique"`
	CallResult *slot                  `ndr:"unique"`
}

type methodIn struct {
	Path       *bstr `ndr:"unique"`
	Method     *bstr `ndr:"unique"`
	Flags      flags
	Context    *dcom.InterfacePointer `ndr:"unique"`
	Arguments  *dcom.InterfacePointer `ndr:"unique"`
	Object     *slot                  `ndr:"unique"`
	CallResult *slot                  `ndr:"unique"`
}

// timeoutIn is the request of the methods of IWbemCallResult.
type timeoutIn struct{ Timeout int32 }

// countIn is the request of Next and Skip.
type countIn struct {
	Timeout int32
	Count   uint32
}

type smartNextIn struct {
	Proxy   dcom.GUID
	Timeout int32
	Count   uint32
}

type resultOut struct{ Result dcom.HRESULT }

type numberOut struct {
	Number uint32
	Result dcom.HRESULT
}

type stringOut struct {
	String *bstr `ndr:"unique"`
	Result dcom.HRESULT
}

type pointerOut struct {
	Pointer *dcom.InterfacePointer `ndr:"unique"`
	Result  dcom.HRESULT
}

type challengeOut struct {
	Size     uint32 `ndr:"-"`
	Length   uint32 `ndr:"-"`
	Reserved []byte `ndr:"size=Size,len=Length"`
	Result   dcom.HRESULT
}

// objectOut is the response of OpenNamespace, GetObject and ExecMethod.
type objectOut struct {
	Object     *slot `ndr:"unique"`
	CallResult *slot `ndr:"unique"`
	Result     dcom.HRESULT
}

type putOut struct {
	CallResult *slot `ndr:"unique"`
	Result     dcom.HRESULT
}

type nextOut struct {
	Requested uint32                   `ndr:"-"`
	Objects   []*dcom.InterfacePointer `ndr:"size=Requested,len=Returned"`
	Returned  uint32
	Result    dcom.HRESULT
}

type smartNextOut struct {
	Returned, Size uint32
	Array          []byte `ndr:"unique,size=Size"`
	Result         dcom.HRESULT
}

func (o *resultOut) setResult(r dcom.HRESULT)    { o.Result = r }
func (o *numberOut) setResult(r dcom.HRESULT)    { o.Result = r }
func (o *stringOut) setResult(r dcom.HRESULT)    { o.Result = r }
func (o *pointerOut) setResult(r dcom.HRESULT)   { o.Result = r }
func (o *challengeOut) setResult(r dcom.HRESULT) { o.Result = r }
func (o *objectOut) setResult(r dcom.HRESULT)    { o.Result = r }
func (o *putOut) setResult(r dcom.HRESULT)       { o.Result = r }
func (o *nextOut) setResult(r dcom.HRESULT)      { o.Result = r }
func (o *smartNextOut) setResult(r dcom.HRESULT) { o.Result = r }
