// Package unitsurvey asks this machine's systemd about services that no resource need have yet.
package unitsurvey

import (
	"context"
	"slices"

	"clusd/internal/api/units"
	"clusd/internal/host/unitgate"
	"clusd/internal/host/unittree"
)

// Read returns the state of the named units. It finds none on a machine without systemd.
func Read(ctx context.Context, names ...string) units.Survey {
	survey := units.Survey{Found: map[string]units.State{}}
	if !unitgate.Booted() {
		return survey
	}
	conn, err := unitgate.Connect(ctx)
	if err != nil {
		survey.Fault = err.Error()
		return survey
	}
	defer conn.Close()
	for _, name := range names {
		s, err := unittree.Read(ctx, conn, name)
		if ctx.Err() != nil {
			survey.Fault = "systemd has not answered in time"
			break
		}
		if err != nil {
			survey.Fault = err.Error()
			break
		}
		running := slices.DeleteFunc(s.Units(), func(unit string) bool { return !s.Running(unit) })
		survey.Found[name] = units.State{Main: s.Main, Units: s.Units(), Running: running, Dependents: s.Dependents}
	}
	return survey
}
