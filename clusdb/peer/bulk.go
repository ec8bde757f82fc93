package peer

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/protobuf/proto"

	"clusd/clusdb/peer/pb"
)

const bulkChunk = 128 << 10 // bytes per frame, and a stream's memory besides buffers

// The checksum is CRC-32C. TLS protects against forgery, and the checksum against memory faults and
// bugs.

// SendBulk streams r to a replica over a separate connection, in constant memory. It returns nil
// once the receiver's BulkHandler has accepted all of it. After an error that may also have
// happened, because the reply can be lost.
//
// header has at most MaxBulkHeader bytes. progress, if set, is called from time to time with the
// bytes received, and never after SendBulk returns. r is read on the caller's goroutine, so ctx
// does not interrupt a read.
func (t *Transport) SendBulk(ctx context.Context, to ID, header []byte, r io.Reader, progress func(received int64)) error {
	if len(header) > MaxBulkHeader {
		return ErrTooLarge
	}
	done, err := t.use()
	if err != nil {
		return err
	}
	defer done()
	p := (*t.peers.Load())[to]
	if p == nil {
		return fmt.Errorf("send to replica %d: %w", to, ErrUnknown)
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	defer context.AfterFunc(t.ctx, func() { cancel(ErrClosed) })()
	c, _, err := t.connect(ctx, t.local.Load(), pb.Lane_LANE_BULK, to, p.normal.preferred(), 0, nil)
	if err != nil {
		return fmt.Errorf("send to replica %d: %w", to, err)
	}
	defer context.AfterFunc(ctx, func() { c.close(context.Cause(ctx)) })()
	s := &bulkSender{t: t, c: c, progress: progress, turn: make(chan struct{}, 1)}
	if err = s.send(header, r); err != nil {
		return fmt.Errorf("send to replica %d: %w", to, err)
	}
	return nil
}

// bulkSender is the sending end of a stream. The caller's goroutine sends data, a second one reads
// replies, and a third one sends keepalives while r blocks.
type bulkSender struct {
	t        *Transport
	c        *conn
	progress func(int64)
	turn     chan struct{} // write lock; a channel, so that virtual time advances while a write blocks
}

// sourceError is an error of the reader that SendBulk got.
type sourceError struct{ error }

func (s *bulkSender) send(header []byte, r io.Reader) error {
	var wg sync.WaitGroup
	var result error
	wg.Go(func() {
		result = s.listen()
		s.c.close(result) // stop sending
	})
	wg.Go(s.sign)
	err := s.write(frameBulkHeader, header)
	if err == nil {
		err = s.copy(r)
	}
	if own, ok := err.(sourceError); ok { //nolint:errorlint // never wrapped
		_ = s.write(frameBulkAbort, []byte(printable(own.Error())))
		s.c.close(own.error)
		wg.Wait()
		return own.error // takes precedence over the receiver's error
	}
	wg.Wait() // for the receiver's result or a timeout
	if result == nil {
		return err
	}
	return result
}

func (s *bulkSender) write(k frameKind, body []byte) error {
	b := make([]byte, frameHeader, frameHeader+len(body))
	putFrameHeader(b, k, len(body))
	return s.writeRaw(append(b, body...))
}

func (s *bulkSender) writeRaw(frame []byte) error {
	s.turn <- struct{}{}
	defer func() { <-s.turn }()
	_, err := s.c.tls.Write(frame)
	return err
}

// copy sends all of r.
func (s *bulkSender) copy(r io.Reader) error {
	buf := make([]byte, frameHeader+bulkChunk)
	table, sum, total := crc32.MakeTable(crc32.Castagnoli), uint32(0), uint64(0)
	for {
		n, err := fill(r, buf[frameHeader:])
		if n > 0 {
			sum = crc32.Update(sum, table, buf[frameHeader:frameHeader+n])
			total += uint64(n)
			putFrameHeader(buf, frameBulkData, n)
			if e := s.writeRaw(buf[:frameHeader+n]); e != nil {
				return e
			}
		}
		switch {
		case err == io.EOF: //nolint:errorlint // a reader's end is this very value
			return s.write(frameBulkEnd, binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint64(nil, total), sum))
		case err != nil:
			return sourceError{err}
		}
	}
}

// fill reads until p is full or r ends. Unlike io.ReadFull it returns r's errors unchanged, so that
// a truncated source is not mistaken for a complete one.
func fill(r io.Reader, p []byte) (n int, err error) {
	for n < len(p) && err == nil {
		var m int
		m, err = r.Read(p[n:])
		n += m
	}
	return n, err
}

// listen reads the receiver's keepalives until its result arrives.
func (s *bulkSender) listen() error {
	for {
		k, body, err := s.c.in.next(maxHello)
		switch {
		case err != nil:
			return silent(s.c.why(err))
		case k == frameKeepalive && len(body) == 8:
			if s.progress != nil {
				s.progress(int64(binary.BigEndian.Uint64(body)))
			}
		case k == frameBulkResult:
			var res pb.BulkResult
			if err := proto.Unmarshal(body, &res); err != nil {
				return fmt.Errorf("%w: %w", ErrProtocol, err)
			}
			if s.progress != nil {
				s.progress(int64(res.GetReceived()))
			}
			if res.GetCode() == pb.Code_CODE_OK {
				return nil
			}
			return refusedBy(res.GetCode(), res.GetText(), 0)
		default:
			return ErrProtocol
		}
	}
}

func (s *bulkSender) sign() {
	tick := time.NewTicker(s.t.cfg.BulkStall / 4)
	defer tick.Stop()
	for {
		select {
		case <-s.c.ended:
			return
		case <-tick.C:
			if len(s.turn) == 0 { // otherwise data is being written
				_ = s.write(frameKeepalive, nil) // the reader reports errors
			}
		}
	}
}

