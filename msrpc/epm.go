package msrpc

import (
	"net"
	"slices"
	"sync"

	"github.com/oiweiwei/go-msrpc/midl/uuid"

	"clusd/msrpc/auth"
	"clusd/msrpc/ndr"
)

// Endpoint is an entry of the endpoint map: an interface that this machine serves on a port.
type Endpoint struct {
	Interface    uuid.UUID
	Major, Minor uint16
	Object       uuid.UUID // zero matches every object that a client asks for
	Annotation   string    // ASCII; truncated to 63 bytes
	Port         uint16
	UDP          bool // the port serves connectionless RPC
}

// Registry is the endpoint map of this machine. The zero value is empty and ready for use from
// several goroutines.
type Registry struct {
	mu      sync.Mutex  // protects the following
	entries []*Endpoint // copy on write
}

// Add registers endpoints and returns a function that unregisters them.
func (r *Registry) Add(eps ...Endpoint) (remove func()) {
	added := make([]*Endpoint, len(eps))
	for i := range eps {
		e := eps[i]
		e.Annotation = annotation(e.Annotation)
		added[i] = &e
	}
	r.mu.Lock()
	r.entries = slices.Concat(r.entries, added)
	r.mu.Unlock()
	return func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.entries = slices.DeleteFunc(slices.Clone(r.entries), func(e *Endpoint) bool { return slices.Contains(added, e) })
	}
}

func annotation(s string) string {
	const room = 63
	b := []byte(s[:min(len(s), room)])
	for i := range b {
		if b[i] < ' ' || b[i] > '~' {
			b[i] = '?'
		}
	}
	return string(b)
}

func (r *Registry) snapshot() []*Endpoint {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.entries
}

// epm is the endpoint mapper.
type epm struct {
	iface    *Interface
	registry *Registry
}

// The supported operations of the endpoint mapper. Windows does not support the others either.
const (
	eptLookup           = 2
	eptMap              = 3
	eptLookupHandleFree = 4
	eptOps              = 7
)

const (
	eptMaxEntries    = 500        // [MS-RPCE] 2.2.1.2.4
	eptNotRegistered = 0x16c9a0d6 // no (more) elements
)

var syntaxMapper = SyntaxID{ID: *uuid.MustParse("e1af8308-5d1f-11c9-91a4-08002b14a0fa"), Major: 3}

// NewEndpointMapper returns the endpoint mapper interface ([C706] appendix O), which answers from
// r. Serve it on port 135. The towers it returns contain the address that the client connected to.
func NewEndpointMapper(r *Registry) *Interface {
	e := &epm{registry: r}
	e.iface = &Interface{
		Name: "epm", ID: syntaxMapper.ID, Major: syntaxMapper.Major,
		MinLevel: auth.LevelNone, AllowAnonymous: true, NumOps: eptOps, Handler: e,
	}
	return e.iface
}

type twr struct {
	Length uint32
	Octets []byte `ndr:"size=Length"`
}

func newTwr(t *ipTower) *twr {
	b := t.marshal()
	return &twr{Length: uint32(len(b)), Octets: b}
}

type eptLookupIn struct {
	InquiryType uint32
	Object      *uuid.UUID `ndr:"ptr"`
	Interface   *ifID      `ndr:"ptr"`
	VersOption  uint32
	Handle      ndr.Handle
	MaxEnts     uint32
}

type eptEntry struct {
	Object     uuid.UUID
	Tower      *twr   `ndr:"unique"`
	Annotation string `ndr:"ascii,max=64"`
}

type eptLookupOut struct {
	Handle  ndr.Handle
	MaxEnts uint32 `ndr:"-"`
	NumEnts uint32
	Entries []eptEntry `ndr:"size=MaxEnts,len=NumEnts"`
	Status  uint32
}

type eptMapIn struct {
	Object    *uuid.UUID `ndr:"ptr"`
	Tower     *twr       `ndr:"ptr"`
	Handle    ndr.Handle
	MaxTowers uint32
}

type eptMapOut struct {
	Handle    ndr.Handle
	MaxTowers uint32 `ndr:"-"`
	NumTowers uint32
	Towers    []*twr `ndr:"size=MaxTowers,len=NumTowers"`
	Status    uint32
}

type eptHandleFree struct {
	Handle ndr.Handle
}

type eptHandleFreeOut struct {
	Handle ndr.Handle
	Status uint32
}

