package types

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/coreos/go-systemd/v22/dbus"
	godbus "github.com/godbus/dbus/v5"

	"clusd/internal/api/output"
)

// systemd skips ExecStop after a failure of the main process and during a start, and never repeats
// a stop command. clusd runs such commands in a transient cleanup unit, which outlives the resource
// host.

func cleanupUnit(p unitProperties) string {
	return "clusd-stop-" + strings.ReplaceAll(property[string](p, "Id"), "@", `\x40`)
}

// finishStop ends what is left of a unit that systemd has stopped. The record is nil if no stop
// command is due.
func (u *unit) finishStop(ctx context.Context, conn *dbus.Conn, p unitProperties, record *stopRecord) error {
	if record != nil {
		return u.completeStop(ctx, conn, record)
	}
	_, err := u.stopContainers(ctx, p) // somebody may have started them without the unit
	if err == nil {
		p.forgetStack()
	}
	return err
}

// completeStop runs the stop commands that are still due after systemd has stopped the unit. It
// removes the record once none is left.
func (u *unit) completeStop(ctx context.Context, conn *dbus.Conn, record *stopRecord) error {
	select {
	case u.completing <- struct{}{}:
		defer func() { <-u.completing }()
	case <-ctx.Done():
		return fmt.Errorf("the stop commands of %s still run: %w", u.name, context.Cause(ctx))
	}
	if record.saved && !record.load() {
		return nil // a concurrent stop has completed it
	}
	p, err := readUnit(ctx, conn, u.name)
	if err != nil {
		return err
	}
	if !record.MustSucceed && u.work(p).Outside && p.stopFailedBeforeStart(ctx) {
		record.MustSucceed = true // the failure of that start proves nothing
	}
	if p.is("Result", "success") {
		record.Done = append(record.Done, record.LeftToSystemd...)
	}
	record.LeftToSystemd = nil
	record.note(p, p.stopCommands())
	record.save()
	err = u.stopWork(ctx, conn, p, record)
	if errors.Is(err, errLeftRunning) {
		err = nil
	}
	if err == nil || record.saved { // otherwise the failed state is the only trace
		_ = conn.ResetFailedUnitContext(ctx, u.name) // it may not be loaded
	}
	if err != nil {
		return fmt.Errorf("%s may have left work running: %w; if you have stopped that by hand, remove %s", u.name, err, record.file)
	}
	p.forgetStack()
	return os.RemoveAll(record.file)
}

// stopWork runs the due commands, and then stops the containers that those have left. A command
// that only ends containers may fail if none is left then.
func (u *unit) stopWork(ctx context.Context, conn *dbus.Conn, p unitProperties, record *stopRecord) error {
	failed := runDueCommands(ctx, conn, p, record)
	proved, err := u.stopContainers(ctx, p)
	if err != nil {
		return errors.Join(err, failed)
	}
	if !proved || failed == nil {
		return failed
	}
	commands, due := p.engineCommands(), record.due(p)
	for _, c := range due {
		if commands.OnlyStops(c.args) {
			record.Done = append(record.Done, c.String())
		}
	}
	record.save()
	if len(due) == 0 || !commands.OnlyStops(due[0].args) {
		return failed
	}
	u.keepUnquoted(output.Notice, "clusd has stopped the containers itself, because "+failed.Error())
	return runDueCommands(ctx, conn, p, record) // systemd skips those after a failed one
}

// errLeftRunning ends the wait for a cleanup unit whose outcome does not matter. The next start
// removes that unit.
var errLeftRunning = errors.New("its stop commands were left running")

// runDueCommands runs the stop commands that are due, once.
func runDueCommands(ctx context.Context, conn *dbus.Conn, p unitProperties, record *stopRecord) error {
	// An earlier resource host may have started them.
	if _, err := awaitCleanup(ctx, conn, cleanupUnit(p), record); err != nil || len(record.due(p)) == 0 {
		return err
	}
	before := len(record.due(p))
	// During a shutdown, systemd refuses a start that pulls in a mount.
	if _, err := conn.StartTransientUnitContext(ctx, cleanupUnit(p), "ignore-dependencies", cleanupProperties(p, record), nil); err != nil {
		return fmt.Errorf("run its stop commands: %w", err)
	}
	result, err := awaitCleanup(ctx, conn, cleanupUnit(p), record)
	due := record.due(p)
	switch {
	case err != nil || len(due) == 0:
		return err
	case result == resultLost:
		return runDueCommands(ctx, conn, p, record)
	case !record.MustSucceed && len(due) < before: // a timeout has skipped the others
		return runDueCommands(ctx, conn, p, record)
	case !record.MustSucceed: // they cannot run, as without their EnvironmentFile
		return nil
	}
	// The arguments may hold a secret.
	return fmt.Errorf("its stop command %s has failed (%s), see journalctl -u '%s'", due[0].path, result, cleanupUnit(p))
}

// resultLost is the result of a cleanup unit whose commands a reload of systemd has dropped.
const resultLost = "lost"

