// Package plugin runs third-party resource types: executables in a directory that implement
// pb/type.proto. Each resource has its own process in its own scope, so a faulty plugin affects
// only that resource.
package plugin

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"google.golang.org/protobuf/encoding/protojson"

	"clusd/resmon/pb"
	"clusd/resmon/types"
)

// Protocol is the version of pb/type.proto that this package implements.
const Protocol = 1

// Limits on the run time and the output of describe and validate.
const (
	commandTimeout = 10 * time.Second
	maxOutputBytes = 1 << 20
)

// describeRetryAfter is how long a failed describe is cached. It is less than the minute between a
// node's scans for types.
const describeRetryAfter = 50 * time.Second

// folder is a types.Family.
type folder struct {
	dir, cache string

	mu    sync.Mutex // guards known
	known map[string]entry
}

// entry is the cached result for one version of a file.
type entry struct {
	size int64
	time time.Time
	kind types.Kind
	err  error
	till time.Time // when err expires
}

// Folder returns the family of the plugins in dir. List saves their descriptions in the directory
// cache, which it creates if needed, so that Find in other processes can use them.
func Folder(dir, cache string) types.Family {
	return &folder{dir: dir, cache: cache, known: map[string]entry{}}
}

// Find returns the type with the given name. Only List reports why a plugin is unusable.
func (f *folder) Find(name string) (types.Kind, error) {
	named := func(k types.Kind) bool { return strings.EqualFold(k.Name, name) }
	kinds := f.cachedKinds()
	if !slices.ContainsFunc(kinds, named) {
		kinds, _ = f.List(context.Background())
	}
	if i := slices.IndexFunc(kinds, named); i >= 0 {
		return kinds[i], nil
	}
	return types.Kind{}, fmt.Errorf("%w: %s", types.ErrUnknownType, name)
}

// executable is a file that may be the program of a type.
type executable struct {
	path string
	fs.FileInfo
}

