package node

import (
	"context"
	"errors"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/rs/zerolog"

	"clusd/clusdb"
	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/cmd/clusd/internal/config"
	"clusd/failover"
	"clusd/failover/engine"
	"clusd/internal/cluster/claimindex"
	"clusd/internal/host/condition"
	"clusd/internal/host/controlsock"
	"clusd/internal/host/unitgate"
)

// This file reserves the units of the Generic Services that may run on this node.

const (
	reserveInterval = time.Minute      // also repairs the drop-ins
	reloadPause     = 5 * time.Second  // at least, between two searches for new parts after reloads of systemd
	reserveTimeout  = 90 * time.Second // for systemd's reload
)

var reserveTask = condition.Spec{
	Text:   "clustered units are not kept from starting there",
	Advice: "check that systemd answers, and that /etc/systemd/system can be written",
}

// ownsUnits reports whether a node is the one that reserves the units of its machine. Further nodes
// on a machine, such as those of clusd dev, would undo its work and leave their drop-ins behind.
func ownsUnits(c *config.Config) bool {
	groups, _ := os.ReadFile("/proc/self/cgroup") // without it, the directory decides
	isService := strings.Contains(strings.ReplaceAll(string(groups), "\n", "/"), "/"+unitgate.OwnUnit+"/")
	return os.Geteuid() == 0 && unitgate.Booted() && (isService || c.Dir == controlsock.DefaultDir)
}

// releaseUnits gives the units back when the cluster is removed. Those of a cluster that has
// evicted this machine earlier stay reserved.
func releaseUnits(c *config.Config, log zerolog.Logger) {
	if !ownsUnits(c) {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), reserveTimeout)
	defer cancel()
	if _, _, err := unitgate.ReleaseUnlessEvicted(ctx); err != nil {
		log.Error().Err(err).Msg("the clustered units may still be unable to start here: run clusd release-units")
	}
}

// keepUnits keeps the units of an evicted node reserved, and logs how to take them back.
func keepUnits(c *config.Config, log zerolog.Logger) {
	if !ownsUnits(c) {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), reserveTimeout)
	defer cancel()
	units, err := unitgate.KeepAfterEviction(ctx)
	if len(units) > 0 || err != nil {
		log.Warn().Err(err).Strs("units", units).Msg("these units cannot start here, because the cluster may still run them; " +
			"to take them back, disable those that it runs, and run clusd release-units")
	}
}

// clusteredUnit is a Generic Service.
type clusteredUnit struct {
	resource, name string
	possible       bool // this node is a possible owner
}

func readUnits(tx *registry.Tx, node uint32) (units []clusteredUnit, err error) {
	resources, err := schema.Objects(tx, schema.ClassResource)
	if err != nil {
		return nil, err
	}
	for _, r := range resources {
		// Clients can store values of any type. Such a resource cannot start either.
		if kind, _ := tx.String(r.Key, schema.ValType); !registry.SameName(kind, "Generic Service") {
			continue
		}
		owners, _ := tx.Strings(r.Key, schema.ValPossibleOwners)
		possible := len(owners) == 0 || slices.Contains(owners, strconv.FormatUint(uint64(node), 10))
		p, _, err := engine.Provider(tx, r.ID)
		if err != nil {
			return nil, err
		}
		if service := p.Properties.Text("ServiceName"); service != "" {
			units = append(units, clusteredUnit{r.ID, unitgate.Name(service), possible})
		}
	}
	return units, nil
}

// reserveUnits keeps the reserved units equal to the clustered ones until ctx ends. Without a run
// lease it changes nothing: its database may be outdated, or an administrator may have released the
// units. It reserves none while a node could still be taken back to a release without permits.
func (n *nodeEngine) reserveUnits(ctx context.Context) {
	var reserved unitgate.Reservation
	started := map[string]unitRun{}
	var due time.Time
	var reloads reloadWatch
	stale := true
	n.followChanges(ctx, func(configured bool) {
		stale = stale || configured
		if _, left := n.db.RunLeaseLeft(); left <= 0 || !n.db.AllKnow(registry.RoutineVersion) {
			due = time.Time{}
			return
		}
		if reloads.due() {
			due = time.Time{}
		}
		if !stale && time.Now().Before(due) {
			return
		}
		want, err := n.readReservation(started)
		if errors.Is(err, clusdb.ErrNotReady) || errors.Is(err, clusdb.ErrEvicted) {
			return
		}
		stale = len(want.Earlier) > 0 // a restart changes no key
		if err == nil && want.Equal(reserved) && time.Now().Before(due) {
			return
		}
		done := reloads.begin()
		if err == nil {
			limited, cancel := context.WithTimeout(ctx, reserveTimeout)
			err = unitgate.Reserve(limited, want)
			cancel()
		}
		done()
		reserved = want
		due = time.Now().Add(reserveInterval)
		if err != nil {
			due = time.Now().Add(checkInterval)
		}
		n.db.Conditions().Report(reserveTask, err)
	})
}

