package types

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"clusd/internal/api/choices"
	"clusd/internal/api/control"
	"clusd/internal/api/units"
	"clusd/internal/host/unitgate"
	"clusd/internal/host/unitsurvey"
)

// listTimeout limits the wait for systemd's list of units.
const listTimeout = 10 * time.Second

// surveyTimeout ends a survey of units while its forecast still waits for the answer.
const surveyTimeout = 3 * time.Second

// TypeControl implements control.ListChoices and control.SurveyUnits.
func (service) TypeControl(ctx context.Context, code uint32, in []byte) ([]byte, uint32) {
	const invalidFunction = 1
	switch {
	case code == control.SurveyUnits:
		return surveyUnits(ctx, in)
	case code != control.ListChoices:
		return nil, invalidFunction
	case unitgate.Booted():
		return choices.Encode(listUnits(ctx)), 0
	}
	return choices.Encode(listInitScripts()), 0
}

func surveyUnits(ctx context.Context, in []byte) ([]byte, uint32) {
	const invalidParameter = 87
	var request units.SurveyRequest
	if json.Unmarshal(in, &request) != nil || len(request.Names) > units.MaxSurveyed {
		return nil, invalidParameter
	}
	ctx, cancel := context.WithTimeout(ctx, surveyTimeout)
	defer cancel()
	out, _ := json.Marshal(unitsurvey.Read(ctx, request.Names...)) //nolint:errchkjson // all fields can be encoded
	return out, 0
}

// listUnits returns the units that have a file, and that a resource could name.
func listUnits(ctx context.Context) ([]choices.Entry, error) {
	ctx, cancel := context.WithTimeout(ctx, listTimeout)
	defer cancel()
	conn, err := connect(ctx)
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	files, err := conn.ListUnitFilesByPatternsContext(ctx, nil, []string{"*.service", "*.timer", "*.socket", "*.path", "*.target"})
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
	}
	return units.CheckNew(name) == nil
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
