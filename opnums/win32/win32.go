// Package win32 defines the Win32 error codes ([MS-ERREF] 2.2) that cluster methods return. The
// server and the client share this table. The package depends only on the standard library.
package win32

import (
	"fmt"
	"maps"
	"slices"
)

// Status is a Win32 error code. Zero means success and is never used as an error.
type Status uint32

// Error returns the name and the number, for example "ERROR_ACCESS_DENIED (5)".
func (s Status) Error() string {
	if name, ok := names[s]; ok {
		return fmt.Sprintf("%s (%d)", name, uint32(s))
	}
	return s.Name()
}

// Name returns the symbolic name of the code, or "Win32 error N" if the code is not in the table.
func (s Status) Name() string {
	if name, ok := names[s]; ok {
		return name
	}
	return fmt.Sprintf("Win32 error %d", uint32(s))
}

// Known returns the codes in the table in ascending order.
func Known() []Status { return slices.Sorted(maps.Keys(names)) }

// The codes are named after their symbols in [MS-ERREF].
const (
	ErrInvalidFunction                 Status = 1
	ErrFileNotFound                    Status = 2
	ErrPathNotFound                    Status = 3
	ErrAccessDenied                    Status = 5
	ErrInvalidHandle                   Status = 6
	ErrNotEnoughMemory                 Status = 8
	ErrInvalidData                     Status = 13
	ErrGenFailure                      Status = 31
	ErrNotSupported                    Status = 50
	ErrDupName                         Status = 52
	ErrSharingPaused                   Status = 70
	ErrInvalidParameter                Status = 87
	ErrDiskFull                        Status = 112
	ErrInvalidTargetHandle             Status = 114
	ErrCallNotImplemented              Status = 120
	ErrInsufficientBuffer              Status = 122
	ErrInvalidName                     Status = 123
	ErrDirNotEmpty                     Status = 145
	ErrBusy                            Status = 170
	ErrAlreadyExists                   Status = 183
	ErrFilenameExcedRange              Status = 206
	ErrMoreData                        Status = 234
	ErrWaitTimeout                     Status = 258
	ErrNoMoreItems                     Status = 259
	ErrAssertionFailure                Status = 668
	ErrIOPending                       Status = 997
	ErrKeyDeleted                      Status = 1018
	ErrCircularDependency              Status = 1059
	ErrExceptionInService              Status = 1064
	ErrCancelled                       Status = 1223
	ErrInvalidOwner                    Status = 1307
	ErrPrivilegeNotHeld                Status = 1314
	ErrInvalidSecurityDescr            Status = 1338
	ErrSpecialGroup                    Status = 1372
	ErrNoSystemResources               Status = 1450
	ErrTimeout                         Status = 1460
	ErrRPCServerUnavailable            Status = 1722
	ErrStringTooLong                   Status = 1743
	ErrProcnumOutOfRange               Status = 1745
	ErrDependentResourceExists         Status = 5001
	ErrDependencyNotFound              Status = 5002
	ErrDependencyAlreadyExists         Status = 5003
	ErrResourceNotOnline               Status = 5004
	ErrHostNodeNotAvailable            Status = 5005
	ErrResourceNotAvailable            Status = 5006
	ErrResourceNotFound                Status = 5007
	ErrShutdownCluster                 Status = 5008
	ErrCantEvictActiveNode             Status = 5009
	ErrObjectAlreadyExists             Status = 5010
	ErrGroupNotAvailable               Status = 5012
	ErrGroupNotFound                   Status = 5013
	ErrGroupNotOnline                  Status = 5014
	ErrHostNodeNotResourceOwner        Status = 5015
	ErrHostNodeNotGroupOwner           Status = 5016
	ErrResourceOnline                  Status = 5019
	ErrNotQuorumCapable                Status = 5021
	ErrInvalidState                    Status = 5023
	ErrResourcePropertiesStored        Status = 5024
	ErrNotQuorumClass                  Status = 5025
	ErrCoreResource                    Status = 5026
	ErrNetworkNotAvailable             Status = 5035
	ErrNodeNotAvailable                Status = 5036
	ErrAllNodesNotAvailable            Status = 5037
	ErrResourceFailed                  Status = 5038
	ErrClusterNodeNotFound             Status = 5042
	ErrClusterNetworkNotFound          Status = 5045
	ErrClusterNetinterfaceNotFound     Status = 5047
	ErrClusterInvalidRequest           Status = 5048
	ErrClusterNodeDown                 Status = 5050
	ErrClusterNodeUp                   Status = 5056
	ErrClusterNodeNotPaused            Status = 5058
	ErrClusterNodeAlreadyDown          Status = 5062
	ErrClusterNetworkHasDependents     Status = 5067
	ErrDependencyNotAllowed            Status = 5069
	ErrClusterNodePaused               Status = 5070
	ErrNodeCantHostResource            Status = 5071
	ErrClusterNodeNotReady             Status = 5072
	ErrClusterNodeShuttingDown         Status = 5073
	ErrClusterIncompatibleVersions     Status = 5075
	ErrClusterResourceTypeNotFound     Status = 5078
	ErrClusterRestypeNotSupported      Status = 5079
	ErrResmonInvalidState              Status = 5084
	ErrClusterGroupMoving              Status = 5908
	ErrClusterNoQuorum                 Status = 5925
	ErrQuorumDiskNotFound              Status = 5086
	ErrQuorumNotAllowedInThisGroup     Status = 5928
	ErrDependencyTreeTooComplex        Status = 5929
	ErrFileShareResourceConflict       Status = 5938
	ErrClusterSingletonResource        Status = 5940
	ErrClusterGroupSingletonResource   Status = 5941
	ErrClusterResourceProviderFailed   Status = 5942
	ErrClusterNotSharedVolume          Status = 5945
	ErrClusterUseSharedVolumesAPI      Status = 5948
	ErrClusterResourceLockedStatus     Status = 5960
	ErrClusterNodeEvacuationInProgress Status = 5962
	ErrDiskNotCsvCapable               Status = 5964
	ErrResourceNotInAvailableStorage   Status = 5965
	ErrClusterUpgradeIncompatible      Status = 5973
	ErrNodeNotActiveClusterMember      Status = 5980
	ErrGroupsetNotAvailable            Status = 5991
	ErrGroupsetNotFound                Status = 5992
	ErrTransactionalConflict           Status = 6715
)

