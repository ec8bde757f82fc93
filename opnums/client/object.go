package client

import (
	"fmt"
	"slices"

	"clusd/internal/api/reason"

	"clusd/internal/api/control"
	"clusd/internal/api/health"
	"clusd/msrpc/ndr"
	"clusd/opnums/win32"
	"clusd/opnums/wire"
)

// Class is a kind of cluster object, such as group or node. The methods of all classes share a few
// signatures, so a class is described by its opnums and codes.
type Class struct {
	Noun   string
	enum   uint32       // for ApiCreateEnum
	object uint32       // top byte of the class's control codes
	fault  win32.Status // ERROR_..._NOT_FOUND
	key    string       // registry key that holds the objects' keys

	open, close, state, id, control, rename uint16 // opnums; 0 if the class has no such method
	create, remove                          uint16

	states map[uint32]string
}

// The object classes. The cluster is a class with one object, whose handle is always open.
var (
	Clusters = &Class{Noun: "cluster", object: 7, control: 106}
	Nodes    = &Class{
		Noun: "node", enum: 1, object: 4, fault: win32.ErrClusterNodeNotFound, key: "Nodes", open: 118, close: 67, state: 68, id: 48, control: 79,
		states: map[uint32]string{0: "Up", 1: "Down", 2: "Paused", 3: "Joining"},
	}
	Types     = &Class{Noun: "type", enum: 2, object: 2, fault: win32.ErrClusterResourceTypeNotFound, key: "ResourceTypes", control: 75, remove: 27}
	Resources = &Class{
		Noun: "resource", enum: 4, object: 1, fault: win32.ErrResourceNotFound, key: "Resources", open: 120, close: 11, state: 12, id: 14, control: 73, rename: 13, remove: 10,
		states: health.ResourceStates,
	}
	Groups = &Class{
		Noun: "group", enum: 8, object: 3, fault: win32.ErrGroupNotFound, key: "Groups", open: 119, close: 44, state: 45, id: 47, control: 77, rename: 46, create: 42, remove: 43,
		states: health.GroupStates,
	}
	GroupSets = &Class{Noun: "group set", object: 8, fault: win32.ErrGroupsetNotFound, key: "GroupSets", open: 164, close: 165, control: 174, create: 163, remove: 166}
	Networks  = &Class{
		Noun: "network", enum: 0x10, object: 5, fault: win32.ErrClusterNetworkNotFound, open: 121, close: 82, state: 83, id: 86, control: 89, rename: 84,
		states: map[uint32]string{0: "Unavailable", 1: "Down", 2: "Partitioned", 3: "Up"},
	}
	Interfaces = &Class{
		Noun: "interface", enum: 0x20, object: 6, fault: win32.ErrClusterNetinterfaceNotFound, open: 122, close: 93, state: 94, id: 96, control: 98,
		states: map[uint32]string{0: "Unavailable", 1: "Failed", 2: "Unreachable", 3: "Up"},
	}
)

const (
	opOpenCluster  = 117
	opOfflineGroup = 50
	opClusterName  = 3
	opCreateEnum   = 7
	opVersion2     = 102
	opGroupEnum    = 143
	opResourceEnum = 144
	opGroupSetEnum = 180
)

// Object is an open cluster object. It is valid only on the connection that opened it, so use it
// within one call of Do.
type Object struct {
	Class *Class
	Name  string
	c     *Client
	h     ndr.Handle
}

