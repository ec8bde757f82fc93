package client

import (
	"fmt"

	"clusd/opnums/proplist"
	"clusd/opnums/wire"
)

// CommonProperties returns the common properties of all groups or all resources, by ID. It makes
// one call.
func (c *Client) CommonProperties(class *Class) (map[string][]Property, error) {
	lists, err := c.commonLists(class)
	if err != nil {
		return nil, fmt.Errorf("properties of all %ss: %w", class.Noun, err)
	}
	all := make(map[string][]Property, len(lists))
	for _, l := range lists {
		part, err := decode(l.data)
		if err != nil {
			return nil, err
		}
		for i := range part {
			part[i].ReadOnly = l.readOnly
		}
		all[l.id] = append(all[l.id], part...)
	}
	return all, nil
}

// encodedList is a property list of the object with an ID.
type encodedList struct {
	id       string
	readOnly bool
	data     []byte
}

func (c *Client) commonLists(class *Class) (lists []encodedList, _ error) {
	every := append(proplist.AppendText(nil, "*"), 0, 0)
	size := uint32(len(every))
	in := &wire.CreateGroupEnumIn{Cluster: c.cluster, Properties: every, PropertiesSize: size, RoProperties: every, RoPropertiesSize: size}
	add := func(id string, writable, readOnly []byte) {
		lists = append(lists, encodedList{id, false, writable}, encodedList{id, true, readOnly})
	}
	switch class {
	case Groups:
		out, err := call[wire.CreateGroupEnumOut](c, opGroupEnum, in)
		if err != nil || out.List == nil {
			return nil, err
		}
		for _, e := range out.List.Entries {
			add(e.ID, e.Properties, e.RoProperties)
		}
	case Resources:
		out, err := call[wire.CreateResourceEnumOut](c, opResourceEnum, (*wire.CreateResourceEnumIn)(in))
		if err != nil || out.List == nil {
			return nil, err
		}
		for _, e := range out.List.Entries {
			add(e.ID, e.Properties, e.RoProperties)
		}
	default:
		return nil, invalidFunction
	}
	return lists, nil
}
