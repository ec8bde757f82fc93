package fileserver

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"unicode"

	"golang.org/x/sys/unix"

	"clusd/internal/host/blockdev"
	"clusd/internal/workload/tool"
	"clusd/resmon/types"
)

// exporter is the program that manages NFS exports.
const exporter = "exportfs"

// exports holds a claim file for each NFS Share that may have an export on this node. The file
// exists from before the export until after its removal, so exports of other shares or from
// /etc/exports are left alone. It lists the resolved directory and then the clients, one per line.
const exports = "/run/clusd-exports"

// checkExport validates the properties of an NFS share.
func checkExport(p types.Properties) error {
	for _, c := range p.Texts("Clients") {
		if c == "" || breaksExport(c) || strings.HasPrefix(c, "-") {
			return fmt.Errorf("property Clients: %q is not a host, a network or * for all", c)
		}
	}
	if o := p.Text("Options"); breaksExport(o) || strings.HasPrefix(o, "-") {
		return fmt.Errorf("property Options: %q is not of the form rw,sync,fsid=1", o)
	}
	return tool.CheckAbsolute(p, "Path")
}

// breaksExport reports whether a client or an option would not stay one word of the NFS server's table.
func breaksExport(word string) bool {
	return strings.ContainsAny(word, ` ()"#`) || strings.ContainsFunc(word, unicode.IsControl)
}

// exportOptions is the default of Options.
const exportOptions = "rw,sync,no_subtree_check"

// export implements NFS Share: a directory that the node's NFS server exports while the resource is
// online.
type export struct {
	env           types.Env
	path, options string
	clients       []string
	claim         string // its file in exports
	file          exportFile

	haltedPolls atomic.Int64 // the polls in a row that have found the NFS server stopped
	halted      tool.Symptom
}

func newExport(env types.Env, r types.Resource) *tool.Steps {
	p := r.Properties
	e := &export{env: env, path: p.Text("Path"), options: p.Text("Options"), clients: p.Texts("Clients"), claim: filepath.Join(exports, r.ID)}
	e.file = exportFileOf(r.ID)
	if len(e.clients) == 0 {
		e.clients = []string{"*"}
	}
	if e.options == "" {
		e.options = exportOptions
	}
	return &tool.Steps{Env: env, Start: e.start, Stop: e.stop, Healthy: e.healthy, Running: func(context.Context) (bool, error) {
		return tool.Exists(e.claim), nil // the kernel may serve an export that has left the table
	}}
}

func (e *export) start(ctx context.Context) error {
	if d, err := os.Stat(e.path); err != nil || !d.IsDir() {
		return fmt.Errorf("property Path: %s is not a directory on this node: make the share depend on the disk that has it", e.path)
	}
	if threads() == 0 {
		return errHalted
	}
	clients, err := addresses(ctx, e.clients)
	if err != nil {
		return err
	}
	path := blockdev.Resolved(e.path) // the name that the NFS server uses
	others, err := e.exported(ctx, path, clients)
	if err != nil {
		return err
	}
	if len(others) > 0 {
		return fmt.Errorf("property Clients: %s is exported to %s already: by another resource, or in /etc/exports", e.path, strings.Join(others, ", "))
	}
	if err = os.MkdirAll(exports, 0o755); err != nil {
		return err
	}
	if err = os.WriteFile(e.claim, []byte(path+"\n"+strings.Join(clients, "\n")), 0o600); err != nil {
		return err
	}
	e.haltedPolls.Store(0)
	e.halted.Reset()
	if err = e.file.write(path, clients, e.options); err != nil { // no reason to keep clients out
		types.SetTrouble(e.env, "file", types.Trouble{
			Kind: types.InDanger, Text: "a restart of the NFS server would remove the export: " + err.Error(),
			Advice: "make " + exportsDir + " writable, and restart the resource",
		})
	}
	// Without -i, a host would inherit the options that a file has for its network.
	err = e.each(ctx, path, clients, "-i", "-o", e.options)
	// The first exportfs on a node exports, but fails because its table does not exist yet.
	if err != nil {
		err = e.each(ctx, path, clients, "-i", "-o", e.options)
	}
	return err
}

