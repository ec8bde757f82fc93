package types

import (
	"context"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/coreos/go-systemd/v22/dbus"
	godbus "github.com/godbus/dbus/v5"

	"clusd/internal/host/unittree"
)

// unitProperties are the properties of a service at one moment; see org.freedesktop.systemd1(5).
type unitProperties map[string]any

func readUnit(ctx context.Context, conn *dbus.Conn, name string) (unitProperties, error) {
	p, err := conn.GetAllPropertiesContext(ctx, name)
	if err != nil {
		return nil, fmt.Errorf("read the properties of %s: %w", name, err)
	}
	return p, nil
}

// property returns a property as a T, or the zero value if this version of systemd lacks it.
func property[T any](p unitProperties, name string) (value T) {
	if p[name] != nil {
		_ = godbus.Store([]any{p[name]}, &value) // the types are part of systemd's stable interface
	}
	return value
}

// is reports whether a property has one of the given values.
func (p unitProperties) is(name string, values ...string) bool {
	return slices.Contains(values, property[string](p, name))
}

// time returns when an event such as "ActiveEnter" last happened, in microseconds since the boot.
func (p unitProperties) time(event string) uint64 {
	return property[uint64](p, event+"TimestampMonotonic")
}

func (p unitProperties) hasJob() bool {
	job, _ := p["Job"].([]any) // its ID and its path
	return len(job) > 0 && job[0] != uint32(0)
}

// idle reports whether systemd neither runs the unit nor has work queued for it. A unit whose start
// waits for another unit is still inactive.
func (p unitProperties) idle() bool { return p.is("ActiveState", "inactive", "failed") && !p.hasJob() }

func (p unitProperties) up() bool { return unittree.IsUp(property[string](p, "ActiveState")) }

func (p unitProperties) starting() bool {
	return p.is("SubState", "condition", "start-pre", "start", "start-post")
}

func (p unitProperties) runsStopCommand() bool { return p.is("SubState", "stop", "stop-post") }

// runsNothing reports whether a unit only groups others, as Debian's postfix.service does. It stays
// active when they fail. nfs-server.service also has parts, but runs more than true(1).
func (p unitProperties) runsNothing() bool {
	works := func(c unitCommand) bool { return filepath.Base(c.path) != "true" }
	return p.is("Type", "oneshot") && !slices.ContainsFunc(p.commands("ExecStart"), works)
}

// refusal returns why the cluster could not stop a unit that is one of own, or "".
func (p unitProperties) refusal(own []string) string {
	upholders := slices.DeleteFunc(property[[]string](p, "UpheldBy"), func(name string) bool { return slices.Contains(own, name) })
	escapes := func(c unitCommand) bool { return c.usesContainer() && !strings.Contains(c.String(), "--cgroups=split") }
	switch {
	case slices.ContainsFunc(p.commands("ExecStart"), escapes) && len(p.stopCommands()) == 0:
		return "starts a container, which would survive a kill of the unit: add an ExecStop= that removes it, or use the type Container"
	case len(upholders) > 0:
		return "cannot stay stopped: remove it from Upholds= of " + strings.Join(upholders, " and ")
	}
	return ""
}

// execStatus is an element of a property such as ExecStop. Flags is a bool that stands for the
// prefix "-", or the names of all prefixes in a property such as ExecStopEx.
type execStatus[Flags any] struct {
	Path                  string
	Args                  []string
	Flags                 Flags
	Start, StartMonotonic uint64
	Exit, ExitMonotonic   uint64
	PID                   uint32
	Code, Status          int32 // si_code and si_status of waitid(2)
}

// childExited is CLD_EXITED, the si_code of a process that was not killed.
const childExited = 1

// unitCommand is a command line of a unit, with the outcome of its last run.
type unitCommand struct {
	path     string
	args     []string
	prefixes []string // empty before systemd 243
	mayFail  bool
	exitedAt uint64 // 0 if it has not run, still runs or was killed
	killed   bool
	status   int32
}

func (c unitCommand) String() string { return strings.Join(c.args, " ") }

// commands returns the command lines of a setting such as ExecStop.
func (p unitProperties) commands(setting string) (list []unitCommand) {
	extended := property[[]execStatus[[]string]](p, setting+"Ex")
	for i, s := range property[[]execStatus[bool]](p, setting) {
		c := unitCommand{path: s.Path, args: s.Args, mayFail: s.Flags, killed: s.Code > childExited, status: s.Status}
		if s.Code == childExited {
			c.exitedAt = s.ExitMonotonic
		}
		if i < len(extended) {
			c.prefixes = extended[i].Flags
		}
		list = append(list, c)
	}
	return list
}

// stopCommands returns the commands that may end something outside of the unit's control group.
func (p unitProperties) stopCommands() []unitCommand {
	if unittree.IsSocket(property[string](p, "Id")) { // its commands only tidy up after it
		return nil
	}
	first, last := p.commands("ExecStop"), p.commands("ExecStopPost")
	if slices.ContainsFunc(last, unitCommand.usesContainer) { // ExecStop may find it removed
		for i := range first {
			first[i].mayFail = true
		}
	}
	return slices.DeleteFunc(append(first, last...), func(c unitCommand) bool {
		return filepath.Base(c.path) == "kill" && strings.Contains(c.String(), "MAINPID")
	})
}

// containerCommand matches a command line that starts or stops a container, also inside sh -c.
var containerCommand = regexp.MustCompile(
	`(^|[\s;&|(]|bin/)(podman|docker|nerdctl)([-.]compose)?\s+(\S+\s+)*(run|start|up|play|stop|kill|rm|down)([\s;&|)]|$)`)

func (c unitCommand) usesContainer() bool { return containerCommand.MatchString(c.String()) }
