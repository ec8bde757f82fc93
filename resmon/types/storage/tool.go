package storage

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// started holds a marker file for each resource that a tool may have started on this node. The file
// exists from before the start until after the stop.
const started = "/run/clusd-started"

// tool is the program that starts and stops a resource, and the only one that knows whether it is
// running. The resource keeps running without the tool, for example if its package is removed. So a
// missing tool proves nothing, unless the resource was not started here. The zero value means no
// tool.
type tool struct {
	program, resource string

	// mayRun reports, without using the tool, whether the resource may be running or about to run,
	// whoever started it. If it is nil, only what the resource itself started here belongs to it,
	// whatever the name.
	mayRun func() bool
}

func (t tool) file() string { return filepath.Join(started, t.resource) }

// begin creates the marker. Call it just before the start, after any query to the tool: a tool that
// fails the query has started nothing.
func (t tool) begin() error {
	if _, err := program(t.program); err != nil {
		return err
	}
	return errors.Join(os.MkdirAll(started, 0o755), os.WriteFile(t.file(), nil, 0o600))
}

// there reports whether the tool can and must be asked about the resource. false with a nil error
// means that the resource is not running.
func (t tool) there() (bool, error) {
	if t.program == "" {
		return true, nil
	}
	_, missing := program(t.program)
	if _, err := os.Stat(t.file()); errors.Is(err, fs.ErrNotExist) && (missing != nil || t.mayRun == nil) {
		return false, nil
	}
	return missing == nil, missing
}

// idle reports whether the resource is known not to be running even if the tool fails, as virsh
// always does on a node without libvirtd.
func (t tool) idle() bool {
	_, err := os.Stat(t.file())
	return t.mayRun != nil && errors.Is(err, fs.ErrNotExist) && !t.mayRun()
}

// anyCommandLineHas reports whether any process has one of the strings in its command line, in which each
// argument ends with a NUL.
func anyCommandLineHas(words ...string) bool {
	all, _ := filepath.Glob("/proc/[0-9]*/cmdline") // only a bad pattern is an error
	return slices.ContainsFunc(all, func(file string) bool { return commandLineHas(file, words) })
}

func commandLineHas(file string, words []string) bool {
	b, _ := os.ReadFile(file) // it may have exited
	return slices.ContainsFunc(words, func(w string) bool { return strings.Contains(string(b), w) })
}

// exists reports whether a file exists, or may exist.
func exists(file string) bool {
	_, err := os.Stat(file)
	return !errors.Is(err, fs.ErrNotExist)
}

// end removes the marker after the resource has stopped.
func (t tool) end() error {
	if t.program == "" {
		return nil
	}
	return os.RemoveAll(t.file())
}
