package admin

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"sync"
	"time"

	"clusd/clusdb"
	"clusd/failover"
	"clusd/failover/engine"
	"clusd/opnums/property"
	"clusd/opnums/proplist"
	"clusd/opnums/win32"
)

// Codes of this server alone, in the range that the specification leaves to users ([MS-CMRP] 3.1.4.3). Those that resources and types have,
// too, have both bits of users: makers of types get one or the other (forMakers).
const (
	ControlAsk             = 0x07200401 // cluster: a question about decisions, and its answer, in JSON (engine.Question, engine.Answer)
	ControlSetLocked       = 0x01e00402 // resource: a DWORD turns locked mode on or off
	ControlClearQuarantine = 0x04600402 // node: may host groups again
	ControlCancelDrain     = 0x04600406 // node: keeps what it still has, and stays paused
)

// Codes of this server alone for all objects but group sets; the octet of the object is to be added. They take a list of properties as
// SET_{COMMON,PRIVATE}_PROPERTIES do, and answer with a string: why that would be refused, or nothing.
const (
	ControlExplainCommon  = 0x00a00409
	ControlExplainPrivate = 0x00a0040d
)

// user is the bit of codes that the specification leaves to users.
const userCodeBit = 0x00200000

// forMakers says whether the handler of a resource or type is free to define a code. Such are made by CLUSCTL_USER_CODE of clusapi.h: for any
// object from CLUS_OBJECT_USER on, or for the one that is asked with the bit of users, which the macro of older SDKs shifts by two.
func isVendorCode(class clusdb.Class, code uint32) bool {
	const objectUser = 0x80
	object := code >> 24
	return object >= objectUser || object == uint32(ControlObject(class)) && code&(userCodeBit|userCodeBit<<2) != 0
}

// request makes a code of a request to the engine; fill says of the input what it asks for, nil: nothing.
func request(kind failover.RequestKind, fill func(*controlOp, *failover.Request) error) controlRow {
	return controlRow{
		run: func(x *controlOp) ([]byte, error) {
			r := failover.Request{Kind: kind}
			switch {
			case x.class == clusdb.ClassNode:
				n, err := x.node(x.tx, x.target)
				if err != nil {
					return nil, err
				}
				r.Node = n.ID
			case x.entry != nil:
				r.Object = x.id
			}
			x.request = &r
			if fill == nil {
				return nil, nil
			}
			return nil, fill(x, &r)
		},
		then: func(x *controlOp) ([]byte, error) { return nil, x.do(*x.request) },
	}
}

// handled makes a code of one that the handler of a resource or type answers, for types that can have such a code. Those of third parties may
// have any.
func handledByType(fits func(knownType) bool) controlRow {
	return controlRow{
		run: func(x *controlOp) ([]byte, error) {
			if t := x.types.of(x.typeName()); t.Name != "" && !fits(t) {
				return nil, win32.ErrInvalidFunction
			}
			if x.via != nil { // the node that shall answer
				n, err := x.node(x.tx, *x.via)
				x.host = n.ID
				return nil, err
			}
			if x.class != clusdb.ClassResource {
				return nil, nil
			}
			g, err := x.groupOf(x.tx, x.entry)
			if err != nil {
				return nil, err
			}
			n, err := x.owner(x.tx, g) // also of a resource that is so new that the engine has not placed it
			x.host = n.ID
			return nil, err
		},
		then: func(x *controlOp) ([]byte, error) {
			resource := ""
			if x.class == clusdb.ClassResource {
				resource = x.id
			}
			out, code, err := x.engine.Control(x.ctx, x.host, resource, x.typeName(), x.code, x.in)
			switch {
			case errors.Is(err, engine.ErrNoOwner):
				return nil, win32.ErrHostNodeNotAvailable
			case err != nil:
				return nil, err
			case code != 0:
				return nil, win32.Status(code)
			}
			return out, nil
		},
	}
}

