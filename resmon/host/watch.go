package host

import (
	"sync"
	"time"

	"google.golang.org/grpc"

	"clusd/resmon/pb"
)

// watch holds the changes that a watcher has not received yet. It queues resources, not events, and
// the watcher gets their newest state. A type that reports often therefore costs no memory and
// cannot hide a failure.
type watch struct {
	mu    sync.Mutex // guards what follows; taken after resource.mu and server.mu
	dirty map[*resource]bool
	queue []*resource
	wake  chan struct{} // holds a token when queue is not empty
}

// changed notifies the watchers that r has changed. r.mu is held.
func (s *server) changed(r *resource) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for w := range s.watches {
		w.add(r)
	}
}

func (w *watch) add(r *resource) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.dirty[r] {
		return
	}
	w.dirty[r] = true
	w.queue = append(w.queue, r)
	select {
	case w.wake <- struct{}{}:
	default:
	}
}

func (w *watch) take() []*resource {
	w.mu.Lock()
	defer w.mu.Unlock()
	q := w.queue
	w.queue = nil
	clear(w.dirty)
	return q
}

// Watch sends states until the watcher disconnects.
func (s *server) Watch(in *pb.WatchRequest, out grpc.ServerStreamingServer[pb.State]) error {
	w := &watch{dirty: map[*resource]bool{}, wake: make(chan struct{}, 1)}
	s.mu.Lock()
	s.watches[w] = true
	all := s.all()
	s.mu.Unlock()
	defer func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		delete(s.watches, w)
	}()
	for _, r := range all {
		r.mu.Lock()
		state := r.state()
		state.Resource = pb.FromResource(r.spec)
		r.mu.Unlock()
		if err := out.Send(state); err != nil {
			return err
		}
	}
	if err := out.Send(&pb.State{Settled: true}); err != nil {
		return err
	}
	beat := time.NewTicker(max(time.Duration(in.GetBeat()), time.Millisecond))
	defer beat.Stop()
	for {
		select {
		case <-out.Context().Done():
			return nil
		case <-beat.C:
			if err := out.Send(&pb.State{}); err != nil {
				return err
			}
		case <-w.wake:
			for _, r := range w.take() {
				r.mu.Lock()
				state := r.state()
				r.mu.Unlock()
				if err := out.Send(state); err != nil {
					return err
				}
			}
		}
	}
}
