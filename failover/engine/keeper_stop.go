package engine

import (
	"errors"
	"fmt"

	"clusd/clusdb/registry"
	"clusd/failover"
	"clusd/internal/api/restypes"
	"clusd/resmon/types"
)

// This file tells a replicated disk whether its group may leave while the disk hangs.

// stoppingGroup describes the group of a clone's primary role, or returns nil unless that role has
// begun to stop.
func stoppingGroup(tx *registry.Tx, clone *failover.CloneLive) (*types.StopView, error) {
	for _, id := range clone.Roles {
		role, err := peek[failover.ResourceLive](tx, resourceRecord(id))
		if err != nil {
			return nil, err
		}
		if role == nil || role.State != failover.ResourceOfflinePending && role.State != failover.ResourceFailed {
			continue
		}
		members, err := groupMates(tx, id)
		if err != nil {
			return nil, err
		}
		view := &types.StopView{Resources: members}
		if view.Waits, err = whyGroupWaits(tx, role.Group, members); err != nil {
			view.Waits = "its configuration cannot be read: " + err.Error()
		}
		return view, nil
	}
	return nil, nil
}

// whyGroupWaits returns why a group would wait for a lost node that is not fenced, or "".
func whyGroupWaits(tx *registry.Tx, group string, members []string) (string, error) {
	private, err := groupParameters(tx, group)
	if err != nil || private.dword(failover.ValueWaitForPowerOff, 0) != 0 {
		return "it has " + failover.ValueWaitForPowerOff, err
	}
	for _, id := range members {
		p, _, unread := Provider(tx, id)
		if unread != nil {
			return "", unread
		}
		if !restypes.Find(p.Type).WritesDisk {
			continue
		}
		unreserved, failed := isUnreserved(tx, id, p.Type, "")
		replicated, unknown := isReplicated(tx, id, p.Type)
		if err = errors.Join(failed, unknown); err != nil || unreserved && !replicated {
			return fmt.Sprintf("resource %q may write to another disk", p.Name), err
		}
	}
	return "", nil
}
