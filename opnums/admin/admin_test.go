package admin

import (
	"errors"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/rs/zerolog"

	"clusd/clusdb"
	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/clusdb/sd"
	"clusd/failover"
	"clusd/internal/testkit/testnode"
	"clusd/opnums/property"
	"clusd/opnums/proplist"
	"clusd/opnums/win32"
)

func TestMain(m *testing.M) {
	testnode.OverlapWaits()
	m.Run()
}

// newCluster returns a Cluster on a new one-node database.
func newCluster(t *testing.T) *Cluster {
	t.Helper()
	form := clusdb.FormOptions{Cluster: "DEMO", Node: "NODE1", Version: schema.Personas()[schema.DefaultPersona]}
	c, err := New(Config{DB: testnode.OpenNode(t, form), NodeName: form.Node, Logger: zerolog.Nop()})
	succeed(t, err)
	return c
}

// Backup operators have read-only access by their privilege.
const (
	administrators  = "S-1-5-32-544"
	backupOperators = "S-1-5-32-551"
	ordinaryUsers   = "S-1-5-32-545"
)

// sessionOf starts a session for a member of a local group.
func sessionOf(t *testing.T, c *Cluster, group string) *Session {
	t.Helper()
	const sid = "S-1-5-21-1-2-3-1000"
	token, err := sd.NewToken(sid, group)
	succeed(t, err)
	return c.Session(t.Context(), Caller{Who: registry.Who{SID: sid, User: "tester", Call: t.Name()}, Token: token})
}

