package storage

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"clusd/internal/host/samba"
	"clusd/resmon/types"
	"clusd/resmon/types/address"
)

// serverType implements File Server: a dedicated Samba server on the names and addresses that it
// depends on, with the shares that File Share resources add. It runs in the resource's scope,
// alongside any other Samba on the node.
type serverType struct{}

// server is one resource.
type server struct {
	env      types.Env
	resource types.Resource

	mu       sync.Mutex // guards what follows
	process  types.Process
	program  os.FileInfo // the executable that it runs
	upgraded bool        // the status shows that a newer executable is installed
	running  bool
	wanted   bool // an exit counts as a failure
	ended    chan struct{}
	last     string   // last line of output
	bound    []string // addresses that it listens on
}

func (serverType) Open(env types.Env, r types.Resource) (types.Instance, error) {
	return &server{env: env, resource: r}, nil
}

// serverDir returns the directory of a resource's file server on this node.
func serverDir(id string) string { return filepath.Join(samba.FileServerDir, id) }

// configOf returns the path of that server's smb.conf.
func configOf(id string) string { return filepath.Join(serverDir(id), "smb.conf") }

// checkServer validates the properties of a file server.
func checkServer(p types.Properties) error {
	for _, o := range p.Texts("Options") {
		if err := sambaOption(o); err != nil {
			return fmt.Errorf("property Options: %w", err)
		}
	}
	if name := p.Text("Name"); name != "" && !netbios(name) {
		return fmt.Errorf("property Name: %q is not a NetBIOS name: 1 to 15 letters, digits and hyphens", name)
	}
	return checkPasswordDatabase(p)
}

// netbiosLength is the maximum length of a NetBIOS name.
const netbiosLength = 15

func netbios(name string) bool {
	return len(name) <= netbiosLength && strings.Trim(strings.ToLower(name), "abcdefghijklmnopqrstuvwxyz0123456789-") == ""
}

// sambaOption checks a line of smb.conf.
func sambaOption(line string) error {
	name, _, ok := strings.Cut(line, "=")
	name = strings.ToLower(strings.Join(strings.Fields(name), " "))
	switch {
	case !ok || name == "" || strings.ContainsAny(line, "\n\r\x00[]"):
		return fmt.Errorf("%q is not of the form NAME = VALUE", line)
	case slices.Contains([]string{"include", "config backend", "pid directory", "lock directory", "state directory", "private dir", "interfaces", "bind interfaces only"}, name):
		return fmt.Errorf("%q is set by clusd", name)
	}
	return nil
}

// addresses returns the server's addresses on this node: those that it depends on, directly or
// through a Network Name.
func (s *server) addresses() ([]string, error) {
	here, err := net.InterfaceAddrs()
	if err != nil {
		return nil, err
	}
	var list []string
	for _, p := range s.resource.Providers {
		a, err := address.Of(p)
		if err != nil {
			return nil, err
		}
		if a.IsValid() && slices.ContainsFunc(here, func(h net.Addr) bool { n, ok := h.(*net.IPNet); return ok && n.IP.Equal(a.AsSlice()) }) {
			list = append(list, a.String())
		}
	}
	if len(list) == 0 {
		return nil, errors.New("no address that the file server depends on is on this node: make it depend on an IP Address")
	}
	return list, nil
}

// config writes the configuration.
func (s *server) config() error {
	addresses, err := s.addresses()
	if err != nil {
		return err
	}
	dir := serverDir(s.resource.ID)
	lines, err := samba.Standalone(dir)
	if err != nil {
		return err
	}
	name := s.resource.Properties.Text("Name")
	for _, p := range s.resource.Providers {
		if name == "" && strings.EqualFold(p.Type, "Network Name") {
			name = strings.ToUpper(cmp.Or(p.Properties.Text("Name"), p.Properties.Text("DnsName")))
			name = name[:min(len(name), netbiosLength)]
		}
	}
	lines = append(lines,
		"registry shares = yes", "smb ports = "+s.port(), "map to guest = Bad User", "log file = /dev/stdout", "max log size = 0",
		"passdb backend = "+s.passdb(), "interfaces = "+strings.Join(addresses, " "), "bind interfaces only = yes")
	if name != "" {
		lines = append(lines, "netbios name = "+name)
	}
	s.mu.Lock()
	s.bound = addresses
	s.mu.Unlock()
	lines = append(lines, s.resource.Properties.Texts("Options")...)
	return os.WriteFile(configOf(s.resource.ID), []byte(strings.Join(lines, "\n")+"\n"), 0o600)
}

