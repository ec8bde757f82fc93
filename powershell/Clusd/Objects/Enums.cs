namespace Microsoft.FailoverClusters.PowerShell;

// The enums have the names and numbers of Microsoft's module.

public enum AdminAccessPoint { None, ActiveDirectoryAndDns, Dns, ActiveDirectory }

public enum AdminAccessPointResType { Automatic, Singleton, Distributed }

[Flags]
public enum ClusterApplicationStatusInformation : ulong
{
    Locked = 0x1, Preempted = 0x2, Queued = 0x4, PhysicalResourcesLacking = 0x8, WaitingToStart = 0x10,
    EmbeddedFailure = 0x20, OfflineAntiAffinityConflict = 0x40, NetworkFailure = 0x80, Unmonitored = 0x100,
    WaitingForDependencies = 0x1000,
}

public enum ClusterCloudType { Unknown = -1, None, Azure, Mixed = 128 }

public enum ClusterGroupState { Unknown = -1, Online, Offline, Failed, PartialOnline, Pending }

public enum ClusterNetworkInterfaceState { Unknown = -1, Unavailable, Failed, Unreachable, Up }

public enum ClusterNetworkRole { None, Cluster, Client, ClusterAndClient }

public enum ClusterNetworkState { Unknown = -1, Unavailable, Down, Partitioned, Up }

public enum ClusterNodeDrainStatus { NotInitiated, InProgress, Completed, Failed }

public enum ClusterNodeFailbackStatus { NotInitiated, InProgress, Completed, Failed }

public enum ClusterNodeState { Unknown = -1, Up, Down, Paused, Joining }

[Flags]
public enum ClusterNodeStatusInformation
{
    Unknown = int.MinValue, Normal = 0x0, Isolated = 0x1, Quarantined = 0x2, DrainInProgress = 0x4,
    DrainCompleted = 0x8, DrainFailed = 0x10, AvoidPlacement = 0x20,
}

public enum ClusterParameterType
{
    Unknown, ByteArray, UInt32, String, ExpandString, StringCollection, UInt64, Int32, ExpandedString, Int64 = 10,
    UInt16, DateTime,
}

public enum ClusterQuorumType { Unknown, Majority, DiskOnly }

public enum ClusterResiliencyLevel { IsolateOnSpecialHeartbeat = 1, AlwaysIsolate }

[Flags]
public enum ClusterResourceAndResourceTypeCharacteristics
{
    Quorum = 0x1, DeleteRequiresAllNodes = 0x2, LocalQuorum = 0x4, LocalQuorumDebug = 0x8,
    RequiresStateChangeReason = 0x10, BroadcastDelete = 0x20, SingleClusterInstance = 0x40, SingleGroupInstance = 0x80,
    SharedVolumeCompatible = 0x100, PlacementAware = 0x200, MonitorDetach = 0x400, MonitorReattach = 0x800,
    OperationContext = 0x1000, Clones = 0x2000, NotPreemptable = 0x4000, NotifyNewOwner = 0x8000,
    SupportsUnmonitoredState = 0x10000, Infrastructure = 0x20000, CheckDrainVeto = 0x40000, DrainLocalOffline = 0x80000,
}

public enum ClusterResourceState
{
    Unknown = -1, Inherited, Initializing, Online, Offline, Failed, Pending = 128, OnlinePending, OfflinePending,
}

[Flags]
public enum ClusterResourceStatusInformation : ulong
{
    Locked = 0x1, EmbeddedFailure = 0x2, InsufficientCpu = 0x4, InsufficientMemory = 0x8, InsufficientResources = 0x10,
    NetworkFailure = 0x20, Unmonitored = 0x40,
}

public enum ClusterRights { None, Read, Full }

[Flags]
public enum ClusterSharedVolumeBlockRedirectedIOReason
{
    NotBlockRedirected = 0x0, NoDiskConnectivity = 0x1, StorageSpaceNotAttached = 0x2, VolumeReplicationEnabled = 0x4,
}

[Flags]
public enum ClusterSharedVolumeFileSystemRedirectedIOReasons
{
    NotFileSystemRedirected = 0x0, UserRequest = 0x1, IncompatibleFileSystemFilter = 0x2,
    IncompatibleVolumeFilter = 0x4, FileSystemTiering = 0x8, BitLockerInitializing = 0x10, FileSystemReFs = 0x20,
}

public enum ClusterSharedVolumesSetting { Disabled, Enabled }

public enum ClusterSharedVolumeState { Unavailable, Paused, Direct, FileSystemRedirected, BlockRedirected }

public enum GroupType : uint
{
    Cluster = 1, AvailableStorage, Temporary, ClusterSharedVolume, ClusterStoragePool, FileServer = 100, PrintServer,
    DhcpServer, Dtc, Msmq, Wins, StandAloneDfs, GenericApplication, GenericService, GenericScript, IScsiNameService,
    VirtualMachine, TsSessionBroker, IScsiTarget, ScaleoutFileServer, VMReplicaBroker, TaskScheduler,
    ClusterAwareUpdating, ScaleoutCluster, StorageReplica, VirtualMachineReplicationCoordinator,
    CrossClusterOrchestrator, InfrastructureFileServer, CoreSddc, UserManager, KeyValueStoreManager, HcsVirtualMachine,
    MetaVirtualMachine, Unknown = 9999,
}

public enum NodeCloudType { Unknown = -1, None, Azure }

public enum NodeType { Node, StorageNode }

public enum ResumeClusterNodeFailbackType { NoFailback, Immediate, Policy }

[Flags]
public enum S2DCacheBehavior : ulong
{
    Dormant = 0x1, SkipSpindlePartitionsRemovalOnDisable = 0x2, SkipFlashPartitionsRemovalOnDisable = 0x4,
    CacheModeHddRead = 0x8, CacheModeHddWrite = 0x10, CacheModeSsdread = 0x20, CacheModeSsdWrite = 0x40, Default = 0x58,
    UseScmForCapacity = 0x80,
}

public enum S2DCacheState
{
    Disabled, Enabled = 2, ReadOnly = 4, ReadWrite = 12, Provisioning = 14, ProvisioningFlash,
    ProvisioningSpinningMedia = 20, Disabling = 120, Dormant = 200, IneligibleNoDisks = 1001, IneligibleNoFlash,
    IneligibleNotMixedMedia,
}
