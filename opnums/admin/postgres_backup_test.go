package admin

import (
	"slices"
	"strings"
	"testing"
	"time"

	"clusd/internal/api/bulk"
	"clusd/internal/api/postgres"
)

var shopBucket = postgres.Repository{
	Location: "s3://backups/shop", Endpoint: "https://s3.invalid", Region: postgres.DefaultRegion, AccessKey: "access", SecretKey: "hush",
}

// wantCalls compares and forgets the actions of the calls so far.
func (e *surveyEngine) wantCalls(t *testing.T, want ...postgres.BackupAction) {
	t.Helper()
	if !slices.EqualFunc(e.calls, want, func(c postgres.BackupCall, a postgres.BackupAction) bool {
		return c.Action == a && c.Repository.SecretKey == shopBucket.SecretKey
	}) {
		t.Errorf("the calls are %+v, want %v", e.calls, want)
	}
	e.calls = nil
}

func TestRepositoryIsProved(t *testing.T) {
	t.Parallel()
	s, e := newDatabaseCluster(t)
	createShop(t, s)
	proof := []postgres.BackupAction{postgres.WriteProof, postgres.ReadProofs, postgres.RemoveProofs}
	policy := postgres.BackupPolicy{Name: "shop", Repository: shopBucket, Keep: 5}
	wantRefusal(t, s.SetDatabaseBackup(postgres.BackupPolicy{Name: "shop", Schedule: "6h"}), "needs a repository")
	e.answers[postgres.ReadProofs] = postgres.BackupAnswer{Fault: "it is not shared"}
	wantRefusal(t, s.SetDatabaseBackup(policy), "cannot be used on NODE1: it is not shared")
	e.wantCalls(t, proof...)
	wantValues(t, s, "shop", map[string]string{"BackupRepository": "", "BackupSecretKey": "", "BackupKeep": ""})

	clear(e.answers)
	succeed(t, s.SetDatabaseBackup(policy))
	e.wantCalls(t, proof...)
	succeed(t, s.SetDatabaseBackup(postgres.BackupPolicy{Name: "shop", Schedule: "6h"}))
	wantRefusal(t, updateShop(s, textProperty("BackupEndpoint", "http://s3.invalid")), "only over TLS")
	e.wantCalls(t)
	succeed(t, updateShop(s, textProperty(postgres.PropBackupRepository, "s3://backups/next"))) // with the stored endpoint and keys
	e.wantCalls(t, proof...)
	if list, err := s.DatabaseBackups("shop"); err != nil || list.Repository != "s3://backups/next" || list.Schedule != "6h" || list.Keep != 5 {
		t.Errorf("the list is %+v: %v", list, err)
	}
	_, err := s.BackUpDatabase(postgres.BackupRequest{Name: "shop", Token: "a"})
	wantRefusal(t, err, "it has no primary")

	second := postgres.CreateRequest{Name: "b", Address: "192.0.2.101/24", Port: 5433, Properties: []bulk.Property{
		textProperty(postgres.PropBackupRepository, "s3://backups/next/"), textProperty("BackupEndpoint", shopBucket.Endpoint),
	}}
	_, err = s.CreatePostgreSQL(second)
	wantRefusal(t, err, `is the repository of database "shop"`)
	succeed(t, s.SetDatabaseBackup(postgres.BackupPolicy{Name: "shop", Off: true}))
	wantValues(t, s, "shop", map[string]string{"BackupRepository": "", "BackupSecretKey": "", "BackupSchedule": "6h"})
	e.answers[postgres.ListBackups] = postgres.BackupAnswer{Backups: []postgres.Backup{{Label: "1F"}}}
	_, err = s.CreatePostgreSQL(second)
	wantRefusal(t, err, "has the backups of another database")
}

