package wmi

import (
	"sync"

	"clusd/internal/winproto/dcom"
	"clusd/internal/winproto/wmio"
)

// maxBatchBytes limits the objects in one response, unless there is only one. A client that has
// asked for more gets WBEM_S_TIMEDOUT, which tells it to call again ([MS-WMI] 3.2.4.2.8).
const maxBatchBytes = 8 << 20

// enumerator is an IEnumWbemClassObject ([MS-WMI] 3.1.4.4). Clones and smart enumerators share its
// rows. Each of them is charged for the rows, because each can outlive the others.
type enumerator struct {
	rows        []wmio.Encoded
	size        int64 // of rows, in bytes
	forwardOnly bool
	events      *eventSource // replaces rows for an event query

	mu       sync.Mutex
	position int
}

func (e *enumerator) export(c *dcom.Call) (*dcom.InterfacePointer, error) {
	o := dcom.Object{Value: e, Interfaces: []dcom.GUID{iidEnumerator, iidFetchSmartEnum}, Size: e.size, Release: e.events.hold()}
	return c.Export(o, iidEnumerator)
}

// fetch returns the next rows or events. The error is the status for the client.
func (e *enumerator) fetch(c *dcom.Call, in countIn, size func(wmio.Encoded) int) ([]wmio.Encoded, error) {
	if e.events != nil {
		return e.events.next(c, in.Timeout, in.Count)
	}
	if err := c.TakeTurn(); err != nil {
		return nil, err
	}
	return e.advance(in.Count, size)
}

// advance moves past at most count rows and returns them, with the status for the client.
func (e *enumerator) advance(count uint32, size func(wmio.Encoded) int) ([]wmio.Encoded, dcom.HRESULT) {
	e.mu.Lock()
	defer e.mu.Unlock()
	start, bytes := e.position, 0
	for range count {
		if e.position == len(e.rows) {
			return e.rows[start:], noMoreObjects
		}
		if bytes += size(e.rows[e.position]); bytes > maxBatchBytes && e.position > start {
			return e.rows[start:e.position], timedOut
		}
		e.position++
	}
	return e.rows[start:e.position], dcom.OK
}

// nextObjects checks access itself, because even a refusal needs the requested size of the array.
func (s *Server) nextObjects(e *enumerator, c *dcom.Call, in *countIn, out *nextOut) error {
	out.Requested = in.Count
	if err := s.mayRead(c); err != nil {
		return err
	}
	rows, result := e.fetch(c, *in, wmio.Encoded.Size)
	for _, row := range rows {
		out.Objects = append(out.Objects, objectPointer(row))
	}
	out.Returned = uint32(len(rows))
	return result
}

func (e *enumerator) skip(c *dcom.Call, in *countIn, _ *resultOut) error {
	_, result := e.fetch(c, *in, func(wmio.Encoded) int { return 0 })
	return result
}

func (e *enumerator) reset(*dcom.Call, *struct{}, *resultOut) error {
	if e.forwardOnly {
		return invalidOperation
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	e.position = 0
	return nil
}

func (e *enumerator) clone(c *dcom.Call, _ *struct{}, out *pointerOut) (err error) {
	if e.forwardOnly {
		return invalidOperation
	}
	e.mu.Lock()
	clone := &enumerator{rows: e.rows, size: e.size, position: e.position}
	e.mu.Unlock()
	out.Pointer, err = clone.export(c)
	return err
}

func (e *enumerator) getSmartEnum(c *dcom.Call, _ *struct{}, out *pointerOut) (err error) {
	smart := dcom.Object{Value: &smartEnum{source: e}, Interfaces: []dcom.GUID{iidSmartEnum}, Size: e.size, Release: e.events.hold()}
	out.Pointer, err = c.Export(smart, iidSmartEnum)
	return err
}

// smartEnum is an IWbemWCOSmartEnum ([MS-WMI] 3.1.4.7). It moves the position of its source.
type smartEnum struct {
	source *enumerator

	mu     sync.Mutex
	proxy  dcom.GUID // the client to which writer has sent classes
	writer wmio.ArrayWriter
}

func (s *smartEnum) next(c *dcom.Call, in *smartNextIn, out *smartNextOut) error {
	rows, result := s.source.fetch(c, countIn{in.Timeout, in.Count}, wmio.Encoded.OwnSize)
	s.mu.Lock()
	defer s.mu.Unlock()
	if in.Proxy != s.proxy || s.source.events != nil { // each batch of events has classes of its own
		s.proxy, s.writer = in.Proxy, wmio.ArrayWriter{}
	}
	if len(rows) > 0 {
		out.Array = s.writer.Array(rows)
		out.Returned, out.Size = uint32(len(rows)), uint32(len(out.Array))
	}
	return result
}
