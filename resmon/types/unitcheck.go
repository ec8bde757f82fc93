package types

import (
	"context"
	"errors"
	"fmt"
	"hash/fnv"
	"os"
	"path/filepath"
	"slices"
	"sync"

	"github.com/coreos/go-systemd/v22/dbus"

	"clusd/internal/host/unitgate"
)

// ErrCannotCheck is wrapped by the error of a CheckService that systemd has not answered.
var ErrCannotCheck = errors.New("systemd does not answer")

// CheckService returns why the service with this ServiceName could not be started here, or nil. It
// starts nothing. While no file of a sound unit has changed, it does not ask systemd again.
func CheckService(ctx context.Context, name string) error {
	if !unitgate.Booted() {
		if _, err := os.Stat(filepath.Join(initScripts, name)); err != nil {
			return fmt.Errorf("%s is not installed: %w", name, err)
		}
		return nil
	}
	name = unitgate.Name(name)
	if soundUnits.has(name) {
		return nil
	}
	conn, err := connect(ctx)
	if err != nil {
		return fmt.Errorf("%w: %w", ErrCannotCheck, err)
	}
	defer conn.Close()
	dirs := fingerprint(unitDirs(name)) // first, so that a change during the check is seen next time
	files, err := checkUnit(ctx, conn, name)
	if err == nil {
		soundUnits.add(name, soundUnit{files: files, print: dirs ^ fingerprint(files)})
	}
	return err
}

// checkUnit checks a service. It returns the files that define its units.
func checkUnit(ctx context.Context, conn *dbus.Conn, name string) (files []string, err error) {
	l, err := newWholeService(nil, Resource{}, name).read(ctx, conn)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrCannotCheck, err)
	}
	for _, u := range l.lasting() {
		p, known, failed := u.find(ctx, conn)
		if failed != nil {
			return nil, fmt.Errorf("%w: %w", ErrCannotCheck, failed)
		}
		if !known {
			return nil, fmt.Errorf("systemd does not accept the name %s", u.name)
		}
		if why := loadFault(property[string](p, "LoadState")); why != "" {
			return nil, fmt.Errorf("%s %s", u.name, why)
		}
		files = slices.Concat(files, property[[]string](p, "DropInPaths"), p.files())
	}
	why, err := l.refusal(ctx, conn)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrCannotCheck, err)
	}
	if why != "" {
		return nil, errors.New(why)
	}
	return files, nil
}

// loadFault says why systemd would not start a unit with this LoadState, or returns "".
func loadFault(state string) string {
	switch state {
	case "not-found":
		return "is not installed"
	case "masked":
		return "is masked"
	case "bad-setting":
		return "has a bad setting"
	case "error":
		return "cannot be loaded"
	}
	return ""
}

// soundUnits remembers the units that have passed CheckService. systemd reads an inactive unit from
// disk for each question, which is too slow for a check of a thousand units each minute.
var soundUnits unitCache

type unitCache struct {
	mu    sync.Mutex // guards units
	units map[string]soundUnit
}

type soundUnit struct {
	files []string
	print uint64 // of the files and of unitDirs
}

func (c *unitCache) has(name string) bool {
	c.mu.Lock()
	u, known := c.units[name]
	c.mu.Unlock()
	return known && u.print == fingerprint(unitDirs(name))^fingerprint(u.files)
}

func (c *unitCache) add(name string, u soundUnit) {
	const most = 10_000 // the units of deleted resources stay until then
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.units == nil || len(c.units) >= most {
		c.units = map[string]soundUnit{}
	}
	c.units[name] = u
}

// unitDirs returns the directories that change when a unit gets a new file. The generators' one
// changes with each reload of systemd.
func unitDirs(name string) []string {
	const lasting = "/etc/systemd/system"
	return []string{lasting, filepath.Join(lasting, name+".d"), filepath.Join(runsSystemd, name), filepath.Join(runsSystemd, name+".d"), "/run/systemd/generator"}
}

// fingerprint returns a value that changes with any of the files.
func fingerprint(files []string) uint64 {
	h := fnv.New64a()
	for _, file := range files {
		_, _ = fmt.Fprintln(h, file, stamp(file)) // never fails
	}
	return h.Sum64()
}
