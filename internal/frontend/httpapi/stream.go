package httpapi

import (
	"bytes"
	"context"
	"errors"
	"net"
	"net/http"
	"slices"
	"time"

	"clusd/clusdb"
	"clusd/internal/frontend/httpapi/state"
)

const (
	pingInterval     = 2 * time.Second
	changeInterval   = 25 * time.Millisecond  // the least time between two change events
	overviewInterval = 150 * time.Millisecond // and between two overview events
)

// stream sends server-sent events. It has no queue: each event is the difference between the last
// snapshot that was sent and the current one, so a slow client only gets fewer events.
type stream struct {
	*call
	sent       *state.Snapshot
	overview   []byte    // the last one that was sent
	overviewAt time.Time // when it was last compared
	pingAt     time.Time
	broken     bool // a write has failed
}

func streamEvents(c *call) (any, error) {
	if err := c.count(streamQuota); err != nil {
		return nil, err
	}
	defer context.AfterFunc(c.s.stopping, c.cancel)()

	c.w.Header().Set("Content-Type", "text/event-stream")
	c.w.Header().Set("X-Accel-Buffering", "no") // for proxies
	if c.answered = true; c.r.Method == http.MethodHead {
		return nil, nil
	}
	s := &stream{call: c, pingAt: time.Now()}
	err := s.run()
	if c.s.stopping.Err() != nil {
		err = clusdb.ErrClosed
	}
	if !s.broken && c.r.Context().Err() == nil {
		s.send("error", c.nameLostQuorum(c.translate(err)).json())
	}
	return nil, nil
}

// run sends events until it fails.
func (s *stream) run() error {
	for {
		// A watcher for each pass, so that a slow client makes the database keep nothing.
		index := s.s.cfg.DB.Stable()
		next, err := s.update()
		if err != nil {
			return err
		}
		select {
		case <-s.ctx.Done():
			return s.ctx.Err()
		case <-time.After(changeInterval):
		}
		if err = s.waitForChange(index, next); err != nil {
			return err
		}
	}
}

// waitForChange returns when there is a change after index, and at the latest at until.
func (s *stream) waitForChange(index uint64, until time.Time) error {
	w := s.s.cfg.DB.Watch(index)
	defer w.Close()
	ctx, cancel := context.WithDeadline(s.ctx, until)
	defer cancel()
	if _, err := w.Next(ctx); errors.Is(err, clusdb.ErrClosed) {
		return err
	}
	return s.ctx.Err()
}

// update sends the events that are due. It returns the time at which the next one is.
func (s *stream) update() (next time.Time, err error) {
	if err = s.readmit(); err != nil {
		return next, err
	}
	now, err := s.s.state.Current(s.Session)
	switch {
	case err != nil:
		return next, err
	case s.sent == nil:
		s.send("state", now.JSON())
	case s.sent != now:
		s.send("change", now.ChangeSince(s.sent))
	}
	s.sent = now
	if time.Since(s.pingAt) >= pingInterval {
		s.send("ping", []byte("{}"))
		s.pingAt = time.Now()
	}
	if next = s.overviewAt.Add(overviewInterval); time.Now().After(next) {
		next, err = s.pingAt.Add(pingInterval), s.updateOverview()
	}
	if s.broken {
		err = net.ErrClosed
	}
	return next, err
}

func (s *stream) updateOverview() error {
	began := time.Now()
	encoded, err := s.s.overview.get(s.call, s.sent)
	if err == nil && !bytes.Equal(encoded, s.overview) {
		s.send("overview", encoded)
	}
	s.overview, s.overviewAt = encoded, time.Now().Add(min(3*time.Since(began), time.Second)) // a large cluster is judged less often
	return err
}

// send writes an event whose data is one line.
func (s *stream) send(event string, data []byte) {
	allowWrite(s.w, len(data))
	_, err := s.w.Write(slices.Concat([]byte("event: "+event+"\ndata: "), data, []byte("\n\n")))
	if err != nil || http.NewResponseController(s.w).Flush() != nil {
		s.broken = true
	}
}
