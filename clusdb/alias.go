package clusdb

import (
	"net/netip"

	"clusd/clusdb/quorum"
	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
)

// This file re-exports the names that packages registry, schema and quorum define. Add no new ones.

// OpError is an alias of [registry.OpError].
//
// Deprecated: Use [registry.OpError].
type OpError = registry.OpError

// KeyID is an alias of [registry.KeyID].
//
// Deprecated: Use [registry.KeyID].
type KeyID = registry.KeyID

// ValueType is an alias of [registry.ValueType].
//
// Deprecated: Use [registry.ValueType].
type ValueType = registry.ValueType

// Value is an alias of [registry.Value].
//
// Deprecated: Use [registry.Value].
type Value = registry.Value

// SubKey is an alias of [registry.SubKey].
//
// Deprecated: Use [registry.SubKey].
type SubKey = registry.SubKey

// KeyInfo is an alias of [registry.KeyInfo].
//
// Deprecated: Use [registry.KeyInfo].
type KeyInfo = registry.KeyInfo

// Who is an alias of [registry.Who].
//
// Deprecated: Use [registry.Who].
type Who = registry.Who

// HistoryFilter is an alias of [registry.HistoryFilter].
//
// Deprecated: Use [registry.HistoryFilter].
type HistoryFilter = registry.HistoryFilter

// Event is an alias of [registry.Event].
//
// Deprecated: Use [registry.Event].
type Event = registry.Event

// EventOp is an alias of [registry.EventOp].
//
// Deprecated: Use [registry.EventOp].
type EventOp = registry.EventOp

// NodeState is an alias of [registry.NodeState].
//
// Deprecated: Use [registry.NodeState].
type NodeState = registry.NodeState

// Tx is an alias of [registry.Tx].
//
// Deprecated: Use [registry.Tx].
type Tx = registry.Tx

// Volatile is an alias of [registry.Volatile].
//
// Deprecated: Use [registry.Volatile].
type Volatile = registry.Volatile

// Change is an alias of [registry.Change].
//
// Deprecated: Use [registry.Change].
type Change = registry.Change

// ChangeKind is an alias of [registry.ChangeKind].
//
// Deprecated: Use [registry.ChangeKind].
type ChangeKind = registry.ChangeKind

// ChangeOp is an alias of [registry.ChangeOp].
//
// Deprecated: Use [registry.ChangeOp].
type ChangeOp = registry.ChangeOp

// Constants of package registry.
//
// Deprecated: Use the same names in package registry.
const (
	RideThroughVersion = registry.RideThroughVersion
	KnownVersion       = registry.KnownVersion
	ChainsVersion      = registry.ChainsVersion
	Root               = registry.Root
	TypeNone           = registry.TypeNone
	TypeSZ             = registry.TypeSZ
	TypeExpandSZ       = registry.TypeExpandSZ
	TypeBinary         = registry.TypeBinary
	TypeDWord          = registry.TypeDWord
	TypeMultiSZ        = registry.TypeMultiSZ
	TypeQWord          = registry.TypeQWord
	MaxKeyName         = registry.MaxKeyName
	MaxValueName       = registry.MaxValueName
	MaxValueSize       = registry.MaxValueSize
	MaxSecurity        = registry.MaxSecurity
	MaxDepth           = registry.MaxDepth
	MaxCommandOps      = registry.MaxCommandOps
	MaxCommandBytes    = registry.MaxCommandBytes
	MaxVolatileName    = registry.MaxVolatileName
	MaxVolatileSize    = registry.MaxVolatileSize
	KeyCreated         = registry.KeyCreated
	KeyDeleted         = registry.KeyDeleted
	ValueSet           = registry.ValueSet
	ValueDeleted       = registry.ValueDeleted
	SecuritySet        = registry.SecuritySet
	VolatileSet        = registry.VolatileSet
	VolatileDeleted    = registry.VolatileDeleted
	VolatilesCleared   = registry.VolatilesCleared
	NodeUp             = registry.NodeUp
	NodeDown           = registry.NodeDown
	Asked              = registry.Asked
)

// Errors of package registry.
//
// Deprecated: Use the same names in package registry.
var (
	ErrNotFound    = registry.ErrNotFound
	ErrKeyDeleted  = registry.ErrKeyDeleted
	ErrHasSubKeys  = registry.ErrHasSubKeys
	ErrNoMore      = registry.ErrNoMore
	ErrInvalidName = registry.ErrInvalidName
	ErrTooLarge    = registry.ErrTooLarge
	ErrTooDeep     = registry.ErrTooDeep
	ErrConflict    = registry.ErrConflict
	ErrNoKey       = registry.ErrNoKey
	ErrReadTx      = registry.ErrReadTx
	ErrRefused     = registry.ErrRefused
	ErrNotLeader   = registry.ErrNotLeader
)

