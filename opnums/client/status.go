package client

import (
	"errors"
	"fmt"
	"maps"
	"slices"
)

// Status is a Win32 error code ([MS-ERREF] 2.2), as methods return it.
type Status uint32

// The codes that this package or its callers branch on.
const (
	invalidFunction         Status = 1
	fileNotFound            Status = 2
	accessDenied            Status = 5
	invalidData             Status = 13
	invalidParameter        Status = 87
	moreData                Status = 234
	noMoreItems             Status = 259
	ioPending               Status = 997
	dependentExists         Status = 5001
	resourceNotAvailable    Status = 5006
	resourceOnline          Status = 5019
	invalidState            Status = 5023
	coreResource            Status = 5026
	resourceFailed          Status = 5038
	clusterNodeDown         Status = 5050
	networkHasDependents    Status = 5067
	clusterNodeNotReady     Status = 5072
	clusterNodeShuttingDown Status = 5073
)

// These are no errors: the request was taken and is being carried out; what was set is stored, and used from the next start on.
const (
	Pending        = ioPending
	Later   Status = 5024
)

// Busy says that nothing was done, for too much was asked at once.
const Busy Status = 170

// NotFound tells whether a key, value or object of a name does not exist.
func (s Status) NotFound() bool {
	return slices.Contains([]Status{fileNotFound, 5007, 5013, 5042, 5045, 5047, 5078, 5992}, s)
}

// Gone tells whether an error says that what was asked about is not there, or was deleted while it was open.
func Gone(err error) bool {
	const keyDeleted, groupNotAvailable, networkNotAvailable, nodeNotAvailable = 1018, 5012, 5035, 5036
	s, ok := lastStatus(err)
	return ok && (s.NotFound() || slices.Contains([]Status{keyDeleted, resourceNotAvailable, groupNotAvailable, networkNotAvailable, nodeNotAvailable}, s))
}

// Missing tells whether an error says that there is no object of the class by its name.
func (k *Class) Missing(err error) bool { return errors.Is(err, k.fault) }

// Exists tells whether an error says that an object of a name is there already.
func Exists(err error) bool {
	s, ok := lastStatus(err)
	return ok && slices.Contains([]Status{183, 5003, 5010}, s)
}

// explained is what a code is called, what it means here, and what to do about it.
type explained struct{ name, means, next string }

