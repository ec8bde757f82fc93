// Package accounts looks up the users and groups of this machine, including those of SSSD, LDAP and
// winbind. Without cgo, package os/user reads only /etc/passwd and /etc/group. So this package asks
// getent(1) for an account that is not in those files.
//
// A directory service may hang, so callers should pass a context with a deadline. An account in the
// files is found even after the context has ended.
package accounts

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"os/user"
	"strconv"
	"strings"
)

// ErrUnknown reports that there is no such account.
var ErrUnknown = errors.New("no such account")

// User is an entry of the database passwd.
type User struct {
	Name, Home string
	UID, GID   uint32
}

// Group is an entry of the database group.
type Group struct {
	Name string
	GID  uint32
}

// UserByName looks up a user.
func UserByName(ctx context.Context, name string) (User, error) {
	if u, err := user.Lookup(name); err == nil {
		return newUser(u)
	}
	if !isName(name) {
		return User{}, ErrUnknown
	}
	return getent(ctx, "passwd", name, parseUser)
}

// UserByID looks up a user.
func UserByID(ctx context.Context, uid uint32) (User, error) {
	if u, err := user.LookupId(fmt.Sprint(uid)); err == nil {
		return newUser(u)
	}
	return getent(ctx, "passwd", fmt.Sprint(uid), parseUser)
}

// GroupByName looks up a group.
func GroupByName(ctx context.Context, name string) (Group, error) {
	if g, err := user.LookupGroup(name); err == nil {
		return newGroup(g)
	}
	if !isName(name) {
		return Group{}, ErrUnknown
	}
	return getent(ctx, "group", name, parseGroup)
}

// GroupByID looks up a group.
func GroupByID(ctx context.Context, gid uint32) (Group, error) {
	if g, err := user.LookupGroupId(fmt.Sprint(gid)); err == nil {
		return newGroup(g)
	}
	return getent(ctx, "group", fmt.Sprint(gid), parseGroup)
}

// Groups returns the IDs of the user's groups. If the directory service fails, it returns those in
// /etc/group, so that a local account does not depend on that service.
func (u User) Groups(ctx context.Context) ([]uint32, error) {
	if out, err := exec.CommandContext(ctx, "id", "-G", "--", u.Name).Output(); err == nil {
		return parseIDs(strings.Fields(string(out))...)
	}
	local, err := (&user.User{Username: u.Name, Gid: fmt.Sprint(u.GID)}).GroupIds()
	if err != nil {
		return nil, err
	}
	return parseIDs(local...)
}

// isName reports whether getent would take a key as a name, and not as an ID.
func isName(key string) bool { return strings.Trim(key, "+-0123456789 \t\n\v\f\r") != "" }

func getent[T any](ctx context.Context, database, key string, parse func(string) (T, error)) (entry T, err error) {
	const exitNotFound = 2
	out, err := exec.CommandContext(ctx, "getent", "--", database, key).Output()
	exit, exited := errors.AsType[*exec.ExitError](err)
	switch {
	case exited && exit.ExitCode() == exitNotFound, errors.Is(err, exec.ErrNotFound):
		return entry, ErrUnknown
	case err != nil && ctx.Err() != nil:
		return entry, fmt.Errorf("getent %s %q: %w", database, key, context.Cause(ctx))
	case err != nil:
		return entry, fmt.Errorf("getent %s %q: %w", database, key, err)
	}
	return parse(string(out))
}

// parseUser parses a line of passwd(5).
func parseUser(line string) (User, error) {
	f := strings.SplitN(line, ":", 7)
	if len(f) != 7 || f[0] == "" {
		return User{}, errors.New("getent printed an invalid user")
	}
	return newUser(&user.User{Username: f[0], Uid: f[2], Gid: f[3], HomeDir: f[5]})
}

// parseGroup parses a line of group(5).
func parseGroup(line string) (Group, error) {
	f := strings.SplitN(line, ":", 4)
	if len(f) != 4 || f[0] == "" {
		return Group{}, errors.New("getent printed an invalid group")
	}
	return newGroup(&user.Group{Name: f[0], Gid: f[2]})
}

func newUser(u *user.User) (User, error) {
	ids, err := parseIDs(u.Uid, u.Gid)
	if err != nil {
		return User{}, err
	}
	return User{Name: u.Username, Home: u.HomeDir, UID: ids[0], GID: ids[1]}, nil
}

func newGroup(g *user.Group) (Group, error) {
	ids, err := parseIDs(g.Gid)
	if err != nil {
		return Group{}, err
	}
	return Group{Name: g.Name, GID: ids[0]}, nil
}

func parseIDs(texts ...string) (ids []uint32, err error) {
	for _, text := range texts {
		id, err := strconv.ParseUint(text, 10, 32)
		if err != nil {
			return nil, fmt.Errorf("invalid ID %q of a user or group", text)
		}
		ids = append(ids, uint32(id))
	}
	return ids, nil
}
