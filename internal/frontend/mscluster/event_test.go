package mscluster

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"clusd/clusdb/schema"
	"clusd/internal/winproto/cim"
	"clusd/msrpc/auth"
)

const groupEvents = "SELECT * FROM __InstanceOperationEvent WITHIN 0.001 WHERE TargetInstance ISA 'MSCluster_ResourceGroup'"

func newEventFixture(t *testing.T) *fixture {
	t.Helper()
	f := newFixture(t)
	f.server.events.limits.minInterval = 5 * time.Millisecond
	f.server.events.limits.probeInterval = 50 * time.Millisecond
	t.Cleanup(func() {
		f.server.Close()
		h := f.server.events
		f.equal([]any{h.bytes, len(h.all), len(h.accounts)}, "[0 0 0]")
	})
	return f
}

func (f *fixture) subscribe(query string) cim.Subscription {
	f.Helper()
	s, err := f.ns.Subscribe(f.Context(), query)
	f.ok(err)
	return s
}

func (f *fixture) await(s cim.Subscription, count int) {
	f.Helper()
	ctx, cancel := context.WithTimeout(f.Context(), time.Minute)
	defer cancel()
	if !s.Wait(ctx, count) {
		f.Fatal("no event has arrived")
	}
}

// nextEvent returns the class of the next event, and a property before and after it.
func (f *fixture) nextEvent(s cim.Subscription, property string) []any {
	f.Helper()
	f.await(s, 1)
	events, err := s.Take(f.Context(), 1)
	f.ok(err)
	previous, _ := events[0].Get(cim.PreviousInstance).(*cim.Instance)
	return []any{events[0].Class.Name, previous.Get(property), events[0].Get(cim.TargetInstance).(*cim.Instance).Get(property)}
}

func (f *fixture) addGroup(name string) {
	f.Helper()
	_, err := f.admin.CreateGroup(name, schema.GroupTypeUnknown)
	f.ok(err)
}

func TestEvents(t *testing.T) {
	t.Parallel()
	f := newEventFixture(t)
	f.addShop()
	all := f.subscribe(groupEvents + " AND TargetInstance.Name = 'new'")
	const resources = "SELECT * FROM __InstanceModificationEvent WITHIN 0.001 WHERE TargetInstance ISA 'MSCluster_Resource'"
	anything := f.subscribe(resources)
	states := f.subscribe(resources + " AND TargetInstance.State <> PreviousInstance.State")

	_, err := f.ns.Put(t.Context(), object(resourceClass, "Name", "App", "Description", "x"))
	f.ok(err)
	f.equal(f.nextEvent(anything, "Description")[2], "x")
	f.engine.states.Store(f.find(schema.ClassResource, "Address").ID, uint32(4))
	f.equal(f.nextEvent(states, "State"), "[__InstanceModificationEvent 3 4]")

	f.addGroup("Other")
	f.addGroup("New")
	f.equal(f.nextEvent(all, "Name"), "[__InstanceCreationEvent <nil> New]")
	deleted := f.subscribe("SELECT TargetInstance FROM __InstanceDeletionEvent WITHIN 0.001 WHERE TargetInstance ISA 'MSCluster_LogicalElement'")
	f.addGroup("Third")
	f.ok(f.admin.DeleteGroup(f.find(schema.ClassGroup, "New"), false))
	f.equal(f.nextEvent(all, "Name"), "[__InstanceDeletionEvent <nil> New]")
	f.equal(f.nextEvent(deleted, "Name"), "[__InstanceDeletionEvent <nil> New]")
}

func TestInvalidEventQueries(t *testing.T) {
	t.Parallel()
	f := newEventFixture(t)
	const from = "SELECT * FROM __InstanceCreationEvent "
	for query, want := range map[string]cim.Status{
		from + "WITHIN 1": cim.InvalidQuery,
		from + "WHERE TargetInstance ISA 'MSCluster_Node'":   cim.InvalidQuery,
		from + "WITHIN 1 WHERE TargetInstance ISA 'Nothing'": cim.InvalidClass,
		groupEvents + " OR TargetInstance.State = 1":         cim.InvalidQuery,
		groupEvents + " AND TargetInstance.Stat = 1":         cim.InvalidQuery,
		groupEvents + " GROUP WITHIN 5":                      cim.NotSupported,
		"SELECT * FROM MSCluster_Node WITHIN 1":              cim.InvalidQuery,
		"SELECT * FROM meta_class":                           cim.InvalidQuery,
	} {
		_, err := f.ns.Subscribe(t.Context(), query)
		f.wantStatus(query, err, want)
	}
	_, err := f.ns.Query(t.Context(), groupEvents)
	f.wantStatus("as a plain query", err, cim.InvalidQuery)
}