var explanations = map[Status]explained{
	1:    {"ERROR_INVALID_FUNCTION", "this server does not know the control code", "it may be one that clusd does not support, or one that only clusd knows, such as why"},
	2:    {"ERROR_FILE_NOT_FOUND", "there is no such key or value", "list what there is with: clusctl reg ls"},
	3:    {"ERROR_PATH_NOT_FOUND", "there is no such path", "look at what is above it"},
	5:    {"ERROR_ACCESS_DENIED", "the account may not do this", "use an account with full control, see clusctl cluster access"},
	6:    {"ERROR_INVALID_HANDLE", "the handle is of another kind, or closed", "do it again; if it stays so, report it"},
	8:    {"ERROR_NOT_ENOUGH_MEMORY", "the server is short of memory", "look at memory on the node"},
	13:   {"ERROR_INVALID_DATA", "the server does not take the data", "compare with what show prints for the object"},
	31:   {"ERROR_GEN_FAILURE", "the server failed", "look into the node's log"},
	50:   {"ERROR_NOT_SUPPORTED", "this server does not do that", "the page Using Windows' tools says what works"},
	52:   {"ERROR_DUP_NAME", "the name is taken in the network", "choose another name"},
	70:   {"ERROR_SHARING_PAUSED", "the node is paused, or is starting", "choose another node, or wait; clusctl node resume ends a pause"},
	87:   {"ERROR_INVALID_PARAMETER", "the value is not allowed", "see types and words with clusctl CLASS set NAME --list, and what else is allowed on the page Properties"},
	112:  {"ERROR_DISK_FULL", "the disk of the cluster database is full", "make room on the nodes"},
	114:  {"ERROR_INVALID_TARGET_HANDLE", "the key that it should go to is not valid", "list what there is with: clusctl reg ls"},
	120:  {"ERROR_CALL_NOT_IMPLEMENTED", "this method is not there in this version of the protocol", "connect with a newer version of the protocol"},
	122:  {"ERROR_INSUFFICIENT_BUFFER", "the answer does not fit", "do it again with less at once"},
	123:  {"ERROR_INVALID_NAME", "the name is not allowed", "choose one without \\ / : * ? \" < > |; a cluster has 1 to 15 letters, digits and hyphens"},
	145:  {"ERROR_DIR_NOT_EMPTY", "it is not empty", "delete what is in it first; of a group with: clusctl group rm --resources"},
	170:  {"ERROR_BUSY", "too many changes at once", "try again"},
	183:  {"ERROR_ALREADY_EXISTS", "it exists already", "choose another name, or change the one that is there"},
	206:  {"ERROR_FILENAME_EXCED_RANGE", "the name is too long", "choose a shorter one"},
	234:  {"ERROR_MORE_DATA", "the answer is larger than this program takes", "ask for less at once"},
	258:  {"WAIT_TIMEOUT", "it took too long", "look at its state, and try again"},
	259:  {"ERROR_NO_MORE_ITEMS", "there are no more", "nothing: that was all"},
	668:  {"ERROR_ASSERTION_FAILURE", "the server met a contradiction", "look at clusctl log"},
	997:  {"ERROR_IO_PENDING", "the request was taken and is being carried out", "follow it with --wait"},
	1018: {"ERROR_KEY_DELETED", "the key has been deleted", "open it anew, or make it again"},
	1059: {"ERROR_CIRCULAR_DEPENDENCY", "it would depend on itself in the end", "look at clusctl dep show"},
	1064: {"ERROR_EXCEPTION_IN_SERVICE", "the service failed in the middle of it", "look at clusctl log"},
	1223: {"ERROR_CANCELLED", "it was cancelled", "do it again if it is still wanted"},
	1307: {"ERROR_INVALID_OWNER", "this account cannot be the owner", "name another owner"},
	1314: {"ERROR_PRIVILEGE_NOT_HELD", "it takes a right that the account has not", "use an administrator's account"},
	1338: {"ERROR_INVALID_SECURITY_DESCR", "the security descriptor is not valid", "change access with: clusctl cluster access"},
	1372: {"ERROR_SPECIAL_GROUP", "the group is one of the cluster's own", "make a group of your own"},
	1450: {"ERROR_NO_SYSTEM_RESOURCES", "it is larger than the cluster database takes", "keep large data elsewhere"},
	1460: {"ERROR_TIMEOUT", "it was not done in time", "look at clusctl history for what held it up"},
	1722: {"RPC_S_SERVER_UNAVAILABLE", "the node cannot be reached", "is clusd running there?"},
	1743: {"RPC_S_STRING_TOO_LONG", "the text is too long", "make it shorter"},
	1745: {"RPC_S_PROCNUM_OUT_OF_RANGE", "the server does not know the method", "it is older than what was asked for"},
	5001: {"ERROR_DEPENDENT_RESOURCE_EXISTS", "other resources depend on it", "remove the dependencies first, or take the dependents offline"},
	5002: {"ERROR_DEPENDENCY_NOT_FOUND", "there is no such dependency", "look at clusctl dep show"},
	5003: {"ERROR_DEPENDENCY_ALREADY_EXISTS", "the dependency exists already", "nothing: it is as wanted"},
	5004: {"ERROR_RESOURCE_NOT_ONLINE", "the resource is not online", "bring it online first"},
	5005: {"ERROR_HOST_NODE_NOT_AVAILABLE", "no node can host it", "look at the possible owners, and at which nodes are up and not paused"},
	5006: {"ERROR_RESOURCE_NOT_AVAILABLE", "the resource is not available", "it may just have been deleted"},
	5007: {"ERROR_RESOURCE_NOT_FOUND", "there is no such resource", "list them with: clusctl resource list"},
	5008: {"ERROR_SHUTDOWN_CLUSTER", "the cluster is shut down", "start it again on each node with: systemctl restart clusd"},
	5009: {"ERROR_CANT_EVICT_ACTIVE_NODE", "no other node is up and not paused", "start or resume another one: clusctl node resume; only to give up a cluster of one node: systemctl disable --now clusd there, and remove /var/lib/clusd/db"},
	5010: {"ERROR_OBJECT_ALREADY_EXISTS", "an object of that name exists already", "choose another name"},
	5012: {"ERROR_GROUP_NOT_AVAILABLE", "the group is not available", "it may just have been deleted"},
	5013: {"ERROR_GROUP_NOT_FOUND", "there is no such group", "list them with: clusctl group list"},
	5014: {"ERROR_GROUP_NOT_ONLINE", "the group is not online", "bring it online with: clusctl group online"},
	5015: {
		"ERROR_HOST_NODE_NOT_RESOURCE_OWNER", "the node does not own the resource, or none that is up can run it",
		"see who owns it with: clusctl resource list, and what speaks against other nodes with: clusctl why",
	},
	5016: {"ERROR_HOST_NODE_NOT_GROUP_OWNER", "the node does not own the group", "see who does with: clusctl group list"},
	5019: {"ERROR_RESOURCE_ONLINE", "the resource is online, or is still being stopped", "take it offline first, and wait until it is"},
	5021: {"ERROR_NOT_QUORUM_CAPABLE", "it cannot be the quorum resource", "use a witness: clusd witness"},
	5023: {"ERROR_INVALID_STATE", "not possible in its present state", "look at its state with show, and wait if it is pending"},
	5024: {"ERROR_RESOURCE_PROPERTIES_STORED", "stored, and used from the next time that it comes online", "take it offline and online again"},
	5025: {"ERROR_NOT_QUORUM_CLASS", "resources of this type cannot be the witness", "use a witness: clusd witness"},
	5026: {"ERROR_CORE_RESOURCE", "it is a core resource of the cluster", "leave it as it is, or make a resource of your own"},
	5035: {"ERROR_NETWORK_NOT_AVAILABLE", "the network is not available", "look at clusctl network list"},
	5036: {"ERROR_NODE_NOT_AVAILABLE", "the node is not available", "look at clusctl node list"},
	5037: {"ERROR_ALL_NODES_NOT_AVAILABLE", "not all nodes are up, which this takes", "start the others"},
	5038: {"ERROR_RESOURCE_FAILED", "the resource has failed", "look at clusctl resource show, and at clusctl log"},
	5042: {"ERROR_CLUSTER_NODE_NOT_FOUND", "there is no such node", "list them with: clusctl node list"},
	5045: {"ERROR_CLUSTER_NETWORK_NOT_FOUND", "there is no such network", "list them with: clusctl network list"},
	5047: {"ERROR_CLUSTER_NETINTERFACE_NOT_FOUND", "there is no such interface", "list them with: clusctl interface list"},
	5048: {"ERROR_CLUSTER_INVALID_REQUEST", "not allowed for this object", "see what works with it in clusctl CLASS --help"},
	5050: {"ERROR_CLUSTER_NODE_DOWN", "the node is down", "start it there with: systemctl restart clusd"},
	5056: {"ERROR_CLUSTER_NODE_UP", "the node is up", "stop it first"},
	5058: {"ERROR_CLUSTER_NODE_NOT_PAUSED", "the node is not paused", "nothing: it takes groups"},
	5062: {"ERROR_CLUSTER_NODE_ALREADY_DOWN", "the node is down already", "start it there with: systemctl restart clusd"},
	5067: {"ERROR_CLUSTER_NETWORK_HAS_DEPENDENTS", "resources have addresses for clients on the network", "set their property Network to another one first"},
	5069: {"ERROR_DEPENDENCY_NOT_ALLOWED", "the dependency is not allowed", "both must be in one group, and there must be no circle"},
	5070: {"ERROR_CLUSTER_NODE_PAUSED", "the node is paused", "resume it, or choose another"},
	5071: {"ERROR_NODE_CANT_HOST_RESOURCE", "the node cannot host the resource, or all of its group", "look at the possible owners, and at clusctl type owners; if a group with the same AntiAffinityClassNames runs there, move one of them"},
	5072: {"ERROR_CLUSTER_NODE_NOT_READY", "the node is not active in the cluster", "start the other nodes, if most are down; clusd status there says what it waits for"},
	5073: {"ERROR_CLUSTER_NODE_SHUTTING_DOWN", "the node is shutting down", "try another node"},
	5075: {"ERROR_CLUSTER_INCOMPATIBLE_VERSIONS", "the versions of the nodes do not go together", "upgrade the older ones"},
	5078: {"ERROR_CLUSTER_RESOURCE_TYPE_NOT_FOUND", "there is no such resource type", "list them with: clusctl type list"},
	5079: {"ERROR_CLUSTER_RESTYPE_NOT_SUPPORTED", "the resource type does not support it", "see what it has with: clusctl resource set NAME --list"},
	5084: {"ERROR_RESMON_INVALID_STATE", "not possible in its present state", "wait until it is online or offline, and do it again"},
	5908: {"ERROR_CLUSTER_GROUP_MOVING", "the group is being moved", "wait until it has arrived"},
	5925: {"ERROR_CLUSTER_NO_QUORUM", "there would be no quorum", "look at clusctl quorum"},
	5928: {"ERROR_QUORUM_NOT_ALLOWED_IN_THIS_GROUP", "the witness cannot be in this group", "use a witness: clusd witness"},
	5929: {"ERROR_DEPENDENCY_TREE_TOO_COMPLEX", "the dependencies are too deep or too many", "make the expression simpler"},
	5938: {"ERROR_FILE_SHARE_RESOURCE_CONFLICT", "another share of this name is there", "choose another name"},
	5940: {"ERROR_CLUSTER_SINGLETON_RESOURCE", "there can be only one resource of this type", "use the one that is there: clusctl resource list"},
	5941: {"ERROR_CLUSTER_GROUP_SINGLETON_RESOURCE", "there can be only one resource of this type in a group", "use the one that is there, or another group"},
	5942: {"ERROR_CLUSTER_RESOURCE_PROVIDER_FAILED", "what it depends on is not online", "bring that online first"},
	5945: {"ERROR_CLUSTER_NOT_SHARED_VOLUME", "it is no cluster shared volume", "use the disk as a resource: clusctl resource list"},
	5948: {"ERROR_CLUSTER_USE_SHARED_VOLUMES_API", "cluster shared volumes are handled by methods of their own", "use the disk as a resource"},
	5960: {"ERROR_CLUSTER_RESOURCE_LOCKED_STATUS", "it is locked", "set LockedFromMoving of the group to 0; a resource is unlocked by who has locked it"},
	5962: {"ERROR_CLUSTER_NODE_EVACUATION_IN_PROGRESS", "the node is being drained", "wait, or clusctl node cancel-drain"},
	5964: {"ERROR_DISK_NOT_CSV_CAPABLE", "the disk cannot be a cluster shared volume", "use it as a resource in a group"},
	5965: {"ERROR_RESOURCE_NOT_IN_AVAILABLE_STORAGE", "the disk is not in the group Available Storage", "move it there first"},
	5973: {"ERROR_CLUSTER_UPGRADE_INCOMPATIBLE_VERSIONS", "not all nodes can work by that version", "upgrade the older ones"},
	5980: {"ERROR_NODE_NOT_ACTIVE_CLUSTER_MEMBER", "the node is not active in the cluster", "look at clusctl status"},
	5991: {"ERROR_GROUPSET_NOT_AVAILABLE", "the group set is not available", "it may just have been deleted"},
	5992: {"ERROR_GROUPSET_NOT_FOUND", "there is no such group set", "they are made over the protocol only (ApiCreateGroupSet): no tool at hand makes them"},
	6715: {"ERROR_TRANSACTIONAL_CONFLICT", "somebody else changed it meanwhile", "try again"},
}

