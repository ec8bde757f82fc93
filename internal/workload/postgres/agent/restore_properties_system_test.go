//go:build system || long

package agent_test

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	"clusd/internal/api/control"
	"clusd/internal/api/postgres"
	"clusd/internal/workload/postgres/agent"
	"clusd/resmon/types"
)

// savedProperties asks the type what a restore would find in the cluster's repository.
func (c *cluster) savedProperties() (postgres.SavedProperties, error) {
	c.t.Helper()
	in, err := json.Marshal(postgres.BackupCall{
		Action: postgres.ReadProperties, User: postgres.DefaultUser,
		Repository: postgres.Repository{Location: c.properties.Text(postgres.PropBackupRepository)},
	})
	c.must(err)
	out, _ := agent.Kind().Code.(types.TypeController).TypeControl(c.t.Context(), control.CallPostgreSQLRepository, in)
	var answer postgres.PropertiesAnswer
	if json.Unmarshal(out, &answer) != nil || answer.Fault != "" {
		c.t.Fatalf("the type has answered %s", out)
	}
	return postgres.DecodeProperties(answer.Saved)
}

func TestRepositoryKeepsProperties(t *testing.T) {
	t.Parallel()
	db := newOriginal(t, 1)
	db.adopt()
	a := db.nodes[0]
	await := func(rules []string) {
		db.wait(func() error {
			p, err := db.savedProperties()
			if err == nil && (!slices.Equal(p.AccessRules, rules) || !slices.Equal(p.Allow, []string{"127.0.0.0/8"})) {
				return fmt.Errorf("the repository has %d rules and the networks %v", len(p.AccessRules), p.Allow)
			}
			return err
		})
	}
	await(nil)
	rules := slices.Repeat([]string{"host all " + strings.Repeat("eve,", 200) + "eve all reject"}, 100)
	change := func(count int) {
		db.set(postgres.PropAccessRules, rules[:count])
		db.set(postgres.PropBackupKeep, uint32(count)) // it brings the next visit forward
	}
	change(100)
	a.awaitFinding(postgres.BackupFailing, "its properties are not in the repository")
	change(55) // they nearly reach the limit
	await(rules[:55])
	a.await("no finding about backups", func(r postgres.Report) bool {
		return !slices.ContainsFunc(r.Findings, func(f postgres.Finding) bool { return f.Kind == postgres.BackupFailing })
	})
	if backups := a.backupCall(postgres.BackupCall{Action: postgres.ListBackups}).Backups; len(backups) != 1 {
		t.Errorf("the change has led to the backups %+v", backups)
	}
}