// SameName calls [registry.SameName].
//
// Deprecated: Use [registry.SameName].
func SameName(a string, b string) bool { return registry.SameName(a, b) }

// FoldName calls [registry.FoldName].
//
// Deprecated: Use [registry.FoldName].
func FoldName(name string) string { return registry.FoldName(name) }

// SecretsFile calls [registry.SecretsFile].
//
// Deprecated: Use [registry.SecretsFile].
func SecretsFile(dir string) string { return registry.SecretsFile(dir) }

// EncodeSZ calls [registry.EncodeSZ].
//
// Deprecated: Use [registry.EncodeSZ].
func EncodeSZ(s string) []byte { return registry.EncodeSZ(s) }

// DecodeSZ calls [registry.DecodeSZ].
//
// Deprecated: Use [registry.DecodeSZ].
func DecodeSZ(data []byte) string { return registry.DecodeSZ(data) }

// EncodeMultiSZ calls [registry.EncodeMultiSZ].
//
// Deprecated: Use [registry.EncodeMultiSZ].
func EncodeMultiSZ(list []string) []byte { return registry.EncodeMultiSZ(list) }

// DecodeMultiSZ calls [registry.DecodeMultiSZ].
//
// Deprecated: Use [registry.DecodeMultiSZ].
func DecodeMultiSZ(data []byte) []string { return registry.DecodeMultiSZ(data) }

// EncodeDWord calls [registry.EncodeDWord].
//
// Deprecated: Use [registry.EncodeDWord].
func EncodeDWord(v uint32) []byte { return registry.EncodeDWord(v) }

// EncodeValue calls [registry.EncodeValue].
//
// Deprecated: Use [registry.EncodeValue].
func EncodeValue(v any) (ValueType, []byte) { return registry.EncodeValue(v) }

// ResourceType is an alias of [schema.ResourceType].
//
// Deprecated: Use [schema.ResourceType].
type ResourceType = schema.ResourceType

// Interface is an alias of [schema.Interface].
//
// Deprecated: Use [schema.Interface].
type Interface = schema.Interface

// Heartbeat is an alias of [schema.Heartbeat].
//
// Deprecated: Use [schema.Heartbeat].
type Heartbeat = schema.Heartbeat

// Adapters is an alias of [schema.Adapters].
//
// Deprecated: Use [schema.Adapters].
type Adapters = schema.Adapters

// NetworkInterface is an alias of [schema.NetworkInterface].
//
// Deprecated: Use [schema.NetworkInterface].
type NetworkInterface = schema.NetworkInterface

// Node is an alias of [schema.Node].
//
// Deprecated: Use [schema.Node].
type Node = schema.Node

// Class is an alias of [schema.Class].
//
// Deprecated: Use [schema.Class].
type Class = schema.Class

// Object is an alias of [schema.Object].
//
// Deprecated: Use [schema.Object].
type Object = schema.Object

// Version is an alias of [schema.Version].
//
// Deprecated: Use [schema.Version].
type Version = schema.Version

