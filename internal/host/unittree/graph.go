package unittree

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/coreos/go-systemd/v22/dbus"
	godbus "github.com/godbus/dbus/v5"

	"clusd/internal/api/units"
)

// unit is what systemd says of a unit and its relations; see systemd.unit(5).
type unit struct {
	name        string
	loadState   string
	activeState string
	file        string // "" if it has none
	fileState   string
	outdated    bool // systemd has not read its present files
	unneeded    bool // StopWhenUnneeded=

	pulls, pulledBy       []string // a start of the one starts the other
	partOf, consistsOf    []string
	takesDown             []string // its stop stops them
	triggers, triggeredBy []string
	after                 []string
	connections           []string // of a socket with Accept=yes
}

// IsUp reports whether a unit with this ActiveState has started, and is not stopping.
func IsUp(state string) bool {
	return slices.Contains([]string{"active", "reloading", "refreshing"}, state)
}

func (u *unit) up() bool { return IsUp(u.activeState) }

func (u *unit) idle() bool { return u.activeState == "inactive" || u.activeState == "failed" }

func (u *unit) loaded() bool { return u.loadState == "loaded" }

func (u *unit) enabled() bool { return strings.HasPrefix(u.fileState, "enabled") }

// isPassing reports whether a unit was made for one task, so that its name may never be used again.
func (u *unit) isPassing() bool {
	unused := u.idle() && len(u.pulledBy)+len(u.triggeredBy)+len(u.triggers) == 0
	return u.fileState == "transient" || unused && strings.Contains(u.name, "@")
}

// packaged reports whether the unit's file belongs to a package.
func (u *unit) packaged() bool {
	return strings.HasPrefix(u.file, "/lib/") || strings.HasPrefix(u.file, "/usr/lib/")
}

// graph reads each unit from systemd once.
type graph struct {
	conn  *dbus.Conn
	taken map[string]bool // the units that are resources themselves
	units map[string]*unit
}

func newGraph(conn *dbus.Conn, taken map[string]bool) *graph {
	return &graph{conn: conn, taken: taken, units: map[string]*unit{}}
}

// invalidNameErrors are systemd's answers to a name that no unit can have, as that of a template.
var invalidNameErrors = []string{"org.freedesktop.DBus.Error.InvalidArgs", "org.freedesktop.DBus.Error.UnknownObject"}

// IsInvalidName reports whether an error of systemd says that no unit can have a name.
func IsInvalidName(err error) bool {
	refusal, ok := errors.AsType[godbus.Error](err)
	return ok && slices.Contains(invalidNameErrors, refusal.Name)
}

func (g *graph) unit(ctx context.Context, name string) (*unit, error) {
	if u := g.units[name]; u != nil {
		return u, nil
	}
	p, err := g.conn.GetUnitPropertiesContext(ctx, name)
	if IsInvalidName(err) {
		return &unit{name: name, activeState: "inactive"}, nil
	}
	if err != nil {
		return nil, fmt.Errorf("read the relations of %s: %w", name, err)
	}
	text := func(property string) string {
		value, _ := p[property].(string)
		return value
	}
	names := func(properties ...string) (all []string) {
		for _, property := range properties {
			list, _ := p[property].([]string) // an older systemd lacks some
			all = append(all, list...)
		}
		slices.Sort(all)
		return slices.Compact(all)
	}
	u := &unit{
		name:        text("Id"),
		loadState:   text("LoadState"),
		activeState: text("ActiveState"),
		file:        text("FragmentPath"),
		fileState:   text("UnitFileState"),
		outdated:    p["NeedDaemonReload"] == true,
		unneeded:    p["StopWhenUnneeded"] == true,
		pulls:       names("Wants", "Requires", "BindsTo", "Upholds"),
		pulledBy:    names("WantedBy", "RequiredBy", "BoundBy", "UpheldBy"),
		partOf:      names("PartOf"),
		consistsOf:  names("ConsistsOf"),
		takesDown:   names("RequiredBy", "RequisiteOf", "BoundBy", "ConsistsOf", "PropagatesStopTo"),
		triggers:    names("Triggers"),
		triggeredBy: names("TriggeredBy"),
		after:       names("After"),
	}
	if IsSocket(u.name) {
		if err = g.readConnections(ctx, u); err != nil {
			return nil, err
		}
	}
	g.units[name] = u
	g.units[u.name] = u
	return u, nil
}

// readConnections finds the instances that a socket has started for single clients. It goes by
// their names, because systemd 252 forgets their relation to the socket when it reloads.
func (g *graph) readConnections(ctx context.Context, socket *unit) error {
	accept, err := g.conn.GetUnitTypePropertyContext(ctx, socket.name, "Socket", "Accept")
	if err != nil {
		return fmt.Errorf("read Accept= of %s: %w", socket.name, err)
	}
	if accept.Value.Value() != true {
		return nil
	}
	template, _, _ := strings.Cut(stem(socket.name), "@")
	instances, err := g.conn.ListUnitsByPatternsContext(ctx, nil, []string{template + "@[0-9]*.service"})
	if err != nil {
		return fmt.Errorf("list the connections of %s: %w", socket.name, err)
	}
	socket.triggers = nil
	for _, instance := range instances {
		if instance.ActiveState != "failed" { // those pile up
			socket.connections = append(socket.connections, instance.Name)
		}
	}
	return nil
}

// resolve returns the unit that a name stands for. If systemd cannot load it, resolve also returns
// the units that it had before. `systemctl disable` removes an alias while its unit runs.
func (g *graph) resolve(ctx context.Context, name string) (main *unit, earlier []string, err error) {
	if main, err = g.unit(ctx, name); err != nil || main.loaded() {
		return main, nil, err
	}
	if earlier = recall(name); len(earlier) == 0 {
		return main, nil, nil
	}
	if main, err = g.unit(ctx, earlier[0]); err != nil || main.loaded() {
		return main, nil, err
	}
	return main, earlier[1:], nil
}

// dependents returns the running units that systemd stops with the given ones.
func (g *graph) dependents(ctx context.Context, members map[string]*unit) (found []string, err error) {
	var queue []string
	for _, member := range members {
		queue = append(queue, member.takesDown...)
	}
	seen := map[string]bool{}
	for ; len(queue) > 0; queue = queue[1:] {
		name := queue[0]
		if seen[name] || members[name] != nil || units.Needed(name) != "" {
			continue
		}
		seen[name] = true
		u, err := g.unit(ctx, name)
		if err != nil {
			return nil, err
		}
		queue = append(queue, u.takesDown...)
		if u.up() && !IsMount(name) {
			found = append(found, name)
		}
	}
	slices.Sort(found)
	return found, nil
}