func (s *server) port() string {
	if n := s.resource.Properties.Number("Port"); n != 0 {
		return strconv.FormatUint(uint64(n), 10)
	}
	return "445"
}

// passdb returns the password backend: the node's own Samba users, or the database named by
// PasswordDatabase, for example on one of the group's disks.
func (s *server) passdb() string {
	if path := s.resource.Properties.Text("PasswordDatabase"); path != "" {
		return "tdbsam:" + path
	}
	return "tdbsam:/var/lib/samba/private/passdb.tdb"
}

// sidOf returns the SID of a file server. Samba would otherwise generate a new one at each start,
// which would invalidate permissions for its users.
func sidOf(id string) string {
	h := sha256.Sum256([]byte(id))
	part := func(i int) uint32 { return binary.LittleEndian.Uint32(h[i:]) }
	return fmt.Sprintf("S-1-5-21-%d-%d-%d", part(0), part(4), part(8))
}

// Online starts the server and waits until it answers.
func (s *server) Online(ctx context.Context) error {
	path, err := program("smbd")
	if err != nil {
		return err
	}
	if err = s.config(); err != nil {
		return fmt.Errorf("configure Samba: %w", err)
	}
	if _, err = run(ctx, s.env, "net", "-s", configOf(s.resource.ID), "setlocalsid", sidOf(s.resource.ID)); err != nil {
		return fmt.Errorf("configure Samba: %w", err)
	}
	installed, err := os.Stat(path)
	if err != nil {
		return err
	}
	ended := make(chan struct{})
	s.mu.Lock()
	s.program = installed
	s.running, s.wanted, s.ended, s.last = true, false, ended, ""
	s.mu.Unlock()
	keep := types.KeepOutput(s.env, "smbd")
	process, err := s.env.Scope().Start(types.Command{
		Path: path, Args: s.args(), Env: s.env.Environ(), Dir: "/",
		Output: func(line string) { s.recordOutput(line); keep(line) }, NoWait: true,
	}, func(how error) { s.exited(ended, how) })
	if err != nil {
		return err
	}
	s.mu.Lock()
	s.process = process
	s.mu.Unlock()
	for s.answers(ctx) != nil || !s.listens() {
		select {
		case <-ended:
			return samba.Explain(fmt.Errorf("smbd ended at once: %s", s.whyEnded(ctx)))
		case <-ctx.Done():
			return fmt.Errorf("smbd does not answer: %w", context.Cause(ctx))
		case <-time.After(50 * time.Millisecond):
		}
	}
	s.mu.Lock()
	s.wanted = true
	s.mu.Unlock()
	s.showUpgraded()
	return s.LooksAlive(ctx)
}

func (s *server) args() []string {
	return []string{"--foreground", "--no-process-group", "-s", configOf(s.resource.ID)}
}

// whyEnded returns the reason why smbd has not started. Until it has read its configuration, it
// writes only to the log of the node's own Samba. So after a silent exit, it is started once more
// with --debug-stdout. The first start lacks that flag, which would override a log file in Options.
func (s *server) whyEnded(ctx context.Context) string {
	s.mu.Lock()
	last := s.last
	s.mu.Unlock()
	if last != "" {
		return last
	}
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	if _, err := run(ctx, s.env, "smbd", append(s.args(), "--debug-stdout")...); err != nil && ctx.Err() == nil {
		return err.Error()
	}
	return "it printed no reason; see the logs in /var/log/samba"
}