// The method signatures that all classes share. Objects are opened with the Ex methods and the
// maximum allowed access. The older methods request full access and so refuse read-only accounts.
type (
	nameIn   struct{ Name string }
	handleIn struct{ Handle ndr.Handle }
	openIn   struct {
		Name          string
		DesiredAccess uint32
	}
	openOut struct {
		GrantedAccess uint32
		Status        uint32 `ndr:"status"`
		RPCStatus     uint32
		Handle        ndr.Handle
	}
	createOut struct {
		Status    uint32 `ndr:"status"`
		RPCStatus uint32
		Handle    ndr.Handle
	}
	closeOut struct {
		Handle ndr.Handle
		Status uint32 `ndr:"status"`
	}
	stateOut struct {
		State     uint32
		RPCStatus uint32
		Status    uint32 `ndr:"status"`
	}
	textOut struct {
		Text      string `ndr:"unique"`
		RPCStatus uint32
		Status    uint32 `ndr:"status"`
	}
	renameIn struct {
		Handle ndr.Handle
		Name   string
	}
	controlIn struct {
		Handle        ndr.Handle
		Code          uint32
		InBuffer      []byte `ndr:"unique,size=InBufferSize"`
		InBufferSize  uint32
		OutBufferSize uint32
	}
	typeControlIn struct {
		Cluster       ndr.Handle
		Type          string
		Code          uint32
		InBuffer      []byte `ndr:"unique,size=InBufferSize"`
		InBufferSize  uint32
		OutBufferSize uint32
	}
)

// Cluster returns the cluster as an Object.
func (c *Client) Cluster() *Object {
	return &Object{Class: Clusters, c: c, h: ndr.Handle(c.cluster)}
}

// Open opens an object by name or ID. The error names the object.
func (c *Client) Open(class *Class, name string) (*Object, error) {
	o := &Object{Class: class, Name: name, c: c}
	if class.open == 0 { // resource types have no handles
		o.h = ndr.Handle(c.cluster)
		return o, nil
	}
	var err error
	if o.h, err = c.handle(class, name); err != nil {
		return nil, fmt.Errorf("%s %q: %w", class.Noun, name, err)
	}
	return o, nil
}

func (c *Client) handle(class *Class, name string) (ndr.Handle, error) {
	if class == GroupSets { // it has no Ex method
		out, err := call[createOut](c, class.open, &nameIn{name})
		if err != nil {
			return ndr.Handle{}, err
		}
		return out.Handle, nil
	}
	out, err := call[openOut](c, class.open, &openIn{name, maxAllowed})
	if err != nil {
		return ndr.Handle{}, err
	}
	return out.Handle, nil
}

// With opens an object, calls fn, and closes the object.
func (c *Client) With(class *Class, name string, fn func(o *Object) error) error {
	o, err := c.Open(class, name)
	if err != nil {
		return err
	}
	err = fn(o)
	if class.close != 0 && c.rpc != nil && !shouldReconnect(err) {
		// Only fn's error matters. The server releases a leftover handle when the connection
		// closes.
		_, _ = call[closeOut](c, class.close, &handleIn{o.h})
	}
	return reason.About(fmt.Sprintf("%s %q", class.Noun, name), err)
}

// Each calls fn for every object of a class. It skips objects that are deleted in the meantime.
func (c *Client) Each(class *Class, fn func(o *Object) error) error {
	names, err := c.Names(class)
	if err != nil {
		return err
	}
	for _, name := range names {
		if err = c.With(class, name, fn); err != nil && !Gone(err) {
			return err
		}
	}
	return nil
}

// Names returns the names of a class's objects, sorted by name. Nodes are sorted by ID.
func (c *Client) Names(class *Class) ([]string, error) {
	var out *wire.CreateEnumOut
	var err error
	if class == GroupSets {
		out, err = call[wire.CreateEnumOut](c, opGroupSetEnum, &wire.CreateGroupSetEnumIn{Cluster: c.cluster})
	} else {
		out, err = call[wire.CreateEnumOut](c, opCreateEnum, &wire.CreateEnumIn{Type: class.enum})
	}
	if err != nil {
		return nil, fmt.Errorf("list of %ss: %w", class.Noun, err)
	}
	var names []string
	if out.Enum != nil {
		for _, e := range out.Enum.Entries {
			names = append(names, e.Name)
		}
	}
	if class != Nodes {
		slices.SortFunc(names, byName)
	}
	return names, nil
}

