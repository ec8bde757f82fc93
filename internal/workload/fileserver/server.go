package fileserver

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
	"strings"
	"sync"
	"sync/atomic"

	"golang.org/x/sync/semaphore"
	"golang.org/x/sys/unix"

	"clusd/internal/api/fileserver"
	"clusd/internal/host/samba"
	"clusd/internal/workload/tool"
	"clusd/resmon/types"
	"clusd/resmon/types/address"
)

// serverType implements File Server: a dedicated Samba server on the names and addresses that it
// depends on, with the shares that File Share resources add. It runs in the resource's scope,
// alongside any other Samba on the node.
type serverType struct{ surveyDevice DeviceSurvey }

// server is one resource.
type server struct {
	env      types.Env
	resource types.Resource

	turn       *semaphore.Weighted // held by a request, or by the supervisor
	restarting sync.RWMutex        // held while an online server starts daemons, and read by polls
	polled     atomic.Bool         // there has been a LooksAlive since the start

	mu      sync.Mutex      // guards what follows
	online  context.Context // ends when the server begins to stop
	leave   context.CancelCauseFunc
	setup   *sambaSetup // as of the start
	daemons []*daemon
	wake    chan struct{} // of the supervisor
	notices [noticeCount]string
	bound   []string // addresses that it listens on

	registration registration
}

func (serverType) Open(env types.Env, r types.Resource) (types.Instance, error) {
	return &server{env: env, resource: r, turn: semaphore.NewWeighted(1)}, nil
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
		return fmt.Errorf("property Name: %q is not a NetBIOS name: 1 to 15 ASCII letters, digits and hyphens", name)
	}
	if p.Number(fileserver.OwnUsers) == 1 && p.Text("PasswordDatabase") != "" {
		return errors.New("property PasswordDatabase: a server with OwnUsers=1 would ignore it: set OwnUsers=0 to take over its users")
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

// name returns the server's NetBIOS name, or "".
func (s *server) name() string {
	provided := strings.ToUpper(cmp.Or(s.networkName().Text("Name"), s.networkName().Text("DnsName")))
	return cmp.Or(s.resource.Properties.Text("Name"), provided[:min(len(provided), netbiosLength)])
}

func (s *server) options() []string { return s.resource.Properties.Texts("Options") }

func (s *server) ownUsers() bool { return s.resource.Properties.Number(fileserver.OwnUsers) == 1 }

// defaultPasswords is the password database of the node's own Samba.
const defaultPasswords = "/var/lib/samba/private/passdb.tdb"

// nodePasswords returns the password database of a server that has no state on its disk.
func (s *server) nodePasswords() string {
	return cmp.Or(s.resource.Properties.Text("PasswordDatabase"), defaultPasswords)
}

// sidOf returns the SID of a file server. Samba would otherwise generate a new one at each start,
// which would invalidate permissions for its users.
func sidOf(id string) string {
	h := sha256.Sum256([]byte(id))
	part := func(i int) uint32 { return binary.LittleEndian.Uint32(h[i:]) }
	return fmt.Sprintf("S-1-5-21-%d-%d-%d", part(0), part(4), part(8))
}

// Online starts the server and waits until it answers. If shares start next, smbd starts after them.
func (s *server) Online(ctx context.Context) error {
	s.releaseDaemons()
	if err := os.MkdirAll(serverDir(s.resource.ID), 0o755); err != nil {
		return err
	}
	for id := range strings.FieldsSeq(string(s.env.Input())) {
		if err := s.awaited().add(id); err != nil {
			return err
		}
	}
	if err := s.start(ctx); err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.online, s.leave = context.WithCancelCause(context.Background())
	s.wake = make(chan struct{}, 1)
	s.wake <- struct{}{}
	go s.supervise(s.online, s.wake) // Terminate waits for its work through s.turn
	return nil
}

// prepare finds or creates the server's state, and writes its configuration.
func (s *server) prepare(ctx context.Context) (c *sambaSetup, err error) {
	dir := serverDir(s.resource.ID)
	state, err := findState(s.resource)
	if err != nil {
		return nil, err
	}
	if state == nil && s.ownUsers() {
		if c, err = s.createState(ctx, dir); err != nil {
			return nil, err
		}
		return c, c.state.save()
	}
	if c, err = s.configure(ctx, dir, state); err != nil {
		return nil, err
	}
	if state == nil {
		if points, _ := mountPointsOf(s.resource); points != nil && s.nodePasswords() == defaultPasswords {
			s.show(usersNotice, "passwords that smbpasswd sets stay on one node: use clusctl fileserver user add")
		}
		return c, nil
	}
	s.show(usersNotice, "")
	had := len(state.Users)
	if err = s.inherit(ctx, c); err != nil { // no reason to keep the others out
		s.show(usersNotice, "not all Samba users of this node can log on: "+err.Error())
	}
	if len(state.Users) > had {
		return c, state.save()
	}
	return c, nil
}

// start starts the daemons. It leaves smbd to the supervisor while shares are awaited.
func (s *server) start(ctx context.Context) error {
	if _, err := tool.Find("smbd"); err != nil {
		return err
	}
	addresses, err := s.addresses()
	if err != nil {
		return err
	}
	c, err := s.prepare(ctx)
	if err != nil {
		return fmt.Errorf("configure Samba: %w", err)
	}
	s.mu.Lock()
	s.bound, s.setup = addresses, c
	s.registration = registration{}
	s.mu.Unlock()
	s.polled.Store(false)
	s.warn(upgradeNotice, types.Trouble{})
	if c.state.joined() {
		if err = s.startWinbind(ctx, c); err != nil {
			return err
		}
	}
	if s.awaited().exists() {
		return nil
	}
	return s.startSmbd(ctx)
}

// startSmbd starts smbd, and waits until it answers.
func (s *server) startSmbd(ctx context.Context) error {
	s.mu.Lock()
	addresses, c := s.bound, s.setup
	s.mu.Unlock()
	if err := checkRegistry(c.config()); err != nil {
		return err
	}
	err := s.startDaemon(ctx, c, "smbd", func() bool { return s.listens(addresses) && s.answers(ctx) == nil })
	if err != nil {
		if rival := s.rival(); rival.Text != "" {
			err = fmt.Errorf("%w; %s: %s", err, rival.Text, rival.Advice)
		}
		return err
	}
	if err = checkRegistry(c.config()); err != nil { // that share's stop may have missed this smbd
		return err
	}
	s.reclaimClients(addresses)
	if c.state != nil { // the daemons may have created databases
		err = c.state.sync()
	}
	s.warn(portNotice, s.rival())
	return errors.Join(err, s.watchDaemons())
}

// endRequests cancels the running request, and refuses later ones.
func (s *server) endRequests() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.leave != nil {
		s.leave(errServerOffline)
	}
}

