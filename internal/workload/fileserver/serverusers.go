package fileserver

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"

	"clusd/internal/api/fileserver"
	"clusd/internal/host/samba"
	"clusd/internal/workload/tool"
)

// The range of the UIDs that a node gives to people.
const firstPersonUID, lastPersonUID = 1000, 60000

// As on Windows, BUILTIN\Users contains every local or domain user, and no guest.
const builtinUsers, authenticatedUsers = "S-1-5-32-545", "S-1-5-11"

func nodeUsers() ([]samba.User, error) {
	text, err := os.ReadFile("/etc/passwd")
	return samba.ParsePasswd(string(text)), err
}

// createState prepares a state with the help of the directory dir. It counts once it is saved.
func (s *server) createState(ctx context.Context, dir string) (*sambaSetup, error) {
	if err := s.refuseOptions("passdbbackend", "realm"); err != nil {
		return nil, err
	}
	state, err := newState(s.resource)
	if err != nil {
		return nil, err
	}
	c, err := s.configure(ctx, dir, state)
	if err != nil {
		return nil, err
	}
	_, err = c.run(ctx, "", "net", "groupmap", "add", "sid="+builtinUsers, "ntgroup=Users", "unixgroup="+samba.UsersGroup, "type=builtin")
	if err == nil {
		_, err = c.run(ctx, "", "net", "groupmap", "addmem", builtinUsers, authenticatedUsers)
	}
	return c, err
}

// passwords returns the entries of a password database by name.
func (c *sambaSetup) passwords(ctx context.Context, backend string) (map[string]string, error) {
	out, err := c.run(ctx, "", "pdbedit", "--backend="+backend, "--list", "--smbpasswd-style")
	if err != nil && len(samba.ParsePasswords(out)) > 0 { // err may quote a hash
		err = fmt.Errorf("pdbedit has listed only a part of %s", backend)
	}
	return samba.ParsePasswords(out), err
}

// users returns the users that have a password. An interrupted request may leave one without.
func (c *sambaSetup) users(ctx context.Context) ([]fileserver.User, error) {
	passwords, err := c.passwords(ctx, c.passdb())
	users := []fileserver.User{}
	for _, name := range slices.Sorted(maps.Keys(passwords)) {
		if u := c.state.Find(name); u != nil {
			users = append(users, fileserver.User{Name: u.Name, UID: u.UID})
		}
	}
	return users, err
}

// changeUser adds or removes a user, or sets its password. The caller saves the state. Until then
// a running server does not know a new UID, so no file can get one that a power cut would free.
func (c *sambaSetup) changeUser(ctx context.Context, r *fileserver.Request) error {
	users, err := c.users(ctx)
	if err != nil {
		return err
	}
	known := slices.ContainsFunc(users, func(u fileserver.User) bool { return strings.EqualFold(u.Name, r.User) })
	switch {
	case known && r.Verb == fileserver.AddUser:
		return fmt.Errorf("the file server already has a user %s", r.User)
	case !known && r.Verb != fileserver.AddUser:
		return fmt.Errorf("the file server has no user %s", r.User)
	case !known:
		if err = c.addUnixUser(r.User); err != nil {
			return err
		}
	}
	u := c.state.Find(r.User)
	if r.Verb == fileserver.RemoveUser {
		u.Removed = true
		_, err = c.run(ctx, "", "pdbedit", "--delete", "--user="+u.Name)
		return err
	}
	_, err = c.run(ctx, strings.Repeat(r.Password+"\n", 2), "pdbedit", "--create", "--password-from-stdin", "--user="+u.Name)
	return err
}

func (c *sambaSetup) addUnixUser(name string) error {
	node, err := nodeUsers()
	if err != nil {
		return err
	}
	for _, u := range node {
		if strings.EqualFold(u.Name, name) && (u.UID < firstPersonUID || u.UID > lastPersonUID) {
			return fmt.Errorf("%s is a system account of the node: choose another name", u.Name)
		}
	}
	if earlier := c.state.Find(name); earlier != nil { // its removal was interrupted
		earlier.Removed = true
	}
	c.state.Add(name, node)
	return c.writeUsers()
}

// inherit copies the users that the server would admit on this node without a state of its own,
// except those that it has or had. The caller saves the state.
func (s *server) inherit(ctx context.Context, c *sambaSetup) error {
	if s.ownUsers() || !tool.Exists(s.nodePasswords()) {
		return nil
	}
	from := "tdbsam:" + s.nodePasswords()
	passwords, err := c.passwords(ctx, from)
	node, unread := nodeUsers()
	if err = errors.Join(err, unread); err != nil {
		return err
	}
	for _, name := range slices.Sorted(maps.Keys(passwords)) {
		if c.state.EverHad(name) {
			continue
		}
		i := slices.IndexFunc(node, func(u samba.User) bool { return strings.EqualFold(u.Name, name) })
		if i < 0 {
			// Without any Unix user, it could not log on here before either.
			if _, unknown := tool.Run(ctx, s.env, "getent", "--", "passwd", name); unknown == nil {
				err = errors.Join(err, fmt.Errorf("the Samba user %s is not in /etc/passwd, and would lose the groups of its directory service", name))
			}
			continue
		}
		before := c.state.Users
		c.state.Inherit(node[i], node)
		if failed := c.copyPassword(ctx, from, name, passwords[name]); failed != nil {
			c.state.Users = before
			err = errors.Join(err, fmt.Errorf("copy the Samba user %s: %w", name, failed), c.writeUsers())
		}
	}
	return err
}

// copyPassword copies a user with its SID, to which permissions may refer. If a user of another node
// has that SID, it copies fields, which have none.
func (c *sambaSetup) copyPassword(ctx context.Context, from, name, fields string) error {
	const file = "private/smbpasswd"
	if err := errors.Join(c.writeUsers(), c.write(file, fmt.Sprintf("%s:%d:%s\n", name, c.state.Find(name).UID, fields), 0o600)); err != nil {
		return err
	}
	var refusal error
	for _, source := range []string{from, "smbpasswd:" + c.path(file)} {
		out, failed := c.run(ctx, "", "pdbedit", "--import="+source, "--export="+c.passdb(), "--user="+name)
		now, err := c.passwords(ctx, c.passdb()) // the exit status does not tell
		if err != nil || now[name] != "" {
			return err
		}
		refusal = errors.Join(failed, errors.New(out))
	}
	return refusal
}
