package mirror

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"time"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"
)

const (
	minLogBytes   = 16 << 20 // of batches after a snapshot, before a new one is due
	tooLargePause = 10 * time.Minute
	maxRetryPause = 30 * time.Second
)

// stream is an area that follows the log of one term.
type stream struct {
	area
	Position
	renewAt int64 // the offset from which a new snapshot is due
}

// writeLoop keeps an area up with the wanted position.
func (m *Mirror) writeLoop(ctx context.Context) {
	var s *stream
	var pause time.Duration
	for {
		select {
		case <-ctx.Done():
			return
		case <-m.wake:
		}
		var err error
		if want := m.position(); want.Term == 0 || !m.Fits() {
			s = nil
		} else {
			s, err = m.catchUp(ctx, s, want)
		}
		m.publish(s, err)
		if err == nil {
			pause = 0
			continue
		}
		pause = min(max(2*pause, m.replica.Lease()/4), maxRetryPause)
		sleep(ctx, pause)
		select {
		case m.wake <- struct{}{}:
		default:
		}
	}
}

// publish records the result of a pass of writeLoop. s is nil if no area follows the log.
func (m *Mirror) publish(s *stream, err error) {
	m.mu.Lock()
	if m.written = (Position{}); s != nil {
		m.written, m.problem = s.Position, nil
	}
	if errors.Is(err, errFull) {
		m.tooLargeAt = time.Now()
		err = fmt.Errorf("the database does not fit into %d MiB, its share of the disk", m.disk.areaBytes>>20)
	}
	if err != nil {
		m.problem = err
	}
	m.mu.Unlock()
	m.replica.LimitChanged()
}

// catchUp writes the log up to want. It continues s if it can, and otherwise begins a stream in the
// other area, so that the copy for the last tag stays whole.
func (m *Mirror) catchUp(ctx context.Context, s *stream, want Position) (*stream, error) {
	if s != nil && s.Term == want.Term && s.next < s.renewAt && m.extend(ctx, s, want) == nil {
		return s, nil
	}
	s, err := m.begin(ctx, want.Term)
	if err != nil {
		return nil, err
	}
	if now := m.position(); now.Term == want.Term {
		want = now
	}
	// The head comes last. Until then this area counts as the older one, and is the next to be reused.
	if err = m.extend(ctx, s, want); err == nil {
		err = s.writeHead(ctx)
	}
	if err != nil {
		return nil, err
	}
	return s, nil
}

// begin writes a snapshot into the older area.
func (m *Mirror) begin(ctx context.Context, term uint64) (*stream, error) {
	both, err := m.disk.areas(ctx, m.slot)
	if err != nil {
		return nil, err
	}
	file := boundedBuffer{limit: m.disk.areaBytes * 3 / 4} // the rest is for entries
	meta, err := m.replica.Snapshot(ctx, &file)
	if file.exceeded {
		return nil, errFull
	} else if err != nil {
		return nil, err
	}
	content, err := proto.Marshal(&raftpb.Snapshot{Metadata: meta, Data: file.content.Bytes()})
	if err != nil {
		return nil, err
	}
	s := &stream{area: both[1], Position: Position{Term: term, Last: meta.GetIndex()}}
	s.Generation = both[0].Generation + 1
	rand.Read(s.Stream[:])
	err = s.write(ctx, content)
	s.renewAt = s.next + max(minLogBytes, int64(len(content)))
	return s, err
}

// extend appends the entries that s lacks.
func (m *Mirror) extend(ctx context.Context, s *stream, want Position) error {
	if want.Last <= s.Last {
		return nil
	}
	entries, err := m.replica.Entries(s.Last+1, want.Last)
	if err != nil {
		return err
	}
	// By log matching, entries that end in the leader's term are those of its log.
	if uint64(len(entries)) != want.Last-s.Last || entries[len(entries)-1].GetTerm() != want.Term {
		return errors.New("another leader has replaced the entries")
	}
	content, err := proto.Marshal(&raftpb.Message{Index: &s.Last, Entries: entries, Commit: &want.Commit})
	if err == nil {
		err = s.write(ctx, content)
	}
	if err == nil {
		s.Position = want
	}
	return err
}

// boundedBuffer is a buffer that refuses to grow beyond a limit.
type boundedBuffer struct {
	content  bytes.Buffer
	limit    int64
	exceeded bool
}

func (b *boundedBuffer) Write(p []byte) (int, error) {
	if b.exceeded = b.exceeded || int64(b.content.Len()+len(p)) > b.limit; b.exceeded {
		return 0, errFull
	}
	return b.content.Write(p)
}
