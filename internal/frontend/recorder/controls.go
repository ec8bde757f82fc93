package recorder

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"clusd/clusdb/schema"
	"clusd/internal/api/control"
	"clusd/internal/api/recording"
	"clusd/opnums/admin"
)

// controlFormat is a list of control codes whose buffers have one harmless format. A code matches
// if its name ends with one of the suffixes.
type controlFormat struct {
	suffixes []string
	decode   func([]byte) recording.Buffer
}

// The buffers of all other codes are recorded only if they are property lists.
var (
	controlInputs = []controlFormat{
		{strings.Fields(`_VALIDATE_NETNAME _SET_DNS_DOMAIN _IS_PATH_VALID _VALIDATE_PATH _VALIDATE_DIRECTORY _IS_CSV_FILE
			_GET_SHARED_VOLUME_ID _REGISTRY_CHECKPOINT _REGISTRY_CHECKPOINT_32BIT _REGISTRY_CHECKPOINT_64BIT
			_GET_PRIVATE_RESOURCE_PROPERTY_FMTS`), oneText},
		{strings.Fields(`_UPGRADE_CLUSTER_VERSION _GET_NODES_IN_FD _CHECK_VOTER_DOWN _CHECK_VOTER_EVICT _SET_MAINTENANCE_MODE
			_STORAGE_IS_CLUSTERABLE _GET_DISK_INFO_EX2 _GET_AVAILABLE_DISKS_EX`), smallStruct},
	}
	controlOutputs = []controlFormat{
		{strings.Fields(`GET_NAME GET_ID GET_RESOURCE_TYPE _GET_FQDN _GET_DNS_NAME _GET_NETWORK_NAME _GET_NODE _GET_NETWORK
			_SERVICE_ACCOUNT_NAME ENUM_COMMON_PROPERTIES ENUM_PRIVATE_PROPERTIES _GET_GROUPS _GET_PROVIDER_GROUPS _GET_PROVIDER_GROUPSETS
			_RULE_NAMES _RELATED_RESOURCE_NAMES _GET_REGISTRY_CHECKPOINTS _GET_MOUNTPOINTS`), texts},
		{strings.Fields(`GET_CHARACTERISTICS GET_FLAGS GET_CLASS_INFO GET_ARB_TIMEOUT GET_REQUIRED_DEPENDENCIES _CHECK_VOTER_DOWN
			_CHECK_VOTER_EVICT _OS_VERSION_INFO _UPGRADE_CLUSTER_VERSION _TERMINAL_FAILED _GET_FAILURE_INFO _GET_LAST_MOVE_TIME
			_GET_STATE_CHANGE_TIME _GET_NODES_IN_FD _QUERY_MAINTENANCE_MODE _GET_DIRTY _GET_DISKID _GET_DISK_INFO _GET_DISK_INFO_EX
			_GET_DISK_INFO_EX2 _GET_DISK_NUMBER_INFO _IS_SHARED_VOLUME _GET_AVAILABLE_DISKS _GET_AVAILABLE_DISKS_EX _GET_DRIVELETTERS`), harmlessBytes},
	}
)

// controlNames returns the codes that the cluster implements itself.
var controlNames = sync.OnceValue(func() map[uint32]admin.ControlInfo {
	all := map[uint32]admin.ControlInfo{}
	for class := range schema.ClassAffinityRule {
		maps.Copy(all, admin.Controls(class))
	}
	return all
})

// controlLabel returns a code with its name in the specification, if clusd implements it.
func controlLabel(code uint32) string {
	return strings.TrimSpace(fmt.Sprintf("0x%08x %s", code, controlNames()[code].Name))
}

// controlBuffer decodes the input or output of a control code.
func controlBuffer(formats []controlFormat, code uint32, data []byte) recording.Buffer {
	name := controlNames()[code].Name
	for _, f := range formats {
		if slices.ContainsFunc(f.suffixes, func(suffix string) bool { return strings.HasSuffix(name, suffix) }) {
			return f.decode(data)
		}
	}
	return propertyList(data)
}

// isOwnControl reports whether a code switches or collects the recording. Such a call is only in the
// audit log.
func isOwnControl(code uint32) bool {
	own := []uint32{control.StartRecording.Code, control.StopRecording.Code, control.ReadRecordingStatus.Code, control.ReadRecording.Code}
	return slices.Contains(own, code)
}
