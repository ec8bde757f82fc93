package clustersim

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"testing/synctest"

	"github.com/rs/zerolog"

	"clusd/clusdb"
	identity "clusd/internal/host/machine"
)

// traits returns what the database knows of its machine. Like a container, it has no hardware that
// would give a copy away.
func (m *machine) traits() identity.Traits { return identity.Traits{ID: m.name, Address: m.address()} }

// tryCopy copies the machine's files to a spare machine, and opens the database there. That must be
// refused, because an open replica votes.
func (m *machine) tryCopy(sameID bool) error {
	w := m.w
	if w.unlocked(synctest.Wait); !m.hasDatabase() {
		return nil
	}
	spare := newMachine(w, w.Nodes+2, "COPY")
	o := clusdb.Options{
		Dir: spare.databaseDir(), Logger: zerolog.Nop(), Listen: []string{spare.address()}, Guarded: true,
		Machine: spare.traits(), Dial: spare.dial,
		NewListener: func(_ context.Context, addr string) (net.Listener, error) { return w.network.Listen(addr) },
	}
	if sameID {
		o.Machine.ID = m.traits().ID
	}
	if w.mutant == BlindToCopies {
		o.Machine = identity.Traits{}
	}
	err := copyTree(m.stateDir(), spare.stateDir())
	if err != nil {
		return err
	}
	w.unlocked(func() {
		var db *clusdb.DB
		if db, err = clusdb.Open(o); err == nil {
			_ = db.Close() // the run has failed already
		}
	})
	switch refusal := (*clusdb.CopiedError)(nil); {
	case err == nil:
		w.violate(OneMachine, "a copy of %s has opened its database", m.name)
	case errors.As(err, &refusal), errors.Is(err, clusdb.ErrEvicted):
		spare.logf("%v", err)
	default:
		return fmt.Errorf("open the copy of %s: %w", m.name, err)
	}
	return os.RemoveAll(spare.stateDir())
}
