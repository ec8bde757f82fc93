package admin

import (
	"context"
	"encoding/json"
	"errors"
	"net/netip"
	"strings"
	"testing"

	"github.com/rs/zerolog"

	"clusd/clusdb"
	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/failover"
	"clusd/failover/engine"
	"clusd/internal/api/bulk"
	"clusd/internal/api/clones"
	"clusd/internal/api/control"
	"clusd/internal/api/postgres"
	"clusd/internal/cluster/clonestore"
	"clusd/internal/cluster/secrets"
	"clusd/internal/testkit/testnode"
	"clusd/internal/workload/postgres/agent"
	"clusd/opnums/property"
	"clusd/opnums/proplist"
	"clusd/opnums/win32"
)

// surveyEngine answers every survey alike, and accepts every request.
type surveyEngine struct {
	NoEngine
	survey postgres.Survey
	asked  postgres.SurveyRequest
	state  uint32 // of all resources, or 0

	calls   []postgres.BackupCall
	answers map[postgres.BackupAction]postgres.BackupAnswer
}

func (e *surveyEngine) Control(ctx context.Context, _ uint32, _, _ string, code uint32, in []byte) ([]byte, uint32, error) {
	if _, has := ctx.Deadline(); has {
		return nil, 0, errors.New("a deadline could kill the resource host")
	}
	if code != control.SurveyPostgreSQL {
		var call postgres.BackupCall
		invalid := json.Unmarshal(in, &call)
		e.calls = append(e.calls, call)
		out, err := json.Marshal(e.answers[call.Action])
		return out, 0, errors.Join(invalid, err)
	}
	out, err := json.Marshal(e.survey)
	return out, 0, errors.Join(err, json.Unmarshal(in, &e.asked))
}

func (*surveyEngine) Do(context.Context, registry.Who, failover.Request) (uint32, error) {
	return 0, nil
}

func (*surveyEngine) FindType(name string) (engine.TypeInfo, error) {
	if postgres.IsType(name) {
		return agent.Kind().Info, nil
	}
	return engine.TypeInfo{}, win32.ErrNotSupported
}

func (*surveyEngine) Validate(kind string, values []registry.Value) error {
	if !postgres.IsType(kind) {
		return nil
	}
	byName := databaseValues{}
	for _, v := range values {
		byName[registry.FoldName(v.Name)] = v
	}
	_, err := byName.backupConfig()
	return err
}

func (e *surveyEngine) ViewResource(*registry.Tx, string) (*failover.ResourceLive, error) {
	if e.state == 0 {
		return nil, nil
	}
	return &failover.ResourceLive{State: e.state}, nil
}

// newDatabaseCluster returns a session of a cluster whose only node has the address 192.0.2.1/24.
func newDatabaseCluster(t *testing.T) (*Session, *surveyEngine) {
	t.Helper()
	e := &surveyEngine{survey: postgres.Survey{Major: 15}, answers: make(map[postgres.BackupAction]postgres.BackupAnswer)}
	db := testnode.OpenNode(t, clusdb.FormOptions{
		Cluster: "DEMO", Node: "NODE1", Interfaces: []schema.Interface{{Name: "eth0", Prefixes: []netip.Prefix{netip.MustParsePrefix("192.0.2.1/24")}}},
	})
	succeed(t, db.Update(t.Context(), registry.Who{}, func(tx *registry.Tx) error {
		return errors.Join(schema.CreateObject(tx, schema.KeyResourceTypes, postgres.Type), schema.CreateObject(tx, schema.KeyResourceTypes, clones.RoleType))
	}))
	c, err := New(Config{DB: db, Engine: e, NodeName: "NODE1", Logger: zerolog.Nop()})
	succeed(t, err)
	return sessionOf(t, c, administrators), e
}

func wantRefusal(t *testing.T, err error, text string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), text) {
		t.Errorf("got %v, want a refusal with %q", err, text)
	}
}

// instanceSecret returns a secret of the first instance of the clone shop.
func instanceSecret(t *testing.T, s *Session, name string) (value string) {
	t.Helper()
	succeed(t, s.View(func(tx *registry.Tx) error {
		c, err := findClone(tx, "shop")
		if err == nil {
			value, err = secrets.Owner{ID: c.Instances[0].Resource}.Value(tx, name)
		}
		return err
	}))
	return value
}

