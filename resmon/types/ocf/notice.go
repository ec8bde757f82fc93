package ocf

import (
	"context"
	"encoding/json"
	"errors"
	"slices"
	"strconv"
	"strings"

	"clusd/resmon/types"
)

// noticeEnviron returns the variables that describe a change. As in Pacemaker, an empty list is one
// space, and an instance is named by its clone and its number.
func noticeEnviron(clone string, n types.Notice) (env []string) {
	c := changeOf(n)
	lists := map[string][]string{
		"demote": c.Demote, "stop": c.Stop, "start": c.Start, "promote": c.Promote, "active": c.Active, "inactive": except(c.Instances, c.Active),
		"promoted": c.Promoted, "master": c.Promoted, "unpromoted": except(c.Active, c.Promoted), "slave": except(c.Active, c.Promoted),
	}
	add := func(name string, words ...string) {
		if len(words) == 0 {
			words = []string{" "}
		}
		env = append(env, metaPrefix+"notify_"+name+"="+strings.Join(words, " "))
	}
	for name, nodes := range lists {
		instances := slices.Repeat([]string{clone}, len(nodes))
		for at, node := range nodes {
			if number := slices.Index(c.Instances, node); number >= 0 { // otherwise it was just deleted
				instances[at] += ":" + strconv.Itoa(number)
			}
		}
		add(name+"_uname", nodes...)
		add(name+"_resource", instances...)
	}
	all := slices.Sorted(slices.Values(slices.Concat(c.Active, lists["inactive"])))
	add("all_uname", all...)
	add("available_uname", all...)
	if n.When != "" {
		add("type", n.When)
		add("operation", n.Operation)
	}
	return env
}

// changeOf returns the change that a notice belongs to. If an older version planned, that is only
// the operation of the notice.
func changeOf(n types.Notice) types.Change {
	if n.Change != nil {
		return *n.Change
	}
	c := types.Change{Instances: slices.Sorted(slices.Values(slices.Concat(n.Active, n.Inactive))), Active: n.Active, Promoted: n.Promoted}
	if list := map[string]*[]string{"demote": &c.Demote, "stop": &c.Stop, "start": &c.Start, "promote": &c.Promote}[n.Operation]; list != nil {
		*list = n.Nodes
	}
	return c
}

// except returns the nodes of a that are not in b.
func except(a, b []string) []string {
	return slices.DeleteFunc(slices.Clone(a), func(node string) bool { return slices.Contains(b, node) })
}

// useNotice passes the notice in the input of a command to the following actions, until i.turn is
// released. Input that is no notice comes from a client, and means nothing to an agent.
func (i *instance) useNotice(input []byte) bool {
	var n types.Notice
	if i.resource.Clone == nil || json.Unmarshal(input, &n) != nil || n.Operation == "" {
		return false
	}
	i.notice = &n
	return true
}

// Results of a control code ([MS-ERREF] 2.2).
const (
	errorInvalidFunction = 1
	errorInvalidData     = 13
	errorGenFailure      = 31
)

// Control runs the notify action for types.ControlNotify. A failure does not fail the instance.
func (i *instance) Control(ctx context.Context, code uint32, in []byte) (_ []byte, status uint32) {
	if code != types.ControlNotify {
		return nil, errorInvalidFunction
	}
	if _, ok := i.agent.action("notify", 0); !ok {
		return nil, 0
	}
	ctx, cancel := types.Sooner(ctx, errors.New("did not end within DeadlockTimeout")) // or the host is killed
	defer cancel()
	err := i.exclusively(ctx, false, func(ctx context.Context) error {
		if !i.useNotice(in) {
			status = errorInvalidData
			return nil
		}
		return i.notify(ctx)
	})
	if err != nil {
		types.KeepOutput(i.env, "notice")("clusd: " + err.Error())
		status = errorGenFailure
	}
	return nil, status
}

// notify passes i.notice to the agent, unless the instance has been stopped. An agent may start its
// server in a notification. i.turn is held.
func (i *instance) notify(ctx context.Context) error {
	now, err := i.recordedRole()
	if err != nil || i.isStopped() || i.promotable() && now == roleNone { // its role may have stopped it
		return err
	}
	if n := *i.notice; n.When == "pre" && n.Operation == "stop" && slices.Contains(n.Nodes, i.node()) {
		n.When = ""
		i.stopNotice = &n
	}
	return i.succeed(ctx, "notify", i.limit("notify", 0))
}