// BulkReader reads a stream that a peer sends. It is for one goroutine, and not to be used after
// BulkHandler has returned.
type BulkReader struct {
	c        *conn
	left     int // bytes left in the current frame
	sum      uint32
	table    *crc32.Table
	received atomic.Uint64
	err      error
}

// Received returns how many bytes have been read so far; it is safe for concurrent use.
func (b *BulkReader) Received() int64 { return int64(b.received.Load()) }

// Read returns io.EOF only when the whole stream has been read and its checksum is right.
func (b *BulkReader) Read(p []byte) (int, error) {
	for b.left == 0 && b.err == nil {
		b.err = b.frame()
	}
	if b.err != nil {
		return 0, b.err
	}
	n, err := b.c.in.r.Read(p[:min(len(p), b.left)])
	b.left -= n
	b.received.Add(uint64(n))
	b.sum = crc32.Update(b.sum, b.table, p[:n])
	if err != nil {
		b.err = b.broken(err)
	}
	return n, b.err
}

// frame begins the next frame.
func (b *BulkReader) frame() error {
	k, n, err := b.c.in.header()
	if err != nil {
		return b.broken(err)
	}
	if k == frameBulkData {
		b.left = n
		return nil
	}
	body, err := b.c.in.body(k, n, maxHello)
	switch {
	case err != nil:
		return b.broken(err)
	case k == frameKeepalive:
		return nil
	case k == frameBulkAbort:
		return fmt.Errorf("%w: %s", ErrAborted, printable(string(body)))
	case k != frameBulkEnd || len(body) != 12:
		return ErrProtocol
	case binary.BigEndian.Uint64(body) != b.received.Load() || binary.BigEndian.Uint32(body[8:]) != b.sum:
		return ErrChecksum
	}
	return io.EOF
}

// broken returns the error for an incomplete stream. It is never io.EOF.
func (b *BulkReader) broken(err error) error {
	return fmt.Errorf("stream was interrupted: %w", silent(b.c.why(err)))
}

// receiveBulk serves a bulk connection.
func (t *Transport) receiveBulk(c *conn, from ID, own *local, reply *pb.Hello) {
	if t.cfg.BulkHandler == nil {
		t.sendRefusal(c, from, reply, refuse(ErrBadRequest, "this node accepts no streams"))
		return
	}
	select {
	case t.bulks <- struct{}{}:
	default:
		t.sendRefusal(c, from, reply, refuse(ErrBusy, "this node is receiving %d streams already", t.cfg.MaxBulk))
		return
	}
	defer func() { <-t.bulks }()
	if !t.addStream(c, from, own) {
		t.sendRefusal(c, from, reply, refuse(ErrBusy, "this node is closing its connections"))
		return
	}
	defer t.removeStream(c)
	if c.live(t.cfg.BulkStall, connBuf) != nil || t.answer(c, reply, nil) != nil {
		return
	}
	k, header, err := c.in.next(MaxBulkHeader)
	if err != nil || k != frameBulkHeader {
		return
	}
	b := &BulkReader{c: c, table: crc32.MakeTable(crc32.Castagnoli)}
	res := t.handleBulk(b, from, bytes.Clone(header))
	select {
	case <-c.ended:
		return
	default:
	}
	if writeMessage(c.tls, frameBulkResult, res) == nil {
		c.linger(t.cfg.DialTimeout)
	}
}

// handleBulk runs the owner's handler, sends keepalives meanwhile, and sends the result.
func (t *Transport) handleBulk(b *BulkReader, from ID, header []byte) *pb.BulkResult {
	ctx, cancel := context.WithCancelCause(t.ctx)
	defer cancel(nil)
	var wg sync.WaitGroup
	quit := make(chan struct{})
	wg.Go(func() {
		tick := time.NewTicker(min(time.Second, t.cfg.BulkStall/4))
		defer tick.Stop()
		for {
			select {
			case <-quit:
				return
			case <-b.c.ended:
				cancel(b.c.why(io.ErrUnexpectedEOF))
				return
			case <-tick.C:
			}
			sign := binary.BigEndian.AppendUint64(make([]byte, frameHeader, frameHeader+8), b.received.Load())
			putFrameHeader(sign, frameKeepalive, 8)
			err := b.c.raw.SetWriteDeadline(time.Now().Add(t.cfg.BulkStall))
			if err == nil {
				_, err = b.c.tls.Write(sign)
			}
			if err != nil {
				b.c.close(err)
			}
		}
	})
	err := t.cfg.BulkHandler(ctx, from, header, b)
	close(quit)
	wg.Wait()
	res := &pb.BulkResult{Received: b.received.Load()}
	var refused *Refused
	switch {
	case err == nil && b.err == io.EOF: //nolint:errorlint // a reader's end is this very value
	case err == nil:
		res.Code, res.Text = pb.Code_CODE_INCOMPLETE, ErrIncomplete.Error()
	case errors.As(err, &refused):
		res.Code, res.Text, _ = codeOf(err)
	case errors.Is(err, ErrChecksum):
		res.Code, res.Text = pb.Code_CODE_CHECKSUM, printable(err.Error())
	default:
		res.Code, res.Text = pb.Code_CODE_INTERNAL, printable(err.Error())
	}
	return res
}

func (t *Transport) addStream(c *conn, from ID, own *local) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.closed || t.local.Load() != own {
		return false
	}
	t.streams[c] = from
	return true
}

func (t *Transport) removeStream(c *conn) {
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.streams, c)
}
