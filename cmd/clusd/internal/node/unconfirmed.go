package node

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"sync"

	"github.com/rs/zerolog"

	"clusd/clusdb"
	"clusd/cmd/clusd/internal/config"
	"clusd/cmd/clusd/internal/exit"
	"clusd/internal/host/controlsock"
)

// A database that is copied, outdated or restored may not be its node's latest. The node then waits
// in one state, which clusd confirm-machine ends.

const confirmCommand = "clusd confirm-machine"

func copiedWait(e *clusdb.CopiedError) controlsock.Wait {
	advice := "if this machine is to be the node, run " + confirmCommand + "; otherwise disable clusd here"
	return controlsock.Wait{Reason: e.Error(), Advice: advice, Command: confirmCommand}
}

func restoredWait(e *clusdb.RestoredError) controlsock.Wait {
	advice := "a running cluster replaces the database by itself; if the wait lasts, run " + confirmCommand
	return controlsock.Wait{Reason: e.Error(), Advice: advice, Command: confirmCommand}
}

// unconfirmed is a node that waits with such a database. It carries out confirmations itself,
// because it may hold the database's lock, and may be the only process that can read its key.
type unconfirmed struct {
	c        *config.Config
	restored *clusdb.RestoredError // nil if the database is copied or outdated

	confirming sync.Mutex         // held during a confirmation
	stop       context.CancelFunc // ends the node's own work on the database
	stopped    chan struct{}      // closed when that work has ended
}

// awaitCopied returns when it is worth opening a copied or outdated database again, or ctx is done.
func awaitCopied(ctx context.Context, c *config.Config, e *clusdb.CopiedError, log zerolog.Logger) error {
	u := &unconfirmed{c: c}
	return u.await(ctx, copiedWait(e), log, func(ctx context.Context) error { return watchCopy(ctx, c, e, log) })
}

// awaitRestored is awaitCopied for a restored database, which needs no confirmation while the
// cluster runs.
func awaitRestored(ctx context.Context, c *config.Config, e *clusdb.RestoredError, log zerolog.Logger) error {
	u := &unconfirmed{c: c, restored: e}
	return u.await(ctx, restoredWait(e), log, func(ctx context.Context) error { return replaceRestored(ctx, c, e, log) })
}

// await answers requests until work returns.
func (u *unconfirmed) await(ctx context.Context, why controlsock.Wait, log zerolog.Logger, work func(context.Context) error) error {
	ctx, u.stop = context.WithCancel(ctx)
	defer u.stop()
	u.stopped = make(chan struct{})
	defer startWaiting(u.c, why, u.serveConfirmation, log).end()
	log.Warn().Str("why", why.Reason).Msg("waiting for confirmation: " + why.Advice)
	err := work(ctx)
	close(u.stopped)
	u.confirming.Lock() // a confirmation may still need the database
	defer u.confirming.Unlock()
	return err
}

func (u *unconfirmed) serveConfirmation(w http.ResponseWriter, r *http.Request) {
	var latest bool
	if err := json.NewDecoder(r.Body).Decode(&latest); err != nil {
		reply(w, nil, err)
		return
	}
	var answer confirmAnswer
	var err error
	if answer.Result, err = u.confirm(r.Context(), latest); err != nil {
		answer.Refusal, answer.Code = err.Error(), exit.Code(err)
	}
	reply(w, answer, nil)
}

func (u *unconfirmed) confirm(ctx context.Context, latest bool) (Confirmation, error) {
	if u.restored != nil {
		// A replacement that a quorum may have begun must go on: the old identity ends with it.
		if err := u.restored.AskQuorum(ctx, u.c.DatabaseDir()); !latest || !errors.Is(err, clusdb.ErrNoQuorumAnswers) {
			return BeingReplaced, confirmationError(u.c, err)
		}
	}
	u.confirming.Lock()
	defer u.confirming.Unlock()
	if u.restored != nil {
		u.stop()
		<-u.stopped
	}
	return confirmDatabase(ctx, u.c, latest)
}
