package types

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"clusd/internal/api/choices"
	"clusd/internal/api/control"
	"clusd/internal/host/unitgate"
)

// listTimeout limits the wait for systemd's list of units.
const listTimeout = 10 * time.Second

// TypeControl implements control.ListChoices.
func (service) TypeControl(ctx context.Context, code uint32, _ []byte) ([]byte, uint32) {
	const invalidFunction = 1
	switch {
	case code != control.ListChoices:
		return nil, invalidFunction
	case unitgate.Booted():
		return choices.Encode(listUnits(ctx)), 0
	}
	return choices.Encode(listInitScripts()), 0
}

// listUnits returns the services and timers that have a file, and that a resource could name.
func listUnits(ctx context.Context) ([]choices.Entry, error) {
	ctx, cancel := context.WithTimeout(ctx, listTimeout)
	defer cancel()
	conn, err := connect(ctx)
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	files, err := conn.ListUnitFilesByPatternsContext(ctx, nil, []string{"*.service", "*.timer"})
	if err != nil {
		return nil, fmt.Errorf("list the units of systemd: %w", err)
	}
	var list []choices.Entry
	for _, f := range files {
		if name := filepath.Base(f.Path); isOffered(name, f.Type) {
			list = append(list, choices.Entry{Name: name})
		}
	}
	return list, nil
}

// isOffered reports whether a unit file in a state, such as "enabled", belongs in the list.
func isOffered(name, state string) bool {
	switch {
	case state == "alias", state == "bad", state == "transient", strings.HasPrefix(state, "masked"):
		return false
	case strings.Contains(name, "@."): // a template
		return false
	case strings.HasPrefix(name, "systemd-"), strings.HasPrefix(name, "clusd-"), name == ownUnit:
		return false
	}
	return checkService(Properties{"ServiceName": name}) == nil
}

func listInitScripts() ([]choices.Entry, error) {
	files, err := os.ReadDir(initScripts)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("list the init scripts: %w", err)
	}
	var list []choices.Entry
	for _, f := range files {
		s, unknown := os.Stat(filepath.Join(initScripts, f.Name()))
		if unknown == nil && s.Mode().IsRegular() && s.Mode()&0o111 != 0 && isOffered(f.Name(), "") {
			list = append(list, choices.Entry{Name: f.Name()})
		}
	}
	return list, nil
}
