package admin

import (
	"testing"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/clusdb/sd"
	"clusd/opnums/win32"
)

func TestLevelsOfPrivilegedGroups(t *testing.T) {
	t.Parallel()
	const ann, team, system = "S-1-5-21-1-2-3-1000", "S-1-5-21-1-2-3-2000", "S-1-5-18"
	const usual = "(A;;CCDC;;;BA)(A;;CCDC;;;SY)"
	groups := [5][]string{{administrators}, {system}, {backupOperators}, {administrators, backupOperators}, {ordinaryUsers}}
	for _, c := range []struct {
		name, entries string
		want          [5]Level // by groups
	}{
		{"default", usual, [5]Level{LevelAll, LevelAll, LevelBackup, LevelAll, LevelNone}},
		{"block", "(D;;CCDC;;;" + ann + ")" + usual, [5]Level{}},
		{"block last", usual + "(D;;CCDC;;;" + ann + ")", [5]Level{}},
		{"block by generic rights", "(D;;GA;;;" + ann + ")" + usual, [5]Level{}},
		{"block of a group", "(D;;CCDC;;;" + team + ")" + usual, [5]Level{}},
		{"block of all others", usual + "(D;;CCDC;;;WD)", [5]Level{LevelAll, LevelAll, LevelNone, LevelAll, LevelNone}},
		{"block of changes", "(D;;DC;;;" + ann + ")" + usual, [5]Level{LevelRead, LevelRead, LevelBackup, LevelBackup, LevelNone}},
		{"read", "(A;;CC;;;" + ann + ")", [5]Level{LevelRead, LevelRead, LevelBackup, LevelBackup, LevelRead}},
		{"rm", "(A;;CCDC;;;S-1-5-21-1-2-3-7)", [5]Level{LevelNone, LevelNone, LevelBackup, LevelBackup, LevelNone}},
	} {
		d, err := sd.ParseSDDL("O:BAG:BAD:" + c.entries)
		succeed(t, err)
		for i, of := range groups {
			if got := LevelOfAccount(d, ann, append([]string{team}, of...)); got != c.want[i] {
				t.Errorf("%s, member of %v: level %d, want %d", c.name, of, got, c.want[i])
			}
		}
	}
}

// No descriptor that shuts out its author is stored, so somebody always has full access.
func TestLockOutIsRefused(t *testing.T) {
	t.Parallel()
	s := sessionOf(t, newCluster(t), administrators)
	for _, entries := range []string{
		"(D;;CCDC;;;WD)(A;;CCDC;;;BA)", "(D;;CCDC;;;BA)", "(A;;CC;;;BA)", "", "(A;;CCDC;;;BA)(D;;CCDC;;;S-1-5-21-1-2-3-1000)",
	} {
		d, err := sd.ParseSDDL("O:BAG:BAD:" + entries)
		succeed(t, err)
		raw, err := d.Marshal()
		succeed(t, err)
		err = s.View(func(tx *registry.Tx) error { return s.PrepareValueWrite(tx, registry.Root, schema.ValSecurity, raw) })
		wantError(t, entries, err, win32.ErrInvalidParameter)
	}
}
