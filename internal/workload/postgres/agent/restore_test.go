package agent

import (
	"slices"
	"testing"

	"clusd/internal/api/postgres"
	"clusd/resmon/types"
)

func TestSavedPropertiesHoldNoSecret(t *testing.T) {
	c, err := parseConfig("shop", "a", types.Properties{
		postgres.PropPassword: "hush1", postgres.PropReplicationPassword: "hush2", postgres.PropTLSSecret: "hush3",
		postgres.PropParameters: []string{"archive_command=send --key hush4 %p", "log_line_prefix='%m '"},
		postgres.PropDurability: "STRICT", postgres.PropBackupSchedule: "sunday 2:30",
	})
	succeed(t, err)
	p, err := postgres.DecodeProperties(c.savedProperties().Encode())
	succeed(t, err)
	if !slices.Equal(p.Parameters, []string{"log_line_prefix='%m '"}) || !slices.Equal(p.Omitted, []string{"archive_command"}) ||
		!slices.Equal(p.Secrets, []string{postgres.PropPassword, postgres.PropTLSSecret}) ||
		p.Durability != postgres.Strict || p.BackupSchedule != "Sun 02:30" {
		t.Errorf("the saved properties are %+v", p)
	}
}

func TestNewestPropertiesCount(t *testing.T) {
	c, err := parseCatalog(`[
{"name":"clusd-01","db":[{}],"backup":[
	{"label":"B","timestamp":{"stop":2},"annotation":{"clusd-properties":"new"}},{"label":"C","timestamp":{"stop":3}}]},
{"name":"clusd-02","db":[{}],"backup":[{"label":"A","timestamp":{"stop":1},"annotation":{"clusd-properties":"old"}}]},
{"name":"foreign","db":[{}],"backup":[{"label":"D","timestamp":{"stop":4},"annotation":{"clusd-properties":"foreign"}}]}]`)
	if found := c.properties(); err != nil || found != "new" {
		t.Errorf("found %q: %v", found, err)
	}
}

// An idle database runs no program for its properties.
func TestUnchangedPropertiesAreNotStored(t *testing.T) {
	own, err := parseConfig("shop", "a", nil)
	succeed(t, err)
	c := catalog{
		backups: []postgres.Backup{{Label: "A", Kind: "full"}},
		details: map[string]backupDetails{"A": {notes: map[string]string{noteProperties: own.savedProperties().Encode()}}},
	}
	unusable := backRest{work: ownDirectory(t).below("missing")}
	keep := func() error { return new(supervisor).keepProperties(t.Context(), &situation{config: own}, unusable, c) }
	succeed(t, keep())
	own.strict = true
	if keep() == nil {
		t.Error("it has not tried to store a change")
	}
}
