# The common properties of each kind of object. TestModuleKnowsProperties compares them with clusd's.
@{
    cluster = '
        AddEvictDelay AdminAccessPoint AdminExtensions AutoAssignNodeSite AutoBalancerLevel AutoBalancerMode
        BackupInProgress BlockCacheSize ClusSvcHangTimeout ClusSvcHeartbeatTimeout ClusSvcRegroupOpeningTimeout
        ClusSvcRegroupPruningTimeout ClusSvcRegroupStageTimeout ClusSvcRegroupTickInMilliseconds
        ClusterEnforcedAntiaffinity ClusterFunctionalLevel ClusterGroupWaitDelay ClusterLogLevel ClusterLogSize
        ClusterUpgradeVersion CrossSiteDelay CrossSiteThreshold CrossSubnetDelay CrossSubnetThreshold CsvBalancer
        DatabaseReadWriteMode DefaultNetworkRole Description DetectManagedEvents DetectManagedEventsThreshold
        DisableGroupPreferredOwnerRandomization DrainOnShutdown DumpPolicy DynamicQuorumEnabled
        EnableEventDeltaGeneration EnableEventLogReplication EnableResourceDllDeadlockDetection EnableSharedVolumes
        EnabledEventLogs FailoverMoveMigrationType FixQuorum GroupDependencyTimeout HangRecoveryAction
        IgnorePersistentStateOnStartup LogResourceControls LowerQuorumPriorityNodeId MaximumParallelMigrations
        MessageBufferLength MinimumNeverPreemptPriority MinimumPreemptorPriority NetftIPSecEnabled PlacementOptions
        PlumbAllCrossSubnetRoutes PreferredSite PreventQuorum QuarantineDuration QuarantineThreshold
        QuorumArbitrationTimeMax QuorumArbitrationTimeMin RecentEventsResetTime RequestReplyTimeout
        ResiliencyDefaultPeriod ResiliencyLevel ResourceDllDeadlockPeriod ResourceDllDeadlockThreshold
        ResourceDllDeadlockTimeout RootMemoryReserved RouteHistoryLength S2DBusTypes S2DCacheBehavior
        S2DCacheDesiredState S2DCacheFlashReservePercent S2DCacheMetadataReserveBytes S2DCachePageSizeKBytes S2DEnabled
        S2DIOLatencyThreshold S2DOptimizations SMBBandwidthLimitFactor SameSubnetDelay SameSubnetThreshold
        SecurityLevel SecurityLevelForStorage SetSMBBandwidthLimit SharedVolumeBlockCacheSizeInMB
        SharedVolumeCompatibleFilters SharedVolumeIncompatibleFilters SharedVolumeSecurityDescriptor
        SharedVolumeVssWriterOperationTimeout SharedVolumesRoot ShutdownTimeoutInMinutes UnfencedDiskTakeover
        UseClientAccessNetworksForSharedVolumes UseNetftForSharedVolumes UseRdmaForStorage WitnessDatabaseWriteTimeout
        WitnessDynamicWeight WitnessRestartInterval WprSessionCoolOffTime WprSessionCount'
    node = '
        AdminExtensions BuildNumber CSDVersion Description DynamicWeight EnableEventLogReplication FaultDomain
        FaultDomainId IsPrimary MajorVersion Manufacturer MinorVersion Model NeedsPreventQuorum NodeDrainStatus
        NodeDrainTarget NodeHighestVersion NodeInstanceID NodeLowestVersion NodeName NodeWeight SerialNumber
        StatusInformation UniqueID'
    group = '
        AdminExtensions AntiAffinityClassNames AutoFailbackType CCFEpoch ColdStartSetting DefaultOwner Description
        FailbackWindowEnd FailbackWindowStart FailoverPeriod FailoverThreshold FaultDomain GroupStartDelay GroupType
        LockedFromMoving Name PersistentState PlacementOptions PreferredSite Priority ResiliencyPeriod StatusInformation
        UpdateDomain'
    resource = '
        AdminExtensions DeadlockTimeout DebugPrefix Description DumpServices EmbeddedFailureAction IsAlivePollInterval
        LastOperationStatusCode LooksAlivePollInterval MaximumMonitors MonitorProcessId Name PendingTimeout
        PersistentState RepeatRetryOnFailure ResourceSpecificData1 ResourceSpecificData2 ResourceSpecificStatus
        RestartAction RestartDelay RestartPeriod RestartThreshold RetryPeriodOnFailure SeparateMonitor StatusInformation
        Type'
    type = '
        AdminExtensions DeadlockTimeout DebugControlFunctions DebugPrefix Description DllName DumpLogQuery DumpPolicy
        DumpServices EnabledEventLogs IsAlivePollInterval LooksAlivePollInterval MaximumMonitors Name PendingTimeout
        WprProfiles WprStartAfter'
    network = '
        Address AddressMask AdminExtensions AutoMetric Description IPv4Addresses IPv4PrefixLengths IPv6Addresses
        IPv6PrefixLengths LinkSpeed Metric Name RdmaCapable Role RssCapable'
    interface = '
        Adapter AdapterId Address AdminExtensions Description DhcpEnabled IPv4Addresses IPv6Addresses Name Network Node'
}
