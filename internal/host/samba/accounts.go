package samba

import (
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// The IDs that a File Server gives out. They lie above the default ranges of sssd and of systemd's
// containers, and below 2^31.
const (
	UsersGID    = 2_001_000_000 // of everybody who has logged on, and of no guest
	firstUID    = UsersGID + 1
	uidCount    = 38_000_000
	DomainRange = "2040000000-2139999999"
)

// UsersGroup is the name of the group UsersGID.
const UsersGroup = "fileserver-users"

// Accounts is what a File Server stores beside Samba's databases.
type Accounts struct {
	SID    string `json:"sid"`
	Users  []User `json:"users"`
	Domain Domain `json:"domain,omitzero"`
}

// Domain describes the membership of a server.
type Domain struct {
	Realm     string `json:"realm"`
	Workgroup string `json:"workgroup"`
	Computer  string `json:"computer"` // the name under which the server has joined
}

// User is a Unix user that only a server's own processes see.
type User struct {
	Name    string `json:"name"`
	UID     uint32 `json:"uid"`
	GID     uint32 `json:"gid"`
	Removed bool   `json:"removed,omitempty"` // the entry stays, because files may still have its UID
}

// Find returns the user of a name, unless it was removed, or nil.
func (a *Accounts) Find(name string) *User {
	if i := slices.IndexFunc(a.Users, func(u User) bool { return !u.Removed && strings.EqualFold(u.Name, name) }); i >= 0 {
		return &a.Users[i]
	}
	return nil
}

// EverHad reports whether the server has or had a user of a name.
func (a *Accounts) EverHad(name string) bool {
	return slices.ContainsFunc(a.Users, func(u User) bool { return strings.EqualFold(u.Name, name) })
}

func hasUID(users []User, uid uint32) bool {
	return slices.ContainsFunc(users, func(u User) bool { return u.UID == uid })
}

// Add adds a user with a UID that nobody on the server has had, and none of the node's users has.
// The search starts at a hash, so that the users of two servers differ too.
func (a *Accounts) Add(name string, node []User) {
	hash := sha256.Sum256([]byte(a.SID + " " + strings.ToLower(name)))
	n := binary.LittleEndian.Uint32(hash[:]) % uidCount
	for hasUID(a.Users, firstUID+n) || hasUID(node, firstUID+n) {
		n = (n + 1) % uidCount
	}
	a.Users = append(a.Users, User{Name: name, UID: firstUID + n, GID: UsersGID})
}

// Inherit adds a user of a node. It keeps its IDs, and so its files, unless a user of another node
// came first with the same UID.
func (a *Accounts) Inherit(u User, node []User) {
	if hasUID(a.Users, u.UID) {
		a.Add(u.Name, node)
		return
	}
	a.Users = append(a.Users, u)
}

// The numbers of fields in passwd(5) and group(5).
const passwdFields, groupFields = 7, 4

// entry splits a line of passwd(5) or group(5), and returns its ID. nss_wrapper would reject a whole
// file for one line that is not ok.
func entry(line string, count int) (fields []string, id uint32, ok bool) {
	fields = strings.Split(strings.TrimSuffix(line, "\n"), ":")
	if len(fields) != count || fields[0] == "" || strings.ContainsAny(fields[0][:1], "#+-") {
		return nil, 0, false
	}
	n, err := strconv.ParseUint(fields[2], 10, 32)
	return fields, uint32(n), err == nil
}

// ParsePasswd returns the users in a text of the form passwd(5), and skips all other lines.
func ParsePasswd(text string) (users []User) {
	for line := range strings.Lines(text) {
		fields, uid, ok := entry(line, passwdFields)
		if !ok {
			continue
		}
		if gid, err := strconv.ParseUint(fields[3], 10, 32); err == nil {
			users = append(users, User{Name: fields[0], UID: uid, GID: uint32(gid)})
		}
	}
	return users
}

// Passwd returns the passwd file of the server: its own users, and those in the node's file that
// they do not hide.
func (a *Accounts) Passwd(node string) string {
	var text strings.Builder
	live := slices.DeleteFunc(slices.Clone(a.Users), func(u User) bool { return u.Removed })
	for _, u := range live {
		fmt.Fprintf(&text, "%s:x:%d:%d::/nonexistent:/bin/false\n", u.Name, u.UID, u.GID)
	}
	for line := range strings.SplitSeq(node, "\n") {
		if u := ParsePasswd(line); u != nil && a.Find(u[0].Name) == nil && !hasUID(live, u[0].UID) {
			text.WriteString(line + "\n")
		}
	}
	return text.String()
}

// Group returns the group file of a server: UsersGroup, and the groups in the node's file.
func Group(node string) string {
	lines := []string{fmt.Sprintf("%s:x:%d:", UsersGroup, UsersGID)}
	for line := range strings.SplitSeq(node, "\n") {
		if fields, gid, ok := entry(line, groupFields); ok && gid != UsersGID && fields[0] != UsersGroup {
			lines = append(lines, line)
		}
	}
	return strings.Join(lines, "\n") + "\n"
}

// ParsePasswords reads the output of "pdbedit --list --smbpasswd-style". It maps each name to the
// fields after the UID.
func ParsePasswords(text string) map[string]string {
	users := map[string]string{}
	for line := range strings.SplitSeq(text, "\n") {
		name, rest, _ := strings.Cut(line, ":")
		if _, rest, _ = strings.Cut(rest, ":"); name != "" && strings.Contains(rest, "]:LCT-") {
			users[name] = rest
		}
	}
	return users
}
