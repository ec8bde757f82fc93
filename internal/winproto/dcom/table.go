package dcom

import (
	"cmp"
	"crypto/rand"
	"math"
	"slices"
	"sync"
	"time"
)

// Limits bounds what clients can make a Server hold. A zero field means the default. One account may
// use 25% of each limit.
type Limits struct {
	Objects  int64 // exported objects; 32,768
	Memory   int64 // the sum of Object.Size; 512 MiB
	PingSets int64 // 4,096
}

const (
	accountShare = 4
	// lifetime is three ping periods ([MS-DCOM] 3.1.2.2).
	lifetime      = 3 * 2 * time.Minute
	sweepInterval = 30 * time.Second
	// maxSetsPerObject limits the ping sets that keep one object alive. Each client machine has one.
	maxSetsPerObject = 8
	// initialRefs is the reference count of a marshaled pointer ([MS-DCOM] 3.1.1.5.1).
	initialRefs = 5
)

// usage counts what one account, or all accounts, hold.
type usage struct{ objects, memory, sets int64 }

func (u usage) plus(d usage) usage {
	return usage{u.objects + d.objects, u.memory + d.memory, u.sets + d.sets}
}

func (u usage) fits(l Limits, share int64) bool {
	return u.objects <= l.Objects/share && u.memory <= l.Memory/share && u.sets <= l.PingSets/share
}

// exported is an entry of the OID table.
type exported struct {
	Object
	oid     uint64
	account string
	used    time.Time
	stubs   []*stub
	sets    []*pingSet
}

func (o *exported) implements(iid GUID) bool {
	return iid == iidUnknown || slices.Contains(o.Interfaces, iid)
}

// stub is an entry of the IPID table: one interface of one object. Public and private references
// are counted together, because only one account can hold either.
type stub struct {
	object    *exported
	iid, ipid GUID
	refs      uint64
}

// table holds the exported objects and the ping sets.
type table struct {
	limits Limits
	oxid   uint64

	mu       sync.Mutex // protects the following and all entries
	objects  map[uint64]*exported
	stubs    map[GUID]*stub
	sets     map[uint64]*pingSet
	total    usage
	accounts map[string]usage
	sweeper  *time.Timer // nil while the table is empty
	closed   bool
	released []func() // Release functions that unlock has to call
}

func newTable(l Limits) *table {
	return &table{
		limits:  Limits{Objects: cmp.Or(l.Objects, 32768), Memory: cmp.Or(l.Memory, 512<<20), PingSets: cmp.Or(l.PingSets, 4096)},
		oxid:    randomID(),
		objects: make(map[uint64]*exported), stubs: make(map[GUID]*stub), sets: make(map[uint64]*pingSet),
		accounts: make(map[string]usage),
	}
}

func randomGUID() GUID {
	var b [16]byte
	rand.Read(b[:])
	return readGUID(b[:])
}

// randomID returns an ID that is not 0.
func randomID() uint64 {
	var b [8]byte
	rand.Read(b[:])
	return le.Uint64(b[:]) | 1
}

// unlock releases mu, and then the objects that were removed under it.
func (t *table) unlock() {
	released := t.released
	t.released = nil
	t.mu.Unlock()
	for _, release := range released {
		release()
	}
}

// charge adds d to an account's usage, unless that exceeds a limit.
func (t *table) charge(account string, d usage) bool {
	if t.closed || !t.total.plus(d).fits(t.limits, 1) || !t.accounts[account].plus(d).fits(t.limits, accountShare) {
		return false
	}
	t.adjust(account, d)
	if t.sweeper == nil {
		t.sweeper = time.AfterFunc(sweepInterval, t.sweep)
	}
	return true
}

func (t *table) adjust(account string, d usage) {
	t.total = t.total.plus(d)
	if t.accounts[account] = t.accounts[account].plus(d); t.accounts[account] == (usage{}) {
		delete(t.accounts, account)
	}
}

// reference is a REMQIRESULT ([MS-DCOM] 2.2.24): the answer to a request for one interface.
type reference struct {
	Result HRESULT
	Ref    stdObjref
}

// add exports an object and returns a reference for each of iids. If the object implements none of
// them, add returns these results together with NoInterface.
func (t *table) add(account string, object Object, iids []GUID) ([]reference, error) {
	t.mu.Lock()
	defer t.unlock()
	o := &exported{Object: object, oid: randomID(), account: account, used: time.Now()}
	if !t.charge(account, usage{objects: 1, memory: o.Size}) {
		t.discard(o)
		return nil, OutOfMemory
	}
	t.objects[o.oid] = o
	refs := t.refer(o, iids, initialRefs)
	if len(o.stubs) == 0 {
		t.remove(o)
		return refs, NoInterface
	}
	return refs, nil
}

