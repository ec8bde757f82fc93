package peer

import (
	"bufio"
	"encoding/binary"
	"fmt"
	"io"

	"google.golang.org/protobuf/proto"
)

// A connection carries frames: one byte for the kind, three for the length (big-endian), and the
// body.
const frameHeader = 4

type frameKind byte

const (
	frameData      frameKind = iota + 1 // payload of the owner
	frameKeepalive                      // keepalive; empty, or from a bulk receiver the bytes received
	frameHello
	frameHelloReply
	frameBulkHeader
	frameBulkData
	frameBulkEnd    // total of bytes, CRC-32C
	frameBulkAbort  // text
	frameBulkResult // pb.BulkResult
	frameJoin
	frameJoinReply
	frameStreamHeader
	frameStreamAck // total of bytes that the receiver has passed on
	frameStreamEnd // no more data follows in this direction
)

const (
	maxBody   = 1<<24 - 1 // of any frame
	maxHello  = 4 << 10   // hello and its reply
	growStep  = 64 << 10  // a body's buffer grows as data arrives, not by its claimed length
	keepBuf   = 256 << 10 // a larger buffer is not kept for the next frame
	connBuf   = 32 << 10  // buffers for frames that are not urgent: two TLS records
	smallBuf  = 4 << 10   // other buffers
	maxReason = 1 << 10   // bytes of the text of a refusal
)

func putFrameHeader(b []byte, k frameKind, n int) {
	binary.BigEndian.PutUint32(b, uint32(k)<<24|uint32(n))
}

// writeFrame writes one frame; len(body) must not exceed maxBody.
func writeFrame(w io.Writer, k frameKind, body []byte) error {
	var h [frameHeader]byte
	putFrameHeader(h[:], k, len(body))
	if _, err := w.Write(h[:]); err != nil {
		return err
	}
	_, err := w.Write(body)
	return err
}

// bufferFrame is writeFrame to a buffer.
func bufferFrame(w *bufio.Writer, k frameKind, body []byte) error {
	if w.Available() < frameHeader {
		if err := w.Flush(); err != nil {
			return err
		}
	}
	h := w.AvailableBuffer()[:frameHeader]
	putFrameHeader(h, k, len(body))
	if _, err := w.Write(h); err != nil {
		return err
	}
	_, err := w.Write(body)
	return err
}

// frameReader reads frames. It is for one goroutine.
type frameReader struct {
	r   *bufio.Reader
	buf []byte
}

// header reads the kind and the length of the next frame.
func (f *frameReader) header() (frameKind, int, error) {
	h, err := f.r.Peek(frameHeader)
	if err != nil {
		if err == io.EOF && len(h) > 0 {
			err = io.ErrUnexpectedEOF
		}
		return 0, 0, err
	}
	v := binary.BigEndian.Uint32(h)
	_, err = f.r.Discard(frameHeader)
	return frameKind(v >> 24), int(v & maxBody), err
}

// next reads a frame of at most limit bytes. The body is valid until the next call.
func (f *frameReader) next(limit int) (frameKind, []byte, error) {
	k, n, err := f.header()
	if err != nil {
		return 0, nil, err
	}
	body, err := f.body(k, n, limit)
	return k, body, err
}

func (f *frameReader) body(k frameKind, n, limit int) ([]byte, error) {
	if n > limit {
		return nil, fmt.Errorf("%w: %w: frame of kind %d claims %d bytes, more than %d", ErrProtocol, ErrTooLarge, k, n, limit)
	}
	if cap(f.buf) > keepBuf && n <= keepBuf {
		f.buf = nil
	}
	f.buf = f.buf[:0]
	for len(f.buf) < n {
		have := len(f.buf)
		if have == cap(f.buf) {
			f.grow(n)
		}
		f.buf = f.buf[:min(n, cap(f.buf))]
		if _, err := io.ReadFull(f.r, f.buf[have:]); err != nil {
			if err == io.EOF {
				err = io.ErrUnexpectedEOF
			}
			return nil, err
		}
	}
	return f.buf, nil
}

// grow enlarges the buffer for a body of n bytes, by as much as has already arrived.
func (f *frameReader) grow(n int) {
	b := make([]byte, len(f.buf), min(n, max(growStep, 2*len(f.buf))))
	copy(b, f.buf)
	f.buf = b
}

// message reads a frame of kind want and decodes it into m.
func (f *frameReader) message(want frameKind, limit int, m proto.Message) error {
	k, body, err := f.next(limit)
	if err != nil {
		return err
	}
	if k != want {
		return fmt.Errorf("%w: got a frame of kind %d, expected %d", ErrProtocol, k, want)
	}
	return unmarshal(body, m)
}

// unmarshal decodes a message and discards unknown fields.
func unmarshal(body []byte, m proto.Message) error {
	if err := (proto.UnmarshalOptions{DiscardUnknown: true}).Unmarshal(body, m); err != nil {
		return fmt.Errorf("%w: %w", ErrProtocol, err)
	}
	return nil
}

// writeMessage writes m as one frame in one piece.
func writeMessage(w io.Writer, k frameKind, m proto.Message) error {
	b, err := proto.MarshalOptions{}.MarshalAppend(make([]byte, frameHeader, 512), m)
	if err != nil {
		return err
	}
	if len(b)-frameHeader > maxBody {
		return ErrTooLarge
	}
	putFrameHeader(b, k, len(b)-frameHeader)
	_, err = w.Write(b)
	return err
}
