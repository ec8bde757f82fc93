package ndr

import "github.com/oiweiwei/go-msrpc/midl/uuid"

// The parameter lists for these tests: some from ClusAPI, the endpoint mapper and mgmt, and some
// that only exercise a rule.
type (
	hRes Handle

	closeIn struct{ Handle hRes }

	nameOut struct {
		Cluster, Node string `ndr:"unique"`
		RPCStatus     uint32 `ndr:"v3"`
		Return        uint32 `ndr:"status"`
	}
	versionOut struct {
		Major, Minor, Build uint16
		Vendor, CSD         string       `ndr:"unique"`
		Version             *versionInfo `ndr:"unique"`
		RPCStatus, Return   uint32
	}
	versionInfo struct{ Size, Highest, Lowest, Flags, Reserved uint32 }

	openIn struct {
		Name string
		Type uint32
	}

	enumEntry struct {
		Type uint32
		Name string `ndr:"unique"`
	}
	enumList struct {
		Count uint32
		Entry []enumEntry `ndr:"size=Count"`
	}
	enumOut struct {
		Enum              *enumList `ndr:"unique"`
		RPCStatus, Return uint32
	}

	groupEntry struct {
		Name, ID       string `ndr:"unique"`
		State          uint32
		Owner          string `ndr:"unique"`
		Flags          uint32
		PropertiesSize uint32
		Properties     []byte `ndr:"unique,size=PropertiesSize"`
		RoSize         uint32
		Ro             []byte `ndr:"unique,size=RoSize"`
	}
	groupList struct {
		Count uint32
		Entry []groupEntry `ndr:"size=Count"`
	}
	groupEnumOut struct {
		List              *groupList `ndr:"unique"`
		RPCStatus, Return uint32
	}

	securityDescriptor struct {
		SD     []byte `ndr:"unique,size=In,len=OutLen"`
		In     uint32
		OutLen uint32
	}
	securityAttributes struct {
		Length     uint32
		Descriptor securityDescriptor
		Inherit    int32
	}
	createKeyIn struct {
		Key        Handle
		SubKey     string
		Options    uint32
		Access     uint32
		Attributes *securityAttributes `ndr:"unique"`
	}

	controlIn struct {
		Resource      hRes
		Code          uint32
		InBuffer      []byte `ndr:"unique,size=InBufferSize"`
		InBufferSize  uint32
		OutBufferSize uint32
	}
	controlOut struct {
		OutBufferSize      uint32 `ndr:"-"`
		OutBuffer          []byte `ndr:"size=OutBufferSize,len=Returned"`
		Returned, Required uint32
		RPCStatus          uint32 `ndr:"v3"`
		Return             uint32 `ndr:"status"`
	}
	enumValueOut struct {
		Name     string `ndr:"unique"`
		Type     uint32
		Data     []byte `ndr:"size=DataSize"`
		DataSize uint32
		Total    uint32
	}

	filterAndType struct {
		Type  uint32
		Flags int64
	}
	notificationData struct {
		Filter                 filterAndType
		Buffer                 []byte `ndr:"unique,size=BufferSize"`
		BufferSize             uint32
		ID, Parent, Name, Kind string `ndr:"unique"`
	}
	notification struct {
		Key  Uptr
		Data notificationData
	}
	notifyOut struct {
		Notifications []notification `ndr:"unique,size=Count"`
		Count         uint32
		Return        uint32
	}
	addNotifyIn struct {
		Notify, Object Handle
		Filter         filterAndType
		Key, Version   uint32
		Targeted       uint8
	}
	orderIn struct {
		Count uint32
		IDs   []string `ndr:"size=Count,elem=unique"`
	}
	passwordStatus struct {
		Node         uint32
		SetAttempted uint8
		Return       uint32
	}
	passwordOut struct {
		Size     uint32           `ndr:"-"`
		Statuses []passwordStatus `ndr:"size=Size,len=Returned"`
		Returned uint32
		Return   uint32
	}
	passwordIn struct {
		Password string
		Flags    Enum
		Size     uint32
	}
	nodeListIn struct {
		Group Handle
		List  []uint16 `ndr:"unique,size=Size"`
		Size  uint32
	}

	tower struct {
		Length uint32
		Octets []byte `ndr:"size=Length"`
	}
	entry struct {
		Object     uuid.UUID
		Tower      *tower `ndr:"unique"`
		Annotation string `ndr:"ascii,max=64"`
	}
	lookupOut struct {
		Handle  Handle
		Num     uint32
		Max     uint32  `ndr:"-"`
		Entries []entry `ndr:"size=Max,len=Num"`
		Status  uint32
	}
	mapIn struct {
		Object *uuid.UUID `ndr:"ptr"`
		Tower  *tower     `ndr:"ptr"`
		Handle Handle
		Max    uint32
	}
	mapOut struct {
		Handle Handle
		Num    uint32
		Max    uint32   `ndr:"-"`
		Towers []*tower `ndr:"size=Max,len=Num"`
		Status uint32
	}
	ifID struct {
		UUID         uuid.UUID
		Major, Minor uint16
	}
	ifIDs struct {
		Count uint32
		IDs   []*ifID `ndr:"size=Count"`
	}
	ifIDsOut struct {
		IDs    *ifIDs `ndr:"unique"`
		Status uint32
	}
	statsOut struct {
		Count  uint32
		Stats  []uint32 `ndr:"size=Count"`
		Status uint32
	}
	princOut struct {
		Size   uint32 `ndr:"-"`
		Name   string `ndr:"ascii,size=Size"`
		Status uint32
	}

	// nestedConf ends with a conformant struct, so the count precedes the outer struct.
	nestedConf struct {
		A uint16
		L struct {
			B     uint64
			Count uint16
			Octet []byte `ndr:"size=Count"`
		}
	}
	oddOut struct {
		Conf   nestedConf
		Pad    uint8
		Fixed  [3]*enumEntry
		Words  [3]uint16
		Text   *string `ndr:"unique"`
		Latin  *string `ndr:"ptr,ascii"`
		V2     uint64  `ndr:"v2"`
		Sparse struct {
			Big  uint64
			Tiny uint8
		}
		After    uint8
		Full     []string `ndr:"ptr,size=FullSize,len=FullLen,elem=unique,ascii"`
		FullSize uint16
		FullLen  uint8
		Wide     string `ndr:"max=8"`
		Int8     int8
		Int16    int16
		Int64    int64
	}
)

// types holds a zero value of each test type.
var types = []any{
	closeIn{},
	nameOut{},
	versionOut{},
	openIn{},
	enumOut{},
	groupEnumOut{},
	createKeyIn{},
	controlIn{},
	controlOut{},
	enumValueOut{},
	notifyOut{},
	addNotifyIn{},
	orderIn{},
	passwordOut{},
	passwordIn{},
	nodeListIn{},
	lookupOut{},
	mapIn{},
	mapOut{},
	ifIDsOut{},
	statsOut{},
	princOut{},
	oddOut{},
}

// formats lists every format that a peer may request, in every edition.
var formats = []Format{
	{Syntax: NDR20, Version: 3},
	{Syntax: NDR64, Version: 3},
	{Syntax: NDR20, Version: 2},
	{Syntax: NDR64, Version: 2},
	{Syntax: NDR20, BigEndian: true, Version: 3},
	{Syntax: NDR64, BigEndian: true, Version: 2},
	{},
	{Syntax: NDR64},
}