var names = map[Status]string{
	ErrInvalidFunction:                 "ERROR_INVALID_FUNCTION",
	ErrFileNotFound:                    "ERROR_FILE_NOT_FOUND",
	ErrPathNotFound:                    "ERROR_PATH_NOT_FOUND",
	ErrAccessDenied:                    "ERROR_ACCESS_DENIED",
	ErrInvalidHandle:                   "ERROR_INVALID_HANDLE",
	ErrNotEnoughMemory:                 "ERROR_NOT_ENOUGH_MEMORY",
	ErrInvalidData:                     "ERROR_INVALID_DATA",
	ErrGenFailure:                      "ERROR_GEN_FAILURE",
	ErrNotSupported:                    "ERROR_NOT_SUPPORTED",
	ErrDupName:                         "ERROR_DUP_NAME",
	ErrSharingPaused:                   "ERROR_SHARING_PAUSED",
	ErrInvalidParameter:                "ERROR_INVALID_PARAMETER",
	ErrDiskFull:                        "ERROR_DISK_FULL",
	ErrInvalidTargetHandle:             "ERROR_INVALID_TARGET_HANDLE",
	ErrCallNotImplemented:              "ERROR_CALL_NOT_IMPLEMENTED",
	ErrInsufficientBuffer:              "ERROR_INSUFFICIENT_BUFFER",
	ErrInvalidName:                     "ERROR_INVALID_NAME",
	ErrDirNotEmpty:                     "ERROR_DIR_NOT_EMPTY",
	ErrBusy:                            "ERROR_BUSY",
	ErrAlreadyExists:                   "ERROR_ALREADY_EXISTS",
	ErrFilenameExcedRange:              "ERROR_FILENAME_EXCED_RANGE",
	ErrMoreData:                        "ERROR_MORE_DATA",
	ErrWaitTimeout:                     "WAIT_TIMEOUT",
	ErrNoMoreItems:                     "ERROR_NO_MORE_ITEMS",
	ErrAssertionFailure:                "ERROR_ASSERTION_FAILURE",
	ErrIOPending:                       "ERROR_IO_PENDING",
	ErrKeyDeleted:                      "ERROR_KEY_DELETED",
	ErrCircularDependency:              "ERROR_CIRCULAR_DEPENDENCY",
	ErrExceptionInService:              "ERROR_EXCEPTION_IN_SERVICE",
	ErrCancelled:                       "ERROR_CANCELLED",
	ErrInvalidOwner:                    "ERROR_INVALID_OWNER",
	ErrPrivilegeNotHeld:                "ERROR_PRIVILEGE_NOT_HELD",
	ErrInvalidSecurityDescr:            "ERROR_INVALID_SECURITY_DESCR",
	ErrSpecialGroup:                    "ERROR_SPECIAL_GROUP",
	ErrNoSystemResources:               "ERROR_NO_SYSTEM_RESOURCES",
	ErrTimeout:                         "ERROR_TIMEOUT",
	ErrRPCServerUnavailable:            "RPC_S_SERVER_UNAVAILABLE",
	ErrStringTooLong:                   "RPC_S_STRING_TOO_LONG",
	ErrProcnumOutOfRange:               "RPC_S_PROCNUM_OUT_OF_RANGE",
	ErrDependentResourceExists:         "ERROR_DEPENDENT_RESOURCE_EXISTS",
	ErrDependencyNotFound:              "ERROR_DEPENDENCY_NOT_FOUND",
	ErrDependencyAlreadyExists:         "ERROR_DEPENDENCY_ALREADY_EXISTS",
	ErrResourceNotOnline:               "ERROR_RESOURCE_NOT_ONLINE",
	ErrHostNodeNotAvailable:            "ERROR_HOST_NODE_NOT_AVAILABLE",
	ErrResourceNotAvailable:            "ERROR_RESOURCE_NOT_AVAILABLE",
	ErrResourceNotFound:                "ERROR_RESOURCE_NOT_FOUND",
	ErrShutdownCluster:                 "ERROR_SHUTDOWN_CLUSTER",
	ErrCantEvictActiveNode:             "ERROR_CANT_EVICT_ACTIVE_NODE",
	ErrObjectAlreadyExists:             "ERROR_OBJECT_ALREADY_EXISTS",
	ErrGroupNotAvailable:               "ERROR_GROUP_NOT_AVAILABLE",
	ErrGroupNotFound:                   "ERROR_GROUP_NOT_FOUND",
	ErrGroupNotOnline:                  "ERROR_GROUP_NOT_ONLINE",
	ErrHostNodeNotResourceOwner:        "ERROR_HOST_NODE_NOT_RESOURCE_OWNER",
	ErrHostNodeNotGroupOwner:           "ERROR_HOST_NODE_NOT_GROUP_OWNER",
	ErrResourceOnline:                  "ERROR_RESOURCE_ONLINE",
	ErrNotQuorumCapable:                "ERROR_NOT_QUORUM_CAPABLE",
	ErrInvalidState:                    "ERROR_INVALID_STATE",
	ErrResourcePropertiesStored:        "ERROR_RESOURCE_PROPERTIES_STORED",
	ErrNotQuorumClass:                  "ERROR_NOT_QUORUM_CLASS",
	ErrCoreResource:                    "ERROR_CORE_RESOURCE",
	ErrNetworkNotAvailable:             "ERROR_NETWORK_NOT_AVAILABLE",
	ErrNodeNotAvailable:                "ERROR_NODE_NOT_AVAILABLE",
	ErrAllNodesNotAvailable:            "ERROR_ALL_NODES_NOT_AVAILABLE",
	ErrResourceFailed:                  "ERROR_RESOURCE_FAILED",
	ErrClusterNodeNotFound:             "ERROR_CLUSTER_NODE_NOT_FOUND",
	ErrClusterNetworkNotFound:          "ERROR_CLUSTER_NETWORK_NOT_FOUND",
	ErrClusterNetinterfaceNotFound:     "ERROR_CLUSTER_NETINTERFACE_NOT_FOUND",
	ErrClusterInvalidRequest:           "ERROR_CLUSTER_INVALID_REQUEST",
	ErrClusterNodeDown:                 "ERROR_CLUSTER_NODE_DOWN",
	ErrClusterNodeUp:                   "ERROR_CLUSTER_NODE_UP",
	ErrClusterNodeNotPaused:            "ERROR_CLUSTER_NODE_NOT_PAUSED",
	ErrClusterNodeAlreadyDown:          "ERROR_CLUSTER_NODE_ALREADY_DOWN",
	ErrClusterNetworkHasDependents:     "ERROR_CLUSTER_NETWORK_HAS_DEPENDENTS",
	ErrDependencyNotAllowed:            "ERROR_DEPENDENCY_NOT_ALLOWED",
	ErrClusterNodePaused:               "ERROR_CLUSTER_NODE_PAUSED",
	ErrNodeCantHostResource:            "ERROR_NODE_CANT_HOST_RESOURCE",
	ErrClusterNodeNotReady:             "ERROR_CLUSTER_NODE_NOT_READY",
	ErrClusterNodeShuttingDown:         "ERROR_CLUSTER_NODE_SHUTTING_DOWN",
	ErrClusterIncompatibleVersions:     "ERROR_CLUSTER_INCOMPATIBLE_VERSIONS",
	ErrClusterResourceTypeNotFound:     "ERROR_CLUSTER_RESOURCE_TYPE_NOT_FOUND",
	ErrClusterRestypeNotSupported:      "ERROR_CLUSTER_RESTYPE_NOT_SUPPORTED",
	ErrResmonInvalidState:              "ERROR_RESMON_INVALID_STATE",
	ErrClusterGroupMoving:              "ERROR_CLUSTER_GROUP_MOVING",
	ErrClusterNoQuorum:                 "ERROR_CLUSTER_NO_QUORUM",
	ErrQuorumDiskNotFound:              "ERROR_QUORUM_DISK_NOT_FOUND",
	ErrQuorumNotAllowedInThisGroup:     "ERROR_QUORUM_NOT_ALLOWED_IN_THIS_GROUP",
	ErrDependencyTreeTooComplex:        "ERROR_DEPENDENCY_TREE_TOO_COMPLEX",
	ErrFileShareResourceConflict:       "ERROR_FILE_SHARE_RESOURCE_CONFLICT",
	ErrClusterSingletonResource:        "ERROR_CLUSTER_SINGLETON_RESOURCE",
	ErrClusterGroupSingletonResource:   "ERROR_CLUSTER_GROUP_SINGLETON_RESOURCE",
	ErrClusterResourceProviderFailed:   "ERROR_CLUSTER_RESOURCE_PROVIDER_FAILED",
	ErrClusterNotSharedVolume:          "ERROR_CLUSTER_NOT_SHARED_VOLUME",
	ErrClusterUseSharedVolumesAPI:      "ERROR_CLUSTER_USE_SHARED_VOLUMES_API",
	ErrClusterResourceLockedStatus:     "ERROR_CLUSTER_RESOURCE_LOCKED_STATUS",
	ErrClusterNodeEvacuationInProgress: "ERROR_CLUSTER_NODE_EVACUATION_IN_PROGRESS",
	ErrDiskNotCsvCapable:               "ERROR_DISK_NOT_CSV_CAPABLE",
	ErrResourceNotInAvailableStorage:   "ERROR_RESOURCE_NOT_IN_AVAILABLE_STORAGE",
	ErrClusterUpgradeIncompatible:      "ERROR_CLUSTER_UPGRADE_INCOMPATIBLE_VERSIONS",
	ErrNodeNotActiveClusterMember:      "ERROR_NODE_NOT_ACTIVE_CLUSTER_MEMBER",
	ErrGroupsetNotAvailable:            "ERROR_GROUPSET_NOT_AVAILABLE",
	ErrGroupsetNotFound:                "ERROR_GROUPSET_NOT_FOUND",
	ErrTransactionalConflict:           "ERROR_TRANSACTIONAL_CONFLICT",
}
