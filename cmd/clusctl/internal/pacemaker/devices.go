package pacemaker

import (
	"cmp"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"clusd/internal/api/fence"
)

// fencing holds the cluster's options for fencing.
type fencing struct {
	option     *element // stonith-enabled, if it is set
	disabled   bool
	configured bool // the CIB has a device or a watchdog, or turns fencing on
	stayOff    bool
	timeout    uint32
}

// on reports whether Pacemaker fences. That is its default, but it then needs a device to run at all.
func (f *fencing) on() bool { return f.configured && !f.disabled }

func (c *converter) fencingOptions(s settings) {
	f := &c.fencing
	f.configured = oneOf(s.peek("have-watchdog"), yes...)
	for _, prefix := range []string{"stonith-", "fencing-"} {
		if name := prefix + "enabled"; s.accept(name, slices.Concat(yes, no)...) {
			f.option, f.configured, f.disabled = s[name][0], true, oneOf(s.peek(name), no...)
		}
		f.stayOff = s.accept(prefix+"action", "off", "poweroff") || f.stayOff
		s.accept(prefix+"action", "reboot")
		if timeout, ok := parseTime(s.peek(prefix + "timeout")); ok {
			s.take(prefix + "timeout")
			f.timeout = timeout
		}
		s.accept(prefix+"watchdog-timeout", "0", "0s")
		c.dropSetting(Fencing, s, prefix+"watchdog-timeout", "give each node a watchdog in clusd.yaml")
		c.ignore(s, prefix+"max-attempts")
	}
	s.accept("startup-fencing", yes...)
	c.ignore(s, "concurrent-fencing", "priority-fencing-delay", "fence-reaction")
	if f.disabled {
		c.note(Advice, f.option, "clusd stops the resources of a node that loses its lease in any case")
	}
}

// device converts and removes the parameters that Pacemaker reads itself. It returns why the device
// is left out, or "". a is nil if the agent is unknown.
func (c *converter) device(r *resource, s settings, a *agent) string {
	if !strings.HasPrefix(r.Type, "stonith:fence_") {
		return "clusd runs only fence agents whose names start with fence_"
	}
	if why := fence.Refusal(r.Type, s.peek); why != "" {
		return "it cannot prove a power-off, because " + why
	}
	for _, action := range []string{"off", "status", "on", "reboot", "monitor"} {
		if a != nil && !a.actions[action] {
			return "its agent has no action " + action
		}
	}
	if caveat := fence.Caveat(r.Type); caveat != "" {
		c.note(Advice, r.from, "%s", caveat)
	}
	c.plugs(r, s, a)
	c.fenceTimeout(r, s)
	off := c.fencing.stayOff
	for _, name := range []string{"action", "option", "pcmk_reboot_action"} {
		off = s.accept(name, "off") || off
		s.accept(name, "reboot")
	}
	if off {
		r.Properties["StayOff"] = "1"
	}
	if !c.fencing.disabled {
		r.Properties["FenceAlways"] = "1"
	}
	// Only the majority fences, so there is no race that a delay could decide.
	c.ignore(s, "pcmk_delay_max", "pcmk_delay_base", "pcmk_action_limit")
	for _, name := range slices.Sorted(maps.Keys(s)) {
		why := fence.Withheld(name)
		if why != "" {
			c.dropSetting(Fencing, s, name, why)
		}
		if why != "" || strings.HasPrefix(name, "pcmk_") || oneOf(name, "action", "option", "help", "version", "provides", "stonith-timeout") {
			delete(s, name) // it is reported unless it was used
		}
	}
	return ""
}

func (c *converter) fenceTimeout(r *resource, s settings) {
	var own uint32
	for _, name := range []string{"pcmk_reboot_timeout", "pcmk_off_timeout", "stonith-timeout"} {
		if ms, ok := parseTime(s.peek(name)); ok {
			s.take(name)
			own = max(own, ms)
		}
	}
	wanted := time.Duration(cmp.Or(own, c.fencing.timeout)) * time.Millisecond
	delay, _ := strconv.ParseUint(s.peek("delay"), 10, 16)
	switch timeout := min(max(wanted, fence.MinTimeout), fence.MaxTimeout); {
	case time.Duration(delay)*time.Second >= fence.MaxTimeout: //nolint:gosec // 16 bits
		c.dropSetting(Fencing, s, "delay", "it is longer than an agent may run")
		delete(s, "delay")
	case wanted == 0:
	case timeout <= time.Duration(delay)*time.Second: //nolint:gosec // 16 bits
		c.note(Fencing, r.from, "it keeps the default FenceTimeout, because its timeout ends before its delay")
	default:
		if r.Properties["FenceTimeout"] = strconv.FormatInt(timeout.Milliseconds(), 10); timeout != wanted {
			c.note(Fencing, r.from, "its timeout becomes %v, the limit of FenceTimeout", timeout)
		}
	}
}

