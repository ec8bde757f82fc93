package failover

// States of resources ([MS-CMRP] 3.1.4.2.13).
const (
	ResourceInitializing   uint32 = 1
	ResourceOnline         uint32 = 2
	ResourceOffline        uint32 = 3
	ResourceFailed         uint32 = 4
	ResourceOnlinePending  uint32 = 0x81
	ResourceOfflinePending uint32 = 0x82
)

// States of groups ([MS-CMRP] 3.1.4.2.46).
const (
	GroupOnline        uint32 = 0
	GroupOffline       uint32 = 1
	GroupFailed        uint32 = 2
	GroupPartialOnline uint32 = 3
	GroupPending       uint32 = 4
)

// States of nodes ([MS-CMRP] 3.1.4.2.69).
const (
	NodeUp     uint32 = 0
	NodeDown   uint32 = 1
	NodePaused uint32 = 2
)

// Values of NodeDrainStatus.
const (
	DrainNone       uint32 = 0
	DrainInProgress uint32 = 1
	DrainCompleted  uint32 = 2
	DrainFailed     uint32 = 3
)

// Bits of a group's StatusInformation (CLUSGRP_STATUS).
const (
	StatusLocked             uint32 = 0x0001
	StatusQueued             uint32 = 0x0004
	StatusNoNode             uint32 = 0x0008 // physical resources lacking
	StatusWaitingToStart     uint32 = 0x0010
	StatusEmbeddedFailure    uint32 = 0x0020
	StatusAntiAffinity       uint32 = 0x0040
	StatusHeartbeat          uint32 = 0x0200
	StatusReady              uint32 = 0x0400
	StatusWaitingForProvider uint32 = 0x1000
)

// Readiness signals of a resource: bits of its StatusInformation (CLUSRES_STATUS).
const (
	SignHeartbeat uint32 = 0x080 // the guest operating system is alive
	SignReady     uint32 = 0x100 // the application inside is ready
	Signs                = SignHeartbeat | SignReady
	SignEmbedded  uint32 = 0x002 // the application inside has failed; see EmbeddedFailureAction
)

// Conditions for the StartupSetting and ReadySetting of a set (SDK: GROUPSET_READY_SETTING).
const (
	SetDelay     uint32 = 1 // StartupDelay after the start
	SetOnline    uint32 = 2 // the groups are online
	SetHeartbeat uint32 = 3 // they are online, and a resource of each signals SignHeartbeat
	SetReady     uint32 = 4 // they are online, and a resource of each signals SignReady
)

// Flags of the Ex methods, as on the wire.
const (
	OnlineGroupIgnoreLock     uint32 = 0x01 // CLUSAPI_GROUP_ONLINE_FLAGS
	OnlineGroupSynchronous    uint32 = 0x02
	OnlineGroupBestNode       uint32 = 0x04
	OnlineGroupIgnoreAffinity uint32 = 0x08

	OfflineGroupIgnoreLock uint32 = 0x01 // CLUSAPI_GROUP_OFFLINE_FLAGS

	MoveIgnoreLock     uint32 = 0x01 // CLUSAPI_GROUP_MOVE_FLAGS
	MoveReturnOnError  uint32 = 0x02
	MoveQueue          uint32 = 0x04
	MoveStartFirst     uint32 = 0x08
	MoveFailbackOnFail uint32 = 0x10
	MoveIgnoreAffinity uint32 = 0x20

	OnlineResourceIgnoreLock     uint32 = 0x01 // CLUSAPI_RESOURCE_ONLINE_FLAGS
	OnlineResourceKeepPersistent uint32 = 0x02
	OnlineResourceForQuorum      uint32 = 0x04
	OnlineResourceBestNode       uint32 = 0x08
	OnlineResourceIgnoreAffinity uint32 = 0x20

	OfflineResourceIgnoreLock     uint32 = 0x01 // CLUSAPI_RESOURCE_OFFLINE_FLAGS
	OfflineResourceTerminate      uint32 = 0x02
	OfflineResourceKeepPersistent uint32 = 0x04

	PauseRemainOnMoveError uint32 = 0x01 // CLUSAPI_NODE_PAUSE_FLAGS

	FailbackNone      uint32 = 0 // dwResumeFailbackType
	FailbackImmediate uint32 = 1
	FailbackPolicy    uint32 = 2
)

// Bits that limit a failback to some kinds of groups. They are added to the failback type, so that
// a leader of release 0.5.0 refuses the request, and does not move all groups.
const (
	FailbackStorage      uint32 = 0x100 // groups that have only disks and pools
	FailbackGuests       uint32 = 0x200 // groups that have a virtual machine
	FailbackPinnedGuests uint32 = 0x400 // those of them that prefer the node to their owner

	failbackKinds = FailbackStorage | FailbackGuests | FailbackPinnedGuests
)

// Win32 codes of replies.
const (
	CodeOK                   uint32 = 0
	CodeNotSupported         uint32 = 0x32
	CodeSharingPaused        uint32 = 0x46
	CodeInvalidParameter     uint32 = 0x57
	CodeInvalidTarget        uint32 = 0x72 // ERROR_INVALID_TARGET_HANDLE
	CodeIOPending            uint32 = 0x3E5
	CodeCancelled            uint32 = 0x4C7
	CodeSpecialGroup         uint32 = 0x55C
	CodeTimeout              uint32 = 0x5B4
	CodeHostNotAvailable     uint32 = 0x138D // ERROR_HOST_NODE_NOT_AVAILABLE
	CodeResourceNotAvailable uint32 = 0x138E
	CodeShutdownCluster      uint32 = 0x1390
	CodeCantEvictActive      uint32 = 0x1391
	CodeGroupNotAvailable    uint32 = 0x1394
	CodeNotResourceOwner     uint32 = 0x1397 // ERROR_HOST_NODE_NOT_RESOURCE_OWNER
	CodeInvalidState         uint32 = 0x139F
	CodeResourceFailed       uint32 = 0x13AE
	CodeNodeNotFound         uint32 = 0x13B2
	CodeNodeDown             uint32 = 0x13BA
	CodeNodeNotPaused        uint32 = 0x13C2
	CodeCantHostResource     uint32 = 0x13CF
	CodeProviderFailed       uint32 = 0x1736
	CodeResourceLocked       uint32 = 0x1748
	CodeEvacuating           uint32 = 0x174A // ERROR_CLUSTER_NODE_EVACUATION_IN_PROGRESS
)
