package even6

import (
	"encoding/binary"
	"math"
	"strings"
	"sync"
	"time"

	"clusd/internal/winproto/refusal"
	"clusd/opnums/win32"
)

// The flags of a query ([MS-EVEN6] 3.1.4.12).
const (
	flagChannel  = 0x1
	flagFile     = 0x2
	flagForward  = 0x100
	flagBackward = 0x200
	flagTolerate = 0x1000 // channels may be missing, and parts of a QueryList invalid
)

// Limits of open queries. The RPC server allows far more handles, but a query holds its filter.
const (
	maxQueries           = 512
	maxQueriesPerAccount = 128
)

// maxBatch is MAX_RPC_RECORD_COUNT.
const maxBatch = 1024

// queryQuota counts the open queries.
type queryQuota struct {
	mu        sync.Mutex
	total     int
	byAccount map[string]int
}

// take counts a query of an account until release is called. It fails at a limit.
func (q *queryQuota) take(sid string) (release func(), err error) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.total == maxQueries || q.byAccount[sid] == maxQueriesPerAccount {
		return nil, errOutOfMemory
	}
	if q.byAccount == nil {
		q.byAccount = map[string]int{}
	}
	q.total++
	q.byAccount[sid]++
	return func() {
		q.mu.Lock()
		defer q.mu.Unlock()
		q.total--
		q.byAccount[sid]--
		if q.byAccount[sid] == 0 {
			delete(q.byAccount, sid)
		}
	}, nil
}

// query is the object of a query's handle.
type query struct {
	*filter
	backward bool
	release  func() // returns its share of the quota

	mu     sync.Mutex // guards the following; held while the source is read
	cursor uint64     // the record number at which the next read begins
	last   []uint64   // for each of paths, the last record that was returned
}

// start returns the cursor that precedes all records.
func (q *query) start() uint64 {
	if q.backward {
		return math.MaxUint64
	}
	return 0
}

// after returns the cursor that follows a record.
func (q *query) after(record uint64) uint64 {
	if q.backward {
		return record - 1
	}
	return record + 1
}

// read returns up to limit events of a query, from a cursor on.
func (c *call) read(q *query, from uint64, limit int) ([]Event, error) {
	match := func(e *Event) bool { return q.matches(c.Provider, e) != nil }
	return c.source.Read(Selection{From: from, Backward: q.backward, Limit: limit, Match: match})
}

// registerLogQuery implements [MS-EVEN6] 3.1.4.12.
func registerLogQuery(c *call, in *registerLogQueryIn, out *registerLogQueryOut) error {
	if err := c.checkKind(in.Flags); err != nil {
		return err
	}
	if both := uint32(flagForward | flagBackward); in.Flags&both == both { // with neither, it reads forward
		return win32.ErrInvalidParameter
	}
	f, ok := c.compileQuery(in)
	if !ok {
		out.Info = rpcInfo{uint32(errInvalidQuery), uint32(errInvalidQuery), 1}
		return errInvalidQuery
	}
	var channels []channelInfo
	for i, name := range f.paths {
		info := channelInfo{Name: name}
		if f.incomplete[i] {
			info.Status = uint32(errInvalidQuery)
		}
		if c.findChannel(name) == nil {
			if in.Flags&flagTolerate == 0 {
				return errInvalidChannelPath
			}
			info.Status = uint32(errChannelNotFound)
		}
		channels = append(channels, info)
	}
	q := &query{filter: f, backward: in.Flags&flagBackward != 0, last: make([]uint64, len(f.paths))}
	q.cursor = q.start()
	if err := c.openQuery(q, out); err != nil {
		return err
	}
	out.Count, out.Channels = uint32(len(channels)), channels
	return nil
}

// checkKind refuses flags that name a file. It ignores unknown flags, as Windows Server 2008 does.
func (c *call) checkKind(flags uint32) error {
	switch flags & (flagChannel | flagFile) {
	case flagChannel | flagFile:
		return win32.ErrInvalidParameter
	case flagFile:
		return c.refuseFile()
	}
	return nil
}

