package pacemaker

import (
	"cmp"
	"slices"
	"strconv"
	"strings"
)

// minTime is the shortest interval or timeout that properties allow, in milliseconds.
const minTime = 1000

// operations converts the timeouts and intervals of a primitive and of its template.
func (c *converter) operations(r *resource, owners []*element) {
	defaults := c.settingsOf("meta_attributes", c.opTimes...)
	defaults.accept("on-fail", "restart")
	defaults.take("record-pending") // clusd always shows pending states
	timeouts := map[string]uint32{}
	for _, owner := range slices.Backward(owners) { // the primitive overrides its template
		own := map[string]uint32{}
		for _, list := range owner.all("operations") {
			list = c.use(list)
			if !c.spend(len(list.children)) {
				return
			}
			for _, op := range list.children {
				if op.name == "op" {
					c.operation(r, op, own)
				}
			}
		}
		for action, timeout := range own {
			timeouts[action] = timeout
		}
	}
	fallback, ok := parseTime(defaults.peek("timeout"))
	if ok {
		defaults.take("timeout")
	}
	for _, action := range []string{"start", "stop", "monitor", "reload", "promote", "demote", "notify"} {
		timeout, name := timeouts[action], timeoutProperty(r.Type, action)
		if oneOf(action, "start", "stop", "monitor") {
			timeout = cmp.Or(timeout, fallback)
		}
		if timeout > 0 && name != "" {
			r.Properties.setTime(name, max(timeout, r.Properties.time(name), minTime))
		}
	}
	const deadlockTimeout = 300_000 // its default, which also limits an agent's monitor
	if timeout := r.Properties.time("OCF_MONITOR_TIMEOUT"); timeout > deadlockTimeout {
		r.Properties.setTime("DeadlockTimeout", timeout)
	}
}

// timeoutProperty returns the property for the timeout of an action, or "".
func timeoutProperty(resourceType, action string) string {
	switch {
	case strings.HasPrefix(resourceType, "ocf:") && oneOf(action, "start", "stop", "monitor", "reload", "promote", "demote", "notify"):
		return "OCF_" + strings.ToUpper(action) + "_TIMEOUT"
	case action == "start" || action == "stop":
		return "PendingTimeout"
	case action == "monitor":
		return "DeadlockTimeout"
	}
	return ""
}

// operation converts one op. Of several for one action, the longest timeout counts.
func (c *converter) operation(r *resource, op *element, timeouts map[string]uint32) {
	action := strings.TrimSuffix(op.peek("name"), "-agent")
	if oneOf(op.peek("enabled"), no...) || oneOf(action, "meta-data", "validate-all") { // Pacemaker does not run it
		op.settled = true
		return
	}
	if timeoutProperty(r.Type, action) == "" {
		return
	}
	op.used = true
	op.get("name")
	op.accept("enabled", yes...)
	op.accept("on-fail", "restart")
	op.accept("start-delay", "0", "0s")
	if timeout, ok := parseTime(op.peek("timeout")); ok {
		op.get("timeout")
		timeouts[action] = max(timeouts[action], timeout)
	}
	interval, ok := parseTime(op.peek("interval"))
	if ok && (interval == 0 || action == "monitor") {
		op.get("interval")
	}
	if action != "monitor" || interval == 0 {
		return
	}
	op.get("role") // one monitor checks both roles, at the shorter interval
	name, s := "LooksAlivePollInterval", c.settingsOf("instance_attributes", op)
	if depth, err := strconv.Atoi(s.peek("OCF_CHECK_LEVEL")); err == nil && depth >= 0 && strings.HasPrefix(r.Type, "ocf:") {
		if s.take("OCF_CHECK_LEVEL"); depth > 0 {
			name, r.Properties["OCF_CHECK_LEVEL"] = "IsAlivePollInterval", strconv.Itoa(depth)
		}
	}
	r.Properties.setTime(name, max(minTime, min(interval, cmp.Or(r.Properties.time(name), interval))))
}
