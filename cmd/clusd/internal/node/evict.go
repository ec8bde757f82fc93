package node

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/rs/zerolog"

	"clusd/clusdb"
	"clusd/clusdb/quorum"
	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/cmd/clusd/internal/config"
	"clusd/cmd/clusd/internal/exit"
	"clusd/failover"
	"clusd/failover/engine"
	"clusd/internal/api/quorumsetup"
)

// awaitStopped waits until the evicted node has stopped, which may take the rest of its lease, and
// has renamed its database. The key file is renamed last.
func awaitStopped(ctx context.Context, c *config.Config, longest time.Duration) error {
	limit := time.Now().Add(longest)
	for time.Now().Before(limit) {
		if _, err := os.Lstat(registry.SecretsFile(c.DatabaseDir())); errors.Is(err, os.ErrNotExist) {
			return nil
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(50 * time.Millisecond):
		}
	}
	return exit.Errorf(exit.Database, "this node is no longer part of the cluster, but has not stopped within %s: see its log", longest)
}

// EvictionProgress is one line of the streamed reply to POST /evict. The last line has More unset
// and carries the result.
type EvictionProgress struct {
	Node    string
	Cluster string
	Waits   string        `json:",omitempty"`
	Out     bool          // the node is evicted; cancelling cannot undo that
	More    bool          // another line follows; older versions send a single line
	Error   string        `json:",omitempty"`
	Warning string        `json:",omitempty"`
	Lease   time.Duration `json:",omitempty"` // set if the answering node is evicted: how long it may still run
}

// progressDelay is how long Evict waits before it prints progress.
const progressDelay = 3 * time.Second

// Evict asks the running node to evict the named node, or itself if name is "". It writes to
// progress what the eviction is waiting for. force accepts the loss of a clone's only current copy.
func Evict(ctx context.Context, c *config.Config, progress io.Writer, name string, force bool) (e EvictionProgress, err error) {
	asking, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	silence := time.AfterFunc(requestTimeout, func() {
		cancel(exit.Errorf(exit.Database, "the node with its state in %s has not answered for %s", c.Dir, requestTimeout))
	})
	defer silence.Stop()
	answer, err := send(asking, c, http.MethodPost, "/evict?force="+strconv.FormatBool(force), name)
	if silent := (*exit.Error)(nil); err != nil && errors.As(context.Cause(asking), &silent) {
		return e, silent
	} else if err != nil {
		return e, err
	}
	defer answer.Close()
	lines, told, begun := json.NewDecoder(answer), "", time.Now()
	for e.More = true; e.More; {
		e.More = false
		if err = lines.Decode(&e); err != nil {
			return e, interrupted(asking, &e)
		}
		silence.Reset(requestTimeout)
		if e.Waits != "" && e.Waits != told && time.Since(begun) > progressDelay {
			fmt.Fprintf(progress, "waiting for: %s\n", e.Waits)
			told = e.Waits
		}
		e.Waits = ""
	}
	switch {
	case e.Error != "":
		err = exit.Errorf(exit.Database, "the node says: %s", e.Error)
	case e.Lease > 0:
		err = awaitStopped(ctx, c, e.Lease+2*requestTimeout)
	}
	return e, err
}

// interrupted returns the error for a reply that ended early.
func interrupted(ctx context.Context, last *EvictionProgress) error {
	switch cause := context.Cause(ctx); {
	case cause == nil:
		return exit.Errorf(exit.Database, "the node exited before it answered: clusd status on another node shows whether %s is still a member", last.Node)
	case errors.As(cause, new(*exit.Error)): // silence
		return cause
	case last.Out:
		return exit.Errorf(exit.Failure, "%s is evicted; keep its machine running while clusd status shows that it has a vote", last.Node)
	}
	return exit.Errorf(exit.Failure, "eviction cancelled: clusd status shows whether %s is still in cluster %s", last.Node, last.Cluster)
}

// How often an eviction reports progress, and how long the transfer of the evicted node's vote may
// take.
const (
	progressInterval = time.Second
	voteTimeout      = 30 * time.Second
)

// eviction takes one node, or the witness, out of the cluster.
type eviction struct {
	db      *clusdb.DB
	eng     *engine.Engine
	replica clusdb.CopyStatus
	line    EvictionProgress
	self    bool
	force   bool
	out     atomic.Bool
	warning string // valid once run has returned
}

// evictor returns the user that the history records for an eviction.
func evictor() registry.Who { return registry.Who{User: "root", Call: "evict"} }

// evictHandler serves POST /evict. The body is a node name, or "" for this node. If the client
// disconnects before the node is evicted, the node stays. dir is the database directory.
func evictHandler(db *clusdb.DB, dir string, eng *engine.Engine, log zerolog.Logger) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		var name string
		err := json.NewDecoder(r.Body).Decode(&name)
		e := &eviction{db: db, eng: eng, force: r.URL.Query().Get("force") == "true"}
		if err == nil {
			err = e.find(r.Context(), name)
		}
		if err != nil {
			reply(w, nil, err)
			return
		}
		ended := make(chan error, 1)
		go func() { ended <- e.run(r.Context()) }()
		tick := time.NewTicker(progressInterval)
		defer tick.Stop()
		for line := e.line; ; {
			_ = json.NewEncoder(w).Encode(line) // the client may have disconnected
			_ = http.NewResponseController(w).Flush()
			if !line.More {
				return
			}
			select {
			case err = <-ended:
				if errors.Is(err, clusdb.ErrLastNode) {
					err = fmt.Errorf("%w; to dissolve the cluster: systemctl disable --now clusd, run clusd release-units, and remove %s", err, dir)
				}
				line.Warning = e.warning
				if line.More, line.Out, line.Waits = false, e.out.Load(), ""; err != nil {
					line.Error = err.Error()
					log.Warn().Err(err).Str("of", line.Node).Msg("eviction failed")
				}
			case <-tick.C:
				line.Out, line.Waits = e.out.Load(), e.waitingFor()
			}
		}
	}
}

