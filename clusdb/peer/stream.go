package peer

import (
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"slices"
	"sync"
	"time"
)

const (
	streamChunk = 128 << 10 // limits the data of one frame
	ackSize     = 8
)

// Stream carries bytes in both directions over its own connection. It sends as fast as the link
// allows, but keeps the link's queue short (see window). The directions are independent: Send and
// Receive may each be called once, on different goroutines. A stream may be idle for any time, and
// fails when the peer has been silent for BulkStall.
type Stream struct {
	c    *conn
	turn chan struct{} // write lock; a channel, so that virtual time advances while a write blocks

	// Each of these has capacity 1, and wakes one goroutine.
	acked   chan struct{} // Send
	arrived chan struct{} // Receive
	passed  chan struct{} // acknowledge

	mu        sync.Mutex // protects what follows
	window    window
	inbox     []byte // data that Receive has not taken yet
	received  uint64 // bytes that have arrived
	delivered uint64 // bytes that Receive has written
	ended     bool   // the peer sends no more data
}

func newStream(c *conn, roundTrip time.Duration) *Stream {
	return &Stream{
		c: c, window: newWindow(roundTrip), turn: make(chan struct{}, 1),
		acked: make(chan struct{}, 1), arrived: make(chan struct{}, 1), passed: make(chan struct{}, 1),
	}
}

// Close ends both directions at once. It does not interrupt the reader of Send or the writer of
// Receive.
func (s *Stream) Close() { s.c.close(net.ErrClosed) }

// Done is closed when either side has closed the stream, or the connection has failed.
func (s *Stream) Done() <-chan struct{} { return s.c.ended }

// Send sends the data of r as it comes, and then ends this direction. It returns nil once the
// peer's Receive has written all of it. If r fails, Send still delivers the earlier data, but
// leaves the direction open.
func (s *Stream) Send(r io.Reader) (sent int64, err error) {
	buf := make([]byte, frameHeader+streamChunk)
	var readErr error
	for readErr == nil {
		var n int
		n, readErr = r.Read(buf[frameHeader:])
		if err := s.sendData(buf[:frameHeader+n]); err != nil {
			return sent, err
		}
		sent += int64(n)
	}
	if err := s.await(s.acked, func() bool { return s.window.acked == s.window.sent }); err != nil {
		return sent, err
	}
	if readErr != io.EOF {
		return sent, readErr
	}
	return sent, s.write(frameStreamEnd, buf[:frameHeader])
}

// sendData sends the data that follows the room for a header in buf. The header of each further
// frame overwrites data that has been sent.
func (s *Stream) sendData(buf []byte) error {
	for len(buf) > frameHeader {
		var n int
		err := s.await(s.acked, func() bool {
			n = s.window.take(len(buf)-frameHeader, time.Now())
			return n > 0
		})
		if err != nil {
			return err
		}
		if err := s.write(frameData, buf[:frameHeader+n]); err != nil {
			return err
		}
		buf = buf[n:]
	}
	return nil
}

// write fills in the header at the start of a frame, and sends the frame.
func (s *Stream) write(k frameKind, frame []byte) error {
	putFrameHeader(frame, k, len(frame)-frameHeader)
	s.turn <- struct{}{}
	defer func() { <-s.turn }()
	if _, err := s.c.tls.Write(frame); err != nil {
		return s.broken(err)
	}
	return nil
}

// Receive writes the peer's data to w. It returns nil only if the peer has ended its direction.
func (s *Stream) Receive(w io.Writer) (written int64, err error) {
	var data []byte
	for {
		err := s.await(s.arrived, func() bool {
			data, s.inbox = s.inbox, data[:0]
			return len(data) > 0 || s.ended
		})
		if err != nil || len(data) == 0 {
			return written, err
		}
		for chunk := range slices.Chunk(data, streamChunk) {
			n, err := w.Write(chunk)
			written += int64(n)
			if err != nil {
				return written, err
			}
			s.mu.Lock()
			s.delivered += uint64(n)
			s.mu.Unlock()
			signal(s.passed)
		}
	}
}

// await calls ready with s.mu held until it returns true, or the stream is done.
func (s *Stream) await(wake <-chan struct{}, ready func() bool) error {
	for done := false; ; {
		s.mu.Lock()
		ok := ready()
		s.mu.Unlock()
		switch {
		case ok:
			return nil
		case done:
			return s.broken(net.ErrClosed)
		}
		select {
		case <-wake:
		case <-s.c.ended:
			done = true // the last frame may have arrived meanwhile
		}
	}
}

func (s *Stream) broken(err error) error {
	return fmt.Errorf("stream was interrupted: %w", s.c.why(err))
}

// listen reads frames until the connection fails, and returns the reason. It never waits for
// Receive, so a slow writer hides neither an acknowledgement nor a dead peer.
func (s *Stream) listen() error {
	for {
		k, body, err := s.c.in.next(streamChunk)
		if err != nil {
			return silent(s.c.why(err))
		}
		if !s.handle(k, body) {
			return fmt.Errorf("%w: unexpected frame of kind %d with %d bytes", ErrProtocol, k, len(body))
		}
	}
}

// handle records a frame of the peer. It returns false if the frame breaks the protocol.
func (s *Stream) handle(k frameKind, body []byte) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case k == frameStreamAck && len(body) == ackSize:
		signal(s.acked)
		return s.window.acknowledge(binary.BigEndian.Uint64(body), time.Now())
	case s.ended:
		return false
	case k == frameData && s.received-s.delivered+uint64(len(body)) <= maxWindow:
		s.received += uint64(len(body))
		s.inbox = append(s.inbox, body...)
	case k == frameStreamEnd && len(body) == 0:
		s.ended = true
	default:
		return false
	}
	signal(s.arrived)
	return true
}

// acknowledge reports the delivered bytes whenever they grow, and at each interval as a keepalive.
func (s *Stream) acknowledge(interval time.Duration) {
	tick := time.NewTicker(interval)
	defer tick.Stop()
	frame := make([]byte, frameHeader+ackSize)
	for {
		select {
		case <-s.c.ended:
			return
		case <-s.passed:
		case <-tick.C:
		}
		s.mu.Lock()
		binary.BigEndian.PutUint64(frame[frameHeader:], s.delivered)
		s.mu.Unlock()
		if s.write(frameStreamAck, frame) != nil {
			return // listen reports the error, after the frames that have arrived
		}
	}
}
