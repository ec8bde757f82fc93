package ocf

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"clusd/internal/host/atomicfile"
	"clusd/resmon/types"
)

// DefaultFolder is where the specification and all distributions put agents.
const DefaultFolder = "/usr/lib/ocf/resource.d"

// metadataTime limits an agent's meta-data action, and metadataRuns limits how many run at once.
const (
	metadataTime = 20 * time.Second
	metadataRuns = 2
)

// Agents is the family of resource types for the agents in a directory. It is safe for concurrent
// use.
//
// Meta-data is cached on disk, because querying a hundred shell scripts takes seconds; see cache.go.
type Agents struct {
	folder, cache string

	mu    sync.Mutex       // guards known
	known map[string]known // by path
}

var _ types.Family = (*Agents)(nil)

// Folder returns the family of the agents at folder/PROVIDER/NAME. cache is a private directory
// that is created if needed; "" disables the disk cache.
func Folder(folder, cache string) *Agents {
	return &Agents{folder: folder, cache: cache, known: map[string]known{}}
}

// Find returns the type with the given name.
func (a *Agents) Find(name string) (types.Kind, error) {
	if strings.EqualFold(name, types.PromotionType) {
		return a.promotionKind(), nil
	}
	provider, agent, ok := split(name)
	if !ok {
		return types.Kind{}, fmt.Errorf("%w: %s", types.ErrUnknownType, name)
	}
	path := a.path(provider, agent)
	if path == "" {
		return types.Kind{}, fmt.Errorf("resource type %s: there is no agent %s/%s in %s on this node: install the package that has it",
			name, provider, agent, a.folder)
	}
	ctx, cancel := context.WithTimeout(context.Background(), metadataTime)
	defer cancel()
	kind, err := a.kind(ctx, path, true)
	if err != nil {
		return kind, fmt.Errorf("the agent %s is installed, but cannot be used: %w", path, err)
	}
	return kind, nil
}

// split parses a type name.
func split(name string) (provider, agent string, ok bool) {
	if len(name) < len(Prefix) || !strings.EqualFold(name[:len(Prefix)], Prefix) {
		return "", "", false
	}
	provider, agent, ok = strings.Cut(name[len(Prefix):], ":")
	return provider, agent, ok && plainName(provider) && plainName(agent)
}

// plainName reports whether s is a valid provider or agent name. Hidden files are libraries.
func plainName(s string) bool {
	return s != "" && !strings.HasPrefix(s, ".") && !strings.ContainsAny(s, "/:\x00")
}

// path returns the file of an agent, or "" if there is none. Names are case-insensitive.
func (a *Agents) path(provider, agent string) string {
	if path := filepath.Join(a.folder, provider, agent); executable(path) {
		return path
	}
	for _, path := range a.files() {
		dir, file := filepath.Split(path)
		if strings.EqualFold(file, agent) && strings.EqualFold(filepath.Base(dir), provider) {
			return path
		}
	}
	return ""
}

func executable(path string) bool {
	s, err := os.Stat(path)
	return err == nil && s.Mode().IsRegular() && s.Mode()&0o111 != 0
}

// files returns the files of all agents.
func (a *Agents) files() []string {
	var files []string
	all, _ := filepath.Glob(filepath.Join(quote(a.folder), "*", "*")) // only a bad pattern is an error
	for _, path := range all {
		if plainName(filepath.Base(path)) && plainName(filepath.Base(filepath.Dir(path))) && executable(path) {
			files = append(files, path)
		}
	}
	return files
}

// quote escapes the glob metacharacters in a path.
func quote(path string) string {
	return strings.NewReplacer(`\`, `\\`, `*`, `\*`, `?`, `\?`, `[`, `\[`).Replace(path)
}

// List returns the types of all agents, and the type of roles if an agent can be promoted.
func (a *Agents) List(ctx context.Context) ([]types.Kind, error) {
	a.refresh(ctx)
	files := a.files()
	kinds, errs := make([]types.Kind, len(files)), make([]error, len(files))
	slots := make(chan struct{}, metadataRuns)
	var wg sync.WaitGroup
	for i, path := range files {
		slots <- struct{}{}
		wg.Go(func() {
			defer func() { <-slots }()
			kinds[i], errs[i] = a.kind(ctx, path, false)
		})
	}
	wg.Wait()
	var list []types.Kind
	for i, k := range kinds {
		if errs[i] == nil {
			list = append(list, k)
		} else if errors.Is(errs[i], errNoAgent) {
			errs[i] = nil
		}
	}
	if slices.ContainsFunc(list, func(k types.Kind) bool { return k.Promotable }) {
		list = append(list, a.promotionKind())
	}
	return list, errors.Join(errs...)
}

// kind builds the type for an agent's file. used says that the type is wanted for more than a list.
func (a *Agents) kind(ctx context.Context, path string, used bool) (types.Kind, error) {
	k, err := a.load(ctx, path, used)
	if err != nil {
		return types.Kind{}, err
	}
	info := k.agent.Info()
	info.DisplayName, info.File, info.Version, info.Refusal = k.agent.Short, path, k.agent.Version, k.refusal
	info.Reread = func(ctx context.Context) { a.reread(ctx, path) }
	return types.Kind{Info: info, Code: code{agent: k.agent, path: path}}, nil
}

// keep writes a cache file atomically.
func keep(path string, text []byte) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return err
	}
	return atomicfile.Options{Mode: 0o600, Volatile: true, Concurrent: true}.Write(path, text)
}

// askMetadata runs an agent's meta-data action.
func askMetadata(ctx context.Context, path string) ([]byte, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, metadataTime, fmt.Errorf("did not answer within %v", metadataTime))
	defer cancel()
	cmd := exec.CommandContext(ctx, path, "meta-data")
	cmd.Dir = "/"
	cmd.Env = append(standardEnv(), "OCF_RESOURCE_INSTANCE=undef", noPacemaker,
		metaPrefix+"on_node=undef", // libraries call crm_node -n, and Pacemaker's then asks no cluster
		"OCF_RESOURCE_TYPE="+filepath.Base(path), "OCF_RESOURCE_PROVIDER="+filepath.Base(filepath.Dir(path)))
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return unix.Kill(-cmd.Process.Pid, unix.SIGKILL) }
	cmd.WaitDelay = time.Second
	out := limited{maxBytes: maxMetadata + 1}
	output := limited{maxBytes: 1024}
	cmd.Stdout, cmd.Stderr = &out, &output
	err := cmd.Run()
	switch {
	case ctx.Err() != nil:
		return nil, context.Cause(ctx)
	case err != nil && len(bytes.TrimSpace(output.Bytes())) > 0:
		return nil, fmt.Errorf("%w: %s", err, bytes.TrimSpace(output.Bytes()))
	case err != nil:
		return nil, types.ExplainStart(path, err)
	}
	return out.Bytes(), nil
}

// limited keeps the first bytes written to it and discards the rest.
type limited struct {
	bytes.Buffer
	maxBytes int
}

func (l *limited) Write(b []byte) (int, error) {
	l.Buffer.Write(b[:min(len(b), l.maxBytes-l.Len())])
	return len(b), nil
}
