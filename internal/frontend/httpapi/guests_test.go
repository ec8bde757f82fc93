package httpapi

import (
	"testing"

	"clusd/failover/engine/fakemon"
	"clusd/internal/testkit/guestcluster"
	"clusd/resmon"
)

// withGuest returns an administrator of a cluster whose group Web has the simulated guest vm, on N1.
func withGuest(t *testing.T) (*user, *guestcluster.Cluster) {
	t.Helper()
	t.Parallel()
	guests := guestcluster.Start(t)
	u := newFixture(t, func(c *fixtureConfig) {
		c.start = func(f *fixture) nodeEngine {
			f.db, f.monitor = guests.Nodes[0].DB, guests.Nodes[0].Monitor
			return nodeEngine{guests.Nodes[0].Engine}
		}
	}).browser("admin")
	u.want(201, "POST /groups", `{"name":"Web","resources":[{"name":"vm","type":"Virtual Machine","private":{"Domain":"vm"}}]}`)
	u.want(200, "POST /groups/Web/move?wait=30", `{"node":"N1"}`)
	u.want(2, "POST /groups/Web/online", "")
	guests.AwaitOffer(t)
	return u, guests
}

// A program can drill an application: the group does not restart on a node where it fails.
func TestMoveReturnsOnError(t *testing.T) {
	u, guests := withGuest(t)
	guests.Nodes[1].Monitor.Script(func(c resmon.Command) fakemon.Behaviour { return fakemon.Behaviour{Fail: c.Kind == resmon.Online} })
	u.want(409, "POST /groups/Web/move?wait=30", `{"node":"N2","migration":"none","returnOnError":true}`)
	u.await("GET /history?group=Web", "the last move asked for a return on failure")
}

func TestMigration(t *testing.T) {
	u, guests := withGuest(t)
	u.want(400, "POST /groups/Web/move", `{"migration":"warm"}`, "live, quick or none")
	u.want(400, "POST /whatif", `{"event":"drain","node":"N1","migration":"live"}`, "only a move")
	u.want(200, "POST /whatif", `{"event":"move","group":"Web"}`, `"migration":"live"`, "vm would migrate live")
	u.want(200, "POST /whatif/groups", `{"action":"move","groups":["Web"],"migration":"none"}`, `"migration":"none"`, "vm would reboot")

	guests.Set(guestcluster.Kept(true))
	stream := u.events()
	u.want(202, "POST /groups/Web/move", `{"node":"N2","migration":"quick"}`)
	guests.AwaitSend(t, guests.Nodes[0])
	stream.until("change", `"phase":"sending"`)
	guests.Report(guests.Nodes[0], 40)
	stream.until("change", `"migration":{"kind":"quick","phase":"sending","from":"N1","to":"N2","percent":40,"since":"`)
	u.want(200, "GET /groups/Web/why", "", `"percent":40`)
	u.want(200, "GET /overview", "", `"well":true`, "quick migration to N2: sending, 40%")
	u.want(202, "POST /groups/Web/cancel", "")
	guests.Release()
	u.want(409, "GET /groups/Web/outcome?node=N2&wait=30", "", "the migration was cancelled")
	u.want(200, "GET /groups/Web", "", `"state":"Online"`, `"cancelled":true`)

	guests.Set(guestcluster.Outcomes{Refusal: "the CPUs differ"})
	u.want(409, "POST /groups/Web/move?wait=30", "", `"wait":"failed"`, "did not migrate: vm: the CPUs differ")
	u.want(409, "POST /nodes/N1/drain?wait=30", "", `Web\" did not migrate: vm: the CPUs differ`)
	u.want(2, "POST /nodes/N1/resume", "")

	guests.Set(guestcluster.Outcomes{})
	u.want(200, "POST /groups/Web/move?wait=30", `{"node":"N2"}`, `"node":"N2"`)
	if guests.AwaitOffer(t); guests.Boots() != 1 {
		t.Errorf("the guest has booted %d times", guests.Boots())
	}
	guests.Set(guestcluster.Outcomes{Resume: fakemon.Behaviour{Fail: true}})
	u.want(409, "POST /groups/Web/move?wait=30", `{"node":"N1"}`, "lost its memory")
}

func TestSave(t *testing.T) {
	u, guests := withGuest(t)
	guests.Set(guestcluster.Kept(true))
	u.want(202, "POST /resources/vm/offline", `{"save":true}`)
	u.want(200, "GET /groups/Web", "", `"migration":{"kind":"quick","phase":"sending","from":"N1","percent":0`)
	guests.Set(guestcluster.Kept(false))
	guests.AwaitSend(t, guests.Nodes[0])
	guests.Release()
	guests.AwaitOffer(t)
	u.want(409, "POST /groups/Web/offline?wait=30", `{"save":true}`, "was not saved: vm: ")

	guests.Set(guestcluster.Outcomes{})
	u.want(200, "POST /groups/Web/offline?wait=30", `{"save":true}`)
	u.want(200, "GET /resources/vm", "", `"saved":true`)
	u.want(2, "POST /groups/Web/online", "")
	if guests.AwaitOffer(t); guests.Boots() != 1 {
		t.Errorf("the guest has booted %d times", guests.Boots())
	}
}