func TestEventLimits(t *testing.T) {
	t.Parallel()
	f := newEventFixture(t)
	limits := &f.server.events.limits
	limits.bytes = 100
	_, err := f.ns.Subscribe(t.Context(), groupEvents)
	f.wantStatus("too many instances", err, cim.QuotaExceeded)

	limits.bytes, limits.subscriptions, limits.queueBytes = 1<<20, accountShare, 8<<10
	s := f.subscribe(groupEvents)
	_, err = f.ns.Subscribe(t.Context(), groupEvents)
	f.wantStatus("too many subscriptions", err, cim.QuotaExceeded)
	const groups = 20
	for i := range groups {
		f.addGroup(fmt.Sprint("g", i))
	}
	f.await(s, groups)
	events, err := s.Take(t.Context(), groups)
	if err != nil || len(events) == 0 || len(events) == groups {
		t.Errorf("got %d events before the overflow, and %v", len(events), err)
	}
	_, err = s.Take(t.Context(), 1)
	f.wantStatus("overflow", err, cim.QueueOverflow)
	s.Close()

	s = f.subscribe(groupEvents)
	f.server.Close()
	f.await(s, 1)
	_, err = s.Take(t.Context(), 1)
	f.wantStatus("stopped node", err, cim.Failed)
}

func TestEventsEndWithAccess(t *testing.T) {
	t.Parallel()
	f := newEventFixture(t)
	var removed atomic.Bool
	id := &auth.Identity{User: "bob", SID: "S-1-5-21-1-2-3-1001", Groups: []string{backupOperators}, Ended: func() error {
		if removed.Load() {
			return errors.New("the account was removed")
		}
		return nil
	}}
	var err error
	f.ns, err = f.server.Open(t.Context(), "root/mscluster", id, nil)
	f.ok(err)
	s := f.subscribe(groupEvents)
	f.addGroup("New")
	f.await(s, 1)
	removed.Store(true)
	f.await(s, 2)
	_, err = s.Take(t.Context(), 1)
	f.wantStatus("a queued event", err, cim.AccessDenied)
}

func TestNamespaces(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.want("select * from __Namespace", "Name", "ms_409")
	_, err := f.open(`root\MSCluster\ms_409`, backupOperators)
	f.ok(err)
	_, err = f.open("root", ordinaryUsers)
	f.wantStatus("without access", err, cim.AccessDenied)
	f.ns, err = f.open(`\\.\ROOT`, backupOperators)
	f.ok(err)
	f.want("select * from __Namespace", "Name", "CIMV2", "MSCluster")
	f.equal(f.get(`__namespace.Name="mscluster"`).Get("Name"), "MSCluster")
}

func TestSchemaQueries(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	for where, want := range map[string]string{
		"__CLASS = 'mscluster_affinityrule' AND __GENUS = 1":         "[MSCluster_AffinityRule]",
		"__CLASS = 'Nothing'":                                        "[]",
		"__CLASS LIKE '%Resource_IP_Address'":                        "[MSCluster_Property_Resource_IP_Address]",
		"__SUPERCLASS = '__Event'":                                   "[__InstanceOperationEvent]",
		"__THIS ISA '__Event' AND NOT __CLASS LIKE '%Instance%ion%'": "[__Event]",
	} {
		result, err := f.ns.Query(t.Context(), "SELECT * FROM meta_class WHERE "+where)
		f.ok(err)
		var names []string
		for _, c := range result.Classes {
			names = append(names, c.Name)
		}
		f.equal(names, want)
	}
	for _, query := range []string{"SELECT __CLASS FROM meta_class", "SELECT * FROM meta_class WHERE Name = 'a'"} {
		_, err := f.ns.Query(t.Context(), query)
		f.wantStatus(query, err, cim.InvalidQuery)
	}
}

func TestDotNamesTheCluster(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.want("select * from MSCluster_Cluster", "Name", f.get(`MSCluster_Cluster.Name="."`).Get("Name").(string))
	f.want("ASSOCIATORS OF {MSCluster_Cluster.Name='.'} WHERE AssocClass=MSCluster_ClusterToQuorumResource", "Name")
	nodes, err := f.ns.Query(t.Context(), "ASSOCIATORS OF {MSCluster_Cluster.Name='.'} WHERE AssocClass=MSCluster_ClusterToNode")
	f.ok(err)
	f.equal(len(nodes.Instances) > 0, "true")
}
