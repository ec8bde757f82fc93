// Package mirror keeps the database on a disk witness while a leader needs that witness, so that a
// node which was off can form the cluster from it. No vote depends on the copy: it only helps a
// candidate to a log that satisfies the tag. ../DESIGN.md has the proof.
package mirror

import (
	"bytes"
	"context"
	"crypto/rand"
	"io"
	"math"
	"sync"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"clusd/internal/witness"
)

// arbitrationLeases is how many lease lengths a refused replica waits for a sign of life.
const arbitrationLeases = 3

// Replica is the database that a Mirror works for. Its methods are safe for concurrent use.
type Replica interface {
	// Snapshot writes a snapshot file of the applied entries.
	Snapshot(ctx context.Context, w io.Writer) (*raftpb.SnapshotMetadata, error)
	// Entries returns the durable entries from first to last, as the log had them at one moment.
	Entries(first, last uint64) ([]*raftpb.Entry, error)
	// Lease returns the length of a lease.
	Lease() time.Duration
	// Refusal returns the witness's answer, if its tag keeps this replica from being elected.
	Refusal() (witness.Answer, bool)
	// Install stores the copy's snapshot file and calls its Step.
	Install(c *Copy) error
	// LimitChanged reports that Limit may have risen. It does not block.
	LimitChanged()
}

// Options configure a Mirror. All fields are required.
type Options struct {
	Replica   Replica
	Device    Device
	Header    witness.Header
	Key       []byte
	Slot      int
	AreaBytes int64
}

// Position is the end of a leader's durable log, which must be an entry of its own term, and its
// commit index.
type Position struct{ Term, Last, Commit uint64 }

// Mirror is one replica's use of the areas on a disk. Its methods are safe for concurrent use, and
// only Run blocks.
type Mirror struct {
	replica Replica
	disk    disk
	slot    int
	wake    chan struct{}

	mu         sync.Mutex // protects the following
	wanted     Position   // zero: this replica does not lead with the witness
	written    Position   // zero: the area does not follow the log
	tooLargeAt time.Time
	problem    error
}

// New returns a mirror, which does nothing until Run is called.
func New(o Options) (*Mirror, error) {
	c, err := newCipher(o.Key)
	if err != nil {
		return nil, err
	}
	return &Mirror{replica: o.Replica, disk: disk{o.Device, o.Header, o.AreaBytes, c}, slot: o.Slot, wake: make(chan struct{}, 1)}, nil
}

// Follow asks for the leader's log up to p to be written. The zero Position ends the copying.
func (m *Mirror) Follow(p Position) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if p.Term != m.wanted.Term || p.Last != m.wanted.Last {
		select {
		case m.wake <- struct{}{}:
		default:
		}
	}
	m.wanted = p
}

// Limit returns the highest index that the leader of a term should tag. There is no limit until the
// area has caught up, or after a failure: the disk then acts as a share does.
func (m *Mirror) Limit(term uint64) uint64 {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.written.Term != term {
		return math.MaxUint64
	}
	return m.written.Last
}

// Fits reports whether the database fits on the disk, as far as is known.
func (m *Mirror) Fits() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.tooLargeAt.IsZero() || time.Since(m.tooLargeAt) > tooLargePause
}

// Problem returns why the last attempt to write or take a copy failed, or nil.
func (m *Mirror) Problem() error {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.problem
}

func (m *Mirror) position() Position {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.wanted
}

// Run serves the mirror until ctx ends.
func (m *Mirror) Run(ctx context.Context) {
	var wg sync.WaitGroup
	defer wg.Wait()
	wg.Go(func() { m.writeLoop(ctx) })
	var w watch
	for sleep(ctx, m.replica.Lease()/2) {
		if m.position().Term != 0 {
			m.sign(ctx)
		}
		if refusal, refused := m.replica.Refusal(); !refused {
			w = watch{}
		} else if w.quiet(ctx, &m.disk, refusal.Tag) >= arbitrationLeases*m.replica.Lease() {
			w = watch{}
			m.take(ctx, refusal)
		}
	}
}

func sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-ctx.Done():
		return false
	case <-time.After(d):
		return true
	}
}

// sign writes a sign of life. Without it, two nodes that are cut apart would take the cluster from
// each other for ever.
func (m *Mirror) sign(ctx context.Context) {
	b := make([]byte, block)
	rand.Read(b[:16])
	_ = m.disk.WriteArea(ctx, signOffset(m.disk.header), b) // the link reports a failing disk
}

// watch measures for how long no leader has used the disk.
type watch struct {
	sign  []byte
	tag   witness.Tag
	since time.Time
}

// quiet reads the sign of life, and returns for how long it and the tag have been the same.
func (w *watch) quiet(ctx context.Context, d *disk, tag witness.Tag) time.Duration {
	sign, err := d.ReadArea(ctx, signOffset(d.header), block)
	if err != nil || w.since.IsZero() || tag != w.tag || !bytes.Equal(sign, w.sign) {
		*w = watch{sign, tag, time.Now()}
	}
	return time.Since(w.since)
}

// take brings the replica's log up to the tag that refuses it.
func (m *Mirror) take(ctx context.Context, refusal witness.Answer) {
	c, err := m.disk.load(ctx, refusal)
	if err == nil {
		err = m.replica.Install(c)
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.problem = err
}
