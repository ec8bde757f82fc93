package dcom

import (
	"math"

	"clusd/internal/winproto/refusal"
	"clusd/msrpc"
	"clusd/msrpc/auth"
)

// activators returns IActivation and IRemoteSCMActivator ([MS-DCOM] 3.1.2.5.2).
func (s *Server) activators() []*msrpc.Interface {
	target := func(*msrpc.Call) (any, HRESULT) { return s, OK }
	return []*msrpc.Interface{
		s.serve(&Interface{
			Name: "IActivation", IID: MustGUID("4d9f4ab8-7d1c-11cf-861e-0020af6e7c57"), MinLevel: auth.LevelIntegrity,
			Methods: map[uint16]Method{0: Handle(remoteActivation)},
		}, target),
		s.serve(&Interface{
			Name: "IRemoteSCMActivator", IID: comGUID(0x1a0), MinLevel: auth.LevelIntegrity,
			Methods: map[uint16]Method{3: Handle(remoteGetClassObject), 4: Handle(remoteCreateInstance)},
		}, target),
	}
}

// activate creates an instance of a class, or its class factory, and returns a reference for each of
// iids.
func (c *Call) activate(clsid GUID, iids []GUID, factory bool) ([]reference, error) {
	if len(iids) == 0 || len(iids) > maxInterfaces {
		return nil, InvalidArgument
	}
	class, ok := c.server.classes[clsid]
	if !ok {
		c.refused(refusal.Class, clsid)
		return nil, NoClass
	}
	object, err := class.New(c) // also for a factory, because New checks access
	if err != nil {
		return nil, err
	}
	if factory {
		if object.Release != nil {
			object.Release()
		}
		object = Object{Value: class, Interfaces: []GUID{iidClassFactory}}
	}
	refs, err := c.server.objects.add(c.Identity.Account(), object, iids)
	c.countRefused(iids, refs)
	return refs, err
}

type activationIn struct {
	CLSID               GUID
	ObjectName          *string           `ndr:"unique"`
	Storage             *InterfacePointer `ndr:"unique"`
	Impersonation, Mode uint32
	Count               uint32
	IIDs                []GUID `ndr:"unique,size=Count"`
	NumProtocols        uint16
	Protocols           []uint16 `ndr:"size=NumProtocols"`
}

type activationOut struct {
	OXID       uint64
	Bindings   *bindings `ndr:"unique"`
	RemUnknown GUID
	AuthnHint  uint32
	Version    version
	Result     HRESULT
	Count      uint32              `ndr:"-"`
	Pointers   []*InterfacePointer `ndr:"size=Count"`
	Results    []HRESULT           `ndr:"size=Count"`
	Status     uint32
}

func remoteActivation(c *Call, s *Server, in *activationIn, out *activationOut) error {
	const modeGetClassObject = math.MaxUint32
	var refs []reference
	var err error = NotImplemented // no class is loaded from a file or a storage
	if in.ObjectName == nil && in.Storage == nil {
		refs, err = c.activate(in.CLSID, in.IIDs, in.Mode == modeGetClassObject)
	}
	out.Version, out.Result, out.Count = serverVersion, ResultOf(err), size32(len(in.IIDs))
	if err != nil {
		refs = failAll(len(in.IIDs), out.Result)
	} else {
		out.OXID, out.Bindings, out.RemUnknown, out.AuthnHint = s.objects.oxid, s.exporterBindings(c.Call), s.remUnknown, authnHint
	}
	out.Results, out.Pointers = c.marshal(in.IIDs, refs)
	return nil
}

type getClassObjectIn struct {
	Properties *InterfacePointer `ndr:"unique"`
}

type createInstanceIn struct {
	Outer      *InterfacePointer `ndr:"unique"` // ignored, as the specification requires
	Properties *InterfacePointer `ndr:"unique"`
}

// PointerOut is the response of a method whose only output is an interface pointer.
type PointerOut struct {
	Pointer *InterfacePointer `ndr:"unique"`
	Result  HRESULT
}

func (out *PointerOut) set(p *InterfacePointer, err error) {
	out.Pointer, out.Result = p, ResultOf(err)
}

func remoteGetClassObject(c *Call, _ *Server, in *getClassObjectIn, out *PointerOut) error {
	out.set(c.activateByProperties(in.Properties, true))
	return nil
}

func remoteCreateInstance(c *Call, _ *Server, in *createInstanceIn, out *PointerOut) error {
	out.set(c.activateByProperties(in.Properties, false))
	return nil
}

func (c *Call) activateByProperties(properties *InterfacePointer, factory bool) (*InterfacePointer, error) {
	want, err := parseProperties(properties)
	if err != nil {
		return nil, err
	}
	refs, err := c.activate(want.CLSID, want.IIDs, factory)
	if err != nil {
		return nil, err
	}
	props := propsOut{Count: want.Count, IIDs: want.IIDs}
	props.Results, props.Pointers = c.marshal(want.IIDs, refs)
	s := c.server
	return replyProperties(props, &remoteReply{
		OXID: s.objects.oxid, Bindings: s.exporterBindings(c.Call), RemUnknown: s.remUnknown,
		AuthnHint: authnHint, Version: serverVersion,
	})
}

// classFactory returns IClassFactory. LockServer has no effect, because the server never unloads.
func classFactory() *Interface {
	create := func(c *Call, class Class, in *struct{ IID GUID }, out *PointerOut) error {
		iids := []GUID{in.IID}
		refs, err := c.activate(class.CLSID, iids, false)
		if out.Result = ResultOf(err); err == nil {
			out.Pointer = refs[0].Ref.pointer(in.IID, c.server.resolverBindings(c.Call))
		}
		return nil
	}
	lock := func(*Call, Class, *struct{ Lock uint32 }, *ResultOut) error { return nil }
	return &Interface{Name: "IClassFactory", IID: iidClassFactory, Methods: map[uint16]Method{3: Handle(create), 4: Handle(lock)}}
}
