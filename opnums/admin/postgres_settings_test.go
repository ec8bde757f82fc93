package admin

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"

	"clusd/clusdb/pb"
	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/internal/api/bulk"
	"clusd/internal/api/clones"
	"clusd/internal/api/postgres"
	"clusd/internal/workload/postgres/agent"
	"clusd/opnums/property"
	"clusd/opnums/proplist"
	"clusd/resmon/types"
)

func createShop(t *testing.T, s *Session, list ...bulk.Property) {
	t.Helper()
	succeed(t, s.ChangeClone(clones.Change{Verb: clones.Create, Name: "shop", Type: postgres.Type, Properties: list}))
}

func updateShop(s *Session, list ...bulk.Property) error {
	return s.ChangeClone(clones.Change{Verb: clones.Update, Name: "shop", Properties: list})
}

func storedValues(t *testing.T, s *Session, name string) (values databaseValues) {
	t.Helper()
	succeed(t, s.View(func(tx *registry.Tx) (err error) {
		_, values, err = s.openDatabase(tx, name)
		return err
	}))
	return values
}

// wantValues compares properties as text. A list has one item on each line.
func wantValues(t *testing.T, s *Session, clone string, want map[string]string) {
	t.Helper()
	values := storedValues(t, s, clone)
	for name, text := range want {
		if got := values.text(name); got != text {
			t.Errorf("%s of %s is %q, want %q", name, clone, got, text)
		}
	}
}

func TestChangeSettings(t *testing.T) {
	t.Parallel()
	s, _ := newDatabaseCluster(t)
	createShop(t, s, listProperty(postgres.PropParameters, []string{"work_mem=1MB", "jit=off"}))
	const admit, reject = "host a,b all all scram-sha-256", "host all eve all reject"
	change := func(c postgres.SettingsChange) error {
		c.Name = "SHOP"
		return s.ChangeSettings(c)
	}
	succeed(t, change(postgres.SettingsChange{Set: []string{"Work_Mem=2MB", "search_path=a,b"}, AddRules: []string{admit}}))
	succeed(t, change(postgres.SettingsChange{AddRules: []string{reject}, First: true}))
	succeed(t, change(postgres.SettingsChange{AddRules: []string{reject + " # again"}}))
	for text, c := range map[string]postgres.SettingsChange{
		"name 1 to":              {},
		"clusd sets fsync":       {Set: []string{"jit=on", "fsync=off"}},
		"TLS is a property":      {Set: []string{"tls=required"}},
		"must be at least":       {Set: []string{"max_connections=2"}},
		`does not set "wrk_mem"`: {Reset: []string{"jit", "wrk_mem"}},
		"unknown method":         {Reset: []string{"jit"}, AddRules: []string{"local all all magic"}},
		"has no access rule":     {RemoveRules: []string{"local all all peer"}},
	} {
		wantRefusal(t, change(c), text)
	}
	wantValues(t, s, "shop", map[string]string{"Parameters": "Work_Mem=2MB\njit=off\nsearch_path=a,b", "AccessRules": reject + "\n" + admit})
	succeed(t, change(postgres.SettingsChange{Reset: []string{"work_mem", "jit", "search_path"}, RemoveRules: []string{"host  all\teve all reject"}}))
	wantValues(t, s, "shop", map[string]string{"Parameters": "", "AccessRules": admit})
}

func TestConcurrentSettingsAreKept(t *testing.T) {
	t.Parallel()
	s, _ := newDatabaseCluster(t)
	createShop(t, s)
	var errs [8]error
	var wg sync.WaitGroup
	for i := range errs {
		own := sessionOf(t, s.Cluster, administrators)
		wg.Go(func() {
			errs[i] = own.ChangeSettings(postgres.SettingsChange{Name: "shop", Set: []string{fmt.Sprintf("app.n%d=1", i)}})
		})
	}
	wg.Wait()
	succeed(t, errors.Join(errs[:]...))
	if got := storedValues(t, s, "shop").list(postgres.PropParameters); len(got) != len(errs) {
		t.Errorf("the settings are %q", got)
	}
}

