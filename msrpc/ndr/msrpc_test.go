package ndr

import (
	"bytes"
	"encoding/binary"
	"reflect"
	"testing"

	"github.com/oiweiwei/go-msrpc/midl/uuid"
	cmrp "github.com/oiweiwei/go-msrpc/msrpc/cmrp/clusapi3/v3"
	"github.com/oiweiwei/go-msrpc/msrpc/dcetypes"
	"github.com/oiweiwei/go-msrpc/msrpc/dtyp"
	epm "github.com/oiweiwei/go-msrpc/msrpc/epm/epm/v3"
	mgmt "github.com/oiweiwei/go-msrpc/msrpc/mgmt/mgmt/v1"
	other "github.com/oiweiwei/go-msrpc/ndr"
)

// sameBytes compares our stub with go-msrpc's. go-msrpc's referent ID is the pointer's offset
// before padding, plus one.
func sameBytes(ours, theirs []byte, f Format) bool {
	if len(ours) != len(theirs) {
		return false
	}
	id, width := uint32(0x20000), 4
	if f.Syntax == NDR64 {
		width = 8
	}
	ours = bytes.Clone(ours)
	for i := 0; i+width <= len(ours); i += width {
		their := binary.LittleEndian.Uint32(theirs[i:])
		if binary.LittleEndian.Uint32(ours[i:]) == id && int(their) > i+1-width && int(their) <= i+1 {
			binary.LittleEndian.PutUint32(ours[i:], their)
			id += 4
		}
	}
	return bytes.Equal(ours, theirs)
}

type theirMessage interface {
	other.Marshaler
	other.Unmarshaler
}

