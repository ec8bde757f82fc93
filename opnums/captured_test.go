package opnums

import (
	"slices"
	"strings"
	"testing"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/opnums/property"
	"clusd/opnums/proplist"
	"clusd/opnums/wire"
)

// captured holds property lists of Windows clusters by control code: names with their formats,
// which default to DWORD.
//
// The lists of Windows Server 2022 come from the test data of prometheus-community/windows_exporter
// (internal/headers/clusapi/testdata). The read-only lists of a cluster and a node are from Windows
// Server 2012 R2, and come from Samba's test data (source4/torture/ndr/clusapi.c). They omit
// IgnorePersistentStateOnStartup, which has since become writable.
var captured = map[uint32]string{
	0x07000059: `AddEvictDelay BackupInProgress ClusSvcHangTimeout ClusSvcRegroupStageTimeout ClusSvcRegroupTickInMilliseconds ClusterGroupWaitDelay
		MinimumPreemptorPriority MinimumNeverPreemptPriority ClusterEnforcedAntiaffinity ClusterLogLevel ClusterLogSize CrossSubnetDelay
		CrossSubnetThreshold CrossSiteDelay CrossSiteThreshold DefaultNetworkRole Description:SZ EnableSharedVolumes
		SharedVolumeVssWriterOperationTimeout UseClientAccessNetworksForSharedVolumes HangRecoveryAction LogResourceControls
		PlumbAllCrossSubnetRoutes QuorumArbitrationTimeMax RequestReplyTimeout SameSubnetDelay SameSubnetThreshold Security_Descriptor:BINARY
		SecurityLevel SecurityLevelForStorage SharedVolumeCompatibleFilters:MULTI_SZ SharedVolumeIncompatibleFilters:MULTI_SZ
		ShutdownTimeoutInMinutes WitnessDatabaseWriteTimeout WitnessRestartInterval SharedVolumeSecurityDescriptor:BINARY BlockCacheSize
		RouteHistoryLength DynamicQuorumEnabled RecentEventsResetTime:FILETIME DrainOnShutdown DatabaseReadWriteMode NetftIPSecEnabled
		CsvBalancer MessageBufferLength LowerQuorumPriorityNodeId DumpPolicy:ULARGE_INTEGER S2DBusTypes S2DOptimizations
		S2DIOLatencyThreshold S2DCacheDesiredState S2DCacheFlashReservePercent S2DCacheBehavior:ULARGE_INTEGER S2DCachePageSizeKBytes
		ResiliencyLevel ResiliencyDefaultPeriod QuarantineDuration QuarantineThreshold PreferredSite:SZ AutoBalancerMode AutoBalancerLevel
		AutoAssignNodeSite GroupDependencyTimeout IgnorePersistentStateOnStartup PlacementOptions DetectManagedEvents
		DetectManagedEventsThreshold EnabledEventLogs:MULTI_SZ UseRdmaForStorage SetSMBBandwidthLimit SMBBandwidthLimitFactor
		MaximumParallelMigrations WprSessionCount WprSessionCoolOffTime`,
	0x07000055: "FixQuorum PreventQuorum SharedVolumesRoot:SZ WitnessDynamicWeight AdminAccessPoint",
	0x04000055: `NodeName:SZ NodeHighestVersion NodeLowestVersion MajorVersion MinorVersion BuildNumber CSDVersion:SZ NodeInstanceID:SZ
		NodeDrainStatus NodeDrainTarget DynamicWeight NeedsPreventQuorum`,
	0x01000059: `DeadlockTimeout Description:SZ IsAlivePollInterval LooksAlivePollInterval PendingTimeout PersistentState RestartAction RestartDelay
		RestartPeriod RestartThreshold EmbeddedFailureAction RetryPeriodOnFailure SeparateMonitor Type:SZ ResourceSpecificStatus:SZ`,
	0x01000055: `Name:SZ MonitorProcessId StatusInformation:ULARGE_INTEGER LastOperationStatusCode:ULARGE_INTEGER
		ResourceSpecificData1:ULARGE_INTEGER ResourceSpecificData2:ULARGE_INTEGER`,
	0x0100007d: "LeaseObtainedTime:FILETIME LeaseExpiresTime:FILETIME DhcpServer:SZ DhcpAddress:SZ DhcpSubnetMask:SZ",
}

// Property lists start with the properties of Windows, in the same order and formats. They end with
// a second end mark.
func TestPropertiesAreWindows(t *testing.T) {
	t.Parallel()
	c := newServer(t).client(administrator())
	o := openAllObjects(t, c)
	ip := must[wire.CreateResourceOut](t, c, 9, wire.CreateResourceIn{Group: o.group, ResourceName: "ip", ResourceType: "IP Address"}).Resource
	for code, text := range captured {
		on := map[uint32]any{1: ip, 4: o.node, 7: o.cluster}
		b := c.ask(t, on[code>>24], code, nil)
		list, err := proplist.Parse(b)
		if err != nil {
			t.Fatal(err)
		}
		var got []string
		for _, p := range list {
			got = append(got, strings.ReplaceAll(p.Name, " ", "_")+":"+formatName(p.Values[0].Syntax))
		}
		want := strings.Fields(text)
		for i, w := range want {
			if !strings.Contains(w, ":") {
				want[i] += ":DWORD"
			}
		}
		if len(got) < len(want) || !slices.Equal(got[:len(want)], want) {
			t.Errorf("%#08x: %s\nwant %s", code, got, want)
		}
		if !strings.HasSuffix(string(b), strings.Repeat("\x00", 8)) {
			t.Errorf("%#08x ends with % x", code, b[len(b)-8:])
		}
	}
}

// The documented name DynamicQuorum and the name DynamicQuorumEnabled both refer to the value that
// the quorum uses.
func TestDynamicQuorumHasTwoNames(t *testing.T) {
	t.Parallel()
	s := newServer(t)
	c := s.client(administrator())
	cluster := must[wire.OpenClusterOut](t, c, 0, wire.OpenClusterIn{}).Cluster
	for i, name := range []string{"DynamicQuorum", "DynamicQuorumEnabled"} {
		c.ask(t, cluster, 0x0740005e, proplist.Append(nil, []proplist.Property{proplist.One(name, proplist.SyntaxDWord, dword(uint32(i)))}))
		s.edit(t, func(tx *registry.Tx) error {
			if n, err := tx.DWord(registry.Root, schema.ValDynamicQuorum, 7); n != uint32(i) || err != nil {
				t.Errorf("%s %d is stored as %d, %v", name, i, n, err)
			}
			return nil
		})
		if got := c.property(t, cluster, 0x07000059, "DynamicQuorumEnabled"); !slices.Equal(got, dword(uint32(i))) {
			t.Errorf("%s %d reads % x", name, i, got)
		}
	}
}

func formatName(s proplist.Syntax) string {
	for name, syntax := range property.FormatNames {
		if syntax == s {
			return name
		}
	}
	return ""
}

// The cluster's name is at most registered in DNS. It has no computer object in a domain.
func TestAdministrativeAccessPoint(t *testing.T) {
	t.Parallel()
	c := newServer(t).client(administrator())
	const dnsOnly = 2 // CLUSTER_MGMT_POINT_TYPE of clusapi.h
	if got := c.property(t, c.cluster(t), 0x07000055, "AdminAccessPoint"); !slices.Equal(got, dword(dnsOnly)) {
		t.Errorf("% x", got)
	}
}
