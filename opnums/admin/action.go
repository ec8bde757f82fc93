package admin

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/failover"
	"clusd/internal/api/migration"
)

// An action says what a caller has asked for, such as "group Web maintenance on". Each operation
// that changes something describes its action before it starts. The history stores the action with
// the change, and the front end writes it to the audit log. An action never has a secret's value.

// maxActions limits the actions that a session remembers for the audit log.
const maxActions = 16

// Asked returns the actions of the session's operations, for the audit log.
func (s *Session) Asked() string { return strings.Join(s.actions, "; ") }

// ask describes the operation that begins.
func (s *Session) ask(format string, args ...any) {
	action := fmt.Sprintf(format, args...)
	s.remember(action)
	s.setAction(action)
}

// askRename describes a rename. The history holds only renames that have happened.
func (s *Session) askRename(o Object, name string) {
	old := s.nameOf(o)
	s.remember("rename " + nouns[o.Class] + " " + old + " to " + name)
	s.setAction("renamed " + old + " to " + name)
}

// setAction sets the action for the history. The operations inside Atomically share one record.
func (s *Session) setAction(action string) {
	if s.joined != nil && s.action != "" {
		action = s.action + "; " + action
	}
	s.action = action
}

func (s *Session) remember(action string) {
	if len(s.actions) < maxActions && !slices.Contains(s.actions, action) {
		s.actions = append(s.actions, action)
	}
}

// who returns the caller with the action of the current operation, for the history.
func (s *Session) who() registry.Who { return s.client.Who().WithAction(s.action) }

// whoRequests returns the caller with the action of a request to the engine. The request may be
// one step of the current operation, which keeps its own action.
func (s *Session) whoRequests(r *failover.Request) registry.Who {
	action := s.describeRequest(r)
	s.remember(action)
	return s.client.Who().WithAction(action)
}

var nouns = map[schema.Class]string{
	0: "cluster", schema.ClassNode: "node", schema.ClassResourceType: "resource type", schema.ClassResource: "resource",
	schema.ClassGroup: "group", schema.ClassNetwork: "network", schema.ClassNetInterface: "interface",
	schema.ClassGroupSet: "group set", schema.ClassAffinityRule: "affinity rule",
}

// Label returns the class and the name of an object, such as "group Web", for the audit. The zero
// Object is the cluster. Label does not check access and does not wait.
func (s *Session) Label(o Object) string {
	if o.Class == 0 {
		return nouns[0]
	}
	return nouns[o.Class] + " " + s.nameOf(o)
}

// nameOf returns the name of an object in this node's replica, or its ID if it has none there.
func (s *Session) nameOf(o Object) string {
	value, name := schema.ValName, ""
	switch o.Class { //nolint:exhaustive // the other classes store their name in ValName
	case 0:
		value = schema.ValClusterName
	case schema.ClassResourceType:
		return o.ID
	case schema.ClassNode:
		value = schema.ValNodeName
	}
	err := s.local(func(tx *registry.Tx) (failed error) {
		key := registry.Root
		if o.Class != 0 {
			if key, failed = tx.OpenKey(registry.Root, o.Class.Container()+`\`+o.ID); failed != nil {
				return failed
			}
		}
		name, failed = tx.String(key, value)
		return failed
	})
	if err != nil || name == "" {
		return o.ID
	}
	return name
}

func nodeWithID(id uint32) Object {
	return Object{Class: schema.ClassNode, ID: strconv.FormatUint(uint64(id), 10)}
}

// nodeNames returns the names of the nodes with the given IDs.
func (s *Session) nodeNames(ids []string) string {
	return listOf(ids, func(id string) string { return s.nameOf(Object{Class: schema.ClassNode, ID: id}) })
}

// listOf describes the first items of a list, and counts the others.
func listOf[T any](items []T, describe func(T) string) string {
	const maxItems = 16
	if len(items) == 0 {
		return "none"
	}
	texts := make([]string, 0, maxItems+1)
	for _, item := range items[:min(len(items), maxItems)] {
		texts = append(texts, describe(item))
	}
	if len(items) > maxItems {
		texts = append(texts, fmt.Sprintf("and %d more", len(items)-maxItems))
	}
	return strings.Join(texts, ", ")
}

func onOff(on bool) string {
	if on {
		return "on"
	}
	return "off"
}

// describeRequest returns the action of a request to the engine.
func (s *Session) describeRequest(r *failover.Request) string {
	group := func() string { return s.Label(Object{Class: schema.ClassGroup, ID: r.Object}) }
	resource := func() string { return s.Label(Object{Class: schema.ClassResource, ID: r.Object}) }
	switch r.Kind { //nolint:exhaustive // the other requests concern a node
	case failover.RequestOnlineGroup:
		return group() + " online"
	case failover.RequestOfflineGroup:
		return group() + " offline" + describeSave(r)
	case failover.RequestMoveGroup:
		return "move " + group() + describeMigration(r)
	case failover.RequestMoveGroupTo:
		return "move " + group() + " to " + s.Label(nodeWithID(r.Node)) + describeMigration(r)
	case failover.RequestCancelGroup:
		return "cancel the move of " + group()
	case failover.RequestHoldGroup:
		if r.Forget {
			return "cancel the deletion of " + group()
		}
		return "stop " + group() + " to delete it"
	case failover.RequestGroupMaintenance:
		return group() + " maintenance " + onOff(r.Value != 0)
	case failover.RequestOnlineResource:
		return resource() + " online"
	case failover.RequestOfflineResource:
		return resource() + " offline" + describeSave(r)
	case failover.RequestFailResource:
		return "fail " + resource()
	case failover.RequestRestartResource:
		return "restart " + resource()
	case failover.RequestSetLocked:
		return resource() + " locked mode " + onOff(r.Value != 0)
	case failover.RequestSetMaintenance:
		return resource() + " maintenance " + onOff(r.Value != 0)
	case failover.RequestClusterMaintenance:
		return "cluster maintenance " + onOff(r.Value != 0)
	case failover.RequestShutdown:
		return "shut the cluster down"
	case failover.RequestOnlineClone, failover.RequestOfflineClone, failover.RequestNamePrimary, failover.RequestRebalanceGroup:
		return s.action // the operation has the names as they were typed
	}
	return describeNodeRequest(r, func(id uint32) string { return s.Label(nodeWithID(id)) })
}

func describeMigration(r *failover.Request) string {
	if r.Migration == migration.Best {
		return ""
	}
	return " (migration " + string(r.Migration) + ")"
}

func describeSave(r *failover.Request) string {
	if r.Migration == migration.Best {
		return ""
	}
	return " (save " + onOff(r.Migration == migration.Quick) + ")"
}

func describeNodeRequest(r *failover.Request, label func(node uint32) string) string {
	node := label(r.Node)
	switch r.Kind { //nolint:exhaustive // describeRequest has the others
	case failover.RequestPauseNode:
		switch {
		case !r.Drain:
			return "pause " + node
		case r.Target != failover.NodeNone:
			return "drain " + node + " to " + label(r.Target)
		}
		return "drain " + node
	case failover.RequestResumeNode:
		if r.Value != failover.FailbackNone {
			return "resume " + node + " with failback"
		}
		return "resume " + node
	case failover.RequestCancelDrain:
		return "cancel the drain of " + node
	case failover.RequestEvictNode:
		return "drain " + node + " to evict it"
	case failover.RequestClearQuarantine:
		return "clear the quarantine of " + node
	}
	return string(r.Kind) + " " + node
}