func TestCreatePostgreSQL(t *testing.T) {
	t.Parallel()
	s, e := newDatabaseCluster(t)
	result, err := s.CreatePostgreSQL(postgres.CreateRequest{Name: "Shop", Address: "192.0.2.100"})
	succeed(t, err)
	if result.Password == "" || result.Command != "PGPASSWORD="+instanceSecret(t, s, postgres.PropPassword)+" psql -h 192.0.2.100 -U postgres" {
		t.Errorf("the result is %+v", result)
	}
	if want := (postgres.SurveyRequest{
		Clone: "Shop", Node: "NODE1", Port: 5432, DataDirectory: "/var/lib/postgresql/clusd/shop", User: "postgres",
		Address: netip.MustParseAddr("192.0.2.100"),
	}); e.asked != want {
		t.Errorf("the node was asked %+v", e.asked)
	}
	list, err := s.Clones()
	succeed(t, err)
	c := list[0]
	if c.PromotedMax != 1 || c.Notify || !*c.PromoteByScore || !c.Wanted || !c.Instances[0].Wanted || !c.Roles[0].Wanted || len(c.Concealed) != 3 {
		t.Errorf("the clone is %+v", c)
	}
	if len(c.Stored) != 1 || registry.DecodeMultiSZ(c.Stored[0].Data)[0] != "192.0.2.0/24" {
		t.Errorf("its properties are %+v", c.Stored)
	}
	address, err := s.Open(schema.ClassResource, "Shop-address", LevelAll)
	succeed(t, err)
	role, err := s.Open(schema.ClassResource, "Shop-primary", LevelAll)
	succeed(t, err)
	if needs, failed := s.Dependencies(address); failed != nil || !strings.Contains(needs, role.ID) {
		t.Errorf("the address depends on %q: %v", needs, failed)
	}

	for text, r := range map[string]postgres.CreateRequest{
		`clone "shop" already exists`:                  {Name: "shop", Address: "192.0.2.100/24"},
		"is not an address":                            {Name: "b", Address: "192.0.2.101/33"},
		"holds 198.51.100.7: choose a free address":    {Name: "b", Address: "198.51.100.7/24"},
		`already used by resource "Shop-address"`:      {Name: "b", Address: "192.0.2.100/24", Port: 5433},
		"already used by node NODE1":                   {Name: "b", Address: "192.0.2.1/24", Port: 5433},
		`TCP port 5432 is already used by clone "Shop`: {Name: "b", Address: "192.0.2.101/24"},
		"clusd/shop is already used by clone":          {Name: "b", Address: "192.0.2.101/24", Port: 5433, Adopt: "NODE1:/var/lib/postgresql/clusd/shop/"},
		"which is not a node of the database":          {Name: "b", Address: "192.0.2.101/24", Port: 5433, Adopt: "NODE9:/srv/data"},
		"Adopt is given twice":                         {Name: "b", Address: "192.0.2.101/24", Adopt: "NODE1:/a/b", Properties: []bulk.Property{textProperty("adopt", "x")}},
	} {
		_, err = s.CreatePostgreSQL(r)
		wantRefusal(t, err, text)
	}
}

// A refusal and a dry run leave nothing behind, whichever operation creates the clone.
func TestSurveyPrecedesDatabase(t *testing.T) {
	t.Parallel()
	s, e := newDatabaseCluster(t)
	req := postgres.CreateRequest{Name: "shop", Address: "192.0.2.100/24"}
	create := func(text string) {
		t.Helper()
		_, err := s.CreatePostgreSQL(req)
		wantRefusal(t, err, text)
	}
	change := clones.Change{Verb: clones.Create, Name: "shop", Type: "postgresql", DryRun: true}
	e.survey.Faults = []string{"it lacks PostgreSQL"}
	create(`database "shop" was not created: NODE1: it lacks PostgreSQL`)
	wantRefusal(t, s.ChangeClone(change), "NODE1: it lacks PostgreSQL")

	e.survey = postgres.Survey{Major: 15, AddressHolder: "02:00:00:00:00:01"}
	create("192.0.2.100 is in use by another machine (02:00:00:00:00:01)")

	e.survey = postgres.Survey{Major: 15, Managed: true}
	create("NODE1: /var/lib/postgresql/clusd/shop holds an earlier database")
	succeed(t, s.ChangeClone(change)) // as in a restore
	req.Adopt, req.DryRun = "node1:/var/lib/postgresql/clusd/shop", true
	if result, err := s.CreatePostgreSQL(req); err != nil || result.Unconfirmed != "NODE1" || result.Command != "psql -h 192.0.2.100 -U postgres" {
		t.Errorf("the adoption returns %+v, %v", result, err)
	}

	node, err := s.Open(schema.ClassNode, "NODE1", LevelAll)
	succeed(t, err)
	succeed(t, s.Update(func(tx *registry.Tx) error { return tx.SetDWord(node.Key, schema.ValPaused, 1) }))
	create("NODE1: it is paused")
	_, err = s.Open(schema.ClassGroup, "shop-primary", LevelAll)
	wantError(t, "the group of the role", err, win32.ErrGroupNotFound)
	wantNoRecords(t, s)
}

