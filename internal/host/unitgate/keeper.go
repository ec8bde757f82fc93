package unitgate

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"clusd/internal/host/atomicfile"
	"clusd/internal/host/unittree"
)

// systemd unloads a unit that nothing refers to. Each probe of a standby would make it read the
// files again, and log their obsolete settings again. So an active target refers to the units of all
// services.
const (
	keeperUnit = "clusd-reserved.target"
	keeperFile = RuntimeDir + "/" + keeperUnit
	keeperHead = "[Unit]\nDescription=Units that a cluster runs\nDefaultDependencies=no\nIgnoreOnIsolate=yes\n"
)

// keptUnits returns the units that the target refers to. It must not keep a missing unit loaded.
// If that name becomes an alias, systemd takes its state for that of the running unit.
func keptUnits(services map[string]unittree.Service) (kept []string) {
	for _, s := range services {
		for _, unit := range s.Units() {
			if s.Loaded(unit) && valid(unit) {
				kept = append(kept, unit)
			}
		}
	}
	slices.Sort(kept)
	return slices.Compact(kept)
}

// writeKeeper writes the target's file. After a boot, that needs no reload.
func writeKeeper(kept []string) error {
	var text strings.Builder
	text.WriteString(keeperHead)
	for _, unit := range kept {
		text.WriteString("After=" + unit + "\n")
	}
	old, missing := os.ReadFile(keeperFile)
	switch {
	case string(old) == text.String(), missing != nil && len(kept) == 0:
		return nil
	case missing != nil:
		return atomicfile.WriteVolatile(keeperFile, []byte(text.String()), 0o644)
	}
	return errors.Join(markReloadDue(), atomicfile.WriteVolatile(keeperFile, []byte(text.String()), 0o644))
}

func startKeeper(ctx context.Context) error {
	if text, _ := os.ReadFile(keeperFile); len(text) <= len(keeperHead) { // no unit is reserved
		return nil
	}
	conn, err := Connect(ctx)
	if err != nil {
		return err
	}
	defer conn.Close()
	states, err := conn.ListUnitsByNamesContext(ctx, []string{keeperUnit})
	if err == nil && (len(states) == 0 || states[0].ActiveState != "active") {
		_, err = conn.StartUnitContext(ctx, keeperUnit, "ignore-dependencies", nil)
	}
	if err != nil {
		return fmt.Errorf("start %s: %w", keeperUnit, err)
	}
	return nil
}

// LastReload returns when systemd last read its files, as after the installation of a package.
func LastReload() time.Time {
	s, err := os.Stat("/run/systemd/generator") // each reload creates it anew
	if err != nil {
		return time.Time{}
	}
	return s.ModTime()
}
