package fileserver

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"clusd/internal/api/fileserver"
	"clusd/internal/host/atomicfile"
	"clusd/internal/host/samba"
	"clusd/internal/workload/tool"
	"clusd/resmon/types"
)

// passwordFile is the database of local users in a server's state.
const passwordFile = "passdb.tdb"

// stateLink leads from a server's directory in /run to its state.
const stateLink = "disk"

// lastingDatabases are links from a server's directory in /run to its disk. Sockets, locks and the
// registry of shares stay in /run, and so end with the server.
var lastingDatabases = []string{"private/secrets.tdb", "state/autorid.tdb", "state/group_mapping.tdb", "state/account_policy.tdb"}

// sambaSetup is a directory in /run with all that the programs of one Samba need.
type sambaSetup struct {
	env       types.Env
	dir       string
	state     *serverState // nil if the server uses the users of the node
	variables []string     // added to the environment
}

func (c *sambaSetup) path(name string) string { return filepath.Join(c.dir, name) }

func (c *sambaSetup) config() string { return c.path("smb.conf") }

// write replaces a file in the directory. Each start writes these files again.
func (c *sambaSetup) write(name, text string, mode os.FileMode) error {
	return atomicfile.WriteVolatile(c.path(name), []byte(text), mode)
}

// passdb names the server's own password database. The link spares Samba a mount point that it
// could not parse.
func (c *sambaSetup) passdb() string { return "tdbsam:" + c.path(stateLink+"/"+passwordFile) }

// run runs one of Samba's tools. input is for passwords, which must not be on a command line.
func (c *sambaSetup) run(ctx context.Context, input, name string, args ...string) (string, error) {
	command := types.Command{Args: append([]string{"-s", c.config()}, args...), Env: c.variables}
	if input != "" {
		command.Input = []byte(input)
	}
	if input != "" && name == "net" {
		command.Env = append([]string{"PASSWD_FD=0"}, c.variables...)
	}
	return tool.RunCommand(ctx, c.env, name, command)
}

// networkName returns the properties of the first Network Name that the server depends on.
func (s *server) networkName() types.Properties {
	for _, p := range s.resource.Providers {
		if strings.EqualFold(p.Type, "Network Name") {
			return p.Properties
		}
	}
	return nil
}

// configure fills a directory for a server with the given state, which may be nil.
func (s *server) configure(ctx context.Context, dir string, state *serverState) (*sambaSetup, error) {
	addresses, err := s.addresses()
	if err != nil {
		return nil, err
	}
	lines, err := samba.Standalone(dir)
	if err != nil {
		return nil, err
	}
	c := &sambaSetup{env: s.env, dir: dir, state: state}
	name, sid, passdb := s.name(), sidOf(s.resource.ID), "tdbsam:"+s.nodePasswords()
	if state != nil {
		if err = c.attach(); err != nil {
			return nil, err
		}
		name, sid, passdb = cmp.Or(state.Domain.Computer, name), state.SID, c.passdb()
		lines = append(lines, "winbindd socket directory = "+c.path(samba.WinbindDir))
	}
	if state.joined() {
		lines = append(lines, memberOptions(state.Domain)...)
	}
	lines = append(lines,
		"registry shares = yes", "smb ports = "+s.port(), "log file = /dev/stdout", "max log size = 0",
		"passdb backend = "+passdb, "interfaces = "+strings.Join(addresses, " "), "bind interfaces only = yes",
		"strict sync = yes", hidingState("veto files = "))
	lines = append(lines, withoutGuests...)
	lines = append(lines, "include = "+c.path(guestsFile))
	if name != "" {
		lines = append(lines, "netbios name = "+name)
	}
	for _, o := range s.options() {
		lines = append(lines, hidingState(o))
	}
	if err = c.write("smb.conf", strings.Join(lines, "\n")+"\n", 0o600); err != nil {
		return nil, err
	}
	return c, c.setSID(ctx, sid)
}

// setSID writes only if it must, so that a server starts on a full disk.
func (c *sambaSetup) setSID(ctx context.Context, sid string) error {
	if c.state != nil {
		if out, err := c.run(ctx, "", "net", "getlocalsid"); err == nil && strings.HasSuffix(out, " "+sid) {
			return nil
		}
	}
	_, err := c.run(ctx, "", "net", "setlocalsid", sid)
	return err
}

// optionName returns the name in a line of smb.conf, without the case and spaces that Samba ignores.
func optionName(line string) string {
	name, _, _ := strings.Cut(line, "=")
	return strings.ToLower(strings.Join(strings.Fields(name), ""))
}

// hidingState adds the state directory to a line that sets "veto files", because a share may be the
// whole disk. It returns other lines unchanged.
func hidingState(line string) string {
	if optionName(line) != "vetofiles" {
		return line
	}
	_, names, _ := strings.Cut(line, "=")
	return "veto files = /" + fileserver.StateDir + "/" + strings.TrimPrefix(strings.Trim(names, "\" \t"), "/")
}

// refuseOptions fails if Options has a line whose optionName begins with one of the prefixes.
func (s *server) refuseOptions(prefixes ...string) error {
	for _, o := range s.options() {
		if slices.ContainsFunc(prefixes, func(p string) bool { return strings.HasPrefix(optionName(o), p) }) {
			return fmt.Errorf("property Options: %q would override how clusd keeps the server's users: remove it, and restart the server", o)
		}
	}
	return nil
}

// attach links the directory to the state. Through nss_wrapper, it gives Samba its own Unix users
// and its own winbindd, so nothing of the node changes.
func (c *sambaSetup) attach() error {
	_, err := tool.Find(samba.WrapperLibrary)
	if err != nil {
		return err
	}
	c.variables = samba.Environment(c.dir)
	if c.state.joined() {
		if err = domainPrograms(); err != nil {
			return err
		}
		c.variables = samba.MemberEnvironment(c.dir)
	}
	links := map[string]string{stateLink: c.state.dir}
	for _, name := range lastingDatabases {
		links[name] = filepath.Join(c.state.dir, filepath.Base(name))
	}
	for name, target := range links {
		if err = errors.Join(os.RemoveAll(c.path(name)), os.Symlink(target, c.path(name))); err != nil {
			return err
		}
	}
	return errors.Join(c.writeUsers(), c.write("environment", strings.Join(c.variables, "\n")+"\n", 0o644))
}

// writeUsers writes the files of nss_wrapper. Running processes notice the change.
func (c *sambaSetup) writeUsers() error {
	passwd, err := os.ReadFile("/etc/passwd")
	if err != nil {
		return err
	}
	group, err := os.ReadFile("/etc/group")
	if err != nil {
		return err
	}
	return errors.Join(
		c.write("passwd", c.state.Passwd(string(passwd)), 0o644), c.write("group", samba.Group(string(group)), 0o644))
}
