package peer

import (
	"bufio"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"time"
)

// rawConn is the connection below TLS. It notes arriving data, and times out when expected data
// does not arrive.
type rawConn struct {
	net.Conn
	got   atomic.Uint64
	fresh chan struct{} // capacity 1; signals arriving data; may be nil; set before concurrent use

	// onTimeout returns how much longer Read waits for overdue data. It may be nil. Like offload, it
	// is set before concurrent use.
	onTimeout func(waited time.Duration) time.Duration
	offload   *offload // nil: never
	piece     int      // bytes since Write last ended a packet

	mu      sync.Mutex // protects what follows, and the read deadline
	silence time.Duration
	set     time.Time // when the deadline was last set
}

// expect makes the connection time out whenever nothing arrives for silence. 0 disables the
// timeout.
func (c *rawConn) expect(silence time.Duration) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.silence = silence
	if silence == 0 {
		return c.SetReadDeadline(time.Time{})
	}
	c.set = time.Now()
	return c.SetReadDeadline(c.set.Add(silence))
}

// awaits extends the deadline after data has arrived.
func (c *rawConn) awaits() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := time.Now()
	if c.silence == 0 || now.Sub(c.set) <= c.silence/8 {
		return nil
	}
	c.set = now
	return c.SetReadDeadline(now.Add(c.silence))
}

// extend handles a timeout, and reports whether Read goes on waiting.
func (c *rawConn) extend() bool {
	if c.onTimeout == nil {
		c.suspectOffload()
		return false
	}
	c.mu.Lock()
	set, limit := c.set, c.silence
	c.mu.Unlock()
	if limit == 0 || time.Since(set) < limit { // expect has moved the deadline
		return true
	}
	more := c.onTimeout(time.Since(set))
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.silence == 0 || !c.set.Equal(set) || more > 0 && c.SetReadDeadline(time.Now().Add(more)) == nil
}

func (c *rawConn) Read(p []byte) (int, error) {
	if err := c.awaits(); err != nil {
		return 0, err
	}
	n, err := c.Conn.Read(p)
	for n == 0 && errors.Is(err, os.ErrDeadlineExceeded) && c.extend() {
		n, err = c.Conn.Read(p)
	}
	c.got.Add(uint64(n))
	if c.fresh != nil && n > 0 {
		select {
		case c.fresh <- struct{}{}:
		default:
		}
	}
	return n, err
}

// conn is a connection after its TLS handshake.
type conn struct {
	raw  *rawConn
	tls  *tls.Conn
	in   frameReader
	addr string        // the address dialled, or that of the dialling peer
	way  time.Duration // upper bound of the round-trip time; 0 if the peer dialled
	cred *Credentials  // this node's, from before the handshake; nil if the peer dialled

	once  sync.Once
	cause error // first argument of close
	ended chan struct{}
}

func newConn(raw *rawConn, c *tls.Conn, addr string) *conn {
	return &conn{raw: raw, tls: c, addr: addr, in: frameReader{r: bufio.NewReaderSize(c, smallBuf)}, ended: make(chan struct{})}
}

// close ends the connection at once, whatever is being read or written; the first cause is kept.
func (c *conn) close(cause error) {
	c.once.Do(func() {
		c.cause = cause
		close(c.ended) // first, so that an interrupted read finds the cause
		_ = c.raw.Close()
	})
}

// why returns the cause for which the connection was closed, or else what reading or writing found.
func (c *conn) why(err error) error {
	select {
	case <-c.ended:
		if c.cause != nil {
			return c.cause
		}
	default:
	}
	if errors.Is(err, io.EOF) {
		return errors.New("closed by the peer")
	}
	return err
}

// live replaces the handshake deadline with a keepalive timeout. Only the accepting side may ask
// for a read buffer above smallBuf, because the dialler sends no frame before it has our hello.
func (c *conn) live(silence time.Duration, readBuf int) error {
	if readBuf > smallBuf {
		if c.in.r.Buffered() > 0 {
			return ErrProtocol
		}
		c.in.r = bufio.NewReaderSize(c.tls, readBuf)
	}
	if err := c.raw.SetDeadline(time.Time{}); err != nil {
		return err
	}
	return c.raw.expect(silence)
}

// linger lets the other side read our last message. Closing with unread data would reset the
// connection and discard it.
func (c *conn) linger(d time.Duration) {
	_ = c.raw.expect(0)
	_ = c.raw.SetDeadline(time.Now().Add(d))
	_ = c.tls.CloseWrite()
	_, _ = io.CopyN(io.Discard, c.tls, maxHello*4)
	c.close(nil)
}
