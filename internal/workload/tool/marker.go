package tool

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
)

// MarkerDir holds a marker file for each resource that a tool may have started on this node. The file
// exists from before the start until after the stop.
const MarkerDir = "/run/clusd-started"

// Marker records that a tool may have started a resource. Only the tool knows whether the resource
// is running. The resource keeps running without the tool, for example if its package is removed.
// So a missing tool proves nothing, unless the resource was not started here. The zero value means
// no tool.
type Marker struct {
	Program  string // the tool
	Resource string // the resource's ID

	// MayRun reports, without using the tool, whether the resource may be running or about to run,
	// whoever started it. If it is nil, only what the resource itself started here belongs to it,
	// whatever the name.
	MayRun func() bool
}

// File returns the path of the marker. The type may store data in it.
func (m Marker) File() string { return filepath.Join(MarkerDir, m.Resource) }

// Begin creates the marker. Call it just before the start, after any query to the tool: a tool that
// fails the query has started nothing.
func (m Marker) Begin() error {
	if _, err := Find(m.Program); err != nil {
		return err
	}
	return errors.Join(os.MkdirAll(MarkerDir, 0o755), os.WriteFile(m.File(), nil, 0o600))
}

// there reports whether the tool can and must be asked about the resource. false with a nil error
// means that the resource is not running.
func (m Marker) there() (bool, error) {
	if m.Program == "" {
		return true, nil
	}
	_, missing := Find(m.Program)
	if _, err := os.Stat(m.File()); errors.Is(err, fs.ErrNotExist) && (missing != nil || m.MayRun == nil) {
		return false, nil
	}
	return missing == nil, missing
}

// idle reports whether the resource is known not to be running even if the tool fails, as virsh
// always does on a node without libvirtd.
func (m Marker) idle() bool {
	_, err := os.Stat(m.File())
	return m.MayRun != nil && errors.Is(err, fs.ErrNotExist) && !m.MayRun()
}

// Exists reports whether a file exists, or may exist.
func Exists(file string) bool {
	_, err := os.Stat(file)
	return !errors.Is(err, fs.ErrNotExist)
}

// end removes the marker after the resource has stopped.
func (m Marker) end() error {
	if m.Program == "" {
		return nil
	}
	return os.RemoveAll(m.File())
}
