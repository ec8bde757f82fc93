package shapes

import (
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"clusd/opnums/wire"
)

// The access that the survey requests. A server refuses changes through such handles, whatever the
// rights of the account.
const (
	genericRead = 0x80000000 // [MS-CMRP] 3.1.4.2.116
	keyRead     = 0x00020019 // [MS-CMRP] 3.1.4.2.29
)

// allowedMethods lists the methods that may be called, besides those of allowedControls.
var allowedMethods = strings.Fields(`
	OpenClusterEx CloseCluster GetClusterName GetClusterVersion GetClusterVersion2 GetQuorumResource
	CreateEnum CreateEnumEx CreateGroupEnum CreateResourceEnum CreateGroupSetEnum CreateResTypeEnum
	OpenNodeEx CloseNode GetNodeState GetNodeId CreateNodeEnum CreateNodeEnumEx
	OpenGroupEx CloseGroup GetGroupState GetGroupId CreateGroupResourceEnum
	OpenResourceEx CloseResource GetResourceState GetResourceId GetResourceType CreateResEnum
	GetResourceDependencyExpression
	OpenNetworkEx CloseNetwork GetNetworkState GetNetworkId CreateNetworkEnum
	OpenNetInterfaceEx CloseNetInterface GetNetInterfaceState GetNetInterfaceId
	OpenGroupSet CloseGroupSet
	GetRootKey OpenKey QueryInfoKey QueryValue CloseKey`)

// control is a control code that takes no input and only reads.
type control struct {
	code   uint32
	name   string // as in clusapi.h, without CLUSCTL_ and the class
	decode decoder
	traits trait
}

// trait is a set of facts about a control code.
type trait uint8

const (
	private    trait = 1 << iota // a site can add names to its list
	byType                       // the resource type answers it
	neverEmpty                   // the size of its output is not 0 at any site
)

// The names of the codes for private properties. With declaration, a resource type lists those of
// its resources.
const (
	privateValues         = "GET_PRIVATE_PROPERTIES"
	privateReadOnlyValues = "GET_RO_PRIVATE_PROPERTIES"
	privateFormats        = "GET_PRIVATE_PROPERTY_FMTS"
	declaration           = "GET_PRIVATE_RESOURCE_PROPERTY_FMTS"
)