// Offline stops the server, giving it time to write its clients' files.
func (s *server) Offline(ctx context.Context) error {
	s.endRequests()
	if err := s.endDaemons(ctx); err != nil {
		return err
	}
	return s.Terminate(ctx)
}

func (s *server) Terminate(ctx context.Context) error {
	s.endRequests()
	if !s.turn.TryAcquire(1) { // the request may hang on the disk, or start one more program
		s.releaseDaemons()
		_ = s.env.Scope().Signal(unix.SIGKILL) // Kill reports what is left
		if err := s.turn.Acquire(ctx, 1); err != nil {
			return fmt.Errorf("a change of the server's users does not end: %w", err)
		}
	}
	defer s.turn.Release(1)
	s.releaseDaemons()
	for subject := range noticeCount {
		s.show(subject, "")
	}
	return errors.Join(s.env.Scope().Kill(ctx), os.RemoveAll(serverDir(s.resource.ID)))
}

func (s *server) LooksAlive(ctx context.Context) error {
	return s.poll(func() error {
		if !s.polled.Swap(true) { // Online does not wait for a domain controller
			s.checkDomain(ctx)
		}
		return s.watchDaemons()
	})
}

func (s *server) IsAlive(ctx context.Context) error {
	return s.poll(func() error {
		s.warn(portNotice, s.rival())
		if err := errors.Join(s.watchDaemons(), s.answers(ctx)); err != nil {
			return err
		}
		s.checkDomain(ctx)
		return nil
	})
}

// poll runs a health check, unless smbd is stopped on purpose.
func (s *server) poll(check func() error) error {
	if !s.restarting.TryRLock() { // the restart reports its own failure
		return nil
	}
	defer s.restarting.RUnlock()
	s.noteGuests()
	var err error
	if !s.awaited().exists() {
		err = check()
	}
	if s.awaited().exists() { // a share may have ended smbd during the check
		s.wakeSupervisor()
		return nil
	}
	if s.upgraded() {
		s.wakeSupervisor()
	}
	return err
}

func (s *server) Active(context.Context) (bool, error) {
	if !s.restarting.TryRLock() {
		return true, nil
	}
	defer s.restarting.RUnlock()
	empty, err := s.env.Scope().Empty()
	return !empty, err
}

func (s *server) Close() error { return nil }