// validated is RESOURCE_TYPE_VALIDATE_PATH and RESOURCE_TYPE_GEN_APP_VALIDATE_DIRECTORY: the code of the type looks at the path, on the node
// that answers. That of a witness comes in a list of properties ([MS-CMRP] 3.1.4.3.2.23).
func validated(fits func(knownType) bool) controlRow {
	row := handledByType(fits)
	node := row.run
	row.run = func(x *controlOp) ([]byte, error) {
		if _, err := node(x); err != nil {
			return nil, err
		}
		if !isType(x.types.of(x.id), TypeWitness) {
			_, err := x.text()
			return nil, err
		}
		list, err := proplist.Parse(x.in)
		if err != nil {
			return nil, err
		}
		if len(list) != 1 || !clusdb.SameName(list[0].Name, "SharePath") || list[0].Values[0].Syntax != proplist.SyntaxSZ {
			return nil, win32.ErrInvalidParameter
		}
		x.in = list[0].Values[0].Data
		return nil, nil
	}
	return row
}

// at gives a row its code and the name of that.
func (r controlRow) at(code uint32, name string) controlRow {
	r.code, r.name = code, name
	return r
}

// forAll makes a row take All: its code lacks the bit that says so.
func (r controlRow) forAll() controlRow {
	r.all = true
	return r
}

// Which types have a code.

func anyType(knownType) bool { return true }

func foreignType(knownType) bool { return false }

func storageType(t knownType) bool { return t.Class == classStorage }

func networkType(t knownType) bool { return t.Class == classNetwork }

func netNameType(t knownType) bool { return isType(t, TypeNetworkName, TypeDistributedName) }

func validatedType(t knownType) bool {
	return isType(t, "Generic Application", "Generic Script", TypeWitness)
}

func genericAppType(t knownType) bool { return isType(t, "Generic Application") }

func isType(t knownType, names ...string) bool { return contains(names, t.Name) }

// stateChangeTime is {RESOURCE,GROUP}_GET_STATE_CHANGE_TIME: when the state last changed.
func stateChangeTime(x *controlOp) ([]byte, error) {
	var since, now time.Duration
	err := x.View(func(tx *clusdb.Tx) (err error) {
		if now, err = tx.ClusterTime(); err != nil {
			return err
		}
		if x.class == clusdb.ClassGroup {
			live, gerr := x.liveGroup(tx, x.entry)
			since = live.Since
			return gerr
		}
		live, err := x.liveResource(tx, x.entry)
		since = live.Since
		return err
	})
	if err != nil {
		return nil, err
	}
	at, err := x.clockAt(since, now)
	return property.EncodeUint64(property.FileTime(at)), err
}

// toldTimes has the times that clients were told, by cluster time: a client may compare them to see whether a state has changed.
type reportedTimes struct {
	mu   sync.Mutex // guards the following
	m    map[time.Duration]time.Time
	past []engine.Entry // newest first, as they were when last asked for
}

// maxToldTimes bounds the cache.
const maxReportedTimes = 4096

// clockAt is what clocks showed at a cluster time. Cluster time stands still without a leader, so it is counted from the last decision
// before, of which the history has both times. now is a cluster time that has passed, for a cluster that has decided nothing yet.
func (s *Session) clockAt(at, now time.Duration) (time.Time, error) {
	told := &s.controls.times
	told.mu.Lock()
	t, ok := told.m[at]
	past := told.past
	told.mu.Unlock()
	if ok {
		return t, nil
	}
	if len(past) == 0 || past[0].At < at {
		answer, err := s.question([]byte(`{"kind":"history","limit":1024}`))
		var a engine.Answer
		if err == nil {
			err = json.Unmarshal(answer, &a)
		}
		if err != nil && !errors.Is(err, win32.ErrNotSupported) {
			return t, err
		}
		past = a.History
	}
	near := engine.Entry{Time: time.Now(), At: now}
	for _, near = range past {
		if near.At <= at {
			break
		}
	}
	told.mu.Lock()
	defer told.mu.Unlock()
	if t, ok = told.m[at]; ok { // another call was faster
		return t, nil
	}
	if told.m == nil || len(told.m) >= maxReportedTimes {
		told.m = make(map[time.Duration]time.Time)
	}
	told.m[at], told.past = near.Time.Add(at-near.At), past
	return told.m[at], nil
}

