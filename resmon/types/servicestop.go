package types

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/coreos/go-systemd/v22/dbus"

	"clusd/internal/host/unittree"
)

// Offline stops the units in systemd's order, and then the mounts.
func (s *wholeService) Offline(ctx context.Context) error { return s.stop(ctx, false) }

// Terminate stops all units at once by force, and then the mounts.
func (s *wholeService) Terminate(ctx context.Context) error { return s.stop(ctx, true) }

// stop repeats itself while it finds new units, as those of clients that have connected meanwhile.
func (s *wholeService) stop(ctx context.Context, forced bool) error {
	kept := s.permit.set(false)
	s.mu.Lock()
	earlier := s.latest
	s.mu.Unlock()
	var stopped []string
	if forced && earlier != nil && isUrgent(ctx) {
		cancelQueuedStarts(ctx, namesOf(earlier.all))
		noteTakenDown(s.name, earlier, earlier)
		if err := earlier.stopUnits(ctx, earlier.all, forced); err != nil {
			return errors.Join(err, kept)
		}
		stopped = namesOf(earlier.all)
	}
	for {
		l, err := s.current(ctx)
		if err != nil {
			return errors.Join(err, kept)
		}
		due := slices.DeleteFunc(slices.Clone(l.all), func(u *unit) bool { return slices.Contains(stopped, u.name) })
		if len(due) == 0 {
			return errors.Join(s.unmount(ctx, l, forced), kept)
		}
		if len(stopped) == 0 {
			noteTakenDown(s.name, l, earlier)
		}
		if err = l.stopUnits(ctx, due, forced); err != nil {
			return errors.Join(err, kept)
		}
		if len(l.Units()) == 1 && unittree.IsService(l.Main) { // a new part would be found by the proof
			return errors.Join(s.unmount(ctx, l, forced), kept)
		}
		stopped = append(stopped, namesOf(due)...)
	}
}

// A forced stop with less than urgentTime left first stops the units of the last layout. That happens
// at the end of a lease. On a busy machine, reading the layout again could take all the time.
const urgentTime = 5 * time.Second

func isUrgent(ctx context.Context) bool {
	end, limited := ctx.Deadline()
	return limited && time.Until(end) < urgentTime
}

// cancelQueuedStarts cancels the starts that have not begun, with as few calls as possible. The stop
// of each unit follows, and reports any error.
func cancelQueuedStarts(ctx context.Context, names []string) {
	_ = withSystemd(ctx, func(conn *dbus.Conn) error {
		states, err := conn.ListUnitsByNamesContext(ctx, names)
		for i := range states {
			if s := &states[i]; s.JobType == "start" && s.ActiveState == "inactive" {
				err = errors.Join(err, stopAtOnce(ctx, conn, s.Name))
			}
		}
		return err
	})
}

func (l *layout) stopUnits(ctx context.Context, units []*unit, forced bool) (err error) {
	steps := [][]string{namesOf(units)}
	stopOne := (*unit).Terminate
	if !forced {
		steps = l.StopOrder(namesOf(units))
		stopOne = (*unit).Offline
	}
	if len(units) > 1 {
		err = beginStops(ctx, units)
	}
	for _, step := range steps {
		results := make([]error, len(units))
		var stops sync.WaitGroup
		limit := make(chan struct{}, maxConcurrentStops)
		for i, u := range units {
			if !slices.Contains(step, u.name) {
				continue
			}
			limit <- struct{}{}
			stops.Go(func() {
				defer func() { <-limit }()
				if results[i] = stopOne(u, ctx); results[i] == nil {
					results[i] = u.allowRestarts()
				}
			})
		}
		stops.Wait()
		err = errors.Join(err, errors.Join(results...))
	}
	return err
}

// maxConcurrentStops limits the connections of one service to systemd, which accepts 4,096 in all.
const maxConcurrentStops = 64

// beginStops records which stop commands are due. The stop of one unit may stop the others, and
// systemd then forgets that it has skipped a command.
func beginStops(ctx context.Context, units []*unit) error {
	return withSystemd(ctx, func(conn *dbus.Conn) error {
		for _, u := range units {
			p, known, err := u.find(ctx, conn)
			if err != nil {
				return err
			}
			if known && !p.diedWithWork() {
				u.beginStop(p)
			}
		}
		return nil
	})
}

// Active reports whether any work of the service may be running or is queued, whoever started it.
func (s *wholeService) Active(ctx context.Context) (active bool, err error) {
	err = withSystemd(ctx, func(conn *dbus.Conn) error {
		l, failed := s.read(ctx, conn)
		if failed == nil {
			active, failed = l.active(ctx, conn)
		}
		return failed
	})
	return active, err
}

func (l *layout) active(ctx context.Context, conn *dbus.Conn) (bool, error) {
	for _, u := range l.all {
		if active, err := u.active(ctx, conn); err != nil || active {
			return active, err
		}
	}
	for _, name := range l.mounts {
		if p, err := readUnit(ctx, conn, name); err != nil || p.isMounted() {
			return true, err
		}
	}
	return false, nil
}