// Blocks implements Handler.
func (e *epm) Blocks(uint16) bool { return false }

// Serve implements Handler.
func (e *epm) Serve(c *Call) error {
	switch c.Opnum {
	case eptLookup:
		return e.lookup(c)
	case eptMap:
		return e.mapTower(c)
	case eptLookupHandleFree:
		return e.handleFree(c)
	}
	// ept_insert and the other operations are local only ([MS-RPCE] 2.2.1.2.6, note 28).
	return FaultCantPerform
}

// search holds the remaining results of a lookup or map. A context handle keeps it between calls.
type search struct {
	left     []*Endpoint
	transfer SyntaxID
}

// resume closes h and returns its search. For a null handle it starts a new search with find.
func (e *epm) resume(c *Call, h ndr.Handle, find func() *search) (*search, error) {
	if h == (ndr.Handle{}) {
		return find(), nil
	}
	obj, ok := c.Assoc.CloseHandle(h, e.iface)
	if !ok {
		return nil, FaultContextMismatch
	}
	return obj.(*search), nil
}

// take returns up to n entries of s, and a handle for the remaining entries if there are any.
func (e *epm) take(c *Call, s *search, n int) ([]*Endpoint, ndr.Handle, error) {
	n = min(n, len(s.left))
	got := s.left[:n]
	if n == len(s.left) {
		return got, ndr.Handle{}, nil
	}
	h, err := c.Assoc.NewHandle(e.iface, &search{left: s.left[n:], transfer: s.transfer}, nil)
	return got, h, err
}

func (e *epm) lookup(c *Call) error {
	var in eptLookupIn
	if err := c.decode(&in); err != nil {
		return err
	}
	if in.MaxEnts > eptMaxEntries {
		return FaultBadStub
	}
	s, err := e.resume(c, in.Handle, func() *search {
		return &search{left: e.registry.matching(&in), transfer: SyntaxNDR}
	})
	if err != nil {
		return err
	}
	out := eptLookupOut{MaxEnts: in.MaxEnts, Status: statusOK}
	got, h, err := e.take(c, s, int(in.MaxEnts))
	if err != nil {
		return err
	}
	if short := len(got) > 0 && h == (ndr.Handle{}); short && in.MaxEnts <= eptSmallWindow {
		got = fill(got, int(in.MaxEnts))
		if h, err = c.Assoc.NewHandle(e.iface, &search{}, nil); err != nil {
			return err
		}
	}
	out.Handle = h
	for _, ep := range got {
		out.Entries = append(out.Entries, eptEntry{Object: ep.Object, Tower: newTwr(ep.tower(c.Local, SyntaxNDR)), Annotation: ep.Annotation})
	}
	out.NumEnts = uint32(len(out.Entries))
	if len(got) == 0 {
		out.Status = eptNotRegistered
	}
	return c.encode(&out)
}

// eptSmallWindow is the largest page size for which the last page of a lookup is padded with
// repeated entries. Clients detect the end of a lookup in two ways. impacket asks for 500 entries
// at a time and expects status 0 and a null handle with the last entries. Samba asks for 10, stops
// at the first page that is not full and expects it to report "no more entries", so that page must
// be empty. Repeated entries do no harm to either client.
const eptSmallWindow = 16

func fill(eps []*Endpoint, n int) []*Endpoint {
	full := make([]*Endpoint, n)
	for i := range full {
		full[i] = eps[i%len(eps)]
	}
	return full
}

func (e *epm) mapTower(c *Call) error {
	var in eptMapIn
	if err := c.decode(&in); err != nil {
		return err
	}
	if in.MaxTowers > eptMaxEntries || in.Tower != nil && in.Tower.Length > maxTower {
		return FaultBadStub
	}
	s, err := e.resume(c, in.Handle, func() *search { return e.registry.serving(&in, c.Remote, c.observer) })
	if err != nil {
		return err
	}
	got, h, err := e.take(c, s, int(in.MaxTowers))
	if err != nil {
		return err
	}
	out := eptMapOut{Handle: h, MaxTowers: in.MaxTowers, NumTowers: uint32(len(got)), Status: statusOK}
	for _, ep := range got {
		out.Towers = append(out.Towers, newTwr(ep.tower(c.Local, s.transfer)))
	}
	if len(got) == 0 {
		out.Status = eptNotRegistered
	}
	return c.encode(&out)
}