// Explained is one code for people: what it is called, what it means here, and what to do next.
type Explained struct {
	Code              Status
	Name, Means, Next string
}

// Explanations lists the codes that are known here, by number.
func Explanations() []Explained {
	var list []Explained
	for _, code := range slices.Sorted(maps.Keys(explanations)) {
		e := explanations[code]
		list = append(list, Explained{code, e.name, e.means, e.next})
	}
	return list
}

// Name is the symbolic name, or the number.
func (s Status) Name() string {
	if e, ok := explanations[s]; ok {
		return e.name
	}
	return fmt.Sprintf("Win32 error %d", uint32(s))
}

func (s Status) Error() string {
	e, ok := explanations[s]
	if !ok {
		return s.Name() + ": net helpmsg says on Windows what it means"
	}
	return fmt.Sprintf("%s (%s, %d): %s", e.means, e.name, uint32(s), e.next)
}

// worded is a status that means something of its own after one call.
type worded struct {
	Status
	text string
}

func (w worded) Error() string { return w.text }
func (w worded) Unwrap() error { return w.Status }

// inWords replaces what an error says if it is a status.
func inWords(err error, s Status, text string) error {
	if errors.Is(err, s) {
		return worded{s, text}
	}
	return err
}

// lastStatus is the status in an error, if there is one.
func lastStatus(err error) (s Status, ok bool) {
	return s, errors.As(err, &s)
}