// Constants of package schema.
//
// Deprecated: Use the same names in package schema.
const (
	VolatileInterface       = schema.VolatileInterface
	VolatileNetwork         = schema.VolatileNetwork
	VolatileNodeStatus      = schema.VolatileNodeStatus
	RoleInternal            = schema.RoleInternal
	ValSameSubnetDelay      = schema.ValSameSubnetDelay
	ValSameSubnetThreshold  = schema.ValSameSubnetThreshold
	ValCrossSubnetDelay     = schema.ValCrossSubnetDelay
	ValCrossSubnetThreshold = schema.ValCrossSubnetThreshold
	KeyNodes                = schema.KeyNodes
	KeyGroups               = schema.KeyGroups
	KeyResources            = schema.KeyResources
	KeyResourceTypes        = schema.KeyResourceTypes
	KeyNetworks             = schema.KeyNetworks
	KeyNetworkInterfaces    = schema.KeyNetworkInterfaces
	KeyGroupSets            = schema.KeyGroupSets
	KeyAffinityRules        = schema.KeyAffinityRules
	KeyQuorum               = schema.KeyQuorum
	KeyCheckpoints          = schema.KeyCheckpoints
	KeyDependencies         = schema.KeyDependencies
	KeyParameters           = schema.KeyParameters
	KeyRegSync              = schema.KeyRegSync
	KeyCryptoSync           = schema.KeyCryptoSync
	ValClusterName          = schema.ValClusterName
	ValClusterID            = schema.ValClusterID
	ValNameResource         = schema.ValNameResource
	ValSecurity             = schema.ValSecurity
	ValNextNodeID           = schema.ValNextNodeID
	ValFunctionalLevel      = schema.ValFunctionalLevel
	ValUpgradeVersion       = schema.ValUpgradeVersion
	ValName                 = schema.ValName
	ValDescription          = schema.ValDescription
	ValPersistentState      = schema.ValPersistentState
	ValFlags                = schema.ValFlags
	ValLooksAlive           = schema.ValLooksAlive
	ValIsAlive              = schema.ValIsAlive
	ValPendingTimeout       = schema.ValPendingTimeout
	ValDeadlockTimeout      = schema.ValDeadlockTimeout
	ValAddress              = schema.ValAddress
	ValIPv4Addresses        = schema.ValIPv4Addresses
	ValIPv6Addresses        = schema.ValIPv6Addresses
	ValNodeName             = schema.ValNodeName
	ValNodeHighest          = schema.ValNodeHighest
	ValNodeLowest           = schema.ValNodeLowest
	ValMajorVersion         = schema.ValMajorVersion
	ValMinorVersion         = schema.ValMinorVersion
	ValBuildNumber          = schema.ValBuildNumber
	ValCSDVersion           = schema.ValCSDVersion
	ValNodeInstanceID       = schema.ValNodeInstanceID
	ValNodeWeight           = schema.ValNodeWeight
	ValDynamicWeight        = schema.ValDynamicWeight
	ValPaused               = schema.ValPaused
	ValContains             = schema.ValContains
	ValPreferredOwners      = schema.ValPreferredOwners
	ValGroupType            = schema.ValGroupType
	ValGroups               = schema.ValGroups
	ValDependsOn            = schema.ValDependsOn
	ValDependsOnSet         = schema.ValDependsOnSet
	ValIsGlobal             = schema.ValIsGlobal
	ValType                 = schema.ValType
	ValPossibleOwners       = schema.ValPossibleOwners
	ValDependencies         = schema.ValDependencies
	ValDLLName              = schema.ValDLLName
	ValPossibleNodes        = schema.ValPossibleNodes
	ValDNSName              = schema.ValDNSName
	ValDNSSuffix            = schema.ValDNSSuffix
	ValSeparate             = schema.ValSeparate
	ValRole                 = schema.ValRole
	ValMetric               = schema.ValMetric
	ValAutoMetric           = schema.ValAutoMetric
	ValAddressMask          = schema.ValAddressMask
	ValSubnetMask           = schema.ValSubnetMask
	ValPrefixLength         = schema.ValPrefixLength
	ValIPv4PrefixLengths    = schema.ValIPv4PrefixLengths
	ValIPv6PrefixLengths    = schema.ValIPv6PrefixLengths
	ValPriority             = schema.ValPriority
	ValNode                 = schema.ValNode
	ValNetwork              = schema.ValNetwork
	ValAdapter              = schema.ValAdapter
	ValAdapterID            = schema.ValAdapterID
	ValDHCPEnabled          = schema.ValDHCPEnabled
	ValQuorumResource       = schema.ValQuorumResource
	ValQuorumPath           = schema.ValQuorumPath
	ValQuorumLogSize        = schema.ValQuorumLogSize
	ValDynamicQuorum        = schema.ValDynamicQuorum
	ValWitnessDynamicWeight = schema.ValWitnessDynamicWeight
	FlagCore                = schema.FlagCore
	GroupTypeCore           = schema.GroupTypeCore
	GroupTypeStorage        = schema.GroupTypeStorage
	GroupTypeUnknown        = schema.GroupTypeUnknown
	PersistentOffline       = schema.PersistentOffline
	PersistentOnline        = schema.PersistentOnline
	RoleInternalAndClient   = schema.RoleInternalAndClient
	ClassNode               = schema.ClassNode
	ClassResourceType       = schema.ClassResourceType
	ClassResource           = schema.ClassResource
	ClassGroup              = schema.ClassGroup
	ClassNetwork            = schema.ClassNetwork
	ClassNetInterface       = schema.ClassNetInterface
	ClassGroupSet           = schema.ClassGroupSet
	ClassAffinityRule       = schema.ClassAffinityRule
	DefaultPersona          = schema.DefaultPersona
)

// Checkpoints calls [schema.Checkpoints].
//
// Deprecated: Use [schema.Checkpoints].
func Checkpoints(tx *Tx, resource string) (paths []string, changed uint64, err error) {
	return schema.Checkpoints(tx, resource)
}