// mapOnce returns the output stub for the ept_map request in a datagram. It has at most one tower,
// and no handle for further ones.
func (r *Registry) mapOnce(p *packet, local, remote net.Addr, o Observer) ([]byte, error) {
	var in eptMapIn
	if err := p.decode(&in); err != nil {
		return nil, err
	}
	if in.MaxTowers > eptMaxEntries {
		return nil, FaultBadStub
	}
	out := eptMapOut{MaxTowers: in.MaxTowers, Status: eptNotRegistered}
	if s := r.serving(&in, remote, o); len(s.left) > 0 && in.MaxTowers > 0 {
		out.NumTowers, out.Towers, out.Status = 1, []*twr{newTwr(s.left[0].tower(local, s.transfer))}, statusOK
	}
	return ndr.Append(nil, ndr.Format{}, &out)
}

func (e *epm) handleFree(c *Call) error {
	var in eptHandleFree
	if err := c.decode(&in); err != nil {
		return err
	}
	if in.Handle != (ndr.Handle{}) {
		if _, ok := c.Assoc.CloseHandle(in.Handle, e.iface); !ok {
			return FaultContextMismatch
		}
	}
	return c.encode(&eptHandleFreeOut{Status: statusOK})
}

// tower returns the tower of ep, with the address that the client connected to.
func (ep *Endpoint) tower(local net.Addr, transfer SyntaxID) *ipTower {
	return &ipTower{
		iface:    SyntaxID{ID: ep.Interface, Major: ep.Major, Minor: ep.Minor},
		transfer: transfer, udp: ep.UDP, port: ep.Port, addr: hostOf(local),
	}
}

// The inquiry types and version options of ept_lookup ([MS-RPCE] 2.2.1.2.4).
const (
	inquireInterface = 1
	inquireObject    = 2
	inquireBoth      = 3

	versCompatible = 2
	versExact      = 3
	versMajorOnly  = 4
	versUpTo       = 5
)

// matching returns the entries that a lookup asks for. As on Windows (note 25), an unknown inquiry
// type matches all entries.
func (r *Registry) matching(in *eptLookupIn) []*Endpoint {
	all := r.snapshot()
	byIface := in.InquiryType == inquireInterface || in.InquiryType == inquireBoth
	byObject := in.InquiryType == inquireObject || in.InquiryType == inquireBoth
	if !byIface && !byObject {
		return all
	}
	var found []*Endpoint
	for _, ep := range all {
		if byIface && (in.Interface == nil || !ep.matches(in.Interface, in.VersOption)) {
			continue
		}
		if byObject && (in.Object == nil || ep.Object != *in.Object) {
			continue
		}
		found = append(found, ep)
	}
	return found
}

func (ep *Endpoint) matches(id *ifID, option uint32) bool {
	if ep.Interface != id.ID {
		return false
	}
	switch option {
	case versCompatible:
		return ep.Major == id.Major && ep.Minor >= id.Minor
	case versExact:
		return ep.Major == id.Major && ep.Minor == id.Minor
	case versMajorOnly:
		return ep.Major == id.Major
	case versUpTo:
		return ep.Major < id.Major || ep.Major == id.Major && ep.Minor <= id.Minor
	}
	return true
}

// serving returns the entries that match the tower of an ept_map request: the same interface at a
// compatible version, over the same transport, in a supported transfer syntax. It reports an
// interface that no transport has to o, which may be nil.
func (r *Registry) serving(in *eptMapIn, remote net.Addr, o Observer) *search {
	s := &search{}
	if in.Tower == nil {
		return s
	}
	t, err := parseIPTower(in.Tower.Octets)
	if err != nil || t.transfer != SyntaxNDR && (t.transfer != SyntaxNDR64 || t.udp) {
		return s
	}
	s.transfer = t.transfer
	want := ifID{ID: t.iface.ID, Major: t.iface.Major, Minor: t.iface.Minor}
	all := r.snapshot()
	if o != nil && !slices.ContainsFunc(all, func(ep *Endpoint) bool { return ep.matches(&want, versCompatible) }) {
		o.UnknownInterface(remote, t.iface)
	}
	for _, ep := range all {
		anyObject := ep.Object == (uuid.UUID{}) || in.Object != nil && ep.Object == *in.Object
		if ep.matches(&want, versCompatible) && anyObject && ep.UDP == t.udp {
			s.left = append(s.left, ep)
		}
	}
	return s
}
