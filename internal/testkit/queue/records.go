package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"clusd/internal/testkit/queue/sandbox"
)

// result describes a job that has run to its end.
type result struct {
	tally
	sandbox.Usage
	Took time.Duration
}

func (r result) failed() bool { return len(r.Failures) > 0 }

// record is the last result of a job on this machine.
type record struct {
	result
	Files    []string  // the files that the job opened; nil stands for the whole source tree
	Inputs   string    // the digest of its inputs; empty if they changed while it ran
	LastPass time.Time // on any inputs
	Earlier  []string  // the failures of earlier runs on the same inputs
}

// cost returns what the job has taken, if it has passed.
func (r record) cost() (c cost, measured bool) {
	return cost{seconds: (r.Took - r.Stalled).Seconds(), cpu: r.CPU.Seconds()}, r.Took > 0 && !r.failed()
}

// fileName turns the name of a job into that of a file.
func fileName(job string) string { return strings.NewReplacer("/", "-", ":", "_").Replace(job) }

func recordFile(job string) string { return filepath.Join(recordsDir, fileName(job)+".json") }

// readRecords returns the records of the jobs that have one, by their names.
func readRecords(jobs []*job) (map[string]record, error) {
	history := map[string]record{}
	for _, j := range jobs {
		text, err := os.ReadFile(recordFile(j.name))
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		var r record
		if err == nil {
			err = json.Unmarshal(text, &r)
		}
		if err != nil {
			return nil, fmt.Errorf("read %s, which you can delete: %w", recordFile(j.name), err)
		}
		history[j.name] = r
	}
	return history, nil
}

func (r record) save(job string) error {
	text, err := json.Marshal(r)
	if err != nil {
		return err
	}
	file := recordFile(job)
	if err = errors.Join(os.MkdirAll(recordsDir, 0o755), os.WriteFile(file+".new", text, 0o644)); err != nil {
		return err
	}
	return os.Rename(file+".new", file)
}
