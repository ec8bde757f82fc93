package types

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/coreos/go-systemd/v22/dbus"
)

// timer is a timer of systemd, together with the service that it starts, its job. The resource is
// online while the timer is active. A job that fails is no failure of the resource.
type timer struct {
	*ownedUnit

	finding sync.Mutex       // guards jobs
	jobs    map[string]*unit // every service that the timer has named, because Unit= may change
}

// jobOf returns the unit that a timer starts. It is the default if systemd cannot load the timer.
func jobOf(p unitProperties, name string) string {
	if job := property[string](p, "Unit"); job != "" {
		return job
	}
	return strings.TrimSuffix(name, ".timer") + ".service"
}

// findJob returns the present job, and remembers it. It is nil if the timer starts no service.
func (t *timer) findJob(ctx context.Context, conn *dbus.Conn) (*unit, error) {
	p, known, err := t.find(ctx, conn)
	name := jobOf(p, t.name)
	if err != nil || !known || !strings.HasSuffix(name, ".service") {
		return nil, err
	}
	t.finding.Lock()
	defer t.finding.Unlock()
	if t.jobs[name] == nil {
		t.jobs[name] = newUnit(t.env, t.resource, name)
	}
	return t.jobs[name], nil
}

// eachUnit calls f for the jobs, and then for the timer. The stop of a job begins with its timer.
func (t *timer) eachUnit(ctx context.Context, f func(*unit) error) error {
	err := t.with(ctx, func(conn *dbus.Conn) error {
		_, err := t.findJob(ctx, conn)
		return err
	})
	if err != nil {
		return err
	}
	for _, u := range append(t.knownJobs(), t.unit) {
		err = errors.Join(err, f(u))
	}
	return err
}

func (t *timer) knownJobs() []*unit {
	t.finding.Lock()
	defer t.finding.Unlock()
	return slices.Collect(maps.Values(t.jobs))
}

func (t *timer) Online(ctx context.Context) error {
	err := t.with(ctx, func(conn *dbus.Conn) error {
		job, err := t.findJob(ctx, conn)
		if err != nil {
			return err
		}
		if job == nil {
			return &Failure{Retry: RetryNowhere, Err: fmt.Errorf("property ServiceName: %s is no timer that starts a service", t.name)}
		}
		if _, err = job.prepare(ctx, conn); err == nil {
			job.noteWork(ctx, conn)
		}
		return err
	})
	if err != nil {
		return err
	}
	return t.ownedUnit.Online(ctx)
}

func (t *timer) Offline(ctx context.Context) error {
	kept := t.setPermit(false)
	return errors.Join(t.eachUnit(ctx, func(u *unit) error { return u.Offline(ctx) }), kept)
}

func (t *timer) Terminate(ctx context.Context) error {
	kept := t.setPermit(false)
	return errors.Join(t.eachUnit(ctx, func(u *unit) error { return u.Terminate(ctx) }), kept)
}

func (t *timer) Active(ctx context.Context) (active bool, err error) {
	err = t.eachUnit(ctx, func(u *unit) error {
		runs, failed := u.Active(ctx)
		active = active || runs
		return failed
	})
	return active, err
}

func (t *timer) Suspend(context.Context) error {
	return fmt.Errorf("%s cannot be suspended: it is a timer", t.name)
}

func (t *timer) Close() error {
	err := t.unit.Close()
	for _, job := range t.knownJobs() {
		err = errors.Join(err, job.Close())
	}
	return err
}
