package eventlog

import (
	"github.com/oiweiwei/go-msrpc/midl/uuid"

	"clusd/internal/winproto/even6"
)

// The IDs of the events. They are those of Windows, and so are their channels and levels.
const (
	nodeAdded            = 1007
	nodeEvicted          = 1011
	databaseDamaged      = 1057
	clusterFormed        = 1061
	nodeCameUp           = 1062
	nodeStopped          = 1063
	resourceFailed       = 1069
	databaseDiskFull     = 1080
	interfaceUp          = 1125
	interfaceUnreachable = 1126
	interfaceFailed      = 1127
	networkUp            = 1128
	networkPartitioned   = 1129
	networkDown          = 1130
	nodeLost             = 1135
	groupFailedOver      = 1153
	groupFailedBack      = 1154
	queuedMoveCancelled  = 1155
	quorumLost           = 1177
	dnsUpdateFailed      = 1196
	groupOnline          = 1201
	groupOffline         = 1204
	groupFailed          = 1205
	maintenanceBegan     = 1237
	maintenanceEnded     = 1238
	applicationUnhealthy = 1250
	failoversUsedUp      = 1254
	shareWitnessFailed   = 1562
	groupMoved           = 1641
	nodeQuarantined      = 1672
	drainFailed          = 1677
)

// The names of the fields in EventData.
const (
	fieldResource    = "ResourceName"
	fieldType        = "ResTypeDll"
	fieldGroup       = "ResourceGroup"
	fieldNode        = "NodeName"
	fieldSource      = "SourceNode"
	fieldDestination = "DestinationNode"
	fieldInterface   = "InterfaceName"
	fieldNetwork     = "NetworkName"
	fieldReason      = "Reason"
)

// definitions describes each event. Those of the level Information are in the channel Operational,
// and all others in System.
var definitions = []struct {
	id      uint16
	level   even6.Level
	fields  []string
	message string
}{
	{nodeAdded, even6.Information, []string{fieldNode, fieldReason}, "Node '%1' was added to the cluster. Reason: %2"},
	{nodeEvicted, even6.Warning, []string{fieldNode, fieldReason}, "Node '%1' was evicted. Reason: %2"},
	{databaseDamaged, even6.Critical, []string{fieldNode, fieldReason}, "The cluster database on node '%1' was found damaged. Reason: %2"},
	{clusterFormed, even6.Information, []string{fieldNode}, "The cluster has started, with '%1' as its first node."},
	{nodeCameUp, even6.Information, []string{fieldNode}, "Node '%1' is up."},
	{nodeStopped, even6.Information, []string{fieldNode}, "Node '%1' has stopped in order."},
	{
		resourceFailed, even6.Error,
		[]string{fieldResource, fieldGroup, fieldType, fieldReason},
		"Resource '%1' of type '%3' in group '%2' has failed. Reason: %4",
	},
	{databaseDiskFull, even6.Critical, []string{fieldNode, fieldReason}, "The disk of the cluster database on node '%1' is full. Reason: %2"},
	{interfaceUp, even6.Information, interfaceFields, "Interface '%1' of node '%2' on network '%3' is up again."},
	{interfaceUnreachable, even6.Warning, interfaceFields, "Interface '%1' of node '%2' on network '%3' reaches only some of the other nodes."},
	{interfaceFailed, even6.Error, interfaceFields, "Interface '%1' of node '%2' on network '%3' has failed."},
	{networkUp, even6.Information, []string{fieldNetwork}, "Network '%1' is up again."},
	{networkPartitioned, even6.Error, []string{fieldNetwork}, "Network '%1' is partitioned."},
	{networkDown, even6.Error, []string{fieldNetwork}, "Network '%1' is down."},
	{nodeLost, even6.Critical, []string{fieldNode, fieldReason}, "The cluster has lost node '%1'. Reason: %2"},
	{groupFailedOver, even6.Information, moveFields, "Group '%1' has failed over from node '%2' to node '%3'. Reason: %4"},
	{groupFailedBack, even6.Information, moveFields, "Group '%1' has failed back from node '%2' to node '%3'. Reason: %4"},
	{queuedMoveCancelled, even6.Warning, []string{fieldGroup, fieldReason}, "The queued move of group '%1' was cancelled. Reason: %2"},
	{quorumLost, even6.Critical, []string{fieldNode, fieldReason}, "Node '%1' has lost quorum. Reason: %2"},
	{dnsUpdateFailed, even6.Error, []string{fieldResource, fieldReason}, "The DNS update of resource '%1' has failed. Reason: %2"},
	{groupOnline, even6.Information, []string{fieldGroup}, "Group '%1' has come online."},
	{groupOffline, even6.Information, []string{fieldGroup}, "Group '%1' has gone offline."},
	{groupFailed, even6.Error, []string{fieldGroup, fieldReason}, "Group '%1' stays failed. Reason: %2"},
	{maintenanceBegan, even6.Information, []string{fieldResource}, "Resource '%1' is in maintenance mode."},
	{maintenanceEnded, even6.Information, []string{fieldResource}, "Resource '%1' has left maintenance mode."},
	{
		applicationUnhealthy, even6.Error,
		[]string{fieldResource, fieldGroup},
		"The application inside resource '%1' of group '%2' has failed.",
	},
	{failoversUsedUp, even6.Error, []string{fieldGroup, fieldReason}, "Group '%1' does not fail over again. Reason: %2"},
	{shareWitnessFailed, even6.Warning, []string{fieldResource, fieldReason}, "The file share witness '%1' has failed. Reason: %2"},
	{groupMoved, even6.Information, moveFields, "Group '%1' has moved from node '%2' to node '%3'. Reason: %4"},
	{nodeQuarantined, even6.Critical, []string{fieldNode, fieldReason}, "Node '%1' is in quarantine. Reason: %2"},
	{drainFailed, even6.Error, []string{fieldNode, fieldReason}, "The drain of node '%1' has failed. Reason: %2"},
}

var (
	interfaceFields = []string{fieldInterface, fieldNode, fieldNetwork}
	moveFields      = []string{fieldGroup, fieldSource, fieldDestination, fieldReason}
)

// catalog holds the provider and its kinds of events.
type catalog struct {
	provider *even6.Provider
	byID     map[uint16]*even6.Definition
}

func newCatalog() *catalog {
	const name = "Microsoft-Windows-FailoverClustering"
	system := &even6.Channel{Name: "System", ID: 8, Keyword: 1 << 63, System: true}
	operational := &even6.Channel{Name: name + "/Operational", ID: 16, Keyword: 1 << 62}
	c := &catalog{
		provider: &even6.Provider{
			Name: name, GUID: *uuid.MustParse("baf908ea-3421-4ca9-9b84-6689b8c6f85f"), Channels: []*even6.Channel{system, operational},
		},
		byID: map[uint16]*even6.Definition{},
	}
	for _, row := range definitions {
		d := &even6.Definition{ID: row.id, Channel: system, Level: row.level, Fields: row.fields, Message: row.message}
		if d.Level == even6.Information {
			d.Channel = operational
		}
		c.provider.Definitions = append(c.provider.Definitions, d)
		c.byID[d.ID] = d
	}
	return c
}
