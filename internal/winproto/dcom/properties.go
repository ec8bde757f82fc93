package dcom

import (
	"errors"
	"fmt"
	"slices"

	"clusd/msrpc/ndr"
)

// The GUIDs of activation properties ([MS-DCOM] 1.9).
var (
	clsidPropertiesIn  = comGUID(0x338)
	clsidPropertiesOut = comGUID(0x339) // also identifies PropsOutInfo
	iidPropertiesOut   = comGUID(0x1a3)
	clsidInstantiation = comGUID(0x1ab)
	clsidSCMReply      = comGUID(0x1b6)
)

// blobHeader is the CustomHeader of an activation properties BLOB ([MS-DCOM] 2.2.22.1).
type blobHeader struct {
	TotalSize, HeaderSize, Reserved, Destination uint32
	Count                                        uint32
	ClassInfo                                    GUID
	CLSIDs                                       []GUID   `ndr:"unique,size=Count"`
	Sizes                                        []uint32 `ndr:"unique,size=Count"`
	Unused                                       *uint32  `ndr:"unique"`
}

// instantiation is an InstantiationInfoData ([MS-DCOM] 2.2.22.2.1).
type instantiation struct {
	CLSID                     GUID
	Context, Flags, Surrogate uint32
	Count, InstanceFlags      uint32
	IIDs                      []GUID `ndr:"unique,size=Count"`
	Size                      uint32
	Version                   version
}

// propsOut is a PropsOutInfo ([MS-DCOM] 2.2.22.2.9).
type propsOut struct {
	Count    uint32
	IIDs     []GUID              `ndr:"unique,size=Count"`
	Results  []HRESULT           `ndr:"unique,size=Count"`
	Pointers []*InterfacePointer `ndr:"unique,size=Count"`
}

// scmReply is a ScmReplyInfoData ([MS-DCOM] 2.2.22.2.8).
type scmReply struct {
	Unused *uint32      `ndr:"unique"`
	Reply  *remoteReply `ndr:"unique"`
}

type remoteReply struct {
	OXID       uint64
	Bindings   *bindings `ndr:"unique"`
	RemUnknown GUID
	AuthnHint  uint32
	Version    version
}

const (
	blobPrefixSize   = 8  // dwSize and dwReserved
	serialHeaderSize = 16 // the two headers of type serialization version 1
	littleEndianMark = 0x10
)

// parseProperties returns the class and interfaces that an activation asks for. The other properties
// concern sessions and contexts that this server does not have.
func parseProperties(p *InterfacePointer) (instantiation, error) {
	blob, err := p.Custom()
	if err != nil {
		return instantiation{}, err
	}
	if blob.CLSID != clsidPropertiesIn || len(blob.Data) < blobPrefixSize {
		return instantiation{}, fmt.Errorf("the object holds no activation properties: %w", InvalidArgument)
	}
	data := blob.Data[blobPrefixSize:]
	header, err := deserialize[blobHeader](data)
	if err != nil {
		return instantiation{}, fmt.Errorf("header of the activation properties: %w: %w", err, InvalidArgument)
	}
	at := slices.Index(header.CLSIDs, clsidInstantiation)
	if at < 0 || at >= len(header.Sizes) {
		return instantiation{}, fmt.Errorf("the activation properties name no class: %w", InvalidArgument)
	}
	start := uint64(header.HeaderSize)
	for _, size := range header.Sizes[:at] {
		start += uint64(size)
	}
	want, err := deserialize[instantiation](data[min(start, uint64(len(data))):])
	if err != nil {
		return instantiation{}, fmt.Errorf("InstantiationInfoData: %w: %w", err, InvalidArgument)
	}
	return want, nil
}

// replyProperties builds the result of an activation. Clients rely on the order of its two parts.
func replyProperties(props propsOut, reply *remoteReply) (*InterfacePointer, error) {
	const differentMachine = 2
	first, err1 := serialize(props)
	second, err2 := serialize(scmReply{Reply: reply})
	body := slices.Concat(first, second)
	data, err := buildBlob(blobHeader{
		Destination: differentMachine, Count: 2,
		CLSIDs: []GUID{clsidPropertiesOut, clsidSCMReply}, Sizes: []uint32{size32(len(first)), size32(len(second))},
	}, body)
	if err = errors.Join(err1, err2, err); err != nil {
		return nil, err
	}
	return Custom{IID: iidPropertiesOut, CLSID: clsidPropertiesOut, Data: data}.Pointer(), nil
}

// buildBlob fills in the sizes of header and puts it before body.
func buildBlob(header blobHeader, body []byte) ([]byte, error) {
	head, err := serialize(header)
	if err != nil {
		return nil, err
	}
	header.HeaderSize, header.TotalSize = size32(len(head)), size32(len(head)+len(body))
	head, err = serialize(header)
	return slices.Concat(le.AppendUint64(nil, uint64(header.TotalSize)), head, body), err
}

// serialize encodes v with type serialization version 1 ([MS-RPCE] 2.2.6).
func serialize[T any](v T) ([]byte, error) {
	head := [serialHeaderSize]byte{1, littleEndianMark, 8, 0, 0xcc, 0xcc, 0xcc, 0xcc}
	b, err := ndr.Append(head[:], ndr.Format{}, &struct{ Value T }{v})
	b = append(b, make([]byte, -len(b)&7)...)
	le.PutUint32(b[8:], size32(len(b)-serialHeaderSize))
	return b, err
}

// deserialize decodes the value at the start of b. It ignores the length in the header, which some
// clients compute wrongly.
func deserialize[T any](b []byte) (T, error) {
	var in struct{ Value T }
	if len(b) < serialHeaderSize || b[0] != 1 {
		return in.Value, errors.New("no header of type serialization version 1")
	}
	_, err := ndr.Decode(b[serialHeaderSize:], ndr.Format{BigEndian: b[1] != littleEndianMark}, &in)
	return in.Value, err
}
