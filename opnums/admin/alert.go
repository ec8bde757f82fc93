package admin

import (
	"context"

	"clusd/clusdb/registry"
	"clusd/internal/api/alert"
	"clusd/internal/api/health"
	"clusd/internal/cluster/alertstore"
	"clusd/opnums/win32"
)

// alertEngine is an Engine whose node sends events.
type alertEngine interface {
	TestAlerts(ctx context.Context, receiver string) ([]alert.Result, error)
	PresentHealth(ctx context.Context) (health.Snapshot, error)
}

// Problems returns the problems of status, for the node's own alerts. It does not check access.
func (c *Cluster) Problems(ctx context.Context) ([]health.Problem, error) {
	e, ok := c.engine.(alertEngine)
	if !ok {
		return nil, win32.ErrNotSupported
	}
	snapshot, err := e.PresentHealth(ctx)
	if err != nil {
		return nil, err
	}
	if !snapshot.NoQuorum {
		s := c.Session(ctx, Caller{})
		err = s.View(func(tx *registry.Tx) error { return s.addNetworks(tx, &snapshot) })
	}
	return health.ProblemsOf(snapshot), err
}

// AlertReceivers returns the cluster's receivers without their secrets. It requires LevelAll.
func (s *Session) AlertReceivers() ([]alert.Summary, error) {
	if err := s.requireAll(); err != nil {
		return nil, err
	}
	list := []alert.Summary{}
	err := s.View(func(tx *registry.Tx) error {
		stored, failed := alertstore.List(tx)
		for _, r := range stored {
			list = append(list, r.Summary())
		}
		return failed
	})
	return list, err
}

// SetAlertReceiver adds or replaces a receiver. It keeps no secret of the old one, so that a caller
// cannot send a stored password to another server.
func (s *Session) SetAlertReceiver(r alert.Receiver) error {
	s.ask("%s", describeSetReceiver(&alert.Request{Receiver: r, DryRun: s.rehearsing}))
	return s.change(func(tx *registry.Tx) error {
		if !s.db.AllKnow(registry.MachineVersion) {
			return refusef(win32.ErrClusterUpgradeIncompatible, "alert receivers need a newer version of clusd on every node")
		}
		if r.Format != alert.OwnFormat && !s.db.AllKnow(registry.RoutineVersion) {
			return refusef(win32.ErrClusterUpgradeIncompatible, "the formats of webhooks need a newer version of clusd on every node")
		}
		return alertstore.Set(tx, r)
	})
}

// RemoveAlertReceiver deletes a receiver and the events that wait for it.
func (s *Session) RemoveAlertReceiver(name string) error {
	s.ask("%s", describeRemoveReceiver(&alert.Request{Receiver: alert.Receiver{Name: name}, DryRun: s.rehearsing}))
	return s.change(func(tx *registry.Tx) error { return alertstore.Remove(tx, name) })
}

// TestAlerts makes every node that is up send a test event. A failed delivery is a result, and no
// error. It requires LevelAll.
func (s *Session) TestAlerts(t alert.Test) ([]alert.Result, error) {
	s.ask("%s", describeAlertTest(&t))
	if err := s.requireAll(); err != nil {
		return nil, err
	}
	e, ok := s.engine.(alertEngine)
	if !ok {
		return nil, win32.ErrNotSupported
	}
	results, err := e.TestAlerts(s.ctx, t.Receiver)
	switch {
	case err != nil || len(results) > 0:
		return results, err
	case t.Receiver != "":
		return nil, alertstore.Missing(t.Receiver)
	}
	return nil, refusef(win32.ErrFileNotFound, "there are no alert receivers: set one first")
}

// setReceiver implements control.SetReceiver.
func setReceiver(s *Session, r alert.Request) (int, error) {
	reply := 1
	if r.Format != alert.OwnFormat {
		reply = alert.FormatStored
	}
	if r.DryRun {
		return reply, s.Rehearse(func() error { return s.SetAlertReceiver(r.Receiver) })
	}
	return reply, s.SetAlertReceiver(r.Receiver)
}

// removeReceiver implements control.RemoveReceiver.
func removeReceiver(s *Session, r alert.Request) (int, error) {
	if r.DryRun {
		return 1, s.Rehearse(func() error { return s.RemoveAlertReceiver(r.Name) })
	}
	return 1, s.RemoveAlertReceiver(r.Name)
}

func describeSetReceiver(r *alert.Request) string {
	if r.Check() != nil { // a secret may be in the wrong field
		return describeReceiver(r, "set", "invalid")
	}
	summary := r.Summary()
	return describeReceiver(r, "set", summary.Kind+" "+summary.Target)
}

func describeRemoveReceiver(r *alert.Request) string { return describeReceiver(r, "remove") }

func describeReceiver(r *alert.Request, verb string, details ...string) string {
	if r.DryRun {
		details = append(details, "dry run")
	}
	return withDetails(verb+" alert receiver "+alert.ShownName(r.Name), details)
}

func describeAlertTest(t *alert.Test) string {
	if t.Receiver == "" {
		return "test all alert receivers"
	}
	return "test alert receiver " + alert.ShownName(t.Receiver)
}
