package types

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"sync"

	"github.com/coreos/go-systemd/v22/dbus"

	"clusd/internal/host/unitgate"
	"clusd/internal/host/unittree"
)

// service implements Generic Service: a systemd unit, or a script in /etc/init.d on systems without
// systemd (SysV, OpenRC).
type service struct{}

// runsSystemd exists if systemd booted the system. sd_booted(3) makes the same check.
const runsSystemd = unitgate.RuntimeDir

// initScripts holds the services of a system without systemd.
const initScripts = "/etc/init.d"

// The read-only properties of a Generic Service.
const (
	unitsProperty      = "Units"          // the main unit, and then its parts and triggers
	dependentsProperty = "DependentUnits" // the running units that its stop takes down
)

func (service) Open(env Env, r Resource) (Instance, error) {
	name := r.Properties.Text("ServiceName")
	if !unitgate.Booted() {
		return &initScript{env: env, resource: r, path: filepath.Join(initScripts, name)}, nil
	}
	return newWholeService(env, r, unitgate.Name(name)), nil
}

// wholeService is a unit of systemd with its parts and triggers. It asks systemd what those are at
// each start, stop and thorough check.
type wholeService struct {
	env      Env
	resource Resource
	name     string // as typed, so it may be an alias
	permit   permit

	mu        sync.Mutex // guards what follows
	latest    *layout    // or nil
	units     map[string]*unit
	kept      []string // the mounts and main units since the start, which a stop must not leave out
	published bool
	packages  packageWait
}

func newWholeService(env Env, r Resource, name string) *wholeService {
	return &wholeService{env: env, resource: r, name: name, permit: permit{name: name}, units: map[string]*unit{}}
}

// layout is a service at one moment. It is never modified.
type layout struct {
	unittree.Service

	main *unit
	// groups means that the main unit runs nothing itself, so its parts do the work.
	groups bool
	// all has the main unit, and then the parts that are no mounts, also the passing ones.
	all []*unit
	// vital has the units whose failure is the resource's. systemd looks after the others.
	vital  []*unit
	mounts []string
}

func (l *layout) isVital(u *unit) bool { return slices.Contains(l.vital, u) }

func (l *layout) isPassing(u *unit) bool { return slices.Contains(l.Passing, u.name) }

// lasting returns the units without the passing ones.
func (l *layout) lasting() []*unit { return slices.DeleteFunc(slices.Clone(l.all), l.isPassing) }

// isJob reports whether only a timer or a path starts a unit.
func (l *layout) isJob(name string) bool {
	triggers := l.TriggersOf(name)
	return len(triggers) > 0 && !slices.ContainsFunc(triggers, unittree.IsSocket)
}

// read asks systemd for the present layout.
func (s *wholeService) read(ctx context.Context, conn *dbus.Conn) (*layout, error) {
	tree, err := unittree.Read(ctx, conn, s.name)
	if err != nil {
		return nil, err
	}
	l := &layout{Service: tree, groups: unittree.IsTarget(tree.Main)}
	if unittree.IsService(tree.Main) && slices.ContainsFunc(tree.Parts, unittree.IsService) {
		p, err := readUnit(ctx, conn, tree.Main)
		if err != nil {
			return nil, err
		}
		l.groups = p.runsNothing()
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	names := slices.Concat([]string{tree.Main}, tree.Parts, tree.Passing)
	lost := slices.DeleteFunc(slices.Clone(s.kept), func(name string) bool { return slices.Contains(names, name) })
	for _, name := range append(names, lost...) {
		switch {
		case unittree.IsMount(name):
			l.mounts = append(l.mounts, name)
		case slices.Contains(tree.Passing, name): // its name may never be used again
			l.all = append(l.all, newUnit(s.env, s.resource, name))
		default:
			l.all = append(l.all, s.unit(name))
		}
	}
	l.main = l.all[0]
	for _, u := range l.lasting() {
		answersSocket := unittree.IsSocket(tree.Main) && slices.Contains(tree.TriggersOf(u.name), tree.Main)
		doesWork := l.groups && unittree.IsService(u.name) && !l.isJob(u.name)
		if u == l.main || answersSocket || doesWork {
			l.vital = append(l.vital, u)
		}
	}
	s.latest = l
	return l, nil
}

// unit returns the same value for a name each time. s.mu is held.
func (s *wholeService) unit(name string) *unit {
	if s.units[name] == nil {
		s.units[name] = newUnit(s.env, s.resource, name)
	}
	return s.units[name]
}

// forgetRun ends what the service has kept since its start.
func (s *wholeService) forgetRun() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.kept = nil
}

