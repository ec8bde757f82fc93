package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"
)

// result is one attempt at a step. Its numbers include subtests.
type result struct {
	Finished        bool // it ran to its end; in a record, also that the source did not change
	Took            time.Duration
	Passed, Skipped int
	Failures        []string
	Messages        []string // what the failed tests said first
	Slowest         []testTime
}

func (r result) ok() bool { return r.Finished && len(r.Failures) == 0 }

// attempts has the results of one step on one source tree, the oldest first.
type attempts []result

func (a attempts) last() result {
	if len(a) == 0 {
		return result{}
	}
	return a[len(a)-1]
}

// records stores attempts in the files ROOT/FINGERPRINT/STEP.json.
type records struct {
	root string // empty if nothing is stored
	tree string // the fingerprint
}

// refresh selects the records of the current source tree, and reports whether that has changed.
// After an error, nothing is stored any more.
func (r *records) refresh() (changed bool, err error) {
	if r.root == "" {
		return false, nil
	}
	before := r.tree
	if r.tree, err = fingerprint(); err != nil {
		r.root = ""
		return false, fmt.Errorf("results are not recorded: %w", err)
	}
	return r.tree != before, nil
}

func (r *records) file(name string) string { return filepath.Join(r.root, r.tree, name+".json") }

func (r *records) load(name string) (attempts, error) {
	if r.root == "" {
		return nil, nil
	}
	text, err := os.ReadFile(r.file(name))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	var a attempts
	if err = json.Unmarshal(text, &a); err != nil {
		return nil, fmt.Errorf("read %s: %w", r.file(name), err)
	}
	return a, nil
}

func (r *records) save(name string, a attempts) error {
	if r.root == "" {
		return nil
	}
	text, err := json.MarshalIndent(a, "", "\t")
	if err != nil {
		return err
	}
	file := r.file(name)
	if err = os.MkdirAll(filepath.Dir(file), 0o755); err != nil {
		return err
	}
	if err = os.WriteFile(file+".new", text, 0o644); err != nil {
		return err
	}
	return os.Rename(file+".new", file)
}