// State returns the object's state as a name and as a number.
func (o *Object) State() (string, uint32, error) {
	var state uint32
	switch o.Class {
	case Groups:
		out, err := o.GroupState()
		if err != nil {
			return "", 0, err
		}
		state = out.State
	case Resources:
		out, err := o.ResourceState()
		if err != nil {
			return "", 0, err
		}
		state = out.State
	default:
		out, err := call[stateOut](o.c, o.Class.state, &handleIn{o.h})
		if err != nil {
			return "", 0, err
		}
		state = out.State
	}
	return o.Class.StateName(state), state, nil
}

// StateName returns the name of a state.
func (k *Class) StateName(state uint32) string {
	if s, ok := k.states[state]; ok {
		return s
	}
	return fmt.Sprintf("Unknown (%d)", state)
}

// GroupState returns the state and the owner node of a group.
func (o *Object) GroupState() (*wire.GetGroupStateOut, error) {
	return call[wire.GetGroupStateOut](o.c, Groups.state, &handleIn{o.h})
}

// ResourceState returns the state, the node and the group of a resource.
func (o *Object) ResourceState() (*wire.GetResourceStateOut, error) {
	return call[wire.GetResourceStateOut](o.c, Resources.state, &handleIn{o.h})
}

// ID returns the object's ID: a GUID, or a number for a node.
func (o *Object) ID() (string, error) {
	if o.Class == GroupSets {
		const getID = 0x39
		return o.Text(getID)
	}
	out, err := call[textOut](o.c, o.Class.id, &handleIn{o.h})
	if err != nil {
		return "", err
	}
	return out.Text, nil
}

// Rename renames the object.
func (o *Object) Rename(name string) error {
	if err := o.Class.CheckName(name); err != nil {
		return err
	}
	_, err := call[wire.Result](o.c, o.Class.rename, &renameIn{o.h, name})
	return err
}

// Do calls a method whose only argument is the object.
func (o *Object) Do(opnum uint16) error {
	_, err := call[wire.Result](o.c, opnum, &handleIn{o.h})
	return err
}

// Delete deletes the object.
func (o *Object) Delete() error {
	switch o.Class {
	case Groups:
		_, err := call[wire.Result](o.c, o.Class.remove, &wire.DeleteGroupIn{Group: wire.HGroup(o.h)})
		return err
	case Types:
		_, err := call[wire.Result](o.c, o.Class.remove, &nameIn{o.Name})
		return err
	}
	return o.Do(o.Class.remove)
}

// Control sends a control code of the object's class. It retries with a larger buffer if the output
// does not fit.
func (o *Object) Control(function uint32, in []byte) ([]byte, error) {
	const ownChange = control.Modifies | 0x00200000 // with the bit of the codes for users
	if function&ownChange == ownChange {            // clusd makes the change even if its output does not fit
		return o.ControlSized(function, in, 1<<20)
	}
	return o.ControlSized(function, in, 4096)
}

// ControlSized is like Control, but starts with an output buffer of the given size. A buffer that is
// large enough saves the server from computing the output twice.
func (o *Object) ControlSized(function uint32, in []byte, size uint32) ([]byte, error) {
	return o.control(o.Class.object<<24|function, in, size)
}

func (o *Object) control(code uint32, in []byte, size uint32) ([]byte, error) {
	for {
		var out *wire.ControlResult
		var err error
		if o.Class == Types {
			out, err = call[wire.ControlResult](o.c, o.Class.control, &typeControlIn{
				Cluster: o.h, Type: o.Name, Code: code, InBuffer: in, InBufferSize: uint32(len(in)), OutBufferSize: size,
			})
		} else {
			out, err = call[wire.ControlResult](o.c, o.Class.control, &controlIn{
				Handle: o.h, Code: code, InBuffer: in, InBufferSize: uint32(len(in)), OutBufferSize: size,
			})
		}
		const limit = 16 << 20
		if err == moreData && out.Required > size && out.Required <= limit { //nolint:errorlint // as call returns it
			size = out.Required
			continue
		}
		if err != nil {
			return nil, err
		}
		return out.OutBuffer, nil
	}
}