// Maintenance modes (MAINTENANCE_MODE_TYPE, [MS-CMRP] 2.2.2.6), and the structures that tell of them (2.2.3.14, 2.2.3.15).
const (
	MaintenanceNoHealth   = 1 // also that of the simple mode
	maintenanceUncluster  = 3
	maintenanceInfo       = 4
	maintenanceInfoEx     = 16
	maintenanceExtendedID = 0xabbaf00f
)

// queryMaintenance is RESOURCE_QUERY_MAINTENANCE_MODE: the size of the client's buffer says which structure it wants. Earlier versions stored
// modes that they did not carry out: what holds is the one that there is.
func queryMaintenance(x *controlOp) ([]byte, error) {
	if !storageType(x.types.of(x.kind)) {
		return nil, win32.ErrInvalidFunction
	}
	live, err := x.liveResource(x.tx, x.entry)
	if err != nil {
		return nil, err
	}
	mode := min(live.Maintenance, MaintenanceNoHealth)
	out := binary.LittleEndian.AppendUint32(nil, mode) // which is also the number for yes
	if x.outputSize < maintenanceInfoEx {
		return out, nil
	}
	for _, n := range []uint32{mode, live.State, maintenanceExtendedID} {
		out = binary.LittleEndian.AppendUint32(out, n)
	}
	return out, nil
}

// setMaintenance is RESOURCE_SET_MAINTENANCE_MODE. The modes that unmount the disk below a resource that stays online are refused, as by a disk
// that does not support them: who was told that it is unmounted would write to it.
func setMaintenance(x *controlOp, r *failover.Request) error {
	if !storageType(x.types.of(x.kind)) {
		return win32.ErrInvalidFunction
	}
	word := func(i int) uint32 { return binary.LittleEndian.Uint32(x.in[4*i:]) }
	extended := len(x.in) >= maintenanceInfoEx && word(3) == maintenanceExtendedID
	switch {
	case len(x.in) < maintenanceInfo:
		return win32.ErrInvalidData
	case word(0) == 0:
	case !extended && len(x.in) == maintenanceInfoEx && word(1) > MaintenanceNoHealth && word(1) <= maintenanceUncluster: // without its signature
		return win32.ErrInvalidData
	case !extended: // data for the type's own code may follow (CLUS_SET_MAINTENANCE_MODE_INPUT of clusapi.h)
		r.Value = MaintenanceNoHealth
	case word(1) < MaintenanceNoHealth || word(1) > maintenanceUncluster:
		return win32.ErrInvalidParameter
	case word(1) != MaintenanceNoHealth:
		return win32.ErrInvalidFunction
	default:
		r.Value = MaintenanceNoHealth
	}
	return nil
}

// setLocked reads the input of ControlSetLocked.
func setLocked(x *controlOp, r *failover.Request) error {
	if len(x.in) != 4 {
		return win32.ErrInvalidData
	}
	r.Value = min(binary.LittleEndian.Uint32(x.in), 1)
	return nil
}

// question has the engine answer, which may take much computing.
func (s *Session) question(q []byte) ([]byte, error) {
	if err := s.client.TakeTurn(); err != nil {
		return nil, err
	}
	return s.engine.Ask(s.ctx, q)
}

// askEngine is ControlAsk.
func askEngine(x *controlOp) ([]byte, error) {
	answer, err := x.question(x.in)
	if errors.Is(err, engine.ErrQuestion) {
		err = win32.ErrInvalidParameter
	}
	return answer, err
}