func succeed(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func wantError(t *testing.T, what string, got error, want win32.Status) {
	t.Helper()
	if !errors.Is(got, want) {
		t.Errorf("%s: got %v, want %v", what, got, want)
	}
}

func newGroup(t *testing.T, s *Session, name string) Object {
	t.Helper()
	g, err := s.CreateGroup(name, schema.GroupTypeUnknown)
	succeed(t, err)
	return g
}

func newResource(t *testing.T, s *Session, group Object, name string) Object {
	t.Helper()
	r, err := s.CreateResource(group, name, "Generic Application", 0)
	succeed(t, err)
	return r
}

func TestCreateAndDelete(t *testing.T) {
	t.Parallel()
	s := sessionOf(t, newCluster(t), administrators)
	g := newGroup(t, s, "web")
	r := newResource(t, s, g, "httpd")
	state, err := s.ResourceState(r)
	if want := (ResourceStatus{failover.ResourceOffline, "web", "NODE1"}); err != nil || state != want {
		t.Errorf("state: got %+v, %v, want %+v", state, err, want)
	}
	_, err = s.CreateGroup("WEB", schema.GroupTypeUnknown)
	wantError(t, "duplicate group name", err, win32.ErrObjectAlreadyExists)
	_, err = s.CreateResource(g, r.ID, "Generic Application", 0)
	wantError(t, "name that is the ID of another resource", err, win32.ErrObjectAlreadyExists)
	_, err = s.CreateResource(r, "inner", "Generic Application", 0)
	wantError(t, "resource passed as a group", err, win32.ErrInvalidHandle)
	wantError(t, "delete a group with resources", s.DeleteGroup(g, false), win32.ErrDirNotEmpty)
	succeed(t, s.DeleteGroup(g, true))
	if got := s.Deleted(); !slices.Equal(got, []string{"httpd", "web"}) {
		t.Errorf("deleted %q", got)
	}
	_, err = s.ResourceState(r)
	wantError(t, "deleted resource", err, win32.ErrResourceNotAvailable)
}

func TestDependencyCycle(t *testing.T) {
	t.Parallel()
	s := sessionOf(t, newCluster(t), administrators)
	g := newGroup(t, s, "web")
	a, b, c := newResource(t, s, g, "a"), newResource(t, s, g, "b"), newResource(t, s, g, "c")
	succeed(t, s.AddDependency(a, b))
	succeed(t, s.SetDependencies(b, "[c]"))
	wantError(t, "cycle", s.AddDependency(c, a), win32.ErrCircularDependency)
	if got, err := s.Dependencies(c); err != nil || got != "" {
		t.Errorf("the refused dependency was stored: %q, %v", got, err)
	}
}

func TestProperties(t *testing.T) {
	t.Parallel()
	s := sessionOf(t, newCluster(t), administrators)
	g := newGroup(t, s, "web")
	want := proplist.One("Description", proplist.SyntaxSZ, registry.EncodeSZ("shop"))
	succeed(t, s.SetProperties(g, property.Common, []proplist.Property{want}))
	list, err := s.Properties(g, property.Common, false)
	succeed(t, err)
	if !slices.ContainsFunc(list, func(p proplist.Property) bool { return reflect.DeepEqual(p, want) }) {
		t.Errorf("got %v, which lacks %v", list, want)
	}
	want.Name = "NoSuchProperty"
	wantError(t, "unknown property", s.SetProperties(g, property.Common, []proplist.Property{want}), win32.ErrInvalidParameter)
}

// callWithObjects calls a method with o for each Object parameter and zero values for the others,
// and returns its error.
func callWithObjects(method reflect.Value, o Object) error {
	args := make([]reflect.Value, method.Type().NumIn())
	for i := range args {
		if args[i] = reflect.Zero(method.Type().In(i)); args[i].Type() == reflect.TypeOf(o) {
			args[i] = reflect.ValueOf(o)
		} else if args[i].Kind() == reflect.Pointer {
			args[i] = reflect.New(args[i].Type().Elem())
		}
	}
	if method.Type().IsVariadic() {
		args = args[:len(args)-1]
	}
	results := method.Call(args)
	err, _ := results[len(results)-1].Interface().(error)
	return err
}

// Every operation must refuse a caller without access, and every change a read-only caller. The
// test finds the operations by reflection, so it also covers any that are added.
func TestEveryOperationChecksAccess(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	newGroup(t, sessionOf(t, c, administrators), "web")
	reader, stranger := sessionOf(t, c, backupOperators), sessionOf(t, c, ordinaryUsers)
	readable, err := reader.Open(schema.ClassGroup, "web", LevelRead)
	succeed(t, err)
	_, err = reader.Open(schema.ClassGroup, "web", LevelAll)
	wantError(t, "open with full access", err, win32.ErrAccessDenied)
	closed := readable
	closed.Level = LevelNone

	unchecked := strings.Fields("Admit ConcealProperties ConcealValue SeesPasswords AskControl Asked Warnings Atomically Deleted ExplainNoQuorum KeyToken Label MayStillVote OnlyIf PrepareValueWrite Recheck RegistryValue Rehearse ShownValue StoredTopology UnstoredValues Update ValueInUse View")
	reads := strings.Fields(`Attributes AvailableDisks CheckDependency Clones ClusterDisks Concealed Control Dependencies Enum EnumOfGroup EnumOfNetwork EnumOfNode
		EnumOfResource EnumOfType FindInterface Grant GroupSets GroupState Health ID InterfaceState Interfaces ListGroups
		ListResources Name NetworkMetrics NetworkName NetworkState NodeID NodeState Nodes Open OperationalVersion Outcome
		Properties Quorum Relations ResourceState ShownKey StateSequence Topology TypeOf
		AllProperties Find Links List Snapshot
		AttributesOf Checkpoints DescribeGroupSet DescribeGroupSets Disks FindClone GroupLinks ObserveClone ProviderNames SupposeClone
		DatabaseBackups DatabaseHistory Domain DomainMembership ObserveDatabase ObserveSettings
		Ask DryRun FollowDrain Forecast ForecastEviction Observe ObserveDrain Secrets Suppose
		AccessList AddressOf ClusterLog Fencing Applications ApplicationsOf Incidents ForecastGroups FollowGuests Migration Migrations PendingVotes PlanRebalance Processes Votes VotesWithout VotesWithWeight Witness`)
	for method := range reflect.TypeFor[*Session]().Methods() {
		name := method.Name
		if _, promoted := reflect.TypeFor[*Cluster]().MethodByName(name); promoted || slices.Contains(unchecked, name) {
			continue
		}
		err = callWithObjects(reflect.ValueOf(stranger).MethodByName(name), closed)
		wantError(t, name+" without access", err, win32.ErrAccessDenied)
		// AddToGroupSet is guarded by its set, which only a caller with full access can open.
		// The reader has the backup privilege.
		if !slices.Contains(reads, name) && name != "AddToGroupSet" && name != "Backup" {
			err = callWithObjects(reflect.ValueOf(reader).MethodByName(name), readable)
			wantError(t, name+" with read-only access", err, win32.ErrAccessDenied)
		}
	}
	_, err = reader.Open(schema.ClassGroupSet, "any", LevelRead)
	wantError(t, "open a group set", err, win32.ErrAccessDenied)
}

// A reloaded catalog reuses the unchanged entries, and equals one that is read from scratch.
func TestCatalogReload(t *testing.T) {
	t.Parallel()
	s := sessionOf(t, newCluster(t), administrators)
	same := func(what string) {
		t.Helper()
		for _, class := range []schema.Class{schema.ClassGroup, schema.ClassResource} {
			succeed(t, s.View(func(tx *registry.Tx) error {
				got, err := s.catalog(tx, class)
				succeed(t, err)
				top, err := tx.Key(got.top)
				succeed(t, err)
				want, err := readCatalog(tx, class, top, nil)
				if err == nil && !reflect.DeepEqual(slices.Collect(got.entries()), slices.Collect(want.entries())) {
					t.Errorf("%s: got\n%s\nwant\n%s", what, describeCatalog(got), describeCatalog(want))
				}
				return err
			}))
		}
	}
	r := newResource(t, s, newGroup(t, s, "first"), "app")
	same("at first")
	g := newGroup(t, s, "second")
	same("after creating a group")
	succeed(t, s.Rename(g, "another name"))
	same("after renaming a group")
	succeed(t, s.MoveResource(r, g))
	same("after moving a resource")
	succeed(t, s.DeleteResource(r))
	same("after deleting a resource")
}