// addresses replaces host names by their addresses. exportfs resolves every name in its table on
// each run, and neither lists nor removes a host's exports while DNS is down.
func addresses(ctx context.Context, clients []string) ([]string, error) {
	var all []string
	for _, c := range clients {
		var hosts []netip.Addr
		if c = bare(c); !many(c) {
			var err error
			if hosts, err = lookup(ctx, c); err != nil {
				return nil, fmt.Errorf("property Clients: %w", err)
			}
		}
		if len(hosts) == 0 { // exportfs may know a host that DNS does not
			all = append(all, c)
		}
		for _, a := range hosts {
			all = append(all, a.String())
		}
	}
	slices.Sort(all)
	return slices.Compact(all), nil
}

func (e *export) stop(ctx context.Context, _ bool) error {
	if err := e.file.remove(); err != nil {
		return err
	}
	path, clients, err := e.claimed()
	if err != nil {
		return err
	}
	// An "exportfs -r" may have read the file, and not yet written the table. Unlike a listing, the
	// removal waits for it.
	if failed := e.each(ctx, path, clients, "-u"); failed != nil {
		err = e.checkRemoved(ctx, failed)
	}
	if err != nil {
		if failed := nfsState.unexport(ctx, path, clients); failed != nil {
			return fmt.Errorf("%w; without %s: %w", err, exporter, failed)
		}
	}
	return os.RemoveAll(e.claim)
}

// checkRemoved returns the error of a removal, unless no export is left.
func (e *export) checkRemoved(ctx context.Context, failed error) error {
	own, _, err := e.own(ctx)
	switch {
	case err != nil:
	case len(own) > 0:
		err = failed
	case threads() > 0:
		// exportfs writes its table before it flushes the kernel's cache. If it was killed in between,
		// the kernel serves the export for up to 30 minutes more.
		_, err = tool.Run(ctx, e.env, exporter, "-f")
	}
	return err
}

// restartPolls is the number of polls in a row for which the NFS server may be stopped. By default
// that is about a minute, in which a restart ends and clients only wait.
const restartPolls = 12

func (e *export) healthy(ctx context.Context) error {
	err := e.check(ctx)
	if err != nil && !errors.Is(err, errHalted) {
		// An upgrade of Debian's package empties the table. The export's file restores it, unless a stop
		// has emptied that too. The next check judges the result.
		_, _ = tool.Run(ctx, e.env, exporter, "-a")
	}
	if err != nil { // the server may also have stopped, or restarted, during the check
		err = e.check(ctx)
	}
	if !errors.Is(err, errHalted) {
		e.haltedPolls.Store(0)
		e.halted.Note(e.env, "server", types.Trouble{})
		return err
	}
	if e.haltedPolls.Add(1) > restartPolls {
		return err
	}
	e.halted.Note(e.env, "server", types.Trouble{
		Kind: types.CannotServe, Text: "the NFS server of its node does not run", Advice: "start nfs-server there",
	})
	return nil
}

// check fails unless the NFS server runs and has the export.
func (e *export) check(ctx context.Context) error {
	if threads() == 0 {
		return errHalted
	}
	own, all, err := e.own(ctx)
	switch {
	case threads() == 0:
		return errHalted
	case err != nil:
		return &tool.Error{Tool: exporter, Err: err, CanStop: true}
	case len(own) < all:
		return fmt.Errorf("%s is exported to %d of %d clients", e.path, len(own), all)
	}
	return nil
}

// errHalted reports a stopped NFS server, for which clients would wait forever.
var errHalted = &types.Failure{Retry: types.RetryElsewhere, Err: errors.New("the NFS server of this node does not run: start nfs-server")}

// threads returns the number of kernel NFS server threads. It returns -1 if the kernel has no NFS
// server, in which case another server is assumed. The threads file is missing until the server is
// first started, so the module is checked too.
func threads() int {
	b, _ := os.ReadFile("/proc/fs/nfsd/threads") // on failure, Atoi fails below
	if n, err := strconv.Atoi(strings.TrimSpace(string(b))); err == nil {
		return n
	}
	known, _ := os.ReadFile("/proc/filesystems") // lists a module only once it is loaded
	var system unix.Utsname
	_ = unix.Uname(&system) // always succeeds
	modules := filepath.Join("/lib/modules", unix.ByteSliceToString(system.Release[:]), "kernel/fs/nfsd/nfsd.ko*")
	if module, _ := filepath.Glob(modules); len(module) > 0 || strings.Contains(string(known), "\tnfsd\n") {
		return 0
	}
	return -1
}

