package memnet

import (
	"errors"
	"io"
	"net"
	"syscall"
	"time"
)

func (h *half) read(p []byte) (int, error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for {
		// Look up the link before locking h, because Network's lock comes first.
		wake := h.wake
		h.mu.Unlock()
		cut := h.n.isCut(h.from, h.to)
		h.mu.Lock()
		var due time.Time
		switch {
		case h.wake != wake:
			continue
		case h.err != nil:
			return 0, h.err
		case late(h.readBy):
			return 0, errTimeout
		case cut:
		case len(h.chunks) > 0 && late(h.chunks[0].due):
			return h.take(p), nil
		case len(h.chunks) > 0:
			due = h.chunks[0].due
		case h.end:
			return 0, io.EOF
		}
		h.wait(h.readBy, due)
	}
}

func (h *half) take(p []byte) int {
	c := &h.chunks[0]
	n := copy(p, c.data)
	if c.data = c.data[n:]; len(c.data) == 0 {
		h.chunks = h.chunks[1:]
	}
	h.buffered -= n
	h.signalLocked()
	return n
}

func (h *half) write(p []byte) (written int, err error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for {
		switch {
		case errors.Is(h.err, net.ErrClosed): // the other end is gone
			return written, syscall.EPIPE
		case h.err != nil:
			return written, h.err
		case h.end:
			return written, net.ErrClosed
		case late(h.writeBy):
			return written, errTimeout
		case len(p) == 0:
			return written, nil
		}
		room := min(len(p), h.n.buffer-h.buffered)
		if room <= 0 {
			h.wait(h.writeBy)
			continue
		}
		h.chunks = append(h.chunks, chunk{due: h.n.arrival(h.from, h.to, room), data: append([]byte(nil), p[:room]...)})
		h.buffered += room
		written += room
		p = p[room:]
		h.signalLocked()
	}
}
