package client

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"clusd/msrpc"
	"clusd/msrpc/ndr"
	"clusd/opnums/wire"
)

// window is the maximum number of calls in flight. It hides the round-trip time and stays below the
// limits of servers.
const window = 32

// callMany pipelines one call for each input and returns the outputs in the same order. An output
// is nil if its object was deleted. Any other failure stops further calls and is returned. Each
// response must fit in one fragment.
func callMany[Out, In any](c *Client, opnum uint16, ins []In) ([]*Out, error) {
	format := ndr.Format{Version: 3}
	outs := make([]*Out, len(ins))
	first := c.rpc.CallID + 1
	c.rpc.CallID += uint32(len(ins))
	var refused error
	for sent, got := 0, 0; got < sent || sent < len(ins) && refused == nil; {
		if sent < len(ins) && sent-got < window && refused == nil {
			var err error
			if c.stub, err = ndr.Append(c.stub[:0], format, &ins[sent]); err != nil {
				return nil, fmt.Errorf("encode: %w", err)
			}
			if err := c.rpc.SendRequest(first+uint32(sent), 0, opnum, c.object(), c.stub); err != nil {
				return nil, &lost{err}
			}
			sent++
			continue
		}
		if err := c.rpc.Conn().SetDeadline(time.Now().Add(c.cfg.Timeout)); err != nil {
			return nil, &lost{err}
		}
		id, answer, err := c.rpc.ReceiveResponse()
		got++
		if f := msrpc.Fault(0); err != nil && !errors.As(err, &f) {
			return nil, &lost{err}
		}
		var out *Out
		if err == nil {
			out, err = outputs[Out](opnum, answer)
		}
		if i := int(id - first); err == nil && i < len(outs) {
			outs[i] = out
		} else if !Gone(err) {
			refused = cmp.Or(refused, err)
		}
	}
	return outs, refused
}

// ResourceInfo summarizes a resource.
type ResourceInfo struct {
	Name, ID, Type, Group, Node string
	State                       uint32
}

// Resources lists all resources with their states, omitting those deleted during the call. A
// group's state follows from its resources that have no dependents ([MS-CMRP] 3.1.4.2.46). An
// Online or Offline group with one resource therefore gives that resource's state. Every other
// resource costs three pipelined calls.
func (c *Client) Resources() ([]ResourceInfo, error) {
	groups, err := c.GroupList()
	if err != nil {
		return nil, err
	}
	list, err := c.ResourceList("Type")
	if err != nil {
		return nil, err
	}
	members := map[string]int{} // by group ID
	for i := range list {
		members[list[i].OwnerID]++
	}
	settled := map[string]ResourceInfo{} // by group ID: the state of the group's only resource
	for i := range groups {
		g := &groups[i]
		if state, ok := map[string]uint32{"Online": 2, "Offline": 3}[Groups.StateName(g.State)]; ok && members[g.ID] == 1 {
			settled[g.ID] = ResourceInfo{Group: g.Name, Node: g.Owner, State: state}
		}
	}
	var ask []string
	for i := range list {
		if _, ok := settled[list[i].OwnerID]; !ok {
			ask = append(ask, list[i].ID)
		}
	}
	asked := map[string]ResourceInfo{}
	const open = 1000 // handles open at a time; servers limit them
	for part := range slices.Chunk(ask, open) {
		if err = c.askResources(part, asked); err != nil {
			return nil, err
		}
	}
	var all []ResourceInfo
	for i := range list {
		r := &list[i]
		info, ok := settled[r.OwnerID]
		if !ok {
			info, ok = asked[r.ID]
		}
		if !ok {
			continue
		}
		info.Name, info.ID = r.Name, r.ID
		if info.Type, err = Listed(r); err != nil {
			return nil, err
		}
		all = append(all, info)
	}
	return all, nil
}

// askResources adds the state, group and node of each resource to answers.
func (c *Client) askResources(ids []string, answers map[string]ResourceInfo) error {
	names := make([]openIn, len(ids))
	for i := range ids {
		names[i] = openIn{ids[i], maxAllowed}
	}
	opened, err := callMany[openOut](c, Resources.open, names)
	if err != nil {
		return err
	}
	var handles []handleIn
	var of []string // resource ID of each handle
	for i, o := range opened {
		if o != nil {
			handles, of = append(handles, handleIn{o.Handle}), append(of, ids[i])
		}
	}
	states, err := callMany[wire.GetResourceStateOut](c, Resources.state, handles)
	if err != nil {
		return err
	}
	for i, s := range states {
		if s != nil {
			answers[of[i]] = ResourceInfo{Group: s.GroupName, Node: s.NodeName, State: s.State}
		}
	}
	_, err = callMany[closeOut](c, Resources.close, handles)
	return err
}
