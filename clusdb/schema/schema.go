// Package schema defines where a cluster keeps its objects in the registry: key paths, value names
// and object classes. It also maintains the records of networks and network interfaces.
package schema

import (
	"errors"
	"fmt"
	"strconv"

	"clusd/clusdb/registry"
)

// The container keys below the root. An object is a sub-key of its container,
// with its id for a name, and has a sub-key Parameters for private and unknown properties.
const (
	KeyNodes             = "Nodes"
	KeyGroups            = "Groups"
	KeyResources         = "Resources"
	KeyResourceTypes     = "ResourceTypes"
	KeyNetworks          = "Networks"
	KeyNetworkInterfaces = "NetworkInterfaces"
	KeyGroupSets         = "GroupSets"
	KeyAffinityRules     = "AffinityRules"
	KeyQuorum            = "Quorum"
	KeyCheckpoints       = "Checkpoints"
	KeyDependencies      = "Dependencies"
	KeyParameters        = "Parameters"
	KeyRegSync           = "RegSync"
	KeyCryptoSync        = "CryptoSync"
)

// Values of the root key.
const (
	ValClusterName     = "ClusterName"
	ValClusterID       = "ClusterInstanceID"
	ValNameResource    = "ClusterNameResource"
	ValSecurity        = "Security Descriptor"
	ValNextNodeID      = "NextNodeID"
	ValFunctionalLevel = "ClusterFunctionalLevel"
	ValUpgradeVersion  = "ClusterUpgradeVersion"
)

// Values that several classes of objects have.
const (
	ValName            = "Name"
	ValDescription     = "Description"
	ValPersistentState = "PersistentState"
	ValFlags           = "Flags"
	ValLooksAlive      = "LooksAlivePollInterval"
	ValIsAlive         = "IsAlivePollInterval"
	ValPendingTimeout  = "PendingTimeout"
	ValDeadlockTimeout = "DeadlockTimeout"
	ValAddress         = "Address"
	ValIPv4Addresses   = "IPv4Addresses"
	ValIPv6Addresses   = "IPv6Addresses"
)

// Values of a node.
const (
	ValNodeName       = "NodeName"
	ValNodeHighest    = "NodeHighestVersion"
	ValNodeLowest     = "NodeLowestVersion"
	ValMajorVersion   = "MajorVersion"
	ValMinorVersion   = "MinorVersion"
	ValBuildNumber    = "BuildNumber"
	ValCSDVersion     = "CSDVersion"
	ValNodeInstanceID = "NodeInstanceID"
	ValNodeWeight     = "NodeWeight"
	ValDynamicWeight  = "DynamicWeight"
	ValPaused         = "Paused"
)

// Values of a group, of a group set and of an affinity rule.
const (
	ValContains        = "Contains"
	ValPreferredOwners = "PreferredOwners"
	ValGroupType       = "GroupType"
	ValGroups          = "Groups"
	ValDependsOn       = "DependsOn"         // IDs of groups or of group sets
	ValDependsOnSet    = "DependsOnGroupSet" // id of the one group set that a group depends on
	ValNeedsClones     = "NeedsClones"       // names of the clones that a group or a clone needs on its node
	ValFollows         = "Follows"           // IDs of the groups and roles that a group follows
	ValIsGlobal        = "IsGlobal"
)

// Values of a resource and of a resource type.
const (
	ValType           = "Type"
	ValPossibleOwners = "PossibleOwners"
	ValDependencies   = "DependencyExpression"
	ValDLLName        = "DllName"
	ValPossibleNodes  = "PossibleNodes"
	ValDNSName        = "DnsName"
	ValDNSSuffix      = "DnsSuffix"
	ValSeparate       = "SeparateMonitor"
)

// Values of a network and of a network interface.
const (
	ValRole              = "Role"
	ValMetric            = "Metric"
	ValAutoMetric        = "AutoMetric"
	ValAddressMask       = "AddressMask"
	ValSubnetMask        = "SubnetMask"   // of an IP Address
	ValPrefixLength      = "PrefixLength" // of an IPv6 Address
	ValIPv4PrefixLengths = "IPv4PrefixLengths"
	ValIPv6PrefixLengths = "IPv6PrefixLengths"
	ValPriority          = "Priority"
	ValNode              = "Node"
	ValNetwork           = "Network"
	ValAdapter           = "Adapter"
	ValAdapterID         = "AdapterId"
	ValDHCPEnabled       = "DhcpEnabled"
)

// Values of the quorum key.
const (
	ValQuorumResource = "Resource"
	ValQuorumPath     = "Path"
	ValQuorumLogSize  = "MaxQuorumLogSize"
)

// Values of the root key about votes.
const (
	ValDynamicQuorum        = "DynamicQuorum"        // votes follow who is up; default 1. Its property is DynamicQuorumEnabled
	ValWitnessDynamicWeight = "WitnessDynamicWeight" // whether the witness has a vote; only the leader writes it
)

// Bits and numbers in the values.
const (
	FlagCore              = 1 // in Flags: cannot be deleted (CLUS_FLAG_CORE)
	GroupTypeCore         = 1 // CLUSGROUP_TYPE of "Cluster Group"
	GroupTypeStorage      = 2 // of "Available Storage"
	GroupTypeUnknown      = 9999
	PersistentOffline     = 0
	PersistentOnline      = 1
	RoleInternalAndClient = 3
)

// ClusterName is the name of the cluster.
func ClusterName(tx *registry.Tx) (string, error) { return tx.String(registry.Root, ValClusterName) }