func TestPassphrase(t *testing.T) {
	t.Parallel()
	s, e := newDatabaseCluster(t)
	createShop(t, s)
	policy := postgres.BackupPolicy{Name: "shop", Repository: postgres.Repository{Location: "/b", Passphrase: "hush"}, VerifySchedule: "2d"}
	wantRefusal(t, s.SetDatabaseBackup(policy), "would not encrypt")
	e.answers[postgres.WriteProof] = postgres.BackupAnswer{Encrypts: true}
	succeed(t, s.SetDatabaseBackup(policy))
	if list, err := s.DatabaseBackups("shop"); err != nil || list.VerifySchedule != "2d" || e.calls[len(e.calls)-1].Repository != policy.Repository {
		t.Errorf("the list is %+v after the calls %+v: %v", list, e.calls, err)
	}

	e.answers[postgres.ListBackups] = postgres.BackupAnswer{Backups: []postgres.Backup{{Ended: time.Date(2020, 1, 1, 0, 0, 0, 0, time.UTC)}}}
	_, err := s.CreatePostgreSQL(postgres.CreateRequest{
		Name: "copy", Address: "192.0.2.101/24", Port: 5433, CreateOptions: postgres.CreateOptions{Restore: &postgres.Restore{From: "shop"}},
	})
	succeed(t, err)
	for clone, name := range map[string]string{"shop": "BackupPassphrase", "copy": "RestorePassphrase"} {
		db, failed := s.FindClone(clone)
		succeed(t, failed)
		if hasProperty(db.Stored, name) || storedValues(t, s, clone).text(name) != "hush" {
			t.Errorf("%s is no secret of %s: %+v", name, clone, db.Stored)
		}
	}

	e.answers[postgres.WriteProof] = postgres.BackupAnswer{Fault: "it does not decrypt"}
	wantRefusal(t, updateShop(s, textProperty("BackupPassphrase", "other")), "does not decrypt")
	wantValues(t, s, "shop", map[string]string{"BackupPassphrase": "hush"})
}

func TestRestoreLeavesOriginalAlone(t *testing.T) {
	t.Parallel()
	s, e := newDatabaseCluster(t)
	createShop(t, s, listProperty(postgres.PropParameters, []string{"Archive_Command=cp %p /a", "restore_command=cp /a/%f %p", "jit=off"}),
		textProperty(postgres.PropTLS, postgres.TLSRequired), textProperty(postgres.PropDataDirectory, "/srv/shop"))
	var result *postgres.CreateResult
	restore := func(r postgres.Restore) (err error) {
		result, err = s.CreatePostgreSQL(postgres.CreateRequest{
			Name: "copy", Address: "192.0.2.101/24", Port: 5433, CreateOptions: postgres.CreateOptions{Restore: &r},
		})
		return err
	}
	wantRefusal(t, restore(postgres.Restore{From: "shop"}), "has no repository")
	succeed(t, s.SetDatabaseBackup(postgres.BackupPolicy{Name: "shop", Repository: shopBucket}))
	wantRefusal(t, restore(postgres.Restore{From: "shop"}), "has no backup")
	e.answers[postgres.ListBackups] = postgres.BackupAnswer{Backups: []postgres.Backup{{Ended: time.Date(2020, 1, 1, 0, 0, 0, 0, time.UTC)}}}
	for text, r := range map[string]postgres.Restore{
		"either the original":      {},
		"or a repository":          {From: "shop", Repository: shopBucket},
		"there is no clone":        {From: "none"},
		"a time with a zone":       {From: "shop", Time: "2021-01-01 10:00"},
		"before the oldest backup": {Repository: shopBucket, Time: "2019-01-01T00:00Z"},
	} {
		wantRefusal(t, restore(r), text)
	}
	e.calls = nil
	succeed(t, restore(postgres.Restore{From: "shop"}))
	e.wantCalls(t, postgres.ListBackups)
	if result.Password != "" || !strings.Contains(result.Warning, "may lack its newest commits: it has no primary") {
		t.Errorf("the result is %+v", result)
	}
	wantValues(t, s, "copy", map[string]string{
		"RestoreRepository": shopBucket.Location, "Parameters": "jit=off", "TLS": "required",
		"BackupRepository": "", "DataDirectory": "", "Allow": "",
	})
	db, err := s.FindClone("copy")
	succeed(t, err)
	if hasProperty(db.Stored, postgres.RepositorySecrets...) || storedValues(t, s, "copy").text("RestoreSecretKey") != shopBucket.SecretKey {
		t.Errorf("the keys are no secrets: %+v", db.Stored)
	}
}