// hosts returns the nodes that a device lists, each with the plug that Pacemaker passes for it.
func (c *converter) hosts(r *resource, s settings) (nodes []*node, plugs map[*node]string) {
	fields := func(name, separators string) []string {
		return strings.FieldsFunc(s.take(name), func(x rune) bool { return strings.ContainsRune(separators, x) })
	}
	plugs = map[*node]string{}
	add := func(uname, plug string) {
		if n := c.nodeNamed(uname); n == nil {
			c.note(Advice, r.from, "it lists %.100q, which is not a node", uname)
		} else if plugs[n] == "" {
			nodes, plugs[n] = append(nodes, n), cmp.Or(plug, n.uname)
		}
	}
	for _, entry := range fields("pcmk_host_map", " \t\r\n;") {
		uname, plug, _ := strings.Cut(strings.Replace(entry, "=", ":", 1), ":")
		add(uname, plug)
	}
	for _, uname := range fields("pcmk_host_list", " \t\r\n;,") {
		add(uname, "")
	}
	return nodes, plugs
}

// plugs sets the nodes that a device can switch off.
func (c *converter) plugs(r *resource, s settings, a *agent) {
	nodes, plugs := c.hosts(r, s)
	s.accept("pcmk_host_check", "static-list", "dynamic-list", "status", "none")
	s.accept("pcmk_host_argument", "port", "plug")
	fixed := cmp.Or(s.peek("plug"), s.peek("port")) // Pacemaker then passes no plug
	oneMachine := fixed != "" || s.peek("uuid") != "" || a != nil &&
		(a.parameters["plug"] == nil && a.parameters["port"] == nil || a.parameters["port_as_ip"] != nil && s.peek("port_as_ip") == "")
	switch listed := s.peek("pcmk_host_map")+s.peek("pcmk_host_list") != ""; {
	case !listed && c.nodeNamed(fixed) != nil:
		nodes = []*node{c.nodeNamed(fixed)}
	case !listed && !oneMachine && a != nil:
		nodes = c.nodes
		c.note(Fencing, r.from, "it has no list of hosts, so Plugs names all nodes: check with clusctl validate that the device knows them")
	}
	var list, values []string
	for _, n := range nodes {
		plug := cmp.Or(plugs[n], n.uname)
		if values = withItem(values, plug); fixed != "" {
			list = append(list, n.name)
		} else {
			list = append(list, n.name+"="+plug)
		}
	}
	switch {
	case list == nil:
		c.note(Fencing, r.from, "it fences no node and fails until you set Plugs, because the CIB does not say which nodes it switches")
	case len(list) > 1 && oneMachine, len(values) < len(list):
		c.note(Fencing, r.from, "it fences no node and fails until you set Plugs, because it would switch one machine for several nodes")
	default:
		r.Properties["Plugs"] = list
	}
}

// finishFencing reads the topology, and reports the nodes that no device switches off.
func (c *converter) finishFencing(root *element) {
	for _, level := range root.below("fencing-topology", "fencing-level") {
		devices := strings.Split(level.peek("devices"), ",")
		c.drop(Fencing, level, "clusd tries the devices of a node in the order of their names, and believes the first that reports it off")
		for _, id := range devices {
			if t := c.targets[strings.TrimSpace(id)]; len(devices) > 1 && t != nil && len(t.members) == 1 && t.members[0].isDevice() {
				delete(t.members[0].Properties, "Plugs")
				c.note(Fencing, level, "%q has no Plugs, because it may cut only one of several power supplies", t.id)
			}
		}
	}
	covered := map[string]bool{}
	for _, g := range c.groups {
		for _, r := range g.resources {
			plugs, _ := r.Properties["Plugs"].([]string)
			for _, entry := range plugs {
				name, _, _ := strings.Cut(entry, "=")
				covered[name] = true
			}
		}
	}
	if bare := slices.DeleteFunc(c.nodeNames(), func(name string) bool { return covered[name] }); c.fencing.on() && len(bare) > 0 {
		c.note(Fencing, cmp.Or(c.fencing.option, root), "no device switches %s off: without a watchdog, groups with waitForPowerOff wait for such a node when it is lost",
			strings.Join(bare, ", "))
	}
}