// find looks up the replica to evict.
func (e *eviction) find(ctx context.Context, name string) error {
	if e.db.Witness() {
		return errors.New("this is the witness: evict it on a node")
	}
	_ = e.db.Current(ctx) // a node that is not serving uses its local state
	s, err := e.db.Status()
	if err != nil {
		return err
	}
	for _, n := range s.Copies {
		if !n.Leaving && (name == "" && n.Copy == s.Copy || registry.SameName(n.Name, name)) {
			e.replica, e.self = n, n.Copy == s.Copy
			if e.line = (EvictionProgress{Node: n.Name, Cluster: s.Cluster, More: true}); e.self {
				e.line.Lease = s.Constants.Length
			}
			return nil
		}
	}
	return fmt.Errorf("cluster %s has no node with the name %s", s.Cluster, name)
}

// errDryRun aborts a transaction that only checks whether the eviction is allowed.
var errDryRun = errors.New("tried")

// run moves the node's groups off, evicts it, and returns when its vote is not needed any more.
func (e *eviction) run(ctx context.Context) error {
	node := e.replica.Node
	evict := func() error {
		if err := e.db.Commit(ctx, evictor(), e.remove); err != nil {
			return err
		}
		return e.db.Settled(ctx)
	}
	if node != quorum.WitnessNode {
		err := e.db.Patiently(ctx, func() error { // a refusal must come before groups move
			return e.db.Update(ctx, evictor(), func(tx *registry.Tx) error { return cmp.Or(e.remove(tx), errDryRun) })
		})
		if !errors.Is(err, errDryRun) {
			return err
		}
		code, err := e.eng.Do(ctx, evictor(), failover.Request{Kind: failover.RequestEvictNode, Node: node})
		switch {
		case err != nil:
			return e.cancelDrain(ctx, err)
		case code == failover.CodeInvalidState:
			return fmt.Errorf("%s is already stopping or being evicted, or the eviction was cancelled", e.replica.Name)
		case code != failover.CodeOK:
			return fmt.Errorf("no other node can take the groups of %s: code %d", e.replica.Name, code)
		}
	}
	if err := e.db.Patiently(ctx, evict); err != nil {
		return e.cancelDrain(ctx, err)
	}
	e.out.Store(true)
	return e.awaitVoteTransfer(ctx)
}

// remove is the update that evicts the node.
func (e *eviction) remove(tx *registry.Tx) error {
	return engine.EvictNode(tx, e.replica.Node, e.force)
}

// cancelDrain lets a node host groups again after a failed eviction. It returns why, the cause of
// the failure.
func (e *eviction) cancelDrain(ctx context.Context, why error) error {
	if e.replica.Node == quorum.WitnessNode {
		return why
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), requestTimeout)
	defer cancel()
	err := e.db.Patiently(ctx, func() error {
		_, err := e.eng.Do(ctx, evictor(), failover.Request{Kind: failover.RequestCancelDrain, Node: e.replica.Node})
		return err
	})
	if err != nil {
		return fmt.Errorf("%w; %s hosts no groups until clusctl node cancel-drain %s: %w", why, e.replica.Name, e.replica.Name, err)
	}
	return why
}

// awaitVoteTransfer waits until the evicted node has no vote, and the other votes have followed. A
// node that evicts itself answers at once, and its client waits until it has stopped.
func (e *eviction) awaitVoteTransfer(ctx context.Context) error {
	if e.self {
		return nil
	}
	limited, cancel := context.WithTimeout(ctx, voteTimeout)
	defer cancel()
	if err := e.db.Voteless(limited, e.replica.Node); err != nil {
		return fmt.Errorf("%s is evicted, but still has a vote after %s: keep its machine running until clusd status shows that it has none", e.replica.Name, voteTimeout)
	}
	if err := e.db.AwaitVotes(ctx); err != nil {
		e.warning = err.Error() + "; " + quorumsetup.PendingAdvice
	}
	return nil
}

// waitingFor describes what the eviction is waiting for. It returns "" while it only waits for
// other nodes to reply.
func (e *eviction) waitingFor() string {
	if e.out.Load() {
		return "another node to take over the vote of " + e.replica.Name
	}
	var groups []string
	_ = e.db.Local(func(tx *registry.Tx) error { // progress is best effort
		all, err := schema.Objects(tx, schema.ClassResource)
		for _, r := range all {
			live, viewErr := e.eng.ViewResource(tx, r.ID)
			if viewErr != nil || live == nil || live.At == nil || live.At.Node != e.replica.Node {
				continue
			}
			key, keyErr := tx.OpenKey(registry.Root, schema.KeyGroups+`\`+live.Group)
			name, nameErr := schema.ObjectName(tx, key, live.Group)
			if keyErr == nil && nameErr == nil && !slices.Contains(groups, name) {
				groups = append(groups, name)
			}
		}
		return err
	})
	if groups == nil {
		return ""
	}
	return fmt.Sprintf("group %s on %s (Ctrl-C cancels, and the node stays in the cluster)", strings.Join(groups, ", "), e.replica.Name)
}
