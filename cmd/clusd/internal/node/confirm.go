package node

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"time"

	"clusd/clusdb"
	"clusd/cmd/clusd/internal/config"
	"clusd/cmd/clusd/internal/exit"
	"clusd/internal/api/health"
)

// Confirmation is the result of ConfirmMachine.
type Confirmation int

// The results.
const (
	NotRefused    Confirmation = iota // there was nothing to confirm
	Confirmed                         // the node may continue
	BeingReplaced                     // the cluster sends a new database, as it would have anyway
)

const (
	confirmPath    = "/confirm" // on the socket of a waiting node
	confirmTimeout = time.Minute
)

// confirmAnswer is the reply of a waiting node. Code is the exit code of a Refusal.
type confirmAnswer struct {
	Result  Confirmation
	Refusal string
	Code    int
}

// ConfirmMachine lets this machine continue with a database that is refused as copied, outdated or
// restored, whether or not the node's process waits. See clusdb.ConfirmMachine.
func ConfirmMachine(ctx context.Context, c *config.Config, latest bool) (Confirmation, error) {
	ctx, cancel := context.WithTimeout(ctx, confirmTimeout)
	defer cancel()
	body, err := sendTo(ctx, waitingFile(c), c, http.MethodPost, confirmPath, latest)
	if errors.Is(err, errNotRunning) || errors.Is(err, errUnknownRequest) {
		return confirmDatabase(ctx, c, latest)
	}
	if err != nil {
		return NotRefused, err
	}
	defer body.Close()
	var answer confirmAnswer
	if err = json.NewDecoder(body).Decode(&answer); err != nil {
		return NotRefused, fmt.Errorf("ask the node: %w", err)
	}
	if answer.Refusal != "" {
		return NotRefused, exit.Errorf(answer.Code, "%s", answer.Refusal)
	}
	return answer.Result, nil
}

// confirmDatabase is ConfirmMachine for a database that no process has open.
func confirmDatabase(ctx context.Context, c *config.Config, latest bool) (Confirmation, error) {
	if !HasDatabase(c) {
		return NotRefused, exit.Errorf(exit.Database, "%s: %w", c.DatabaseDir(), errNoDatabase)
	}
	here, err := thisMachine(c)
	if err != nil {
		return NotRefused, err
	}
	wasRefused, err := clusdb.ConfirmMachine(ctx, c.DatabaseDir(), here, latest)
	if err != nil || !wasRefused {
		return NotRefused, confirmationError(c, err)
	}
	return Confirmed, nil
}

// confirmationError adds advice and an exit code to err, which may be nil.
func confirmationError(c *config.Config, err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, clusdb.ErrOriginalRuns):
		return exit.Errorf(exit.InUse, "%w: stop and disable clusd there first", err)
	case errors.Is(err, clusdb.ErrNoQuorumAnswers):
		return exit.Errorf(exit.Failure, "nothing was changed, because %w: %s", err, adviceWithoutQuorum(c, err))
	}
	return databaseError(c, "confirm the machine", err)
}

// adviceWithoutQuorum does not offer --latest for a database that is known to be outdated.
func adviceWithoutQuorum(c *config.Config, err error) string {
	advice := "start them or repair the network, and repeat this command"
	if errors.Is(err, clusdb.ErrNeedsToken) {
		advice = fmt.Sprintf("if the cluster runs without this node, stop clusd, remove %s and join it again with --replace", c.DatabaseDir())
	}
	if copied := copyRefusal(c); copied == nil || !copied.Outdated() {
		advice += "; if they cannot run without this node, and it has run nowhere since its disk was moved, copied or snapshotted, run " +
			confirmCommand + " --latest, and never start its former machine again"
	}
	return advice + "; if they are lost or set back too, " + health.GuideQuorumLost.Hint()
}
