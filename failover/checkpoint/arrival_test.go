package checkpoint

import (
	"testing"

	"clusd/failover/engine/fakemon"
	"clusd/internal/api/migration"
	"clusd/resmon"
	"clusd/resmon/types"
)

func (n *node) resume(kind migration.Kind) resmon.Event {
	n.t.Helper()
	in, err := (&migration.Order{Step: migration.Resume, Kind: kind, Ticket: "1"}).Encode()
	n.must(err)
	n.last++
	n.m.Do(resmon.Command{Number: n.last, Kind: resmon.Online, Resource: resmon.Resource{ID: id}, In: in})
	return n.end(n.last)
}

func (n *node) awaitStored(want string) {
	n.t.Helper()
	n.until("storing "+want, func() bool {
		text, holder := n.stored()
		return text == want && holder == 1
	})
}

// A live migration brings the files along, and a quick one does not.
func TestMigratedGuest(t *testing.T) {
	t.Parallel()
	n := newNode(t)
	n.name(n.file)
	n.write("stored")
	n.do(resmon.Online)
	n.want(n.do(resmon.Offline), resmon.Stopped, "stored", 0)

	n.write("stale")
	n.want(n.resume(migration.Quick), resmon.Onlined, "stored", 1)
	n.do(resmon.Offline)

	n.write("arrived")
	n.resume(migration.Live)
	if got := n.began[1:]; len(got) != 2 || got[0] != "stored" || got[1] != "arrived" {
		t.Errorf("the guest resumed with %q", got)
	}
	n.awaitStored("arrived")

	n.run.Script(func(resmon.Command) fakemon.Behaviour { return fakemon.Behaviour{Fail: true, Retry: types.RetryKept} })
	n.want(n.do(resmon.Offline), resmon.Kept, "arrived", 1)
	n.write("kept")
	n.awaitStored("kept")
	n.run.Script(nil)
	n.want(n.do(resmon.Offline), resmon.Stopped, "kept", 0)

	n.write("never arrived")
	n.run.Script(func(resmon.Command) fakemon.Behaviour { return fakemon.Behaviour{Fail: true} })
	n.want(n.resume(migration.Live), resmon.OnlineFailed, "kept", 0)
}
