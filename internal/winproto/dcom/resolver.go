package dcom

import (
	"slices"
	"time"

	"clusd/msrpc"
	"clusd/msrpc/auth"
	"clusd/msrpc/ndr"
)

// The Win32 results of IObjectExporter.
const (
	statusNoMemory    = 14
	statusInvalidOXID = 1910
	statusInvalidSet  = 1912
)

// authnHint asks clients to encrypt their calls on objects.
const authnHint = uint32(auth.LevelPrivacy)

// objectExporter returns the interface IObjectExporter ([MS-DCOM] 3.1.2.5.1).
func (s *Server) objectExporter() *msrpc.Interface {
	const serverAlive, serverAlive2 = 3, 5
	ops := resolverOps{
		plain(s.resolveOXID), plain(s.simplePing), plain(s.complexPing),
		plain(func(*msrpc.Call, *struct{}, *statusOut) {}), plain(s.resolveOXID2), plain(s.serverAlive2),
	}
	return &msrpc.Interface{
		Name: "IObjectExporter", ID: MustGUID("99fcfec4-5260-101b-bbcb-00aa0021347a"), NumOps: uint16(len(ops)),
		MinLevel: auth.LevelIntegrity, Public: []uint16{serverAlive, serverAlive2}, DCOM: true, Handler: ops,
	}
}

type resolverOps [6]func(*msrpc.Call) error

func (ops resolverOps) Serve(c *msrpc.Call) error { return ops[c.Opnum](c) }
func (resolverOps) Blocks(uint16) bool            { return false }

// plain adapts an operation that has no ORPCTHIS and ORPCTHAT.
func plain[In, Out any](fn func(*msrpc.Call, *In, *Out)) func(*msrpc.Call) error {
	return func(c *msrpc.Call) (err error) {
		var in In
		var out Out
		if _, err = ndr.Decode(c.Stub, c.Format, &in); err != nil {
			return msrpc.FaultBadStub
		}
		c.Describe("", &in, &out)
		fn(c, &in, &out)
		c.Reply, err = ndr.Append(c.Reply, c.ReplyFormat(), &out)
		return err
	}
}

type statusOut struct{ Status uint32 }

type resolveIn struct {
	OXID      uint64
	Count     uint16
	Protocols []uint16 `ndr:"size=Count"`
}

type resolveOut struct {
	Bindings   *bindings `ndr:"unique"`
	RemUnknown GUID
	AuthnHint  uint32
	Status     uint32
}

func (s *Server) resolveOXID(c *msrpc.Call, in *resolveIn, out *resolveOut) {
	if in.OXID != s.objects.oxid {
		out.Status = statusInvalidOXID
		return
	}
	*out = resolveOut{Bindings: s.exporterBindings(c), RemUnknown: s.remUnknown, AuthnHint: authnHint}
}

type resolve2Out struct {
	Bindings   *bindings `ndr:"unique"`
	RemUnknown GUID
	AuthnHint  uint32
	Version    version
	Status     uint32
}

func (s *Server) resolveOXID2(c *msrpc.Call, in *resolveIn, out *resolve2Out) {
	var r resolveOut
	s.resolveOXID(c, in, &r)
	*out = resolve2Out{r.Bindings, r.RemUnknown, r.AuthnHint, serverVersion, r.Status}
}

type aliveOut struct {
	Version          version
	Bindings         *bindings `ndr:"unique"`
	Reserved, Status uint32
}

func (s *Server) serverAlive2(c *msrpc.Call, _ *struct{}, out *aliveOut) {
	out.Version, out.Bindings = serverVersion, s.resolverBindings(c)
}

// pingSet is a set of objects that one client machine keeps alive. The objects point to the set, so
// a ping costs the same for any number of them.
type pingSet struct {
	account  string
	sequence uint16
	pinged   time.Time
}

func (p *pingSet) expired() bool { return time.Since(p.pinged) > lifetime }

type simplePingIn struct{ Set uint64 }

func (s *Server) simplePing(c *msrpc.Call, in *simplePingIn, out *statusOut) {
	t := s.objects
	t.mu.Lock()
	defer t.unlock()
	if t.ping(c.Identity.Account(), in.Set) == nil {
		out.Status = statusInvalidSet
	}
}

// ping renews a set and returns it, or nil if the account has no such set.
func (t *table) ping(account string, id uint64) *pingSet {
	set := t.sets[id]
	if set == nil || set.account != account {
		return nil
	}
	set.pinged = time.Now()
	return set
}

type complexPingIn struct {
	Set                          uint64
	Sequence, NumAdd, NumRemoved uint16
	Add                          []uint64 `ndr:"unique,size=NumAdd"`
	Remove                       []uint64 `ndr:"unique,size=NumRemoved"`
}

type complexPingOut struct {
	Set     uint64
	Backoff uint16
	Status  uint32
}

// complexPing creates or changes a ping set. Any account may add an object whose random OID it
// knows, because a client machine may ping under another account than the object's. Unknown OIDs are
// skipped: an object that was released meanwhile must not cost the client its other objects.
func (s *Server) complexPing(c *msrpc.Call, in *complexPingIn, out *complexPingOut) {
	t, account := s.objects, c.Identity.Account()
	t.mu.Lock()
	defer t.unlock()
	if out.Set = in.Set; in.Set == 0 {
		if !t.charge(account, usage{sets: 1}) {
			out.Status = statusNoMemory
			return
		}
		out.Set = randomID()
		t.sets[out.Set] = &pingSet{account: account, sequence: in.Sequence}
	}
	set := t.ping(account, out.Set)
	if set == nil {
		out.Status = statusInvalidSet
		return
	}
	if older := in.Sequence-set.sequence >= 1<<15; older { // sequence numbers wrap around
		return
	}
	set.sequence = in.Sequence
	for _, oid := range in.Add {
		if o := t.objects[oid]; o != nil && !slices.Contains(o.sets, set) {
			o.sets = append(o.sets, set)
			o.sets = slices.Delete(o.sets, 0, max(0, len(o.sets)-maxSetsPerObject))
		}
	}
	for _, oid := range in.Remove {
		if o := t.objects[oid]; o != nil {
			o.sets = slices.DeleteFunc(o.sets, func(x *pingSet) bool { return x == set })
		}
	}
}