// Node is one node of the cluster.
type Node struct {
	ID       uint32
	Key      registry.KeyID
	Name     string
	Instance string // GUID
	Paused   bool
	Weight   uint32
	Version
}

// Nodes lists the nodes in order of their IDs.
func Nodes(tx *registry.Tx) ([]Node, error) {
	top, err := tx.OpenKey(registry.Root, KeyNodes)
	if err != nil {
		return nil, fmt.Errorf("open %s: %w", KeyNodes, err)
	}
	var nodes []Node
	for k, err := range tx.SubKeys(top) {
		if err != nil {
			return nil, err
		}
		id, err := strconv.ParseUint(k.Name, 10, 32)
		if err != nil {
			continue // a key that a client made here
		}
		n, err := readNode(tx, k.ID)
		if err != nil {
			return nil, fmt.Errorf("read node %s: %w", k.Name, err)
		}
		n.ID = uint32(id)
		i := len(nodes)
		nodes = append(nodes, n)
		for ; i > 0 && nodes[i-1].ID > n.ID; i-- {
			nodes[i] = nodes[i-1]
		}
		nodes[i] = n
	}
	return nodes, nil
}

func readNode(tx *registry.Tx, key registry.KeyID) (n Node, err error) {
	n.Key, n.Weight = key, 1 // the default that clients see
	n.Name, err = tx.String(key, ValNodeName)
	errs := []error{err}
	n.Instance, err = tx.String(key, ValNodeInstanceID)
	errs = append(errs, err)
	var paused uint32
	for _, v := range []struct {
		name string
		to   *uint32
	}{
		{ValPaused, &paused},
		{ValNodeWeight, &n.Weight},
		{ValMajorVersion, &n.Major},
		{ValMinorVersion, &n.Minor},
		{ValBuildNumber, &n.Build},
		{ValNodeHighest, &n.Highest},
		{ValNodeLowest, &n.Lowest},
	} {
		*v.to, err = tx.DWord(key, v.name, *v.to)
		errs = append(errs, err)
	}
	n.Paused = paused != 0
	return n, errors.Join(errs...)
}

// ClusterSecurity returns the cluster's self-relative security descriptor as stored, or ErrNotFound
// if it was never set.
func ClusterSecurity(tx *registry.Tx) ([]byte, error) {
	v, err := tx.Value(registry.Root, ValSecurity)
	return v.Data, err
}

// Class is a class of objects of the cluster.
type Class uint8

// The classes.
const (
	ClassNode Class = iota + 1
	ClassResourceType
	ClassResource
	ClassGroup
	ClassNetwork
	ClassNetInterface
	ClassGroupSet
	ClassAffinityRule
)

// Container is the key that holds the objects of a class.
func (c Class) Container() string {
	switch c {
	case ClassNode:
		return KeyNodes
	case ClassResourceType:
		return KeyResourceTypes
	case ClassResource:
		return KeyResources
	case ClassGroup:
		return KeyGroups
	case ClassNetwork:
		return KeyNetworks
	case ClassNetInterface:
		return KeyNetworkInterfaces
	case ClassGroupSet:
		return KeyGroupSets
	case ClassAffinityRule:
		return KeyAffinityRules
	}
	return ""
}

// Object is one object of a class.
type Object struct {
	ID   string // the name of its key: a GUID, a node number, or the name of a type or rule
	Key  registry.KeyID
	Name string // of a resource type: its display name
	Role uint32 // of a network
}

// Objects lists the objects of a class in order of their IDs.
func Objects(tx *registry.Tx, c Class) ([]Object, error) {
	top, err := tx.OpenKey(registry.Root, c.Container())
	if errors.Is(err, registry.ErrNotFound) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("open %s: %w", c.Container(), err)
	}
	var list []Object
	for k, err := range tx.SubKeys(top) {
		if err != nil {
			return nil, err
		}
		o := Object{ID: k.Name, Key: k.ID}
		if c == ClassNode {
			o.Name, err = tx.String(k.ID, ValNodeName)
		} else {
			o.Name, err = ObjectName(tx, k.ID, k.Name)
		}
		if err == nil && c == ClassNetwork {
			o.Role, err = tx.DWord(k.ID, ValRole, RoleInternalAndClient)
		}
		if err != nil {
			return nil, fmt.Errorf("read %s\\%s: %w", c.Container(), k.Name, err)
		}
		list = append(list, o)
	}
	return list, nil
}

// Version is a persona: the numbers of a Windows Server version ([MS-CMRP] notes 23 and 24).
type Version struct {
	Major, Minor, Build uint32 // of the operating system: 10, 0, 20348
	Highest, Lowest     uint32 // of the cluster software: 0x000b0003
}

// Personas are the versions that a cluster can report, by their year.
func Personas() map[int]Version {
	return map[int]Version{
		2016: {10, 0, 14393, 0x00090003, 0x00090003},
		2019: {10, 0, 17763, 0x000a0003, 0x00090003},
		2022: {10, 0, 20348, 0x000b0003, 0x000a0003},
		2025: {10, 0, 26100, 0x000c0006, 0x000b0003},
	}
}

// DefaultPersona is the year of the version that a new cluster reports.
const DefaultPersona = 2022

// Touch marks the container of a class as changed. Caches that check KeyInfo.Changed then reload,
// and an Update that has read the container conflicts. Call it after changing a name or the
// contents of a group.
func Touch(tx *registry.Tx, c Class) error {
	top, _, err := tx.CreateKey(registry.Root, c.Container(), nil)
	if err != nil {
		return err
	}
	if err := tx.SetDWord(top, touchMark, 0); err != nil {
		return err
	}
	return tx.DeleteValue(top, touchMark)
}