func TestSharedPropertyOfOneInstance(t *testing.T) {
	t.Parallel()
	s, _ := newDatabaseCluster(t)
	createShop(t, s, textProperty(postgres.PropTLS, postgres.TLSRequired))
	instance, err := s.Open(schema.ClassResource, "shop-NODE1", LevelAll)
	succeed(t, err)
	set := func(text string) error {
		return s.SetProperties(instance, property.Private, oneProperty(postgres.PropTLS, proplist.SyntaxSZ, registry.EncodeSZ(text)))
	}
	succeed(t, set(postgres.TLSRequired))
	wantRefusal(t, set(""), "set it on the clone")
}

// The list of the type is used, so that a further property needs a decision too.
func TestNewerPropertiesWaitForUpgrade(t *testing.T) {
	t.Parallel()
	s, _ := newDatabaseCluster(t)
	succeed(t, s.Update(func(tx *registry.Tx) error {
		return tx.SetMember(&pb.Member{Copy: 99, Node: 2, Version: registry.DatabaseVersion - 1})
	}))
	result, err := s.CreatePostgreSQL(postgres.CreateRequest{Name: "shop", Address: "192.0.2.100/24"})
	succeed(t, err)
	if !strings.Contains(result.Warning, "no TLS") || instanceSecret(t, s, postgres.PropTLSSecret) != "" {
		t.Errorf("some nodes offer TLS, or the warning is missing: %q", result.Warning)
	}
	succeed(t, s.ChangeSettings(postgres.SettingsChange{Name: "shop", Set: []string{"jit=off"}}))
	released := strings.Fields("Port User Durability DataDirectory BinDirectory Adopt Allow Parameters Password ReplicationPassword")
	for _, p := range agent.Kind().Properties {
		value := textProperty(p.Name, "x")
		if p.Format == types.DWORD {
			value = privateProperty(p.Name, proplist.SyntaxDWord, registry.EncodeDWord(3))
		}
		if p.Format == types.List("").Format {
			value = listProperty(p.Name, []string{"x"})
		}
		if !slices.Contains(released, p.Name) {
			wantRefusal(t, updateShop(s, value), "would ignore the property "+p.Name)
		}
	}
}

func TestAdoptionAsksAndKeepsLayout(t *testing.T) {
	t.Parallel()
	s, e := newDatabaseCluster(t)
	e.survey.Unlogged, e.survey.WALDirectory = true, "/wal/shop"
	req := postgres.CreateRequest{Name: "shop", Address: "192.0.2.100/24", Adopt: "NODE1:/srv/shop"}
	_, err := s.CreatePostgreSQL(req)
	wantRefusal(t, err, "has unlogged tables")
	create := func(name string, list ...bulk.Property) error {
		return s.ChangeClone(clones.Change{Verb: clones.Create, Name: name, Type: postgres.Type, Properties: list})
	}
	wantRefusal(t, create("shop", textProperty(postgres.PropAdopt, req.Adopt)), "has unlogged tables")
	req.EmptyUnlogged = true
	_, err = s.CreatePostgreSQL(req)
	succeed(t, err)
	wantValues(t, s, "shop", map[string]string{"WALDirectory": "/wal/shop"})
	if e.asked.WALDirectory != "/wal/shop" || instanceSecret(t, s, postgres.PropTLSSecret) != "" {
		t.Errorf("it has got TLS, or the node was asked %+v", e.asked)
	}
	wantRefusal(t, updateShop(s, textProperty(postgres.PropWALDirectory, "/other/wal")), "WALDirectory cannot change while")
	port := privateProperty(postgres.PropPort, proplist.SyntaxDWord, registry.EncodeDWord(5433))
	wantRefusal(t, create("b", port, textProperty(postgres.PropWALDirectory, "/srv/shop/wal")), "in the data directory of the other")

	succeed(t, updateShop(s, textProperty(postgres.PropTLS, postgres.TLSOffered)))
	if instanceSecret(t, s, postgres.PropTLSSecret) == "" {
		t.Error("TLS has no secret")
	}
	wantRefusal(t, updateShop(s, privateProperty(postgres.PropTLSSecret, proplist.SyntaxSecret, nil)), "TLS needs")
	wantRefusal(t, updateShop(s, textProperty(postgres.PropTLSSecret, "weak")), "at least 20")
}
