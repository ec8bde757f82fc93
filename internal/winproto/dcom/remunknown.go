package dcom

import (
	"clusd/internal/winproto/refusal"
	"clusd/msrpc"
	"clusd/msrpc/auth"
)

var (
	iidUnknown      = comGUID(0)
	iidClassFactory = comGUID(1)
	iidRemUnknown   = comGUID(0x131)
	iidRemUnknown2  = comGUID(0x143)
)

// maxInterfaces limits the interfaces that one call asks for. Each costs an OBJREF in the response.
const maxInterfaces = 64

// remUnknowns returns IRemUnknown and IRemUnknown2 ([MS-DCOM] 3.1.1.5.6 and 3.1.1.5.7).
func (s *Server) remUnknowns() []*msrpc.Interface {
	target := func(c *msrpc.Call) (any, HRESULT) {
		if c.Object != s.remUnknown {
			return nil, Disconnected
		}
		return s, OK
	}
	query, addRef, release := Handle(remQueryInterface), Handle(remAddRef), Handle(remRelease)
	return []*msrpc.Interface{
		s.serve(&Interface{
			Name: "IRemUnknown", IID: iidRemUnknown, MinLevel: auth.LevelIntegrity,
			Methods: map[uint16]Method{3: query, 4: addRef, 5: release},
		}, target),
		s.serve(&Interface{
			Name: "IRemUnknown2", IID: iidRemUnknown2, MinLevel: auth.LevelIntegrity,
			Methods: map[uint16]Method{3: query, 4: addRef, 5: release, 6: Handle(remQueryInterface2)},
		}, target),
	}
}

// query asks an object for interfaces. It returns one reference for each, and the overall result.
func (c *Call) query(ipid GUID, iids []GUID, n uint32) ([]reference, HRESULT) {
	if len(iids) == 0 || len(iids) > maxInterfaces {
		return failAll(len(iids), InvalidArgument), InvalidArgument
	}
	refs := c.server.objects.query(c.Identity.Account(), ipid, iids, n)
	if refs == nil {
		return failAll(len(iids), InvalidObject), InvalidObject
	}
	switch c.countRefused(iids, refs) {
	case 0:
		return refs, OK
	case len(iids):
		return refs, NoInterface
	}
	const someFound = 1 // S_FALSE
	return refs, someFound
}

func failAll(n int, result HRESULT) []reference {
	refs := make([]reference, n)
	for i := range refs {
		refs[i].Result = result
	}
	return refs
}

// countRefused reports the interfaces that an object does not implement, and returns their number.
func (c *Call) countRefused(iids []GUID, refs []reference) (n int) {
	for i, r := range refs {
		if r.Result == NoInterface {
			c.refused(refusal.Interface, iids[i])
			n++
		}
	}
	return n
}

// marshal returns the result and the interface pointer, or nil, for each reference.
func (c *Call) marshal(iids []GUID, refs []reference) ([]HRESULT, []*InterfacePointer) {
	results, pointers := make([]HRESULT, len(refs)), make([]*InterfacePointer, len(refs))
	resolver := c.server.resolverBindings(c.Call)
	for i, r := range refs {
		if results[i] = r.Result; r.Result == OK {
			pointers[i] = r.Ref.pointer(iids[i], resolver)
		}
	}
	return results, pointers
}

type queryIn struct {
	IPID  GUID
	Refs  uint32
	Count uint16
	IIDs  []GUID `ndr:"size=Count"`
}

type queryOut struct {
	Count  uint16      `ndr:"-"`
	Refs   []reference `ndr:"unique,size=Count"`
	Result HRESULT
}

func remQueryInterface(c *Call, _ *Server, in *queryIn, out *queryOut) error {
	out.Count = in.Count
	out.Refs, out.Result = c.query(in.IPID, in.IIDs, in.Refs)
	return nil
}

type query2In struct {
	IPID  GUID
	Count uint16
	IIDs  []GUID `ndr:"size=Count"`
}

type query2Out struct {
	Count    uint16              `ndr:"-"`
	Results  []HRESULT           `ndr:"size=Count"`
	Pointers []*InterfacePointer `ndr:"size=Count"`
	Result   HRESULT
}

func remQueryInterface2(c *Call, _ *Server, in *query2In, out *query2Out) error {
	refs, result := c.query(in.IPID, in.IIDs, initialRefs)
	out.Count, out.Result = in.Count, result
	out.Results, out.Pointers = c.marshal(in.IIDs, refs)
	return nil
}

type interfaceRef struct {
	IPID            GUID
	Public, Private uint32
}

func (r interfaceRef) total() uint64 { return uint64(r.Public) + uint64(r.Private) }

type refsIn struct {
	Count uint16
	Refs  []interfaceRef `ndr:"size=Count"`
}

type addRefOut struct {
	Count   uint16    `ndr:"-"`
	Results []HRESULT `ndr:"size=Count"`
	Result  HRESULT
}

func remAddRef(c *Call, s *Server, in *refsIn, out *addRefOut) error {
	out.Count = in.Count
	for _, r := range in.Refs {
		out.Results = append(out.Results, s.objects.addRefs(c.Identity.Account(), r.IPID, r.total()))
	}
	return nil
}

// ResultOut is the response of a method that has no output parameters.
type ResultOut struct{ Result HRESULT }

func remRelease(c *Call, s *Server, in *refsIn, _ *ResultOut) error {
	for _, r := range in.Refs {
		s.objects.release(c.Identity.Account(), r.IPID, r.total())
	}
	return nil
}
