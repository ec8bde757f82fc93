package types

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/coreos/go-systemd/v22/dbus"

	"clusd/internal/host/packages"
)

// A unit may be stopped for a while without having failed: its package is being upgraded, or the
// cluster restarts a unit that it requires. Either is tolerated for PendingTimeout.

// absence is what the polls have seen of a vital unit.
type absence struct {
	present   time.Time // when it was last seen working
	since     time.Time // when it was first seen otherwise, or zero
	excused   bool      // there has been a reason for that
	restarted bool      // a poll has started it since
}

func (a absence) lasted() time.Duration { return time.Since(a.since) }

func (u *unit) notePresent() {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.absence = absence{present: time.Now()}
}

func (u *unit) noteAbsent() absence {
	return u.changeAbsence(func(a *absence) {
		if a.since.IsZero() {
			a.since = time.Now()
		}
	})
}

func (u *unit) changeAbsence(change func(*absence)) absence {
	u.mu.Lock()
	defer u.mu.Unlock()
	change(&u.absence)
	return u.absence
}

// isAbsent reports whether the last poll has tolerated a vital unit that does not run.
func (s *wholeService) isAbsent() bool {
	s.mu.Lock()
	l := s.latest
	s.mu.Unlock()
	return l != nil && slices.ContainsFunc(l.vital, func(u *unit) bool {
		u.mu.Lock()
		defer u.mu.Unlock()
		return !u.absence.since.IsZero()
	})
}

// judgeStopped decides about a vital unit that has stopped. It starts the unit once the reason for
// that has ended, because the scripts of Debian's packages start only what is enabled or running.
func (s *wholeService) judgeStopped(ctx context.Context, conn *dbus.Conn, l *layout, u *unit, p unitProperties) (Trouble, error) {
	a := u.noteAbsent()
	if a.present.IsZero() || a.restarted { // its start has failed
		return Trouble{}, p.failure()
	}
	why := s.excuse(ctx, p, a)
	switch {
	case why.Kind != "" && a.lasted() < s.resource.pendingTimeout():
		u.changeAbsence(func(a *absence) { a.excused = true })
		return why, nil
	case why.Kind != "":
		return Trouble{}, unitFailure{fmt.Errorf("%s, for more than %v", why.Text, s.resource.pendingTimeout())}
	case a.excused, p.wasStopped() && packages.ChangedSince(a.present):
		u.changeAbsence(func(a *absence) { a.restarted = true })
		triggers := slices.DeleteFunc(slices.Clone(l.Triggers), func(name string) bool { return !l.Running(name) && !l.Enabled(name) })
		s.startAgain(ctx, conn, slices.Concat(triggers, []string{l.Main, u.name}, l.runningBesideMain())...)
		return Trouble{}, nil
	}
	return Trouble{}, p.failure()
}

// excuse returns why a unit is stopped, or the zero Trouble if nothing explains that.
func (s *wholeService) excuse(ctx context.Context, p unitProperties, a absence) Trouble {
	name := property[string](p, "Id")
	const finish = "let the package manager on that node finish; it may be waiting for an answer"
	if changing := packageChanging(ctx, p); changing != "" {
		s.notePackageWait(a.since)
		return Trouble{Kind: CannotServe, Text: name + " is stopped while the package " + changing + " changes", Advice: finish}
	}
	if !p.wasStopped() {
		return Trouble{}
	}
	if other := takenDownBy(name, s.name, time.Now().Add(-s.resource.pendingTimeout())); other != "" {
		return Trouble{
			Kind: CannotServe, Text: name + " is stopped with " + other + ", which it requires",
			Advice: "bring the resource of " + other + " online, and make this one depend on it",
		}
	}
	if packages.Busy() {
		return Trouble{Kind: CannotServe, Text: name + " was stopped while a package manager runs", Advice: finish}
	}
	return Trouble{}
}

// wasStopped reports whether an idle unit has ended in an orderly way, or on request. Many daemons
// answer SIGTERM with an error, so the unit may have failed all the same.
func (p unitProperties) wasStopped() bool {
	ranLast := p.time("ActiveEnter") >= p.time("InactiveExit")
	askedFirst := p.time("ActiveExit") < p.time("ExecMainExit")
	failedInStop := ranLast && askedFirst && p.is("Result", "exit-code", "timeout")
	return p.is("ActiveState", "inactive") || failedInStop
}

// packageChanging returns the package of a unit while its scripts may run, or "".
func packageChanging(ctx context.Context, p unitProperties) string {
	return packages.Changing(ctx, p.files())
}

// packageWait is the time that a service has waited for its package, in polls and in starts.
type packageWait struct{ since, last time.Time }

// notePackageWait returns how long the present wait has lasted. A new one counts from began.
func (s *wholeService) notePackageWait(began time.Time) time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	if time.Since(s.packages.last) > s.resource.pendingTimeout() {
		s.packages.since = began
	}
	s.packages.last = time.Now()
	return time.Since(s.packages.since)
}

// packagePoll is the pause between two questions to the package manager.
const packagePoll = 500 * time.Millisecond

// awaitPackage delays a start while a package of the service changes. If that takes too long,
// another node should try.
func (s *wholeService) awaitPackage(ctx context.Context) error {
	for {
		changing, err := s.changingPackage(ctx)
		if err != nil {
			return err
		}
		if changing == "" {
			s.mu.Lock()
			defer s.mu.Unlock()
			s.packages = packageWait{}
			return nil
		}
		if s.notePackageWait(time.Now()) >= s.resource.pendingTimeout() {
			return &Failure{Retry: RetryElsewhere, Err: fmt.Errorf("the package %s is still changing: let the package manager on this node finish", changing)}
		}
		s.env.Progress("waiting for the scripts of the package " + changing)
		select {
		case <-time.After(packagePoll):
		case <-ctx.Done():
			return fmt.Errorf("wait for the package %s: %w", changing, context.Cause(ctx))
		}
	}
}

func (s *wholeService) changingPackage(ctx context.Context) (string, error) {
	if !packages.Busy() {
		return "", nil
	}
	var files []string
	err := withSystemd(ctx, func(conn *dbus.Conn) (failed error) {
		files, failed = s.files(ctx, conn)
		return failed
	})
	if err != nil {
		return "", err
	}
	return packages.Changing(ctx, files), nil
}

// files returns the files that the service's units are made from.
func (s *wholeService) files(ctx context.Context, conn *dbus.Conn) ([]string, error) {
	l, err := s.read(ctx, conn)
	if err != nil {
		return nil, err
	}
	var files []string
	for _, u := range l.lasting() {
		p, _, failed := u.find(ctx, conn)
		if failed != nil {
			return nil, failed
		}
		files = append(files, p.files()...)
	}
	return files, nil
}

// files returns the files that a unit is made from.
func (p unitProperties) files() []string {
	return []string{property[string](p, "FragmentPath"), property[string](p, "SourcePath")}
}