func (f *folder) executables() (list []executable, err error) {
	files, err := os.ReadDir(f.dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	for _, file := range files {
		path := filepath.Join(f.dir, file.Name())
		info, statErr := os.Stat(path)
		if statErr == nil && info.Mode().IsRegular() && info.Mode()&0o111 != 0 && !strings.HasPrefix(file.Name(), ".") {
			list = append(list, executable{path, info})
		}
	}
	return list, err
}

// cachedKinds returns the types in the cache. This lets a host avoid running unrelated plugins,
// which may hang.
func (f *folder) cachedKinds() (kinds []types.Kind) {
	files, _ := f.executables() // List reports errors
	for _, x := range files {
		text, err := os.ReadFile(f.cached(x))
		if err != nil || x.safe() != nil {
			continue
		}
		if k, err := parse(x.path, text); err == nil {
			kinds = append(kinds, k)
		}
	}
	return kinds
}

// cached returns the cache file for the description of this version of a plugin.
func (f *folder) cached(x executable) string {
	version := fmt.Appendf(nil, "%d %d %s", x.Size(), x.ModTime().UnixNano(), x.path)
	return filepath.Join(f.cache, fmt.Sprintf("%x.json", sha256.Sum256(version)))
}

// List describes all plugins. It does not run unchanged ones again.
func (f *folder) List(ctx context.Context) ([]types.Kind, error) {
	files, err := f.executables()
	if err != nil {
		return nil, err
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	var list []types.Kind
	var errs []error
	now := map[string]entry{}
	for _, x := range files {
		e := f.look(ctx, x)
		now[x.path] = e
		twice := slices.ContainsFunc(list, func(k types.Kind) bool { return strings.EqualFold(k.Name, e.kind.Name) })
		switch {
		case e.err != nil:
			errs = append(errs, fmt.Errorf("resource type %s: %w", x.path, e.err))
		case twice:
			errs = append(errs, fmt.Errorf("resource type %s: another program is %q already", x.path, e.kind.Name))
		default:
			list = append(list, e.kind)
		}
	}
	f.known = now
	return list, errors.Join(errs...)
}

// look returns the entry for a plugin, running describe unless a result is cached. f.mu is held.
func (f *folder) look(ctx context.Context, x executable) entry {
	if err := x.safe(); err != nil { // permissions can change without the file's content
		return entry{err: err}
	}
	old, ok := f.known[x.path]
	if ok && old.size == x.Size() && old.time.Equal(x.ModTime()) && (old.err == nil || time.Now().Before(old.till)) {
		return old
	}
	e := entry{size: x.Size(), time: x.ModTime(), till: time.Now().Add(describeRetryAfter)}
	var text []byte
	if e.kind, text, e.err = describe(ctx, x); e.err == nil {
		_ = os.MkdirAll(f.cache, 0o700)
		// Without this file, other processes run describe.
		_ = os.WriteFile(f.cached(x), text, 0o600)
	} else if ctx.Err() != nil { // cancelled, so do not cache the error
		e.till = time.Time{}
	}
	return e
}

// safe rejects an executable that users other than root can modify.
func (x executable) safe() error {
	owner, ok := x.Sys().(*syscall.Stat_t)
	if x.Mode()&0o022 != 0 || !ok || int(owner.Uid) != os.Geteuid() && owner.Uid != 0 {
		return errors.New("not run, because users other than root can write to it")
	}
	return nil
}

// describe runs a plugin's describe command, and returns the parsed type and the raw output.
func describe(ctx context.Context, x executable) (k types.Kind, text []byte, err error) {
	if err = x.safe(); err != nil {
		return k, nil, err
	}
	if text, err = run(ctx, x.path, "describe", nil); err != nil {
		return k, nil, err
	}
	k, err = parse(x.path, text)
	return k, text, err
}

func parse(file string, text []byte) (types.Kind, error) {
	d := &pb.Description{}
	if err := (protojson.UnmarshalOptions{DiscardUnknown: true}).Unmarshal(text, d); err != nil {
		return types.Kind{}, fmt.Errorf("invalid output from describe: %w", err)
	}
	return kindOf(file, d)
}

// kindOf builds a type from its description.
func kindOf(file string, d *pb.Description) (types.Kind, error) {
	if !slices.Contains(d.GetProtocol(), Protocol) {
		return types.Kind{}, fmt.Errorf("it speaks versions %v of the protocol, this clusd speaks %d", d.GetProtocol(), Protocol)
	}
	if name := d.GetName(); name == "" || len(name) > 255 || strings.ContainsAny(name, "\\\x00\n") {
		return types.Kind{}, fmt.Errorf("%q cannot be the name of a type", name)
	}
	ms := func(n int64, fallback time.Duration) time.Duration {
		if n <= 0 {
			return fallback
		}
		return time.Duration(n) * time.Millisecond
	}
	i := types.Info{
		Name: d.GetName(), DisplayName: d.GetDisplayName(), File: file, Version: d.GetVersion(), Contained: d.GetContained(),
		LooksAlive: ms(d.GetLooksAliveMs(), types.DefaultLooksAlive), IsAlive: ms(d.GetIsAliveMs(), types.DefaultIsAlive),
		PendingTimeout: ms(d.GetPendingTimeoutMs(), 0), DeadlockTimeout: ms(d.GetDeadlockTimeoutMs(), 0),
	}
	c := &code{file: file, typeControl: d.GetTypeControl(), defaults: types.Properties{}}
	for _, p := range d.GetProperties() {
		q, err := propertyOf(p)
		if err != nil {
			return types.Kind{}, fmt.Errorf("property %q: %w", p.GetName(), err)
		}
		i.Properties = append(i.Properties, q)
		if p.GetStandard() != nil && !q.ReadOnly {
			c.defaults[q.Name] = q.Default
		}
	}
	if d.GetValidates() {
		i.Check = func(p types.Properties) error { return validate(file, i.Name, c.complete(p)) }
	}
	c.info = i
	return types.Kind{Info: i, Code: c}, nil
}

func propertyOf(p *pb.TypeProperty) (types.Property, error) {
	q := types.Property{Name: p.GetName(), Min: p.GetMin(), Max: p.GetMax(), Required: p.GetRequired(), ReadOnly: p.GetReadOnly()}
	if q.Name == "" || len(q.Name) > 255 || strings.ContainsAny(q.Name, "\\\x00\n") {
		return q, errors.New("invalid name")
	}
	for f := types.Binary; f <= types.Long; f++ {
		if f.String() == p.GetFormat() {
			q.Format = f
		}
	}
	if q.Format == 0 {
		return q, fmt.Errorf("unknown format %q", p.GetFormat())
	}
	if q.Format == types.DWORD && q.Max == 0 {
		q.Max = ^uint32(0)
	}
	for _, v := range pb.ToProperties([]*pb.Property{p.GetStandard()}) {
		q.Default = v
	}
	if q.Default == nil {
		q.Default = map[types.Format]any{
			types.SZ: "", types.ExpandSZ: "", types.DWORD: q.Min, types.Long: int32(0), types.QWORD: uint64(0),
			types.MultiSZ: []string(nil), types.Binary: []byte(nil),
		}[q.Format]
	}
	return q, types.Info{Name: "type", Properties: []types.Property{q}}.Validate(types.Properties{q.Name: q.Default})
}

// validate runs a plugin's validate command.
func validate(file, name string, p types.Properties) error {
	in, err := protojson.Marshal(pb.FromResource(types.Resource{Type: name, Properties: p}))
	if err != nil {
		return err
	}
	out, err := run(context.Background(), file, "validate", in)
	if err != nil {
		return fmt.Errorf("%s failed to validate the properties: %w", file, err)
	}
	if text := strings.TrimSpace(string(out)); text != "" {
		return errors.New(text[:min(len(text), 1024)])
	}
	return nil
}

// run runs a short plugin command and returns its output.
func run(ctx context.Context, file, verb string, in []byte) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, commandTimeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, file, verb)
	cmd.Dir, cmd.Env, cmd.Stdin = "/", []string{"PATH=" + os.Getenv("PATH"), "LC_ALL=C"}, bytes.NewReader(in)
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	cmd.WaitDelay = time.Second // its children may hold the pipes open
	var out, problems bounded
	cmd.Stdout, cmd.Stderr = &out, &problems
	err := cmd.Run()
	switch {
	case ctx.Err() != nil:
		return nil, fmt.Errorf("%s did not end within %v", verb, commandTimeout)
	case err != nil:
		return nil, fmt.Errorf("%s: %w: %s", verb, err, strings.TrimSpace(string(problems.b[:min(len(problems.b), 512)])))
	case out.over:
		return nil, fmt.Errorf("%s: output exceeds %d bytes", verb, maxOutputBytes)
	}
	return out.b, nil
}

// bounded keeps the first maxOutputBytes bytes written to it.
type bounded struct {
	b    []byte
	over bool
}

func (w *bounded) Write(b []byte) (int, error) {
	n := min(len(b), maxOutputBytes-len(w.b))
	w.b, w.over = append(w.b, b[:n]...), w.over || n < len(b)
	return len(b), nil
}
