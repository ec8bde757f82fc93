package smb

import (
	"crypto/rand"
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

	// The stand-ins, as which clusd logs on to smbd when it has checked a password itself.
	allowedUser = "allowed"
	deniedUser  = "denied"
)

// user is a local account, a user of a domain or the owner of a ticket.
type user struct {
	unix    string
	id      *auth.Identity
	account *auth.Account // nil unless it is a local account
	allowed bool          // may read the cluster
}

// users holds the accounts that the smbd of one connection knows.
type users struct {
	local           []*user // the local accounts at the start of the connection
	allowed, denied *user   // the stand-ins
}

// newStandIn returns a user whose name and password no client knows.
func newStandIn(unix string, allowed bool) *user {
	account := &auth.Account{Name: rand.Text()}
	rand.Read(account.NTHash[:])
	return &user{unix: unix, account: account, allowed: allowed}
}

// all returns the users that have a password.
func (u users) all() []*user { return append(slices.Clip(u.local), u.allowed, u.denied) }

// isStandIn reports whether a logon with this name is one that clusd has made.
func (u users) isStandIn(name string) bool {
	return name == u.allowed.account.Name || name == u.denied.account.Name
}

// newUsers numbers the accounts and checks their access.
func newUsers(accounts []*auth.Account, security *sd.Descriptor) (u users) {
	u.allowed, u.denied = newStandIn(allowedUser, true), newStandIn(deniedUser, false)
	for _, a := range accounts {
		if a.Disabled || !mappable(a.Name) {
			continue
		}
		groups := append([]string{auth.SIDEveryone, auth.SIDNetwork, auth.SIDAuthenticatedUsers}, a.Groups...)
		id := &auth.Identity{User: a.Name, SID: a.SID, Groups: groups}
		u.local = append(u.local, &user{fmt.Sprint("u", len(u.local)+1), id, a, mayRead(security, id)})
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

// find returns the local account of a Unix user, or nil.
func (u users) find(unix string) *user {
	return u.first(func(e *user) bool { return e.unix == unix })
}

// withSID returns the local account that has a SID, or nil.
func (u users) withSID(sid string) *user {
	return u.first(func(e *user) bool { return e.id.SID == sid })
}

func (u users) first(match func(*user) bool) *user {
	if i := slices.IndexFunc(u.local, match); i >= 0 {
		return u.local[i]
	}
	return nil
}

// valid returns the Unix users that may connect to a share or open a pipe. otherUser can log on only
// with a ticket that clusd has accepted.
func (u users) valid() string {
	names := []string{otherUser}
	for _, e := range u.all() {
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
	for i, e := range u.all() {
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
