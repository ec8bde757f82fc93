package admin

import "clusd/clusdb/sd"

// Level is a caller's access level. A higher level includes the lower ones ([MS-CMRP] 3.1.4).
type Level uint8

// The access levels.
const (
	LevelNone Level = iota
	LevelRead
	LevelBackup // "Read with Backup Privilege"
	LevelAll
)

// LevelOf returns the level that the cluster's descriptor d grants to a token. It is the access
// decision of every front end.
//
// A blocked account has no level. A member of Backup Operators who is not blocked has at least
// LevelBackup. The backup privilege of Administrators and SYSTEM grants nothing, because removing
// their entries would otherwise leave them the whole registry. A read-only API token has at most
// LevelRead.
func LevelOf(d *sd.Descriptor, t *sd.Token) Level {
	if t.ReadOnly {
		return min(accountLevel(d, t), LevelRead)
	}
	return accountLevel(d, t)
}

func accountLevel(d *sd.Descriptor, t *sd.Token) Level {
	byName, byGroup := blocks(d, t)
	if byName {
		return LevelNone
	}
	granted, err := sd.AccessCheck(d, t, sd.MaximumAllowed, sd.ClusterMapping())
	switch {
	case err == nil && granted&sd.ClusterAll == sd.ClusterAll:
		return LevelAll
	case !byGroup && t.Has(sd.BackupOperators):
		return LevelBackup
	case err == nil && granted&sd.ClusterRead != 0:
		return LevelRead
	}
	return LevelNone
}

// LevelOfAccount is LevelOf for an account with the given SID and groups. An invalid SID has no
// level.
func LevelOfAccount(d *sd.Descriptor, sid string, groups []string) Level {
	token, err := sd.NewToken(sid, groups...)
	if err != nil {
		return LevelNone
	}
	return LevelOf(d, token)
}

// blocks reports whether d denies read access to the account itself, and to one of its groups. The
// first holds wherever the entry is. The second yields to an earlier entry that allows access, as
// on Windows, so that "allow Ann, deny Everyone" locks out everyone except Ann.
func blocks(d *sd.Descriptor, t *sd.Token) (byName, byGroup bool) {
	if d == nil || d.DACL == nil {
		return false, false
	}
	const reading = sd.ClusterRead | sd.GenericRead | sd.GenericWrite | sd.GenericExecute | sd.GenericAll
	for i := range d.DACL.ACEs {
		a := &d.DACL.ACEs[i]
		if a.Type != sd.Deny && a.Type != sd.DenyCallback || a.Flags&sd.InheritOnly != 0 || a.Mask&reading == 0 {
			continue
		}
		byName, byGroup = byName || a.SID == t.User, byGroup || t.Has(a.SID)
	}
	return byName, byGroup
}
