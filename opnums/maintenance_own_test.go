package opnums

import (
	"testing"

	"clusd/clusdb/pb"
	"clusd/clusdb/registry"
	"clusd/failover"
	"clusd/opnums/admin"
	"clusd/opnums/proplist"
	"clusd/opnums/win32"
	"clusd/opnums/wire"
)

// The codes of clusd's own maintenance mode, with the byte of their class.
const (
	resourceMaintenance = 1<<24 | admin.ControlSetMaintenance
	groupMaintenance    = 3<<24 | admin.ControlSetMaintenance
	clusterMaintenance  = 7<<24 | admin.ControlSetMaintenance
)

// Resources of any type, groups and the cluster have a maintenance mode, which the cluster lists.
// The code of [MS-CMRP] still applies only to disks.
func TestOwnMaintenance(t *testing.T) {
	t.Parallel()
	c := newLiveServer(t).client(administrator())
	cluster, g := openAllObjects(t, c).cluster, c.makeGroup(t, "G")
	app := c.makeResource(t, g, "app", "Generic Application")
	must[wire.OnlineGroupOut](t, c, 49, wire.OnlineGroupIn{Group: g})
	c.until(t, "app", app, failover.ResourceOnline)
	wantStatus(t, "the code of disks", c.ctl(t, app, 0x014001e6, dword(1), 0).Status, win32.ErrInvalidFunction)
	wantStatus(t, "short input", c.ctl(t, app, resourceMaintenance, []byte{1}, 0).Status, win32.ErrInvalidData)
	for mode, want := range []string{
		`{"cluster":true,"groups":["G"],"resources":["app"]}`,
		`{"cluster":false,"groups":[],"resources":[]}`,
	} {
		on := dword(uint32(1 - mode))
		c.ask(t, app, resourceMaintenance, on)
		c.ask(t, g, groupMaintenance, on)
		c.ask(t, cluster, clusterMaintenance, on)
		if got := string(c.ask(t, cluster, admin.ControlListMaintenance, nil)); got != want {
			t.Errorf("in maintenance mode: %s, want %s", got, want)
		}
	}
}

// What an older leader would not obey is refused until every node is upgraded.
func TestMaintenanceNeedsUpgrade(t *testing.T) {
	t.Parallel()
	s := newLiveServer(t)
	c := s.client(administrator())
	g := c.makeGroup(t, "G")
	app := c.makeResource(t, g, "app", "Generic Application")
	repeat := func(n uint32) uint32 {
		list := []proplist.Property{proplist.One(failover.ValueRepeatRetry, proplist.SyntaxDWord, dword(n))}
		return c.ctl(t, app, 0x0140005e, proplist.Append(nil, list), 0).Status
	}
	wantStatus(t, "the property", repeat(1), 0)
	err := s.db.Update(t.Context(), registry.Who{}, func(tx *registry.Tx) error {
		id, err := tx.NextReplicaID()
		if err != nil {
			return err
		}
		return tx.SetMember(&pb.Member{Copy: id, Version: registry.MaintenanceVersion - 1})
	})
	if err != nil {
		t.Fatal(err)
	}
	wantStatus(t, "the mode beside an old node", c.ctl(t, g, groupMaintenance, dword(1), 0).Status, win32.ErrClusterUpgradeIncompatible)
	wantStatus(t, "the property beside an old node", repeat(1), win32.ErrClusterUpgradeIncompatible)
	wantStatus(t, "the default beside an old node", repeat(0), 0)
}
