package registry

import (
	"encoding/binary"
	"fmt"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"clusd/clusdb/internal/dberr"
	"clusd/clusdb/pb"
)

// Bounds of one history record, so that the whole history stays below 32 MB.
const (
	HistoryOps  = 8
	HistoryText = 128 // bytes of a name or a field of Who; a path gets twice as many
)

// HistoryFilter selects history records. A zero field matches all.
type HistoryFilter struct {
	Path  string // this key and those below
	Who   string // SID or user, with or without the domain
	Asked bool   // only requests of users, not changes that older nodes made by themselves
	Since time.Time
}

// Event is one record of the history: who changed what, when, from where.
type Event struct {
	Index uint64
	Time  time.Time
	Who   Who
	Ops   []EventOp
	More  int // operations left out, because the record is bounded
}

// EventOp is one operation in the history. A long path or name is cut to its end.
type EventOp struct {
	Kind ChangeKind
	Path string
	Name string // of the value
	Type ValueType
	Size uint32 // bytes of the value
}

func tail(s string, n int) string {
	if len(s) > n {
		s = s[len(s)-n:]
	}
	return s
}

func eventOf(c *Change) *pb.Event {
	who := c.Who
	for _, s := range []*string{&who.SID, &who.User, &who.Remote, &who.Call} {
		*s = tail(*s, HistoryText)
	}
	e := &pb.Event{Index: c.Index, Time: c.Time.UnixNano(), Who: who.Encode()}
	for _, o := range c.Ops {
		if o.Key == 0 && o.Kind != Asked {
			continue // not a registry change
		}
		if len(e.Ops) == HistoryOps {
			e.More++
			continue
		}
		e.Ops = append(e.Ops, &pb.Event_EventOp{
			Kind: uint32(o.Kind), Path: []byte(tail(o.Path, 2*HistoryText)), Name: []byte(tail(o.Value.Name, HistoryText)),
			Type: uint32(o.Value.Type), Size: uint32(len(o.Value.Data)),
		})
	}
	return e
}

// AskedVersion is the first version of commands with OP_ASKED.
const AskedVersion = 3

// Asked records in the history a request for the object at key that does not itself change the
// registry. It does nothing while a node is too old for such records.
func (tx *Tx) Asked(key KeyID) error {
	if tx.host.CommandVersion() < AskedVersion {
		return nil
	}
	return tx.add(&pb.Op{Kind: pb.OpKind_OP_ASKED, Key: uint64(key)})
}

// History returns up to limit matching records of the snapshot, newest first.
func (tx *Tx) History(f HistoryFilter, limit int) (out []Event, _ error) {
	t := tx.snapshot()
	n, err := t.counters()
	if err != nil {
		return out, err
	}
	for i := n.History; i > 0 && n.History-i < HistorySlots && len(out) < limit; i-- {
		e, err := t.event((i - 1) % HistorySlots)
		if err != nil {
			return out, err
		}
		if e.Time.Before(f.Since) {
			continue
		}
		if f.match(&e) {
			out = append(out, e)
		}
	}
	return out, nil
}

func (t tree) event(slot uint64) (Event, error) {
	b, ok, err := t.get(binary.BigEndian.AppendUint64([]byte{spaceHistory}, slot))
	var p pb.Event
	if err == nil && ok {
		err = proto.Unmarshal(b, &p)
	}
	if err != nil || !ok {
		return Event{}, fmt.Errorf("%w: history record %d: %w", dberr.ErrDamaged, slot, err)
	}
	e := Event{Index: p.Index, Time: time.Unix(0, p.Time), Who: DecodeWho(p.Who), More: int(p.More)}
	for _, o := range p.Ops {
		e.Ops = append(e.Ops, EventOp{Kind: ChangeKind(o.Kind), Path: string(o.Path), Name: string(o.Name), Type: ValueType(o.Type), Size: o.Size})
	}
	return e, nil
}

// Is reports whether name is the user's SID or name. The domain may be omitted. A caller
// with an API token, "ann token:deploy", is also "ann" and "token:deploy".
func (w Who) Is(name string) bool {
	if user, token, ok := strings.Cut(w.User, " token:"); ok && (SameName(user, name) || SameName("token:"+token, name)) {
		return true
	}
	_, account, _ := strings.Cut(w.User, `\`)
	return w.SID == name || SameName(w.User, name) || account != "" && SameName(account, name)
}

func (f *HistoryFilter) match(e *Event) bool {
	if f.Asked && e.Who.IsAnonymous() {
		return false
	}
	if f.Who != "" && !e.Who.Is(f.Who) {
		return false
	}
	if f.Path == "" {
		return true
	}
	for _, o := range e.Ops {
		if SameName(o.Path, f.Path) || len(o.Path) > len(f.Path) && o.Path[len(f.Path)] == '\\' && SameName(o.Path[:len(f.Path)], f.Path) {
			return true
		}
	}
	return false
}