// compileQuery returns the filter of a request. With flagTolerate, the filter may have invalid parts.
func (c *call) compileQuery(in *registerLogQueryIn) (f *filter, ok bool) {
	f, err := compile(in.Path, in.Query, time.Now())
	if err != nil {
		c.refuse(refusal.Query, "%v", err)
	}
	return f, err == nil || f != nil && in.Flags&flagTolerate != 0
}

// openQuery creates both handles of a query, or neither.
func (c *call) openQuery(q *query, out *registerLogQueryOut) (err error) {
	if q.release, err = c.queries.take(c.rpc.Identity.SID); err != nil {
		return err
	}
	if out.Control, err = c.newHandle(control{}); err != nil {
		q.release()
		return err
	}
	if out.Handle, err = c.rpc.Assoc.NewHandle(c.rpc.Interface, q, q.release); err != nil {
		c.rpc.Assoc.CloseHandle(out.Control, c.rpc.Interface)
		q.release()
	}
	return err
}

// findChannel returns a channel, or reports that it is missing and returns nil.
func (c *call) findChannel(name string) *Channel {
	channel := c.Provider.channel(name)
	switch {
	case channel != nil:
	case strings.HasPrefix(strings.ToLower(name), "file:"):
		c.refuse(refusal.Channel, logFile)
	default:
		c.refuse(refusal.Channel, "%s", name)
	}
	return channel
}

// logFile stands for a path in the report, because a path may name a user.
const logFile = "a log file"

func (c *call) refuseFile() error {
	c.refuse(refusal.Channel, logFile)
	return win32.ErrNotSupported
}

// queryNext implements [MS-EVEN6] 3.1.4.13. It never waits for events, so it ignores the timeout.
func queryNext(c *call, in *queryNextIn, out *queryNextOut) error {
	q, err := objectOf[*query](c, in.Query)
	if err != nil {
		return err
	}
	if in.Requested == 0 || in.Requested > maxBatch {
		return win32.ErrInvalidParameter
	}
	if err = c.rpc.TakeTurn(); err != nil {
		return err
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	events, err := c.read(q, q.cursor, int(in.Requested))
	if err != nil {
		return err
	}
	if len(events) == 0 {
		return win32.ErrNoMoreItems
	}
	for i := range events {
		e := &events[i]
		record := q.resultSet(c.Provider, e)
		if len(out.Buffer)+len(record) > maxPayload {
			break
		}
		out.Offsets = append(out.Offsets, uint32(len(out.Buffer)))
		out.Sizes = append(out.Sizes, uint32(len(record)))
		out.Buffer = append(out.Buffer, record...)
		q.last[q.pathIndex(e.Channel.Name)] = e.Record
		q.cursor = q.after(e.Record)
	}
	out.Count = uint32(len(out.Offsets))
	out.Size = uint32(len(out.Buffer))
	return nil
}

// resultSet encodes an event with its subqueries and its bookmark ([MS-EVEN6] 2.2.17).
func (q *query) resultSet(p *Provider, e *Event) []byte {
	const headerSize, bookmarkHeaderSize = 0x10, 0x18
	root := p.element(e)
	document := appendBinXML(nil, &root)
	var ids []uint32
	if q.structured {
		ids = q.matches(p, e)
	}
	bookmarkAt := headerSize + 4 + len(document) + 4 + 4*len(ids)
	bookmarkSize := bookmarkHeaderSize + 8*len(q.paths)
	current := q.pathIndex(e.Channel.Name)

	b := appendDWords(nil, bookmarkAt+bookmarkSize, headerSize, headerSize, bookmarkAt, len(document))
	b = append(b, document...)
	b = appendDWords(b, len(ids))
	for _, id := range ids {
		b = binary.LittleEndian.AppendUint32(b, id)
	}
	b = appendDWords(b, bookmarkSize, bookmarkHeaderSize, len(q.paths), current, int(boolNumber(q.backward)), bookmarkHeaderSize)
	for i, record := range q.last {
		if i == current {
			record = e.Record
		}
		b = binary.LittleEndian.AppendUint64(b, record)
	}
	return b
}

func appendDWords(b []byte, numbers ...int) []byte {
	for _, n := range numbers {
		b = binary.LittleEndian.AppendUint32(b, uint32(n))
	}
	return b
}