// each runs exportfs with args for each client, to export or unexport a directory.
func (e *export) each(ctx context.Context, path string, clients []string, args ...string) error {
	var errs []error
	for _, c := range clients {
		if strings.Contains(c, ":") && !strings.HasPrefix(c, "[") {
			c = "[" + c + "]" // an IPv6 address
		}
		_, err := tool.Run(ctx, e.env, exporter, append(slices.Clone(args), c+":"+path)...)
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}

// claimed returns the directory and the clients in the claim. Without a claim, there are no clients.
func (e *export) claimed() (path string, clients []string, err error) {
	b, err := os.ReadFile(e.claim)
	if errors.Is(err, fs.ErrNotExist) {
		return "", nil, nil
	}
	path, rest, _ := strings.Cut(string(b), "\n")
	return path, strings.Fields(rest), err
}

// own returns the current clients of this resource as the NFS server names them, and the expected
// number of clients.
func (e *export) own(ctx context.Context) (own []string, all int, err error) {
	path, clients, err := e.claimed()
	if err != nil || len(clients) == 0 {
		return nil, len(e.clients), err
	}
	own, err = e.table(ctx, path)
	return slices.DeleteFunc(own, func(name string) bool { return at(clients, name) < 0 }), len(clients), err
}

// table returns all clients to which a directory is exported, by any means.
func (e *export) table(ctx context.Context, path string) ([]string, error) {
	out, err := tool.Run(ctx, e.env, exporter, "-s")
	if err != nil {
		return nil, err
	}
	var all []string
	for line := range strings.Lines(out) {
		if dir, client := parseExport(line); dir == path {
			all = append(all, client)
		}
	}
	return all, nil
}

// parseExport returns the directory and the client in a line of the NFS server's table, or "".
func parseExport(line string) (dir, client string) {
	fields := strings.Fields(line)
	if len(fields) < 2 {
		return "", ""
	}
	client, _, _ = strings.Cut(fields[1], "(")
	return unescape(fields[0]), client
}

// exported returns those of clients to which a directory is already exported, by any means.
func (e *export) exported(ctx context.Context, path string, clients []string) ([]string, error) {
	all, err := e.table(ctx, path)
	if err != nil {
		return nil, err
	}
	var ours []string
	for _, c := range clients {
		name, err := among(ctx, all, c)
		if err != nil {
			return nil, fmt.Errorf("cannot tell whether %s is exported to %s: %w", path, c, err)
		}
		if name != "" {
			ours = append(ours, name)
		}
	}
	return ours, nil
}

// among finds a client among the NFS server's clients, or returns "". A host may be listed under
// any of its names.
func among(ctx context.Context, all []string, client string) (string, error) {
	client = bare(client)
	if i := at(all, client); i >= 0 {
		return all[i], nil
	}
	hosts := slices.DeleteFunc(slices.Clone(all), many)
	if many(client) || len(hosts) == 0 {
		return "", nil
	}
	ours, err := lookup(ctx, client)
	if err != nil {
		return "", err
	}
	for _, h := range hosts {
		theirs, err := lookup(ctx, h)
		if err != nil {
			return "", err
		}
		if slices.ContainsFunc(theirs, func(a netip.Addr) bool { return slices.Contains(ours, a) }) {
			return h, nil
		}
	}
	return "", nil
}

// at returns the index of client in all, or -1.
func at(all []string, client string) int {
	return slices.IndexFunc(all, func(name string) bool { return strings.EqualFold(name, client) })
}

// bare returns a client without the brackets of an IPv6 address.
func bare(client string) string {
	if strings.Contains(client, ":") {
		return strings.NewReplacer("[", "", "]", "").Replace(client)
	}
	return client
}

// many reports whether a client pattern can match more than one host.
func many(client string) bool { return strings.ContainsAny(client, "*?[@/") }

// lookup returns the addresses of a host, or none if it is unknown.
func lookup(ctx context.Context, host string) ([]netip.Addr, error) {
	found, err := net.DefaultResolver.LookupNetIP(ctx, "ip", host)
	if gone := (*net.DNSError)(nil); errors.As(err, &gone) && gone.IsNotFound {
		return nil, nil
	}
	for i, a := range found {
		found[i] = a.Unmap()
	}
	return found, err
}

// unescape undoes the octal escapes of exportfs.
func unescape(s string) string {
	var out strings.Builder
	for i := 0; i < len(s); i++ {
		if s[i] == '\\' && i+3 < len(s) {
			if n, err := strconv.ParseUint(s[i+1:i+4], 8, 8); err == nil {
				out.WriteByte(byte(n))
				i += 3
				continue
			}
		}
		out.WriteByte(s[i])
	}
	return out.String()
}