// awaitCleanup waits for the cleanup unit, if there is one, records its progress and removes it.
func awaitCleanup(ctx context.Context, conn *dbus.Conn, name string, record *stopRecord) (result string, err error) {
	for began := time.Now(); ; {
		p, err := readUnit(ctx, conn, name)
		if err != nil || p.is("LoadState", "not-found") {
			return "", err
		}
		if p.idle() || p.up() {
			commands := p.commands("ExecStart")
			for i, c := range commands {
				if p.up() && !c.killed { // a reload of systemd may have dropped the outcome
					commands[i].exitedAt = p.time("ActiveEnter")
				}
			}
			record.note(p, commands)
			record.save()
			if len(commands) == 0 {
				return resultLost, removeCleanup(ctx, conn, name)
			}
			return property[string](p, "Result"), removeCleanup(ctx, conn, name)
		}
		if record.overdue() {
			return "", errLeftRunning
		}
		if err := pauseForSystemd(ctx, began); err != nil {
			return "", fmt.Errorf("its stop commands still run: %w", err)
		}
	}
}

// removeCleanup ends and unloads a cleanup unit, if there is one.
func removeCleanup(ctx context.Context, conn *dbus.Conn, name string) error {
	err := job(ctx, conn, "stop", name, conn.StopUnitContext)
	if refusal, ok := errors.AsType[godbus.Error](err); ok && refusal.Name == "org.freedesktop.systemd1.NoSuchUnit" {
		return nil
	}
	_ = conn.ResetFailedUnitContext(ctx, name) // it is gone already unless it has failed
	return err
}

func setting(name string, value any) dbus.Property {
	return dbus.Property{Name: name, Value: godbus.MakeVariant(value)}
}

// execLine is an element of ExecStart or ExecStartEx of a transient unit; see execStatus.
type execLine[Flags any] struct {
	Path  string
	Args  []string
	Flags Flags
}

// cleanupProperties describes a unit that runs the due stop commands of the unit p.
func cleanupProperties(p unitProperties, record *stopRecord) []dbus.Property {
	list := []dbus.Property{
		dbus.PropDescription(fmt.Sprint("Stop commands of ", p["Id"])), dbus.PropType("oneshot"), dbus.PropRemainAfterExit(true),
		setting("DefaultDependencies", false), // so that it runs during a shutdown
		setting("TimeoutStartUSec", property[uint64](p, "TimeoutStopUSec")),
	}
	for _, c := range record.due(p) {
		mayFail, prefixes := c.mayFail || !record.MustSucceed, slices.Clone(c.prefixes)
		if mayFail {
			prefixes = append(prefixes, "ignore-failure")
		}
		if property[bool](p, "PermissionsStartOnly") {
			prefixes = append(prefixes, "privileged")
		}
		// systemd 252 loses ExecStartEx in a reload, so only a command that needs it gets it.
		needsPrefix := slices.ContainsFunc(prefixes, func(prefix string) bool { return prefix != "ignore-failure" })
		if p["ExecStopEx"] == nil || !needsPrefix {
			list = append(list, setting("ExecStart", []execLine[bool]{{c.path, c.args, mayFail}}))
		} else {
			list = append(list, setting("ExecStartEx", []execLine[[]string]{{c.path, c.args, prefixes}}))
		}
	}
	return append(list, execContext(p)...)
}

// execContext returns the settings that give a command the unit's account, environment and view of
// the files.
func execContext(p unitProperties) []dbus.Property {
	type pair struct{ Name, Value string }
	type environmentFile struct {
		Path     string
		Optional bool
	}
	type bind struct {
		From, To string
		Optional bool
		Flags    uint64
	}
	list := slices.Concat(
		copyValues[string](p, "User", "Group", "PAMName", "RootDirectory", "RootImage", "NetworkNamespacePath", "ProtectSystem", "ProtectHome"),
		copyValues[bool](p, "DynamicUser", "NoNewPrivileges", "PrivateTmp", "PrivateDevices", "PrivateNetwork", "PrivateUsers"),
		copyValues[uint64](p, "AmbientCapabilities"),
		copyValues[uint32](p, "RuntimeDirectoryMode", "StateDirectoryMode"),
		copyValues[string](p, "RuntimeDirectoryPreserve"),
		copyLists[string](p, "Environment", "PassEnvironment", "UnsetEnvironment", "SupplementaryGroups", "ExecSearchPath",
			"RuntimeDirectory", "StateDirectory", "ReadWritePaths", "ReadOnlyPaths", "InaccessiblePaths"),
		copyLists[environmentFile](p, "EnvironmentFiles"),
		copyLists[pair](p, "TemporaryFileSystem", "LoadCredential", "LoadCredentialEncrypted"),
		copyLists[bind](p, "BindPaths", "BindReadOnlyPaths"),
	)
	dir, optional := strings.CutPrefix(property[string](p, "WorkingDirectory"), "!")
	if optional { // systemd reports "!" but accepts "-"
		dir = "-" + dir
	}
	return append(list, setting("WorkingDirectory", dir), setting("CapabilityBoundingSet", property[uint64](p, "CapabilityBoundingSet")))
}

// copyValues returns those of the named properties that are set.
func copyValues[T comparable](p unitProperties, names ...string) (list []dbus.Property) {
	var unset T
	for _, name := range names {
		if value := property[T](p, name); value != unset {
			list = append(list, setting(name, value))
		}
	}
	return list
}

// copyLists is copyValues for lists.
func copyLists[T any](p unitProperties, names ...string) (list []dbus.Property) {
	for _, name := range names {
		if value := property[[]T](p, name); len(value) > 0 {
			list = append(list, setting(name, value))
		}
	}
	return list
}
