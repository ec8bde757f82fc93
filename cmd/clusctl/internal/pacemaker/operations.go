package pacemaker

import (
	"cmp"
	"maps"
	"strconv"
	"strings"

	"clusd/internal/api/attribute"
)

// minTime is the shortest interval or timeout that properties allow, in milliseconds.
const minTime = 1000

const checkLevel = "OCF_CHECK_LEVEL"

// operations converts the operations of a primitive, owners[0], and of its template.
func (c *converter) operations(r *resource, owners []*element, cloned bool, meta settings) {
	defaults := c.settingsOf("meta_attributes", c.opTimes...)
	c.ignore(defaults, "record-pending")
	if defaults["on-fail"] != nil {
		c.onFail(r, defaults["on-fail"][0], "monitor", defaults.take("on-fail"))
	}
	timeouts, overridden := map[string]uint32{}, map[[2]string]bool{}
	for _, owner := range owners {
		own, keys := map[string]uint32{}, map[[2]string]bool{}
		for _, list := range owner.all("operations") {
			for _, op := range c.use(list).children {
				key := [2]string{op.peek("name"), op.peek("role")}
				if keys[key] = true; overridden[key] {
					op.settled = true
				} else if c.spend(1) && op.name == "op" {
					c.operation(r, op, own)
				}
			}
		}
		maps.Copy(own, timeouts)
		timeouts, overridden = own, keys
	}
	fallback, ok := parseTime(defaults.peek("timeout"))
	if ok {
		defaults.take("timeout")
	}
	promotable := cloned && (oneOf(meta.peek("promotable"), yes...) || r.from.parent.name == "master" || r.from.parent.parent.name == "master")
	a := c.agents.find(r.Type)
	runs := map[string]bool{
		"start": true, "stop": true, "monitor": true, "reload": timeouts["reload"] > 0, "promote": promotable, "demote": promotable,
		"notify": cloned && oneOf(meta.peek("notify"), yes...) && (a == nil && timeouts["notify"] > 0 || a != nil && a.actions["notify"]),
	}
	for action, run := range runs {
		if timeout, name := cmp.Or(timeouts[action], fallback), timeoutProperty(r, action); run && timeout > 0 && name != "" {
			r.Properties.setTime(name, max(timeout, r.Properties.time(name), minTime))
		}
	}
	const deadlockTimeout = 300_000 // its default, which also limits an agent's monitor and the stop after a failure
	if timeout := max(r.Properties.time("OCF_MONITOR_TIMEOUT"), r.Properties.time("OCF_STOP_TIMEOUT")); timeout > deadlockTimeout {
		r.Properties.setTime("DeadlockTimeout", timeout)
	}
}

// timeoutProperty returns the property for the timeout of an action, or "".
func timeoutProperty(r *resource, action string) string {
	switch {
	case r.isAgent():
		return "OCF_" + strings.ToUpper(action) + "_TIMEOUT"
	case r.Type == attribute.CheckType:
	case action == "start" || action == "stop":
		return "PendingTimeout"
	case action == "monitor":
		return "DeadlockTimeout"
	}
	return ""
}

// operation converts one op. Of several for one action, the longest timeout counts.
func (c *converter) operation(r *resource, op *element, timeouts map[string]uint32) {
	action, meta := strings.TrimSuffix(op.peek("name"), "-agent"), c.settingsOf("meta_attributes", op)
	get := func(name string) string { return cmp.Or(op.get(name), meta.take(name)) }
	if oneOf(get("enabled"), no...) || !oneOf(action, "start", "stop", "monitor", "reload", "promote", "demote", "notify") {
		op.settled = true
		c.idle(op, "operations that are disabled or that clusd never runs")
		return
	}
	op.used = true
	for _, name := range []string{"name", "description", "record-pending", "role"} { // one monitor checks both roles
		get(name)
	}
	c.onFail(r, op, action, get("on-fail"))
	if text := get("start-delay"); text != "" {
		if delay, ok := parseTime(text); !ok || delay > 0 {
			c.note(Setting, op, "it runs without its start-delay")
		}
	}
	if text := get("timeout"); text != "" {
		timeout, ok := parseTime(text)
		if timeouts[action] = max(timeouts[action], timeout); !ok {
			c.note(Setting, op, "its timeout %.100q is not a time, so the default applies", text)
		}
	}
	interval, ok := parseTime(op.peek("interval"))
	if ok && (interval == 0 || action == "monitor") {
		op.get("interval")
	}
	if oneOf(op.peek("role"), "Stopped") {
		c.drop(Setting, op, "clusd does not check the nodes on which a resource is stopped")
	} else if action == "monitor" && interval > 0 {
		c.monitor(r, op, interval)
	}
}

// monitor sets the interval of the quick or the thorough check. The shortest counts.
func (c *converter) monitor(r *resource, op *element, interval uint32) {
	name, s := "LooksAlivePollInterval", c.settingsOf("instance_attributes", op)
	if depth, err := strconv.ParseUint(s.peek(checkLevel), 10, 8); err == nil && r.isAgent() {
		if s.take(checkLevel); depth > 0 {
			name, r.Properties[checkLevel] = "IsAlivePollInterval", strconv.FormatUint(depth, 10)
		}
	}
	r.Properties.setTime(name, max(minTime, min(interval, cmp.Or(r.Properties.time(name), interval))))
}

// onFail converts the response to a failed action. clusd has one response for all actions but stop.
func (c *converter) onFail(r *resource, e *element, action, response string) {
	switch {
	case response == "", action != "stop" && response == "restart":
	case action == "stop" && response == "block":
	case action == "stop":
		c.note(Setting, e, "on-fail=%.100s: after a failed stop the resource starts nowhere else, and no device fences its node for that", response)
	case oneOf(response, "stop", "block") && action == "monitor":
		r.Properties["RestartAction"], r.Properties["RetryPeriodOnFailure"] = "0", "never"
		c.note(Setting, e, "on-fail=%s: after any failure %q is stopped with its dependents, and stays Failed", response, r.Name)
	case oneOf(response, "fence", "standby") && action == "monitor":
		r.Properties["RestartThreshold"] = "0"
		c.note(Setting, e, "on-fail=%s: after any failure the group of %q moves, and its node keeps running the others", response, r.Name)
	default:
		c.note(Setting, e, "on-fail=%.100s is left out: after a failure %q restarts or moves", response, r.Name)
	}
}