// current is read with a connection of its own.
func (s *wholeService) current(ctx context.Context) (l *layout, err error) {
	err = withSystemd(ctx, func(conn *dbus.Conn) (failed error) {
		l, failed = s.read(ctx, conn)
		return failed
	})
	return l, err
}

// known returns the layout that was read last.
func (s *wholeService) known(ctx context.Context, conn *dbus.Conn) (*layout, error) {
	s.mu.Lock()
	l := s.latest
	s.mu.Unlock()
	if l == nil {
		return s.read(ctx, conn)
	}
	return l, nil
}

// refusal returns why the cluster could not watch or stop the service, or "". It judges only the
// units that the administrator has asked for; a part with such a fault is a trouble.
func (l *layout) refusal(ctx context.Context, conn *dbus.Conn) (string, error) {
	for _, u := range l.lasting() {
		if !l.isVital(u) && !slices.Contains(l.TriggersOf(u.name), l.Main) {
			continue
		}
		p, err := readUnit(ctx, conn, u.name)
		if err != nil {
			return "", err
		}
		if why := l.refusalOf(p); why != "" {
			return u.name + " " + why, nil
		}
	}
	return "", nil
}

func (l *layout) refusalOf(p unitProperties) string {
	if why := p.refusal(l.Units()); why != "" || !p.is("Id", l.Main) {
		return why
	}
	hasService := slices.ContainsFunc(l.Parts, unittree.IsService)
	switch {
	case !p.is("LoadState", "loaded"), hasService, property[bool](p, "Accept"):
		return ""
	case unittree.IsTrigger(l.Main):
		return fmt.Sprintf("is no %s that starts a service of its own", filepath.Ext(l.Main)[1:])
	case unittree.IsTarget(l.Main) && len(l.Parts) == 0:
		return "starts no unit of its own: add the service's units to its Wants="
	}
	return ""
}

// describe tells the cluster what the running service consists of.
func (s *wholeService) describe(ctx context.Context, conn *dbus.Conn, l *layout) {
	var trouble Trouble
	if err := unittree.Remember(s.name, l.Service); err != nil {
		trouble = Trouble{Kind: InDanger, Text: err.Error(), Advice: "make /var/lib writable on that node"}
	}
	SetTrouble(s.env, "units", trouble)
	s.noteWork(ctx, conn, l)
	s.noteSharedMounts(ctx, conn, l)
	s.notePersistentTimers(ctx, conn, l)
	stored := s.resource.Properties
	isPlain := func(units []string) bool { return len(units) == 0 || slices.Equal(units, []string{s.name}) }
	noDependents := len(l.Dependents)+len(stored.Texts(dependentsProperty)) == 0
	nothingToSay := isPlain(l.Units()) && isPlain(stored.Texts(unitsProperty)) && noDependents
	s.mu.Lock()
	s.kept = slices.Compact(slices.Sorted(slices.Values(slices.Concat(s.kept, l.mounts, []string{l.Main}))))
	s.published = s.published || !nothingToSay // most services need no write to the database
	publish := s.published
	s.mu.Unlock()
	if publish {
		s.env.Publish(Properties{unitsProperty: l.Units(), dependentsProperty: l.Dependents})
	}
}

// notePersistentTimers notes a timer that catches up on missed runs, of which each node keeps its
// own record.
func (s *wholeService) notePersistentTimers(ctx context.Context, conn *dbus.Conn, l *layout) {
	var note Trouble
	for _, name := range l.Units() {
		if filepath.Ext(name) != ".timer" {
			continue
		}
		if p, err := readUnit(ctx, conn, name); err == nil && property[bool](p, "Persistent") {
			note = Trouble{
				Kind: Restricted, Text: name + " has Persistent=true, so a move can repeat or skip a run",
				Advice: "write its job so that an extra run does no harm, or set Persistent=false",
			}
		}
	}
	SetTrouble(s.env, "timer", note)
}

// Close removes the drop-ins of the units that are stopped, because the resource may have been
// deleted.
func (s *wholeService) Close() error {
	s.mu.Lock()
	s.unit(s.name) // an earlier host may have configured it
	var configured []*unit
	for _, u := range s.units {
		if u.hasDropIns() {
			configured = append(configured, u)
		}
	}
	s.mu.Unlock()
	if len(configured) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), reexecTime)
	defer cancel()
	return withSystemd(ctx, func(conn *dbus.Conn) (err error) {
		for _, u := range configured {
			err = errors.Join(err, u.removeDropIns(ctx, conn))
		}
		return errors.Join(err, conn.ReloadContext(ctx))
	})
}