func TestAdoptionKeepsClients(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		earlier, given []string
		want           string
	}{
		{nil, nil, ""},
		{[]string{"10.0.0.0/8", "192.0.2.0/24"}, nil, "10.0.0.0/8 192.0.2.0/24"},
		{[]string{"10.0.0.0/8"}, []string{"192.0.2.0/25"}, "192.0.2.0/25"},
	} {
		s, e := newDatabaseCluster(t)
		e.survey = postgres.Survey{Major: 15, Managed: true, Allow: c.earlier}
		_, err := s.CreatePostgreSQL(postgres.CreateRequest{Name: "shop", Address: "192.0.2.100/24", Adopt: "NODE1:/srv/shop", Allow: c.given})
		succeed(t, err)
		list, err := s.Clones()
		succeed(t, err)
		got := ""
		for _, p := range list[0].Stored {
			if p.Name == postgres.PropAllow {
				got = strings.Join(registry.DecodeMultiSZ(p.Data), " ")
			}
		}
		if got != c.want {
			t.Errorf("earlier %q, given %q: Allow is %q", c.earlier, c.given, got)
		}
	}
}

func TestCompareMajors(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		majors  []int
		adopter int
		named   string
	}{
		{[]int{15, 15, 15}, -1, ""},
		{[]int{16, 15, 15}, -1, "A"},
		{[]int{15, 16}, -1, "A"},
		{[]int{0, 0, 15}, -1, ""},
		{[]int{16, 15, 16}, 1, "AC"},
		{[]int{0, 15, 15, 16}, 0, "D"},
	} {
		var list []nodeSurvey
		for i, major := range c.majors {
			list = append(list, nodeSurvey{postgres.Survey{Major: major}, string(rune('A' + i)), i == c.adopter})
		}
		compareMajors(list)
		named := ""
		for _, s := range list {
			named += strings.Repeat(s.node, len(s.Faults))
		}
		if named != c.named {
			t.Errorf("%+v: the nodes %q are named", c, named)
		}
	}
}

func TestRulesOfDatabaseClone(t *testing.T) {
	t.Parallel()
	s, e := newDatabaseCluster(t)
	for text, c := range map[string]clones.Change{
		"exactly one primary": {PromotedMax: 2}, "no notifications": {Notify: new(true)}, "always promoted by score": {PromoteByScore: new(false)},
	} {
		c.Verb, c.Name, c.Type = clones.Create, "shop", postgres.Type
		wantRefusal(t, s.ChangeClone(c), text)
	}
	_, err := s.CreateResource(newGroup(t, s, "G"), "alone", "postgresql", 0)
	wantRefusal(t, err, "only as an instance of a clone")

	do := func(verb clones.Verb, list ...bulk.Property) error {
		return s.ChangeClone(clones.Change{Verb: verb, Name: "shop", Type: postgres.Type, Properties: list})
	}
	succeed(t, do(clones.Create, textProperty(postgres.PropPassword, "in the clear")))
	generated := instanceSecret(t, s, postgres.PropReplicationPassword)
	succeed(t, do(clones.BringOnline))
	if generated == "" || instanceSecret(t, s, postgres.PropReplicationPassword) != generated || instanceSecret(t, s, postgres.PropPassword) != "in the clear" {
		t.Error("the passwords are not kept as secrets")
	}
	wantRefusal(t, do(clones.Update, privateProperty(postgres.PropReplicationPassword, proplist.SyntaxSecret, nil)), "instead of removing it")

	moved := textProperty(postgres.PropDataDirectory, "/srv/shop")
	instance, err := s.Open(schema.ClassResource, "shop-NODE1", LevelAll)
	succeed(t, err)
	kind, err := s.Open(schema.ClassResourceType, postgres.Type, LevelAll)
	succeed(t, err)
	wantRefusal(t, do(clones.Update, moved), "DataDirectory cannot change while")
	wantRefusal(t, s.SetProperties(instance, property.Private, oneProperty(moved.Name, moved.Syntax, moved.Data)), "take the clone offline first")
	wantRefusal(t, s.SetProperties(kind, property.Private, oneProperty(moved.Name, moved.Syntax, moved.Data)), "set it on the clone")
	succeed(t, do(clones.Update, textProperty(postgres.PropUser, postgres.DefaultUser))) // no change
	succeed(t, do(clones.TakeOffline))
	e.state = failover.ResourceOfflinePending
	wantRefusal(t, do(clones.Update, moved), "may be running")
	e.state = 0
	succeed(t, do(clones.Update, moved))

	// A restore of the cluster with a new identity loses all secrets.
	succeed(t, s.Update(func(tx *registry.Tx) error {
		c, failed := clonestore.Find(tx, "shop")
		return errors.Join(failed, secrets.Drop(tx, bulk.CloneOwner("shop")), secrets.Drop(tx, c.Instances[0].Resource))
	}))
	succeed(t, do(clones.BringOnline))
	if instanceSecret(t, s, postgres.PropReplicationPassword) == "" {
		t.Error("the lost password was not replaced")
	}
}