// showUpgraded shows in the status that Samba was upgraded after the server started. That is not a
// failure, since connected clients can keep working. But Samba loads modules when a client connects
// to a share, and the new modules do not match the old executable.
func (s *server) showUpgraded() {
	path, _ := program("smbd")
	installed, err := os.Stat(path)
	if err != nil { // it is being replaced
		return
	}
	s.mu.Lock()
	upgraded := !os.SameFile(s.program, installed)
	changed := upgraded != s.upgraded
	s.upgraded = upgraded
	s.mu.Unlock()
	switch {
	case changed && upgraded:
		s.env.Status(fmt.Sprintf("Samba was upgraded, and may refuse new connections: clusctl resource restart %q", s.resource.Name), 0)
	case changed:
		s.env.Status("", 0)
	}
}

func (s *server) recordOutput(line string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if line = strings.TrimSpace(line); line != "" {
		s.last = line
	}
}

func (s *server) exited(ended chan struct{}, how error) {
	s.mu.Lock()
	s.running = false
	wanted, last := s.wanted, s.last
	s.mu.Unlock()
	close(ended)
	if wanted {
		s.env.Failed(fmt.Sprintf("smbd has ended (%v): %s", how, last))
	}
}

// listens reports whether the server has its own listening socket on each of its addresses.
// Otherwise the node's Samba, which listens on all addresses, would answer in its place.
func (s *server) listens() bool {
	s.mu.Lock()
	missing := slices.Clone(s.bound)
	s.mu.Unlock()
	for _, family := range []uint8{unix.AF_INET, unix.AF_INET6} {
		all, err := netlink.SocketDiagTCP(family)
		if err != nil && len(all) == 0 { // the kernel lacks sock_diag
			return true
		}
		for _, socket := range all {
			const listening = 10 // TCP_LISTEN
			if socket.State == listening && strconv.Itoa(int(socket.ID.SourcePort)) == s.port() {
				missing = slices.DeleteFunc(missing, func(a string) bool { return a == socket.ID.Source.String() })
			}
		}
	}
	return len(missing) == 0
}

// answers connects to each of the server's addresses that is still on this node. An address that
// was added later is served from the next start.
func (s *server) answers(ctx context.Context) error {
	addresses, err := s.addresses()
	if err != nil {
		return err
	}
	s.mu.Lock()
	addresses = slices.DeleteFunc(addresses, func(a string) bool { return !slices.Contains(s.bound, a) })
	s.mu.Unlock()
	if len(addresses) == 0 {
		return errors.New("the addresses that smbd listens on are gone")
	}
	for _, a := range addresses {
		conn, err := (&net.Dialer{Timeout: 5 * time.Second}).DialContext(ctx, "tcp", net.JoinHostPort(a, s.port()))
		if err != nil {
			return fmt.Errorf("the file server does not answer: %w", err)
		}
		conn.Close()
	}
	return nil
}

// Offline stops the server, giving it time to write its clients' files.
func (s *server) Offline(ctx context.Context) error {
	s.mu.Lock()
	s.wanted = false
	process, running, ended := s.process, s.running, s.ended
	s.mu.Unlock()
	if running && process != nil {
		process.Signal(unix.SIGTERM)
		select {
		case <-ended:
		case <-ctx.Done():
			return fmt.Errorf("smbd does not end: %w", context.Cause(ctx))
		}
	}
	return s.Terminate(ctx)
}

func (s *server) Terminate(ctx context.Context) error {
	s.mu.Lock()
	s.wanted = false
	s.mu.Unlock()
	return errors.Join(s.env.Scope().Kill(ctx), os.RemoveAll(serverDir(s.resource.ID)))
}

func (s *server) LooksAlive(context.Context) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.running {
		return fmt.Errorf("smbd has ended: %s", s.last)
	}
	return nil
}

func (s *server) IsAlive(ctx context.Context) error {
	s.showUpgraded()
	return errors.Join(s.LooksAlive(ctx), s.answers(ctx))
}

func (s *server) Active(context.Context) (bool, error) {
	empty, err := s.env.Scope().Empty()
	return !empty, err
}

func (s *server) Close() error { return nil }