// allowedControls lists the control codes that may be sent, by their method. The bits of a code do
// not show that it is harmless: CLUSTER_SHUTDOWN has those of a read. Codes that make a server ask
// its disks, DNS or Active Directory are left out too.
var allowedControls = func() map[string][]control {
	unknown := []control{{0x00, "UNKNOWN", fixedSize, 0}}
	id := []control{{0x39, "GET_ID", oneString, neverEmpty}}
	name := []control{{0x29, "GET_NAME", oneString, neverEmpty}}
	flags := []control{
		{0x05, "GET_CHARACTERISTICS", fixedSize, byType | neverEmpty},
		{0x09, "GET_FLAGS", fixedSize, neverEmpty},
	}
	common := []control{
		{0x55, "GET_RO_COMMON_PROPERTIES", propertyList, 0},
		{0x59, "GET_COMMON_PROPERTIES", propertyList, neverEmpty},
	}
	properties := slices.Concat(common, []control{
		{0x51, "ENUM_COMMON_PROPERTIES", nameList, 0},
		{0x65, "GET_COMMON_PROPERTY_FMTS", formatList, 0},
		{0x79, "ENUM_PRIVATE_PROPERTIES", nameList, private | byType},
		{0x7d, privateReadOnlyValues, propertyList, private | byType},
		{0x81, privateValues, propertyList, private | byType},
		{0x8d, privateFormats, formatList, private | byType},
	})
	object := slices.Concat(unknown, id, name, flags, properties)
	typed := []control{
		{0x0d, "GET_CLASS_INFO", fixedSize, byType | neverEmpty},
		{0x11, "GET_REQUIRED_DEPENDENCIES", valueList, byType},
	}
	failures := []control{
		{0x19, "GET_FAILURE_INFO", fixedSize, 0},
		{0x2d5d, "GET_STATE_CHANGE_TIME", fixedSize, 0},
	}
	return map[string][]control{
		"ResourceControl": ofClass(1, object, typed, failures, []control{
			{0x2d, "GET_RESOURCE_TYPE", oneString, neverEmpty},
			{0xa9, "GET_REGISTRY_CHECKPOINTS", stringList, 0},
			{0xb5, "GET_CRYPTO_CHECKPOINTS", stringList, 0},
			{0x169, "GET_NETWORK_NAME", oneString, byType},
			{0x175, "GET_DNS_NAME", oneString, byType},
		}),
		"ResourceTypeControl": ofClass(2, unknown, flags, properties, typed, []control{
			{0x15, "GET_ARB_TIMEOUT", fixedSize, byType},
			{0x69, "GET_COMMON_RESOURCE_PROPERTY_FMTS", formatList, 0},
			{0x91, declaration, formatList, byType},
		}),
		"GroupControl": append(ofClass(3, object, failures, []control{{0x2d9, "GET_LAST_MOVE_TIME", fixedSize, 0}}),
			control{0x08002d7d, "GET_PROVIDER_GROUPS", stringList, 0},
			control{0x08002d81, "GET_PROVIDER_GROUPSETS", stringList, 0}),
		"NodeControl":    ofClass(4, object, []control{{0x41, "GET_CLUSTER_SERVICE_ACCOUNT_NAME", oneString, 0}}),
		"NetworkControl": ofClass(5, object),
		"NetInterfaceControl": ofClass(6, object, []control{
			{0x31, "GET_NODE", oneString, neverEmpty},
			{0x35, "GET_NETWORK", oneString, neverEmpty},
		}),
		"ClusterControl": ofClass(7, unknown, properties, []control{
			{0x3d, "GET_FQDN", oneString, neverEmpty},
			{0x2101, "GET_OS_AND_OS_VERSION_INFO", anyData, 0},
			{0x2ddd, "ENUM_AFFINITY_RULE_NAMES", stringList, 0},
		}),
		"GroupSetControl": ofClass(8, id, common, []control{
			{0x2d71, "GET_GROUPS", stringList, 0},
			{0x2d75, "GET_PROVIDER_GROUPS", stringList, 0},
			{0x2d79, "GET_PROVIDER_GROUPSETS", stringList, 0},
		}),
	}
}()

// ofClass joins lists of codes, and puts the number of a class into the top byte of each.
func ofClass(class uint32, lists ...[]control) []control {
	all := slices.Concat(lists...)
	for i := range all {
		all[i].code |= class << 24
	}
	return all
}

// Allowed returns the opnums of all methods that this package can call. Each method for control
// codes has the codes that it can send.
func Allowed() map[uint16][]uint32 {
	all := map[uint16][]uint32{}
	for _, m := range wire.Methods() {
		if slices.Contains(allowedMethods, nameOf(m)) {
			all[m.Opnum] = nil
		}
		for _, c := range allowedControls[nameOf(m)] {
			all[m.Opnum] = append(all[m.Opnum], c.code)
		}
	}
	return all
}

var errNotAllowed = errors.New("the request is not on the list of reads")

// permit returns an error unless the request, which points to a struct of package wire, is on the
// list, has no input buffer and asks for no more than read access.
func permit(request any) error {
	name := nameOf(methodOf(request))
	fields := reflect.ValueOf(request).Elem()
	allowed := slices.Contains(allowedMethods, name)
	if code := fields.FieldByName("ControlCode"); code.IsValid() {
		listed := slices.ContainsFunc(allowedControls[name], func(c control) bool { return uint64(c.code) == code.Uint() })
		allowed = listed && fields.FieldByName("InBuffer").Len() == 0
	}
	if access := fields.FieldByName("DesiredAccess"); access.IsValid() {
		allowed = allowed && (access.Uint() == genericRead || access.Uint() == keyRead)
	}
	if !allowed {
		return fmt.Errorf("send %s: %w", name, errNotAllowed)
	}
	return nil
}

// methodOf returns the method of a request, or the zero Method for any other value.
func methodOf(request any) wire.Method {
	for _, m := range wire.Methods() {
		if reflect.TypeOf(m.In) == reflect.TypeOf(request).Elem() {
			return m
		}
	}
	return wire.Method{}
}

func nameOf(m wire.Method) string { return strings.TrimPrefix(m.API, "Api") }
