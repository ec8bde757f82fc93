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
	p, err := postgres.DecodeProperties(c.backup.Properties)
	succeed(t, err)
	if !slices.Equal(p.Parameters, []string{"log_line_prefix='%m '"}) || !slices.Equal(p.Omitted, []string{"archive_command"}) ||
		!slices.Equal(p.Secrets, []string{postgres.PropPassword, postgres.PropTLSSecret}) ||
		p.Durability != postgres.Strict || p.BackupSchedule != "Sun 02:30" {
		t.Errorf("the saved properties are %+v", p)
	}
}