// pairs returns the same parameters as our structs and as those of github.com/oiweiwei/go-msrpc.
// The strings are ASCII and not empty, to avoid that library's bugs: it sends an empty string as
// NULL.
func pairs() []struct {
	ours   any
	theirs theirMessage
} {
	guid := &uuid.UUID{TimeLow: 1, TimeMid: 2, TimeHiAndVersion: 3, ClockSeqHiAndReserved: 4, ClockSeqLow: 5, Node: [6]byte{6, 7, 8, 9, 10, 11}}
	handle := Handle{4: 1, 8: 2, 10: 3, 12: 4, 13: 5, 14: 6, 15: 7, 16: 8, 17: 9, 18: 10, 19: 11}
	dce := &dcetypes.ContextHandle{UUID: dtyp.GUIDFromUUID(guid)}
	return []struct {
		ours   any
		theirs theirMessage
	}{
		{&closeIn{hRes(handle)}, &cmrp.CloseResourceRequest{Resource: (*cmrp.Resource)(dce)}},
		{&struct {
			Cluster, Node string `ndr:"unique"`
			Return        uint32
		}{"CLUSTER1", "NODE1", 5}, &cmrp.GetClusterNameResponse{ClusterName: "CLUSTER1", NodeName: "NODE1", Return: 5}},
		{&versionOut{10, 0, 20348, "Vendor", "CSD", &versionInfo{20, 1, 2, 3, 0}, 5, 6}, &cmrp.GetClusterVersion2Response{
			MajorVersion: 10, BuildNumber: 20348, VendorID: "Vendor", CSDVersion: "CSD",
			ClusterOperationVerInfo: &cmrp.ClusterOperationalVersionInfo{Size: 20, ClusterHighestVersion: 1, ClusterLowestVersion: 2, Flags: 3},
			RPCStatus:               5, Return: 6,
		}},
		{&struct{ Name string }{"R"}, &cmrp.OpenResourceRequest{ResourceName: "R"}},
		{&enumOut{&enumList{2, []enumEntry{{1, "one"}, {2, "second"}}}, 3, 4}, &cmrp.CreateEnumResponse{
			ReturnEnum: &cmrp.EnumList{EntryCount: 2, Entry: []*cmrp.EnumEntry{{Type: 1, Name: "one"}, {Type: 2, Name: "second"}}},
			RPCStatus:  3, Return: 4,
		}},
		{&enumOut{nil, 3, 4}, &cmrp.CreateEnumResponse{RPCStatus: 3, Return: 4}},
		{
			&groupEnumOut{&groupList{2, []groupEntry{{"n", "i", 3, "o", 4, 3, []byte{1, 2, 3}, 0, nil}, {"n2", "i2", 0, "o2", 0, 0, nil, 1, []byte{9}}}}, 1, 2},
			&cmrp.CreateGroupEnumResponse{ResultList: &cmrp.GroupEnumList{EntryCount: 2, Entry: []*cmrp.GroupEnumEntry{
				{Name: "n", ID: "i", State: 3, Owner: "o", Flags: 4, PropertiesLength: 3, Properties: []byte{1, 2, 3}},
				{Name: "n2", ID: "i2", Owner: "o2", ReadOnlyPropertiesLength: 1, ReadOnlyProperties: []byte{9}},
			}}, RPCStatus: 1, Return: 2},
		},
		{&createKeyIn{handle, "Groups", 1, 2, &securityAttributes{12, securityDescriptor{[]byte{1, 2, 3}, 3, 3}, 1}}, &cmrp.CreateKeyRequest{
			Key: (*cmrp.Key)(dce), SubKey: "Groups", Options: 1, DesiredAccess: 2,
			SecurityAttributes: &cmrp.SecurityAttributes{Length: 12, InheritHandle: 1, SecurityDescriptor: &cmrp.SecurityDescriptor{
				SecurityDescriptor: []byte{1, 2, 3}, InSecurityDescriptorLength: 3, OutSecurityDescriptorLength: 3,
			}},
		}},
		{&createKeyIn{Key: handle, SubKey: "G"}, &cmrp.CreateKeyRequest{Key: (*cmrp.Key)(dce), SubKey: "G"}},
		{&controlIn{hRes(handle), 7, []byte{1, 2, 3}, 3, 4}, &cmrp.ResourceControlRequest{
			Resource: (*cmrp.Resource)(dce), ControlCode: 7, InBuffer: []byte{1, 2, 3}, InBufferSize: 3, OutBufferSize: 4,
		}},
		{&struct {
			OutBufferSize                         uint32 `ndr:"-"`
			OutBuffer                             []byte `ndr:"size=OutBufferSize,len=Returned"`
			Returned, Required, RPCStatus, Return uint32
		}{8, []byte{1, 2, 3}, 3, 3, 4, 5}, &cmrp.ResourceControlResponse{
			OutBufferSize: 8, OutBuffer: []byte{1, 2, 3}, BytesReturned: 3, RequiredLength: 3, RPCStatus: 4, Return: 5,
		}},
		{&struct {
			Name                     string `ndr:"unique"`
			Type                     uint32
			Data                     []byte `ndr:"size=DataSize"`
			DataSize, Total, RPC, Rc uint32
		}{"v", 3, []byte{1, 2, 3, 4, 5}, 5, 6, 7, 8}, &cmrp.EnumValueResponse{
			ValueName: "v", Type: 3, Data: []byte{1, 2, 3, 4, 5}, DataLength: 5, TotalSize: 6, RPCStatus: 7, Return: 8,
		}},
		{&notifyOut{[]notification{
			{8, notificationData{filterAndType{1, -2}, []byte{1}, 1, "id", "p", "n", "t"}},
			{9, notificationData{filterAndType{3, 4}, nil, 0, "id2", "p2", "n2", "t2"}},
		}, 2, 5}, &cmrp.GetNotifyV2Response{
			Notifications: []*cmrp.NotificationRPC{
				{NotifyKey: 8, NotificationData: &cmrp.NotificationDataRPC{
					FilterAndType: &cmrp.NotifyFilterAndTypeRPC{ObjectType: 1, FilterFlags: -2},
					Buffer:        []byte{1}, BufferSize: 1, ObjectID: "id", ParentID: "p", Name: "n", Type: "t",
				}},
				{NotifyKey: 9, NotificationData: &cmrp.NotificationDataRPC{
					FilterAndType: &cmrp.NotifyFilterAndTypeRPC{ObjectType: 3, FilterFlags: 4},
					ObjectID:      "id2", ParentID: "p2", Name: "n2", Type: "t2",
				}},
			}, NotificationsLength: 2, Return: 5,
		}},
		{&orderIn{2, []string{"net1", "network2"}}, &cmrp.SetNetworkPriorityOrderRequest{NetworkCount: 2, NetworkIDList: []string{"net1", "network2"}}},
		{&mapIn{guid, &tower{3, []byte{1, 2, 3}}, handle, 4}, &epm.MapRequest{
			Object:   dtyp.GUIDFromUUID(guid),
			MapTower: &dcetypes.Tower{TowerLength: 3, TowerOctetString: []byte{1, 2, 3}}, EntryHandle: (*epm.LookupHandle)(dce), MaxTowers: 4,
		}},
		{&mapOut{handle, 2, 4, []*tower{{1, []byte{1}}, {2, []byte{2, 3}}}, 5}, &epm.MapResponse{
			MaxTowers: 4, EntryHandle: (*epm.LookupHandle)(dce),
			TowersLength: 2, Towers: []*dcetypes.Tower{{TowerLength: 1, TowerOctetString: []byte{1}}, {TowerLength: 2, TowerOctetString: []byte{2, 3}}}, Status: 5,
		}},
		{&ifIDsOut{&ifIDs{2, []*ifID{{*guid, 3, 0}, {*guid, 2, 1}}}, 5}, &mgmt.InquireInterfaceIDsResponse{
			InterfaceIDVector: &dcetypes.InterfaceIDVector{Count: 2, InterfaceID: []*dcetypes.InterfaceID{
				{UUID: dtyp.GUIDFromUUID(guid), VersMajor: 3}, {UUID: dtyp.GUIDFromUUID(guid), VersMajor: 2, VersMinor: 1},
			}}, Status: 5,
		}},
		{&statsOut{2, []uint32{3, 4}, 5}, &mgmt.InquireStatsResponse{Count: 2, Statistics: []uint32{3, 4}, Status: 5}},
	}
}

