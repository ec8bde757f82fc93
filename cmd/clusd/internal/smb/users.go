package smb

import (
	"fmt"
	"slices"
	"strings"
	"unicode"

	"clusd/clusdb/sd"
	"clusd/msrpc/auth"
	"clusd/opnums/admin"
)

// Samba needs a Unix user for each account. clusd creates none on the machine. Each smbd gets its
// own passwd file through nss_wrapper, and a map from the names that clients send to the users in
// that file. The users own no file, and their IDs are in a range that systemd leaves unused.
const (
	firstUID  = 1_900_000_000
	nobodyID  = 65534
	otherUser = "other" // every name that has no entry of its own; it has no password
)

// user is a local account or the owner of a ticket.
type user struct {
	unix    string
	id      *auth.Identity
	account *auth.Account // nil for the owner of a ticket
	allowed bool          // may read the cluster
}

// users holds the local accounts at the start of one connection.
type users []*user

// newUsers numbers the accounts and checks their access.
func newUsers(accounts []*auth.Account, security *sd.Descriptor) (u users) {
	for _, a := range accounts {
		if a.Disabled || !mappable(a.Name) {
			continue
		}
		groups := append([]string{auth.SIDEveryone, auth.SIDNetwork, auth.SIDAuthenticatedUsers}, a.Groups...)
		id := &auth.Identity{User: a.Name, SID: a.SID, Groups: groups}
		u = append(u, &user{fmt.Sprint("u", len(u)+1), id, a, mayRead(security, id)})
	}
	return u
}

// mappable reports whether a name stays plain text between quotes in a user name map. Samba reads
// 512 bytes of a line, and takes a star anywhere in it for a wildcard.
func mappable(name string) bool {
	return name != "" && len(name) < 400 && !strings.ContainsAny(name, `"*\`) && !strings.ContainsFunc(name, unicode.IsControl)
}

// mayRead reports whether ClusAPI lets an account read the cluster and its logs.
func mayRead(security *sd.Descriptor, id *auth.Identity) bool {
	return admin.LevelOfAccount(security, id.SID, id.Groups) >= admin.LevelRead
}

// find returns the account of a Unix user, or nil.
func (u users) find(unix string) *user {
	if i := slices.IndexFunc(u, func(e *user) bool { return e.unix == unix }); i >= 0 {
		return u[i]
	}
	return nil
}

// valid returns the Unix users that may connect to a share or open a pipe. otherUser can log on only
// with a ticket that clusd has accepted.
func (u users) valid() string {
	names := []string{otherUser}
	for _, e := range u {
		if e.allowed {
			names = append(names, e.unix)
		}
	}
	return strings.Join(names, " ")
}

// files returns the contents of the files that describe the users, by name.
func (u users) files() map[string]string {
	var passwd, smbpasswd, names strings.Builder
	unixUser := func(name string, uid, gid int) { fmt.Fprintf(&passwd, "%s:x:%d:%d::/:/bin/false\n", name, uid, gid) }
	unixUser("root", 0, 0)
	unixUser("nobody", nobodyID, nobodyID)
	unixUser(otherUser, firstUID, nobodyID)
	for i, e := range u {
		uid := firstUID + 1 + i
		unixUser(e.unix, uid, nobodyID)
		fmt.Fprintf(&names, "!%s = \"%s\"\n", e.unix, e.account.Name) // the ! ends the search at a match
		// There is no LM hash, and the password does not expire.
		fmt.Fprintf(&smbpasswd, "%s:%d:%s:%X:[UX         ]:LCT-00000001:\n", e.unix, uid, strings.Repeat("X", 32), e.account.NTHash)
	}
	return map[string]string{
		"passwd": passwd.String(), "group": fmt.Sprintf("root:x:0:\nnogroup:x:%d:\n", nobodyID),
		"smbpasswd": smbpasswd.String(), "usermap": names.String() + otherUser + " = *\n",
	}
}
