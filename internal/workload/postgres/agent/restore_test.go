package agent

import (
	"slices"
	"strings"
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

const annotatedInfo = `[
{"name":"clusd-02","backup":[{"label":"B","timestamp":{"stop":2},"annotation":{"clusd-properties":"new"}},{"label":"C","timestamp":{"stop":3}}]},
{"name":"clusd-01","backup":[{"label":"A","timestamp":{"stop":1},"annotation":{"clusd-properties":"old"}}]},
{"name":"foreign","backup":[{"label":"D","timestamp":{"stop":4},"annotation":{"clusd-properties":"foreign"}}]}]`

func TestNewestPropertiesCount(t *testing.T) {
	if found, err := parseProperties(annotatedInfo); err != nil || found != (foundProperties{"clusd-02", "B", "new"}) {
		t.Errorf("found %+v: %v", found, err)
	}
}

func FuzzParseProperties(f *testing.F) {
	f.Add(annotatedInfo)
	f.Fuzz(func(t *testing.T, text string) {
		if found, _ := parseProperties(text); found.encoded != "" && !strings.HasPrefix(found.stanza, stanzaOf("")) {
			t.Errorf("it takes the properties of the stanza %q", found.stanza)
		}
	})
}
