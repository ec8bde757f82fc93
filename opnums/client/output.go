package client

import (
	"encoding/json"
	"fmt"
	"strings"

	"clusd/internal/api/control"
	"clusd/internal/api/output"
	"clusd/internal/api/restypes"
	"clusd/opnums/proplist"
	"clusd/opnums/win32"
	"clusd/opnums/wire"
)

// The types of a resource's output are shared with the server.
type (
	// OutputLine is one line that a program of a resource has written.
	OutputLine = output.Line
	// OutputCursor is a position in the output on one node. The zero value is the oldest line.
	OutputCursor = output.Cursor
	// OutputQuery says where to start reading.
	OutputQuery = output.Query
	// OutputPage holds some lines and the position after them.
	OutputPage = output.Page
)

// Output returns a page of the output that a node has kept for the resource. The node must be up,
// and need not be the connected one. It requires full access. Only clusd keeps output.
func (o *Object) Output(node *Object, q OutputQuery) (page OutputPage, err error) {
	const (
		nodeResourceControl = 72
		maxPage             = 1 << 20 // bytes
	)
	in, err := json.Marshal(q)
	if err != nil {
		return page, err
	}
	out, err := call[wire.ControlResult](o.c, nodeResourceControl, &wire.NodeResourceControlIn{
		Resource: wire.HRes(o.h), Node: wire.HNode(node.h), ControlCode: control.ReadOutput,
		InBuffer: in, InBufferSize: uint32(len(in)), OutBufferSize: maxPage,
	})
	if err == invalidFunction { //nolint:errorlint // as call returns it
		return page, fmt.Errorf("this server keeps no output of resources; it is an older clusd, or not clusd: %w", err)
	}
	if err != nil {
		return page, err
	}
	if err = json.Unmarshal(out.OutBuffer, &page); err != nil {
		return page, fmt.Errorf("decode the server's answer: %w", err)
	}
	return page, nil
}

// ExplainType adds the cause to an error that says that a resource type does not exist, if the
// connected node has a file for the type but cannot use it. It returns other errors unchanged.
func (c *Client) ExplainType(name string, err error) error {
	if s, ok := statusOf(err); !ok || !s.Is(win32.ErrClusterResourceTypeNotFound) {
		return err
	}
	b, failed := c.Cluster().Control(control.ExplainType, proplist.AppendText(nil, name))
	if why := strings.TrimSpace(text(b)); failed == nil && why != "" {
		return fmt.Errorf("%s: %w", why, err)
	}
	return err
}

// RereadFormats has clusd ask an OCF agent for its meta-data again, and returns the ResourceFormats
// of its type. It returns nil for another type, and if the server cannot do that.
func (c *Client) RereadFormats(kind string) (formats []Property) {
	if !restypes.IsAgent(kind) {
		return nil
	}
	if _, err := c.Cluster().Control(control.ExplainType, proplist.AppendText(nil, kind)); err != nil {
		return nil
	}
	_ = c.With(Types, kind, func(o *Object) (err error) { // formats stays nil after an error
		formats, err = o.ResourceFormats()
		return err
	})
	return formats
}

// RereadFormats is Client.RereadFormats for the type of a resource. It returns nil for other objects.
func (o *Object) RereadFormats() []Property {
	if o.Class != Resources {
		return nil
	}
	kind, _ := o.Text(GetResourceType) // no agent has the empty name
	return o.c.RereadFormats(kind)
}
