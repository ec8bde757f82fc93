package node

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/netip"
	"os"
	"os/exec"
	"slices"
	"time"

	"clusd/clusdb"
	"clusd/clusdb/peer"
	"clusd/clusdb/registry"
	"clusd/cmd/clusd/internal/buildinfo"
	"clusd/cmd/clusd/internal/config"
	"clusd/cmd/clusd/internal/exit"
	"clusd/cmd/clusd/internal/status"
	"clusd/failover/engine"
)

// A reload replaces the binary of a running node and rereads its configuration while the guardian
// keeps the resources running. The process yields its duties, writes a handover file to the node's
// directory, and executes the installed binary.

// handover is the state that a reloading process passes to the next one.
type handover struct {
	Guardian int // process ID; resources have kept running only if it is unchanged
	Database *clusdb.Succession
	Engine   *engine.Succession
}

// takeHandover reads and removes the handover file. It returns nil on an ordinary start.
func takeHandover(c *config.Config) *handover {
	data, err := os.ReadFile(c.HandoverFile())
	if err != nil || os.Remove(c.HandoverFile()) != nil {
		return nil
	}
	s := &handover{}
	if json.Unmarshal(data, s) != nil || s.Database == nil || s.Engine == nil {
		return nil
	}
	return s
}

func (s *handover) save(c *config.Config) error {
	data, err := json.Marshal(s)
	if err == nil {
		err = os.WriteFile(c.HandoverFile(), data, 0o600)
	}
	return err
}

// ErrReload is returned by Service.Run when the caller must execute the new binary.
var ErrReload = errors.New("the node is being reloaded")

// Limits of a reload: on waiting for pending resources, on waiting for running calls, and on the
// time until the new process is active.
const (
	settleTimeout = 10 * time.Second
	reloadGrace   = 500 * time.Millisecond
	reloadTimeout = 60 * time.Second
)

// reload asks the node to hand over. It returns nil when the handover is about to begin, or the
// reason for refusing. On a witness n is nil.
func (n *nodeEngine) reload(ctx context.Context, c *config.Config) error {
	if n == nil {
		return errors.New("a witness has no groups and cannot be reloaded: use systemctl restart clusd")
	}
	if n.db.Frozen() { // the new process would take the database for a restored one
		return errors.New("reload refused, the node keeps running: it is frozen for a snapshot; try again after clusd backup thaw")
	}
	// Check in this process, because the new binary inherits its view of the file system.
	if _, err := peer.ReadSecret(registry.SecretsFile(c.DatabaseDir())); err != nil {
		return fmt.Errorf("reload refused, the node keeps running: %w: %w: restore the file; if it is a link to a service credential, which is "+
			"loaded only at startup, use systemctl restart clusd", registry.ErrNoKey, err)
	}
	if program, err := os.Executable(); err == nil {
		if _, err = exec.LookPath(program); err != nil {
			return fmt.Errorf("reload refused, the node keeps running: the new binary must be at the path of the running one: %w", err)
		}
	}
	if err := n.db.Reopens(); err != nil { // a running node needs less disk space than a starting one
		return fmt.Errorf("reload refused, the node keeps running: %w", err)
	}
	answer := make(chan error, 1)
	select {
	case n.reloads <- answer:
		return <-answer
	case <-ctx.Done():
		return errors.New("the node is not active yet, or it is stopping")
	}
}

// yield stops the engine from acting on resources. If it returns nil, the process may hand over.
func (n *nodeEngine) yield(ctx context.Context) (err error) {
	n.db.Shorten(ctx)
	ctx, cancel := context.WithTimeout(ctx, settleTimeout)
	defer cancel()
	if n.next, err = n.engine.Yield(ctx); err != nil {
		return fmt.Errorf("reload refused, the node keeps running: %w (waited %s): try again when that has finished", err, settleTimeout)
	}
	return nil
}

// handOver detaches from the cluster and the guardian, and saves the state for the next process.
func (n *nodeEngine) handOver(c *config.Config) {
	guardian := n.monitor.Status().Guardian
	n.cancel()
	n.wg.Wait()
	ctx, cancel := context.WithTimeout(context.Background(), settleTimeout)
	defer cancel()
	previous, err := n.db.Yield(ctx, func() error { return n.monitor.Detach(ctx) })
	if err == nil {
		err = (&handover{guardian, previous, n.next}).save(c)
	}
	if err != nil {
		n.log.Error().Err(err).Msg("reload handover failed: the new process will restart the resources")
	}
}

// Reload asks the running node to reload, waits until it is active again, and returns the
// version that it runs then. It returns an error if the groups were restarted on the way.
func Reload(ctx context.Context, c *config.Config) (version string, err error) {
	ctx, cancel := context.WithTimeout(ctx, reloadTimeout)
	defer cancel()
	var before status.Node
	if err = Call(ctx, c, http.MethodGet, "/status", nil, &before); err == nil {
		err = checkReloadable(c, &before)
	}
	if err == nil {
		err = Call(ctx, c, http.MethodPost, "/reload", nil, new(any))
	}
	if err != nil {
		return "", err
	}
	now, err := awaitProgram(ctx, c, before.Started)
	if err != nil {
		return "", err
	}
	if now.Incarnation != before.Incarnation {
		return "", exit.Errorf(exit.Failure, "%s runs clusd %s, but the reload took longer than the lease: its groups were stopped and started again", c.NodeName, now.Program)
	}
	return now.Program, nil
}

// checkReloadable returns an error if the new process would exit at once with this configuration,
// which would stop the node's groups.
func checkReloadable(c *config.Config, running *status.Node) error {
	// A node without replicas does not know the cluster's version yet.
	if len(running.Copies) > 0 && running.Version > registry.KnownVersion {
		return exit.Errorf(exit.Database, "clusd %s is too old for this cluster's command version: install at least the running version, %s", buildinfo.Version, running.Program)
	}
	if err := checkAddress(c.NodeAddress); err != nil {
		return err
	}
	if _, err := LoadUsers(c); err != nil {
		return err
	}
	if err := checkPortsFree(c, running.Sockets); err != nil {
		return err
	}
	for _, n := range running.Copies {
		if n.Copy == running.Copy && n.Name != "" && !registry.SameName(n.Name, c.NodeName) {
			return exit.Errorf(exit.Config, "node.name: %s is not the name of this node, %s", c.NodeName, n.Name)
		}
	}
	return nil
}

// checkPortsFree returns an error if another process uses a configured port. Ports in own belong to
// the running node, which releases them. Older versions do not report own, so nothing is checked
// for them.
func checkPortsFree(c *config.Config, own []netip.AddrPort) error {
	for _, p := range c.Ports() {
		leaves := func(a netip.AddrPort) bool {
			return a.Port() == p.Port && (a.Addr() == p.Addr || a.Addr().IsUnspecified() || p.Addr.IsUnspecified())
		}
		if own == nil || slices.ContainsFunc(own, leaves) {
			continue
		}
		l, err := listen(p.Addr, p.Port, p.Key)
		if err == nil {
			err = l.Close()
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// awaitProgram waits until the node is active and reports a start time other than before. The new
// time can be earlier if the clock was set back.
func awaitProgram(ctx context.Context, c *config.Config, before time.Time) (s status.Node, err error) {
	tick := time.NewTicker(20 * time.Millisecond)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return s, exit.Errorf(exit.Database, "%s did not become active within %s: see its log", c.NodeName, reloadTimeout)
		case <-tick.C:
		}
		s = status.Node{}
		if Call(ctx, c, http.MethodGet, "/status", nil, &s) == nil && !s.Started.Equal(before) && s.Serving {
			return s, nil
		}
	}
}
