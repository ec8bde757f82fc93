// Package stonith turns fence agents into resource types, and runs them. These are the fence_*
// programs that Pacemaker also uses. The agent fence_NAME becomes the type stonith:fence_NAME, and a
// resource of that type describes one device that can switch nodes off.
//
// An agent's meta-data is read only once the properties of a device are needed, because there are
// about eighty agents and each is slow to start.
package stonith

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"clusd/resmon/types"
)

// DefaultFolder is where distributions put fence agents.
const DefaultFolder = "/usr/sbin"

// Prefix begins the names of all types of this package.
const Prefix = "stonith:"

const (
	filePrefix      = "fence_"
	manualAgent     = "fence_ack_manual" // an interactive tool, not an agent
	monitorInterval = 10 * time.Minute   // each check logs in to the device
)

// IsType reports whether a resource type describes fencing devices.
func IsType(name string) bool {
	const start = Prefix + filePrefix
	return len(name) > len(start) && strings.EqualFold(name[:len(start)], start)
}

// Agents is the family of resource types for the fence agents in a directory. It is safe for
// concurrent use.
type Agents struct {
	folder string

	mu        sync.Mutex             // guards described, and is held while an agent runs
	described map[string]description // by file
}

// description is the meta-data of an agent.
type description struct {
	types.Info
	asked time.Time
}

// refreshAge is the age at which List asks an agent again. Its meta-data can depend on other files.
const refreshAge = 5 * time.Minute

var _ types.Family = (*Agents)(nil)

// Folder returns the family of the agents in a directory.
func Folder(folder string) *Agents {
	return &Agents{folder: folder, described: map[string]description{}}
}

// Find returns the type with the given name.
func (a *Agents) Find(name string) (types.Kind, error) {
	if !IsType(name) {
		return types.Kind{}, fmt.Errorf("%w: %s", types.ErrUnknownType, name)
	}
	kinds, err := a.list()
	if err != nil {
		return types.Kind{}, err
	}
	for _, k := range kinds {
		if strings.EqualFold(k.Name, name) {
			return k, nil
		}
	}
	return types.Kind{}, fmt.Errorf("resource type %s: there is no agent %s in %s on this node: install the package that has it",
		name, name[len(Prefix):], a.folder)
}

// List returns the types of all agents, without their properties.
func (a *Agents) List(context.Context) ([]types.Kind, error) {
	a.refresh()
	return a.list()
}

// refresh reads old descriptions again. It runs the agents without the lock, and keeps a description
// if that fails, so that it can neither delay nor prevent a power-off.
func (a *Agents) refresh() {
	a.mu.Lock()
	described := maps.Clone(a.described)
	a.mu.Unlock()
	for file, d := range described {
		if time.Since(d.asked) < refreshAge || version(file) != d.Version {
			continue
		}
		if info, err := readMetadata(file); err == nil {
			info.Version = d.Version
			d.Info = info
		}
		d.asked = time.Now()
		a.mu.Lock()
		a.described[file] = d
		a.mu.Unlock()
	}
}

func (a *Agents) list() ([]types.Kind, error) {
	entries, err := os.ReadDir(a.folder)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("list the fence agents: %w", err)
	}
	var kinds []types.Kind
	for _, e := range entries {
		if !IsType(Prefix+e.Name()) || e.Name() == manualAgent || strings.Contains(e.Name(), `\`) {
			continue
		}
		if file := filepath.Join(a.folder, e.Name()); version(file) != "" {
			kinds = append(kinds, a.kind(file))
		}
	}
	return kinds, nil
}

// version identifies the content of a program without reading it. It returns "" for any other file.
func version(file string) string {
	s, err := os.Stat(file)
	if err != nil || !s.Mode().IsRegular() || s.Mode()&0o111 == 0 {
		return ""
	}
	target, _ := filepath.EvalSymlinks(file) // the files of a package have the same time
	return fmt.Sprintf("%d-%d-%s", s.Size(), s.ModTime().UnixNano(), filepath.Base(target))
}

// outline returns what is known about an agent's type without running the agent.
func outline(file string) types.Info {
	return types.Info{
		Name: Prefix + filepath.Base(file), File: file, Contained: true, Suspendable: true,
		LooksAlive: monitorInterval, IsAlive: monitorInterval, OneOf: []string{Plugs},
	}
}

func (a *Agents) kind(file string) types.Kind {
	info := outline(file)
	describe := func() (types.Info, error) { return a.describe(file) }
	info.Describe = describe
	info.Check = func(p types.Properties) error {
		whole, err := describe()
		if err != nil {
			return err
		}
		return whole.Validate(p)
	}
	return types.Kind{Info: info, Code: code{describe}}
}

// describe returns the whole description of an agent's type. It runs the agent once per version.
func (a *Agents) describe(file string) (types.Info, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	now := version(file)
	if d, ok := a.described[file]; ok && d.Version == now {
		return d.Info, nil
	}
	info, err := readMetadata(file)
	if err != nil {
		return info, fmt.Errorf("meta-data of %s: %w", file, err)
	}
	info.Version = now
	a.described[file] = description{info, time.Now()}
	return info, nil
}
