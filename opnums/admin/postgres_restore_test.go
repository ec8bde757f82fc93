package admin

import (
	"context"
	"encoding/json"
	"errors"
	"strings"
	"testing"
	"time"

	"clusd/clusdb/registry"
	"clusd/internal/api/bulk"
	"clusd/internal/api/control"
	"clusd/internal/api/postgres"
)

// restoreEngine also answers the calls that only restores make.
type restoreEngine struct {
	*surveyEngine
	saved string
	tests []postgres.RestoreTest
}

func (e *restoreEngine) Control(ctx context.Context, node uint32, id, kind string, code uint32, in []byte) ([]byte, uint32, error) {
	var answer any = postgres.PropertiesAnswer{Saved: e.saved}
	var invalid error
	switch {
	case code == control.TestPostgreSQLRestore:
		var call postgres.RestoreTest
		invalid = json.Unmarshal(in, &call)
		e.tests = append(e.tests, call)
		answer = postgres.RestoreTestAnswer{Unknown: !call.Begin, Pending: call.Begin}
	case !strings.Contains(string(in), string(postgres.ReadProperties)):
		return e.surveyEngine.Control(ctx, node, id, kind, code, in)
	}
	out, err := json.Marshal(answer)
	return out, 0, errors.Join(invalid, err)
}

func newRestoreCluster(t *testing.T) (*Session, *restoreEngine) {
	t.Helper()
	s, plain := newDatabaseCluster(t)
	e := &restoreEngine{surveyEngine: plain}
	s.engine = e
	e.answers[postgres.ListBackups] = postgres.BackupAnswer{Backups: []postgres.Backup{{Ended: time.Date(2020, 1, 1, 0, 0, 0, 0, time.UTC)}}}
	return s, e
}

func restoreRequest(r postgres.Restore, list ...bulk.Property) postgres.CreateRequest {
	return postgres.CreateRequest{
		Name: "copy", Address: "192.0.2.101/24", Port: 5433, Properties: list, CreateOptions: postgres.CreateOptions{Restore: &r},
	}
}

func wantNotRestored(t *testing.T, result *postgres.CreateResult, texts ...string) {
	t.Helper()
	if len(result.NotRestored) != len(texts) {
		t.Fatalf("not restored are %q, want %q", result.NotRestored, texts)
	}
	for i, text := range texts {
		if !strings.Contains(result.NotRestored[i], text) {
			t.Errorf("%q lacks %q", result.NotRestored[i], text)
		}
	}
}

func TestRestoreTakesPropertiesFromRepository(t *testing.T) {
	t.Parallel()
	s, e := newRestoreCluster(t)
	saved := postgres.SavedProperties{
		Allow: []string{"198.51.100.0/24"}, AccessRules: []string{"host all eve all reject", "host all all all magic"},
		Parameters: []string{"wal_level=logical", "fsync=off", "archive_timeout=5"}, Omitted: []string{"archive_command"},
		Durability: postgres.Strict, TLS: postgres.TLSRequired, TLSNames: []string{"db.example.com", "198.51.100.7"},
		BackupSchedule: "6h", BackupFullSchedule: "7d", BackupVerifySchedule: "off", BackupKeep: 5,
		Secrets: []string{postgres.PropPassword, postgres.PropTLSSecret},
	}
	e.saved = saved.Encode()
	req := restoreRequest(postgres.Restore{Repository: shopBucket})
	_, err := s.CreatePostgreSQL(req)
	wantRefusal(t, err, "the original's property AccessRules is invalid")
	own := restoreRequest(*req.Restore, listProperty(postgres.PropAccessRules, nil))
	own.DryRun = true
	_, err = s.CreatePostgreSQL(own)
	succeed(t, err)

	saved.AccessRules = saved.AccessRules[:1]
	e.saved = saved.Encode()
	result, err := s.CreatePostgreSQL(req)
	succeed(t, err)
	wantValues(t, s, "copy", map[string]string{
		"Allow": "198.51.100.0/24", "AccessRules": "host all eve all reject", "Parameters": "wal_level=logical", "TLS": "required",
		"TLSNames": "db.example.com", "BackupSchedule": "6h", "BackupFullSchedule": "", "BackupKeep": "5", "Durability": "",
		"BackupVerifySchedule": "off",
	})
	wantNotRestored(t, result, "not strict", "archive_command, an invalid one, archive_timeout", "198.51.100.7", "backups are off",
		"another certificate authority", "the secrets Password")
}