// refer adds n references to each of the interfaces iids that o implements.
func (t *table) refer(o *exported, iids []GUID, n uint32) []reference {
	refs := make([]reference, len(iids))
	for i, iid := range iids {
		if !o.implements(iid) {
			refs[i].Result = NoInterface
			continue
		}
		at := slices.IndexFunc(o.stubs, func(s *stub) bool { return s.iid == iid })
		if at < 0 {
			at = len(o.stubs)
			o.stubs = append(o.stubs, &stub{object: o, iid: iid, ipid: randomGUID()})
			t.stubs[o.stubs[at].ipid] = o.stubs[at]
		}
		o.stubs[at].addRefs(uint64(n))
		refs[i].Ref = stdObjref{Refs: n, OXID: t.oxid, OID: o.oid, IPID: o.stubs[at].ipid}
	}
	return refs
}

func (s *stub) addRefs(n uint64) { s.refs = min(s.refs+n, math.MaxInt64) }

func (t *table) remove(o *exported) {
	for _, s := range o.stubs {
		delete(t.stubs, s.ipid)
	}
	delete(t.objects, o.oid)
	t.adjust(o.account, usage{objects: -1, memory: -o.Size})
	t.discard(o)
}

func (t *table) discard(o *exported) {
	if o.Release != nil {
		t.released = append(t.released, o.Release)
	}
}

// find returns the stub of an IPID and renews its object. For other accounts it does not exist.
func (t *table) find(account string, ipid GUID) *stub {
	s := t.stubs[ipid]
	if s == nil || s.object.account != account {
		return nil
	}
	s.object.used = time.Now()
	return s
}

// use returns the Value of an object for a call on the interface iid. That need not be the IPID's
// own interface, because clients call inherited methods through the base interface.
func (t *table) use(account string, ipid, iid GUID) (any, HRESULT) {
	t.mu.Lock()
	defer t.unlock()
	s := t.find(account, ipid)
	switch {
	case s == nil:
		return nil, Disconnected
	case !s.object.implements(iid):
		return nil, NoInterface
	}
	return s.object.Value, OK
}

// query returns references to other interfaces of an object, or nil if ipid is unknown.
func (t *table) query(account string, ipid GUID, iids []GUID, n uint32) []reference {
	t.mu.Lock()
	defer t.unlock()
	s := t.find(account, ipid)
	if s == nil {
		return nil
	}
	return t.refer(s.object, iids, n)
}

func (t *table) addRefs(account string, ipid GUID, n uint64) HRESULT {
	t.mu.Lock()
	defer t.unlock()
	s := t.find(account, ipid)
	if s == nil {
		return NotRegistered
	}
	s.addRefs(n)
	return OK
}

// release drops n references. An object is removed with the last reference to its last interface.
func (t *table) release(account string, ipid GUID, n uint64) {
	t.mu.Lock()
	defer t.unlock()
	s := t.find(account, ipid)
	if s == nil {
		return
	}
	if s.refs -= min(n, s.refs); s.refs > 0 {
		return
	}
	o := s.object
	delete(t.stubs, ipid)
	if o.stubs = slices.DeleteFunc(o.stubs, func(x *stub) bool { return x == s }); len(o.stubs) == 0 {
		t.remove(o)
	}
}

// sweep removes the ping sets and objects that have expired, or all of them after close.
func (t *table) sweep() {
	t.mu.Lock()
	defer t.unlock()
	for id, set := range t.sets {
		if t.closed || set.expired() {
			delete(t.sets, id)
			t.adjust(set.account, usage{sets: -1})
		}
	}
	for _, o := range t.objects {
		o.sets = slices.DeleteFunc(o.sets, (*pingSet).expired)
		if t.closed || len(o.sets) == 0 && time.Since(o.used) > lifetime {
			t.remove(o)
		}
	}
	if t.sweeper != nil {
		t.sweeper.Stop()
		t.sweeper = nil
	}
	if t.total != (usage{}) {
		t.sweeper = time.AfterFunc(sweepInterval, t.sweep)
	}
}

func (t *table) close() {
	t.mu.Lock()
	t.closed = true
	t.unlock()
	t.sweep()
}

func (t *table) count() int {
	t.mu.Lock()
	defer t.unlock()
	return len(t.objects)
}