// reloadWatch notices that systemd has read its files again, which may have added parts to a
// service.
type reloadWatch struct {
	seen  time.Time // the last reload before the last search
	quiet time.Time // no search is due until then
}

func (w *reloadWatch) due() bool {
	return time.Now().After(w.quiet) && !unitgate.LastReload().Equal(w.seen)
}

// begin notes a search. The pause after it grows with its duration, because each start may reload.
func (w *reloadWatch) begin() (done func()) {
	w.seen = unitgate.LastReload()
	began := time.Now()
	return func() { w.quiet = time.Now().Add(max(reloadPause, 10*time.Since(began))) }
}

// unitRun is the unit that one run of a resource has started.
type unitRun struct {
	run  uint64
	name string
}

// readReservation returns what to reserve, or ErrEvicted. An eviction removes the node from the
// possible owners while it still runs, and that must give no unit back. It updates started, so that
// a unit stays reserved while it runs under an earlier ServiceName.
func (n *nodeEngine) readReservation(started map[string]unitRun) (r unitgate.Reservation, err error) {
	self := schema.KeyNodes + `\` + strconv.FormatUint(uint64(n.db.NodeID()), 10)
	err = n.db.Local(func(tx *registry.Tx) error {
		if _, missing := tx.OpenKey(registry.Root, self); errors.Is(missing, registry.ErrNotFound) {
			return clusdb.ErrEvicted
		}
		units, failed := readUnits(tx, n.db.NodeID())
		if failed != nil {
			return failed
		}
		for _, u := range units {
			if !u.possible {
				r.Elsewhere = append(r.Elsewhere, u.name)
				continue
			}
			live, failed := n.engine.ViewResource(tx, u.resource)
			if failed != nil {
				return failed
			}
			r.Units = append(r.Units, u.name)
			r.Earlier = append(r.Earlier, earlierName(started, u, live)...)
		}
		return nil
	})
	if err != nil || len(r.Units)+len(r.Elsewhere) == 0 {
		clear(started)
		return r, err
	}
	err = n.engine.Claims().View(func(v *claimindex.View) error {
		r.MountPoints = v.MountPoints()
		return nil
	})
	return r, err
}

// earlierName returns the unit that a resource still runs although its ServiceName has changed.
func earlierName(started map[string]unitRun, u clusteredUnit, live *failover.ResourceLive) []string {
	before, known := started[u.resource]
	now := unitRun{name: u.name}
	if live != nil && live.At != nil {
		now.run = live.Run
	}
	// The resource may have started since the last look.
	sameRun := now.run != 0 && (before.run == now.run || before.run == 0)
	if known && sameRun && before.name != u.name {
		started[u.resource] = unitRun{now.run, before.name}
		return []string{before.name}
	}
	started[u.resource] = now
	return nil
}

// followChanges calls step after each change of the database, and at least once a second, until ctx
// ends. configured says that a key has changed, and not only the state of something. A step that
// takes long is followed by a pause, so that a burst of changes costs few steps.
func (n *nodeEngine) followChanges(ctx context.Context, step func(configured bool)) {
	const longestWait = time.Second
	if n.db.WaitReady(ctx) != nil {
		return
	}
	changes := n.db.WatchCommitted(0)
	defer changes.Close()
	for configured := true; ctx.Err() == nil; {
		began := time.Now()
		step(configured)
		select {
		case <-ctx.Done():
		case <-n.db.Done():
			return
		case <-time.After(min(10*time.Since(began), longestWait)):
		}
		wait, cancel := context.WithTimeout(ctx, longestWait)
		configured = awaitChanges(wait, changes, n.db.Applied())
		cancel()
	}
}

// awaitChanges waits for a change, and reads all those up to an index. It reports whether one of
// them may have changed a key.
func awaitChanges(ctx context.Context, changes *clusdb.Watcher, upTo uint64) (configured bool) {
	for {
		change, err := changes.Next(ctx)
		if err != nil {
			return configured || errors.Is(err, clusdb.ErrLost)
		}
		configured = configured || slices.ContainsFunc(change.Ops, func(o registry.ChangeOp) bool { return o.Key != 0 })
		if change.Index >= upTo {
			return configured
		}
	}
}
