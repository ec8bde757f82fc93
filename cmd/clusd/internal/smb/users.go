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

// user is an account or a Kerberos principal, as one smbd knows it.
type user struct {
	unix    string
	names   string // what Samba's user name map matches
	id      *auth.Identity
	account *auth.Account // nil for a principal
	allowed bool          // may read the cluster
}

// users holds the accounts at the start of one connection.
type users struct {
	list   []*user
	realms map[string]*user // the entries *@REALM of auth.principals, by realm
}

// newUsers numbers the accounts and principals, and checks their access.
func newUsers(accounts []*auth.Account, principals []auth.PrincipalSID, security *sd.Descriptor) *users {
	u := &users{realms: map[string]*user{}}
	add := func(names string, id *auth.Identity, account *auth.Account) *user {
		id.Groups = append([]string{auth.SIDEveryone, auth.SIDNetwork, auth.SIDAuthenticatedUsers}, id.Groups...)
		return &user{fmt.Sprint("u", len(u.list)+1), names, id, account, mayRead(security, id)}
	}
	for _, a := range accounts {
		if !a.Disabled && mappable(a.Name) {
			u.list = append(u.list, add(a.Name, &auth.Identity{User: a.Name, SID: a.SID, Groups: a.Groups}, a))
		}
	}
	for _, p := range principals {
		name, realm, _ := strings.Cut(p.Principal, "@")
		id := &auth.Identity{User: name, Domain: realm, SID: p.SID, Shared: true}
		switch {
		case name == "*" && u.realms[realm] == nil:
			u.realms[realm] = add("", id, nil)
		case mappable(p.Principal):
			u.list = append(u.list, add(realm+`\`+name, id, nil))
		}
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
	token, err := sd.NewToken(id.SID, id.Groups...)
	return err == nil && admin.LevelOf(security, token) >= admin.LevelRead
}

// find returns the user that smbd has logged on, or nil if ClusAPI would refuse the logon.
func (u *users) find(unix, realm string, kerberos bool) *user {
	if unix == otherUser && kerberos {
		return u.realms[realm]
	}
	i := slices.IndexFunc(u.list, func(e *user) bool { return e.unix == unix })
	if i < 0 || kerberos != (u.list[i].account == nil) || kerberos && u.list[i].id.Domain != realm {
		return nil
	}
	return u.list[i]
}

// valid returns the Unix users that may connect to a share or open a pipe. An empty list would
// admit everyone, so it begins with a user that cannot log on.
func (u *users) valid() string {
	names := []string{"root"}
	if len(u.realms) > 0 { // smbd cannot tell the realms apart, so the connection checks these
		names = append(names, otherUser)
	}
	for _, e := range u.list {
		if e.allowed {
			names = append(names, e.unix)
		}
	}
	return strings.Join(names, " ")
}

// files returns the contents of the files that describe the users, by name.
func (u *users) files() map[string]string {
	var passwd, smbpasswd, names strings.Builder
	unixUser := func(name string, uid, gid int) { fmt.Fprintf(&passwd, "%s:x:%d:%d::/:/bin/false\n", name, uid, gid) }
	unixUser("root", 0, 0)
	unixUser("nobody", nobodyID, nobodyID)
	unixUser(otherUser, firstUID, nobodyID)
	for i, e := range u.list {
		uid := firstUID + 1 + i
		unixUser(e.unix, uid, nobodyID)
		fmt.Fprintf(&names, "!%s = \"%s\"\n", e.unix, e.names) // the ! ends the search at a match
		if e.account != nil {
			// There is no LM hash, and the password does not expire.
			fmt.Fprintf(&smbpasswd, "%s:%d:%s:%X:[UX         ]:LCT-00000001:\n", e.unix, uid, strings.Repeat("X", 32), e.account.NTHash)
		}
	}
	return map[string]string{
		"passwd": passwd.String(), "group": fmt.Sprintf("root:x:0:\nnogroup:x:%d:\n", nobodyID),
		"smbpasswd": smbpasswd.String(), "usermap": names.String() + otherUser + " = *\n",
	}
}
