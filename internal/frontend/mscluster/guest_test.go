package mscluster

import (
	"strings"
	"testing"
	"time"

	"clusd/clusdb/schema"
	"clusd/failover"
	"clusd/internal/api/migration"
	"clusd/internal/winproto/cim"
	"clusd/opnums/client"
	"clusd/opnums/win32"
)

// guestAction returns the argument Parameters that says how to treat a virtual machine.
func guestAction(action uint32) []any {
	class := &cim.Class{Name: "MSCluster_Property", Properties: []cim.Property{{Name: "VirtualMachine", Type: cim.Uint32}}}
	return []any{"Parameters", &cim.Instance{Class: class, Values: []cim.Value{action}}}
}

const shopPath = `MSCluster_ResourceGroup.Name="Shop"`

func TestKindsOfMigration(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.addShop()
	f.engine.states.Store(f.find(schema.ClassResource, awkward).ID, failover.ResourceOnline)
	for _, c := range []struct {
		method string
		args   []any
		want   migration.Kind
	}{
		{"MoveToNewNode", nil, migration.Best},
		{"MoveToNewNodeEx", guestAction(client.GuestMigrate), migration.Live},
		{"MoveToNewNodeParams", []any{"Parameters", client.GuestInput(client.GuestSave)}, migration.Quick},
		{"MoveToNewNodeEx", guestAction(client.GuestTurnOff), migration.None},
		{"TakeOffline", guestAction(client.GuestSave), migration.Quick},
	} {
		f.invoke(shopPath, c.method, c.args...)
		if got := (<-f.engine.requests).Migration; got != c.want {
			t.Errorf("%s asks for the kind %q, want %q", c.method, got, c.want)
		}
	}
	f.invoke(shopPath, "CancelOperation") // the engine leaves it pending
}

// A wait names the cause if its own migration or save fails. An earlier failure is not its error.
func TestWaitForGuests(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.addShop()
	var now time.Duration
	fails := func(state, to uint32) func() {
		return func() {
			now += time.Second
			result := &failover.MigrationResult{At: now, Kind: migration.Quick, From: 1, To: to, Failure: "vm: no space"}
			f.engine.group.Store(&failover.GroupLive{State: state, Owner: 1, Migrated: result})
		}
	}
	for _, c := range []struct {
		path, method, want string
		effect             func()
	}{
		{shopPath, "MoveToNewNode", "did not migrate: vm: no space", fails(failover.GroupOnline, 2)},
		{shopPath, "TakeOffline", "was not saved: vm: no space", fails(failover.GroupOnline, failover.NodeNone)},
		{`MSCluster_Resource.Name="App"`, "TakeOffline", "was not saved: vm: no space", fails(failover.GroupOffline, failover.NodeNone)},
	} {
		f.engine.onRequest = c.effect
		_, err := f.try(c.path, c.method, "TimeOut", 30)
		if err == nil || !strings.Contains(err.Error(), c.want) || cim.AsError(err).Win32 != uint32(win32.ErrResourceFailed) {
			t.Errorf("%s: got %v, want %q", c.method, err, c.want)
		}
	}
	f.engine.onRequest = nil
	f.invoke(shopPath, "TakeOffline", "TimeOut", 30)
}