func TestRestorePrefersRequest(t *testing.T) {
	t.Parallel()
	s, e := newRestoreCluster(t)
	e.saved = (&postgres.SavedProperties{Allow: []string{"198.51.100.0/24"}, TLS: postgres.TLSRequired, Parameters: []string{"jit=off"}}).Encode()
	req := restoreRequest(postgres.Restore{Repository: shopBucket}, listProperty(postgres.PropParameters, []string{"work_mem=1MB"}))
	req.Allow, req.TLS = []string{"203.0.113.0/24"}, postgres.TLSOffered
	result, err := s.CreatePostgreSQL(req)
	succeed(t, err)
	wantValues(t, s, "copy", map[string]string{"Allow": "203.0.113.0/24", "TLS": "offered", "Parameters": "work_mem=1MB"})
	wantNotRestored(t, result, "backups are off")
}

func TestRestoreWithoutSavedProperties(t *testing.T) {
	t.Parallel()
	for saved, why := range map[string]string{"": "the repository has none", "?": "they are damaged"} {
		s, e := newRestoreCluster(t)
		e.saved = saved
		result, err := s.CreatePostgreSQL(restoreRequest(postgres.Restore{Repository: shopBucket}))
		succeed(t, err)
		wantValues(t, s, "copy", map[string]string{"Allow": "192.0.2.0/24"})
		wantNotRestored(t, result, "backups are off", why, "another certificate authority")
	}
}

func TestRestoreKeepsStrictWithStandbys(t *testing.T) {
	t.Parallel()
	d := &newDatabase{req: &postgres.CreateRequest{}}
	h, err := d.heritageOf(databaseValues{
		registry.FoldName(postgres.PropDurability): {Type: registry.TypeSZ, Data: registry.EncodeSZ("Strict")},
	}.savedProperties(), 2)
	if err != nil || !hasProperty(h.defaults, postgres.PropDurability) {
		t.Errorf("the defaults are %+v: %v", h.defaults, err)
	}
}

func TestRestoreFromOriginalKeepsAuthority(t *testing.T) {
	t.Parallel()
	s, _ := newRestoreCluster(t)
	createShop(t, s)
	succeed(t, s.SetDatabaseBackup(postgres.BackupPolicy{Name: "shop", Repository: shopBucket}))
	result, err := s.CreatePostgreSQL(restoreRequest(postgres.Restore{From: "shop"}))
	succeed(t, err)
	wantNotRestored(t, result, "backups are off")
	var secret string
	succeed(t, s.View(func(tx *registry.Tx) error {
		template, failed := cloneTemplate(tx, "copy", postgres.Type)
		if failed == nil {
			secret, failed = template.asOwner().Value(tx, postgres.PropTLSSecret)
		}
		return failed
	}))
	db, err := s.FindClone("copy")
	succeed(t, err)
	if secret == "" || secret != instanceSecret(t, s, postgres.PropTLSSecret) || hasProperty(db.Stored, postgres.PropTLSSecret) {
		t.Error("the copy has another authority, or shows its secret")
	}
}

func TestRestoreTestIsBegunOnce(t *testing.T) {
	t.Parallel()
	s, e := newRestoreCluster(t)
	createShop(t, s)
	test := func(req postgres.RestoreTest) error {
		req.Name = "shop"
		_, err := s.TestDatabaseRestore(req)
		return err
	}
	wantRefusal(t, test(postgres.RestoreTest{Token: "a"}), "has no repository")
	succeed(t, s.SetDatabaseBackup(postgres.BackupPolicy{Name: "shop", Repository: shopBucket}))
	wantRefusal(t, test(postgres.RestoreTest{}), "the token must")
	wantRefusal(t, test(postgres.RestoreTest{Token: "a", Time: "noon"}), "a time with a zone")
	wantRefusal(t, test(postgres.RestoreTest{Token: "a"}), "does not run on any node")
	wantRefusal(t, test(postgres.RestoreTest{Token: "a", Node: "other"}), "does not run on other")

	b, err := s.storedScope("shop")
	succeed(t, err)
	answer := b.pursueRestoreTest(b.hosts[0], postgres.RestoreTest{Name: "shop", Token: "a", Begin: true, Warning: "forged"})
	if !answer.Pending || len(e.tests) != 2 || e.tests[0].Begin || !strings.Contains(e.tests[1].Warning, "may lack its newest commits") {
		t.Errorf("the answer is %+v after the calls %+v", answer, e.tests)
	}
}