// Our stubs are byte for byte those of an independent implementation, and each side decodes the
// other's output.
func TestAgainstGoMSRPC(t *testing.T) {
	for _, p := range pairs() {
		for _, f := range []Format{{}, {Syntax: NDR64}} {
			theirs, err := other.Marshal(p.theirs)
			if f.Syntax == NDR64 {
				theirs, err = other.Marshal64(p.theirs)
			}
			if err != nil {
				t.Fatal(err)
			}
			ours, err := Append(nil, f, p.ours)
			if err != nil || !sameBytes(ours, theirs, f) {
				t.Errorf("%T, syntax %d: %v\n  ours %x\ntheirs %x", p.theirs, f.Syntax, err, ours, theirs)
				continue
			}
			got := reflect.New(reflect.TypeOf(p.ours).Elem()).Interface()
			if _, err = Decode(theirs, f, got); err != nil || !reflect.DeepEqual(got, p.ours) {
				t.Errorf("%T, syntax %d: %v: %+v", p.theirs, f.Syntax, err, got)
			}
			back := reflect.New(reflect.TypeOf(p.theirs).Elem()).Interface().(theirMessage)
			if f.Syntax == NDR64 {
				err = other.Unmarshal64(ours, back)
			} else {
				err = other.Unmarshal(ours, back)
			}
			if err != nil {
				t.Errorf("%T, syntax %d: they cannot decode: %v", p.theirs, f.Syntax, err)
			}
		}
	}
}