// ContentsKey calls [schema.ContentsKey].
//
// Deprecated: Use [schema.ContentsKey].
func ContentsKey(resource string) string { return schema.ContentsKey(resource) }

// ContentsValue calls [schema.ContentsValue].
//
// Deprecated: Use [schema.ContentsValue].
func ContentsValue(path string) string { return schema.ContentsValue(path) }

// RefusalsKey calls [schema.RefusalsKey].
//
// Deprecated: Use [schema.RefusalsKey].
func RefusalsKey(resource string, path string) string { return schema.RefusalsKey(resource, path) }

// MarksKey calls [schema.MarksKey].
//
// Deprecated: Use [schema.MarksKey].
func MarksKey(resource string, path string) string { return schema.MarksKey(resource, path) }

// Refusals calls [schema.Refusals].
//
// Deprecated: Use [schema.Refusals].
func Refusals(tx *Tx) (map[string][]string, error) { return schema.Refusals(tx) }

// DefaultTypes calls [schema.DefaultTypes].
//
// Deprecated: Use [schema.DefaultTypes].
func DefaultTypes() ([]ResourceType, error) { return schema.DefaultTypes() }

// NewID calls [schema.NewID].
//
// Deprecated: Use [schema.NewID].
func NewID() string { return schema.NewID() }

// MachineInterfaces calls [schema.MachineInterfaces].
//
// Deprecated: Use [schema.MachineInterfaces].
func MachineInterfaces() ([]Interface, error) { return schema.MachineInterfaces() }

// DefaultHeartbeat calls [schema.DefaultHeartbeat].
//
// Deprecated: Use [schema.DefaultHeartbeat].
func DefaultHeartbeat() Heartbeat { return schema.DefaultHeartbeat() }

// ReadHeartbeat calls [schema.ReadHeartbeat].
//
// Deprecated: Use [schema.ReadHeartbeat].
func ReadHeartbeat(tx *Tx) (Heartbeat, error) { return schema.ReadHeartbeat(tx) }

// SetInterfaces calls [schema.SetInterfaces].
//
// Deprecated: Use [schema.SetInterfaces].
func SetInterfaces(tx *Tx, nodes ...Adapters) (changed bool, err error) {
	return schema.SetInterfaces(tx, nodes...)
}

// NarrowNetworks calls [schema.NarrowNetworks].
//
// Deprecated: Use [schema.NarrowNetworks].
func NarrowNetworks(tx *Tx, adapters map[uint32][]Interface) (changed bool, err error) {
	return schema.NarrowNetworks(tx, adapters)
}

// SubnetsOf calls [schema.SubnetsOf].
//
// Deprecated: Use [schema.SubnetsOf].
func SubnetsOf(tx *Tx, network KeyID) (subnets [2]netip.Prefix, err error) {
	return schema.SubnetsOf(tx, network)
}

// NetworkInterfaces calls [schema.NetworkInterfaces].
//
// Deprecated: Use [schema.NetworkInterfaces].
func NetworkInterfaces(tx *Tx) ([]NetworkInterface, error) { return schema.NetworkInterfaces(tx) }

// ClusterName calls [schema.ClusterName].
//
// Deprecated: Use [schema.ClusterName].
func ClusterName(tx *Tx) (string, error) { return schema.ClusterName(tx) }

// Nodes calls [schema.Nodes].
//
// Deprecated: Use [schema.Nodes].
func Nodes(tx *Tx) ([]Node, error) { return schema.Nodes(tx) }

// ClusterSecurity calls [schema.ClusterSecurity].
//
// Deprecated: Use [schema.ClusterSecurity].
func ClusterSecurity(tx *Tx) ([]byte, error) { return schema.ClusterSecurity(tx) }

// Objects calls [schema.Objects].
//
// Deprecated: Use [schema.Objects].
func Objects(tx *Tx, c Class) ([]Object, error) { return schema.Objects(tx, c) }

// Personas calls [schema.Personas].
//
// Deprecated: Use [schema.Personas].
func Personas() map[int]Version { return schema.Personas() }

// Touch calls [schema.Touch].
//
// Deprecated: Use [schema.Touch].
func Touch(tx *Tx, c Class) error { return schema.Touch(tx, c) }

// Vote is an alias of [quorum.Vote].
//
// Deprecated: Use [quorum.Vote].
type Vote = quorum.Vote

// Quorum is an alias of [quorum.Quorum].
//
// Deprecated: Use [quorum.Quorum].
type Quorum = quorum.Quorum

// Constants of package quorum.
//
// Deprecated: Use the same names in package quorum.
const (
	WitnessNode = quorum.WitnessNode
)
