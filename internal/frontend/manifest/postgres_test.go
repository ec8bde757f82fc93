package manifest

import (
	"bytes"
	"context"
	"errors"
	"strings"
	"testing"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/failover/engine"
	"clusd/internal/api/clones"
	"clusd/internal/api/health"
	"clusd/internal/api/postgres"
	"clusd/internal/frontend/ops"
	"clusd/opnums/admin"
	"clusd/resmon/types/all"
)

// fitEngine knows the built-in types, and finds the directories of an earlier database on each
// node.
type fitEngine struct{ admin.NoEngine }

func (fitEngine) FindType(name string) (engine.TypeInfo, error) {
	known, err := all.New(all.Folders{})
	if err != nil {
		return engine.TypeInfo{}, err
	}
	kind, err := known.Find(name)
	return kind.Info, err
}

func (fitEngine) Control(_ context.Context, _ uint32, _, _ string, _ uint32, in []byte) ([]byte, uint32, error) {
	if bytes.Contains(in, []byte("/unshared")) {
		return []byte(`{"fault":"it is not shared"}`), 0, nil
	}
	return []byte(`{"major":15,"managed":true}`), 0, nil
}

func TestDatabase(t *testing.T) {
	t.Parallel()
	n := startNodeWith(t, fitEngine{})
	succeed(t, n.db.Update(t.Context(), registry.Who{}, func(tx *registry.Tx) error {
		return errors.Join(schema.CreateObject(tx, schema.KeyResourceTypes, postgres.Type), schema.CreateObject(tx, schema.KeyResourceTypes, clones.RoleType),
			schema.Touch(tx, schema.ClassResourceType))
	}))
	const two = "clones: [{name: a, type: PostgreSQL, state: online}, {name: b, type: PostgreSQL"
	if _, err := n.plan(t, two+"}]"); err == nil || !strings.Contains(err.Error(), "5432") {
		t.Errorf("two new databases with one port: %v", err)
	}
	if _, err := n.plan(t, two+", properties: {Port: 5433}}]"); err != nil {
		t.Error(err)
	}
	if _, err := parse("clones: [{name: shop, type: PostgreSQL, promotable: false}]"); err == nil {
		t.Error("a database without a primary is accepted")
	}
	for _, setting := range []string{"notify: true", "promoteByScore: false", "promotedMax: 2"} {
		if _, err := n.plan(t, "clones: [{name: shop, type: PostgreSQL, "+setting+"}]"); err == nil || !strings.Contains(err.Error(), "a clone of type PostgreSQL") {
			t.Errorf("%s: %v", setting, err)
		}
	}
	n.apply(t, `clones: [{name: shop, type: PostgreSQL, properties: {Allow: [192.0.2.0/24], Port: 5433}}]`)
	if _, err := n.plan(t, `clones: [{name: shop, type: PostgreSQL, properties: {BackupRepository: /unshared}}]`); err == nil ||
		!strings.Contains(err.Error(), "it is not shared") {
		t.Errorf("a repository that a node cannot use: %v", err)
	}
	n.apply(t, `clones: [{name: shop, type: PostgreSQL, properties: {
  BackupRepository: /mnt/shop, BackupSchedule: "02:30", BackupKeep: 2, TLS: required, Database: orders, WALDirectory: /mnt/wal,
  AccessRules: ["hostssl a,b all all scram-sha-256"], Parameters: ["search_path=a,b"]}}]`)
	n.apply(t, `clones: [{name: shop, type: PostgreSQL, properties: {Owner: app, TLSNames: []}}]`)
	text := n.export(t)
	if strings.ContainsAny(text, "#") || strings.Contains(text, "notify") || strings.Contains(text, "promoteByScore") || !strings.Contains(text, "shop-primary") {
		t.Errorf("the export is\n%s", text)
	}
	saved := n.backUp(t)
	remove := ops.CloneChanger(clones.Change{Verb: clones.Delete, Name: "shop"})
	n.do(t, remove)
	n.apply(t, text)
	if again := n.export(t); again != text {
		t.Errorf("the second export is\n%s", again)
	}
	n.do(t, remove)
	if notes := n.restore(t, saved, Selection{Groups: []string{"shop-primary"}}); strings.Contains(strings.Join(notes, ""), "secret") {
		t.Errorf("the restore notes %q", notes)
	}
	if again := n.export(t); again != text {
		t.Errorf("the export after the restore is\n%s", again)
	}
	const withKeys = `clones: [{name: shop, type: PostgreSQL, properties: {
  BackupRepository: "s3://b", BackupEndpoint: s3.invalid, BackupAccessKey: hush-1, BackupSecretKey: hush-2}}]`
	if steps, err := n.plan(t, withKeys); err != nil || strings.Contains(steps[0].Description, "hush") {
		t.Errorf("the plan with keys is %+v: %v", steps, err)
	}
	n.apply(t, withKeys)
	if text = n.export(t); strings.Contains(text, "hush") || !strings.Contains(text, "BackupSecretKey is a secret") {
		t.Errorf("the export with keys is\n%s", text)
	}
	n.apply(t, `clones: [{name: shop, type: PostgreSQL, properties: {"Password:secret": first-password}}]`)
	if steps, err := n.plan(t, `clones: [{name: shop, type: PostgreSQL, properties: {Password: other-password}}]`); err != nil || len(steps) != 1 {
		t.Errorf("a new password has the steps %+v: %v", steps, err)
	}
}

func TestWaitOutlastsCopy(t *testing.T) {
	t.Parallel()
	up := clones.Member{State: clones.Online, Wanted: true}
	standby := &postgres.Report{State: postgres.Copying, Detail: "40%"}
	c := &clones.Clone{Name: "shop", Type: postgres.Type, Promoted: []string{"A"}, Roles: []clones.Member{up}, Instances: []clones.Instance{
		{Member: up, Available: true, Promoted: true, Database: &postgres.Report{State: postgres.Primary}}, {Member: up, Available: true, Database: standby},
	}}
	want := &cloneSpec{State: online}
	if o := observeClone(want, c); o.final() != health.Pending || !strings.Contains(o.text, "copying: 40%") {
		t.Errorf("during the copy: %+v", o)
	}
	*standby = postgres.Report{State: postgres.Streaming, Synchronous: true}
	if o := observeClone(want, c); o.final() != health.Reached {
		t.Errorf("after the copy: %+v", o)
	}
}
