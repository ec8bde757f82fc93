package ocf

import (
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"clusd/resmon/types"
)

// The private properties that set the timeouts of actions, in milliseconds. Every OCF type has
// them. 0 selects the default; see limit.
const (
	StartTimeout   = "OCF_START_TIMEOUT"
	StopTimeout    = "OCF_STOP_TIMEOUT"
	MonitorTimeout = "OCF_MONITOR_TIMEOUT" // of polls and probes
	ReloadTimeout  = "OCF_RELOAD_TIMEOUT"
)

// The timeouts of the agents that have the actions promote and notify.
const (
	PromoteTimeout = "OCF_PROMOTE_TIMEOUT"
	DemoteTimeout  = "OCF_DEMOTE_TIMEOUT"
	NotifyTimeout  = "OCF_NOTIFY_TIMEOUT"
)

var timeoutNames = []string{StartTimeout, StopTimeout, MonitorTimeout, ReloadTimeout}

// timeoutProperties maps each action to its property.
var timeoutProperties = map[string]string{
	"start": StartTimeout, "stop": StopTimeout, "monitor": MonitorTimeout, "reload": ReloadTimeout, "reload-agent": ReloadTimeout,
	"promote": PromoteTimeout, "demote": DemoteTimeout, "notify": NotifyTimeout,
}

// minTimeout is the minimum default timeout of an action. The timeouts that agents suggest assume an
// idle machine.
const minTimeout = 20 * time.Second

// ownTimeout returns the timeout that the resource sets for an action, or 0. i.turn is held.
func (i *instance) ownTimeout(action string) time.Duration {
	return time.Duration(i.resource.Properties.Number(timeoutProperties[action])) * time.Millisecond
}

// limit returns the timeout of an action: the resource's own, or else the one that the agent
// suggests. By default, start and stop get at least the resource's PendingTimeout. i.turn is held.
func (i *instance) limit(action string, depth int) time.Duration {
	if own := i.ownTimeout(action); own > 0 {
		return own
	}
	advertised, _ := i.agent.action(action, depth)
	limit := max(advertised.Timeout, minTimeout)
	if action == "start" || action == "stop" {
		limit = max(limit, i.resource.PendingTimeout)
		if i.resource.PendingTimeout == 0 {
			limit = max(limit, types.DefaultPendingTimeout)
		}
	}
	return limit
}

func isTimeout(property string) bool {
	return slices.Contains(slices.Collect(maps.Values(timeoutProperties)), strings.ToUpper(property))
}

// withTimeouts returns a copy of p that has the timeouts of next.
func withTimeouts(p, next types.Properties) types.Properties {
	merged := types.Properties{}
	maps.Copy(merged, p)
	maps.DeleteFunc(merged, func(name string, _ any) bool { return isTimeout(name) })
	for name, v := range next {
		if isTimeout(name) {
			merged[name] = v
		}
	}
	return merged
}

// extendPending keeps PendingTimeout from ending an action that has a timeout of its own, until end
// is called. i.turn is held.
func (i *instance) extendPending(ctx context.Context, action string) (end func()) {
	own := i.ownTimeout(action)
	if own == 0 {
		return func() {}
	}
	return types.KeepOn(ctx, i.env, "waiting for the agent to "+action+" the resource", own)
}
