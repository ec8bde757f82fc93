package client

import (
	"encoding/binary"
	"fmt"
	"math/bits"
	"slices"
	"strings"

	"clusd/opnums/wire"
)

// PortEvent is a cluster event from a version 2 notification port ([MS-CMRP] 3.1.4.2.138).
type PortEvent struct {
	Object string `json:"object" yaml:"object"` // class: cluster, group, resource, ...
	Name   string `json:"name" yaml:"name"`
	What   string `json:"what" yaml:"what"`
	Detail string `json:"detail,omitempty" yaml:"detail,omitempty"`
	ID     string `json:"id,omitempty" yaml:"id,omitempty"`
	Parent string `json:"parent,omitempty" yaml:"parent,omitempty"` // ID of a group's owner node, or of a resource's group
}

// eventClass is a CLUSTER_OBJECT_TYPE with the names of its flags, lowest bit first. Flags named
// "-" are not subscribed to.
type eventClass struct {
	number uint32
	noun   string
	states *Class // names the states in "state" events
	flags  []string
}

// The event classes ([MS-CMRP] 2.2.2.11 to 2.2.2.26). The server sends "lost" without a
// subscription.
var eventClasses = []eventClass{
	{1, "cluster", Nodes, []string{
		"-", "-", "group added", "-", "network added", "node added", "type added", "common property", "private property", "lost", "renamed", "membership",
		"upgraded",
	}},
	{2, "group", Groups, []string{
		"deleted", "common property", "private property", "state", "owner", "preferred owners", "resource added", "resource gained", "resource lost",
	}},
	{3, "resource", Resources, []string{"common property", "private property", "state", "group", "dependencies", "dependents", "possible owners", "deleted", "upgraded"}},
	{4, "type", nil, []string{"deleted", "common property", "private property", "possible owners", "upgraded", "specific"}},
	{5, "interface", Interfaces, []string{"deleted", "common property", "private property", "state"}},
	{6, "network", Networks, []string{"deleted", "common property", "private property", "state"}},
	{7, "node", Nodes, []string{"interface added", "deleted", "common property", "private property", "state", "group gained", "group lost"}},
	{9, "quorum", Resources, []string{"state"}},
}

// EventNouns returns the class names that OpenPort accepts.
func EventNouns() []string {
	var words []string
	for _, k := range eventClasses {
		words = append(words, k.noun)
	}
	return words
}

// Port is a notification port. Next blocks the connection, so use a separate Client for other
// calls.
type Port struct {
	c     *Client
	h     wire.HNotify
	nouns []string
}

// OpenPort subscribes to the events of the named classes, or of all classes if nouns is empty.
func (c *Client) OpenPort(nouns []string) (*Port, error) {
	out, err := call[wire.CreateNotifyV2Out](c, 137, &wire.CreateNotifyV2In{})
	if err != nil {
		return nil, fmt.Errorf("notification port: %w", err)
	}
	p := &Port{c: c, h: out.Notify, nouns: nouns}
	for _, k := range eventClasses {
		if len(nouns) > 0 && !slices.Contains(nouns, k.noun) {
			continue
		}
		var flags uint64
		for bit, name := range k.flags {
			if name != "-" && name != "lost" {
				flags |= 1 << bit
			}
		}
		_, err := call[wire.AddNotifyV2Out](c, 138, &wire.AddNotifyV2In{
			Notify: p.h, Object: wire.HGeneric(c.cluster), Filter: wire.NotifyFilter{ObjectType: k.number, FilterFlags: flags}, Version: 2,
		})
		if err != nil {
			return nil, fmt.Errorf("events of %ss: %w", k.noun, err)
		}
	}
	return p, nil
}

// Next waits for events and returns them in the order in which they happened.
func (p *Port) Next() ([]PortEvent, error) {
	out, err := callWithin[wire.GetNotifyV2Out](p.c, 0, 139, &wire.GetNotifyV2In{Notify: p.h})
	if err != nil {
		return nil, err
	}
	var list []PortEvent
	for i := range out.Notifications {
		list = append(list, eventOf(&out.Notifications[i].Data))
	}
	return list, nil
}

func eventOf(d *wire.NotificationData) PortEvent {
	e := PortEvent{Object: fmt.Sprintf("object %d", d.Filter.ObjectType), Name: d.Name, ID: d.ObjectID, Parent: d.ParentID}
	e.What = fmt.Sprintf("%#x", d.Filter.FilterFlags)
	for _, k := range eventClasses {
		if k.number != d.Filter.ObjectType {
			continue
		}
		e.Object = k.noun
		if bit := bits.TrailingZeros64(d.Filter.FilterFlags); bit < len(k.flags) {
			e.What = k.flags[bit]
		}
		e.Detail = k.detail(e.What, d.Buffer)
	}
	return e
}

// detail formats the payload of an event: a state, an ID, a list of IDs, or properties.
func (k *eventClass) detail(what string, b []byte) string {
	switch what {
	case "state", "node added":
		if len(b) >= 4 && k.states != nil {
			return k.states.StateName(binary.LittleEndian.Uint32(b))
		}
	case "common property", "private property":
		list, err := decode(b)
		if err != nil {
			return ""
		}
		var parts []string
		for i := range list {
			parts = append(parts, list[i].Name+"="+list[i].Text())
		}
		return strings.Join(parts, " ")
	case "preferred owners", "possible owners", "dependents":
		return strings.Join(texts(b), ",")
	case "membership": // CLUSTER_MEMBERSHIP_INFO: two DWORDs, then one byte for each node
		var nodes []string
		if len(b) > 8 {
			for _, n := range b[8:] {
				nodes = append(nodes, fmt.Sprint(n))
			}
		}
		return "active nodes " + strings.Join(nodes, ",")
	case "group added", "upgraded", "lost":
		return ""
	}
	return text(b)
}
