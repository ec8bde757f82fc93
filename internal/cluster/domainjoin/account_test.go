package domainjoin

import (
	"cmp"
	"errors"
	"slices"
	"strings"
	"testing"

	"clusd/clusdb/registry"
	"clusd/internal/api/domain"
	"clusd/internal/host/directory"
	"clusd/internal/testkit/testnode"
	"clusd/opnums/win32"
)

// fakeDirectory has at most one account, and only notes the changes that it is asked for.
type fakeDirectory struct {
	directoryConn // nil, so any other call panics

	found   *directory.Computer
	owners  map[string]string // the distinguished names of other accounts, by service
	changes []string
	refusal error // of a new password
}

func (d *fakeDirectory) note(change string) error {
	d.changes = append(d.changes, change)
	return nil
}

func (d *fakeDirectory) Computer(string) (*directory.Computer, error) {
	if d.found == nil {
		return nil, directory.ErrNotFound
	}
	return d.found, nil
}

func (d *fakeDirectory) ServiceOwner(service string) (string, error) {
	if d.owners[service] == "" {
		return "", directory.ErrNotFound
	}
	return d.owners[service], nil
}

func (d *fakeDirectory) Delete(*directory.Computer) error { return d.note("delete") }

func (d *fakeDirectory) Vacate(*directory.Computer, []string, string) error { return d.note("vacate") }

func (d *fakeDirectory) GrantControl(_, _ *directory.Computer) error { return d.note("grant") }

func (d *fakeDirectory) Reset(*directory.Computer, directory.Settings) error { return d.note("reset") }

func (d *fakeDirectory) SetPassword(*directory.Computer, string) error {
	return cmp.Or(d.refusal, d.note("password"))
}

func (d *fakeDirectory) AddService(_ *directory.Computer, service string) error {
	return d.note("add " + service)
}

func (d *fakeDirectory) RemoveService(_ *directory.Computer, service string) error {
	return d.note("remove " + service)
}

// connected returns an operation of a joined cluster on a fake directory.
func connected(t *testing.T) (*operation, *fakeDirectory) {
	t.Helper()
	db, r := joinedDB(t)
	d := new(fakeDirectory)
	return &operation{Service: New(Config{DB: db, Controllers: noControllers}), ctx: t.Context(), conn: d, loaded: r}, d
}

// took returns and forgets the changes, followed by the error.
func (d *fakeDirectory) took(err error) string {
	changes := d.changes
	d.changes = nil
	if errors.Is(err, win32.ErrObjectAlreadyExists) {
		changes = append(changes, "refused")
	} else if err != nil {
		changes = append(changes, err.Error())
	}
	return strings.Join(changes, ", ")
}

// An account is removed only if the record has its GUID, or if its description names this cluster.
func TestOnlyOwnAccountIsRemoved(t *testing.T) {
	op, d := connected(t)
	for name, test := range map[string]struct {
		recorded account
		found    *directory.Computer
		want     string
	}{
		"its GUID":                {account{GUID: "01"}, &directory.Computer{GUID: "01"}, "delete"},
		"an interrupted creation": {account{}, &directory.Computer{GUID: "01", Description: op.marker()}, "delete"},
		"adopted":                 {account{GUID: "01", Prepared: true}, &directory.Computer{GUID: "01"}, "vacate"},
		"already gone":            {account{GUID: "01"}, nil, ""},
		"replaced by a machine":   {account{GUID: "01"}, &directory.Computer{GUID: "02"}, ""},
		"replaced by a new one":   {account{GUID: "01"}, &directory.Computer{GUID: "02", Prepared: true}, ""},
		"adopted, and replaced":   {account{GUID: "01", Prepared: true}, &directory.Computer{GUID: "02"}, ""},
		"of another cluster":      {account{GUID: "01"}, &directory.Computer{GUID: "02", Description: op.marker() + "0"}, ""},
		"neither side has a GUID": {account{}, &directory.Computer{}, ""},
	} {
		a, r := &test.recorded, op.loaded
		a.Name, a.Resource, a.Blocked = "SHOP", "r1", domain.StatusDeleted
		r.Names, d.found = []*account{a}, test.found
		if got := d.took(op.updateName(r, &Name{Name: "SHOP", Resource: "r1"}, true)); got != test.want {
			t.Errorf("%s: the audit of a deleted account gives %q, want %q", name, got, test.want)
		}
		if got := d.took(op.release(r, a)); got != test.want {
			t.Errorf("%s: the removal of its name gives %q, want %q", name, got, test.want)
		}
	}
}

// The account of another machine gets neither a password nor permissions. An adopted one is
// recorded as prepared, so that it is never deleted.
func TestOnlyOwnAccountIsChanged(t *testing.T) {
	for _, test := range []struct {
		found        directory.Computer
		grant, renew string
	}{
		{directory.Computer{GUID: "01"}, "grant", "password"},
		{directory.Computer{GUID: "01", Disabled: true}, "grant", "password"},
		{directory.Computer{GUID: "02", Prepared: true}, "", "reset"},
		{directory.Computer{GUID: "02"}, "", "refused"},
	} {
		op, d := connected(t)
		r, a := op.loaded, &account{Name: "SHOP", Resource: "r1", GUID: "01"}
		r.Names, d.found = []*account{a}, &test.found
		if got := d.took(summary(op.grantNames(r, nil))); got != test.grant {
			t.Errorf("%+v: a repair gives %q, want %q", test.found, got, test.grant)
		}
		_, err := op.renew(r, a, false)
		if got := d.took(err); got != test.renew {
			t.Errorf("%+v: a new password gives %q, want %q", test.found, got, test.renew)
		}
		stored, err := op.load(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		if a = cmp.Or(stored.account("SHOP"), a); a.Prepared != test.found.Prepared {
			t.Errorf("%+v is recorded as %+v", test.found, a)
		}
	}
}

func TestKeeperSparesReplacedClusterAccount(t *testing.T) {
	op, d := connected(t)
	op.loaded.Cluster.GUID, d.found = "01", &directory.Computer{GUID: "02"}
	if got := d.took(op.updateCluster(op.loaded, &Wanted{Nodes: []string{"node1"}})); got != "refused" {
		t.Error(got)
	}
}

// The cluster removes no service that it has not added, and takes none from another account.
func TestOnlyOwnServicesAreChanged(t *testing.T) {
	op, d := connected(t)
	r := op.loaded
	r.Cluster.Services = []string{"host/old.example", "host/kept.example"}
	found := &directory.Computer{Services: append(slices.Clone(r.Cluster.Services), "host/by-hand.example")}
	services := r.servicesOf([]string{"taken.example", "kept.example"})
	d.owners = map[string]string{services[0]: "CN=OTHER", services[1]: "CN=OTHER", services[2]: "CN=OTHER"}
	want := "remove host/old.example, add " + services[3] + ", add " + services[5] + ", " + services[0] + " belongs to CN=OTHER: remove it there"
	if got := d.took(op.setServices(r, r.Cluster, found, services)); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

// A slow node must not forget what another has recorded meanwhile.
func TestSlowNodeKeepsNewerRecord(t *testing.T) {
	op, _ := connected(t)
	r := op.loaded
	r.Names = []*account{{Name: "SHOP", Resource: "r2"}}
	testnode.Update(t, op.cfg.DB, r.write)
	former := &account{Name: "SHOP", Resource: "r1"}
	if err := errors.Join(op.release(r, former), op.withdraw()); err != nil {
		t.Fatal(err)
	}
	if stored, err := op.load(t.Context()); err != nil || stored.account("SHOP") == nil {
		t.Fatalf("the record is %+v, %v", stored, err)
	}
	if _, err := op.announce(r.Realm, former, &password{Text: randomText()}, false); !errors.Is(err, errChanged) {
		t.Errorf("a password for the former name: %v", err)
	}
	if _, err := r.accountOf(&Name{Name: "SHOP", Resource: "r1"}); !errors.Is(err, win32.ErrBusy) {
		t.Errorf("the account of another resource: %v", err)
	}
	if _, err := r.accountOf(&Name{Name: "CLUS1", Resource: "r1"}); !errors.Is(err, win32.ErrAccessDenied) {
		t.Errorf("the account of the cluster: %v", err)
	}
}

// Only a client that has the account's GUID gets as far as the search for a controller.
func TestDeleteNeedsGUID(t *testing.T) {
	op, _ := connected(t)
	for _, test := range []struct {
		recorded, given string
		want            error
	}{{"01", "01", statusNoController}, {"01", "02", statusNoObject}, {"", "", statusNoObject}} {
		op.loaded.Cluster.GUID = test.recorded
		testnode.Update(t, op.cfg.DB, op.loaded.write)
		if err := op.Delete(t.Context(), registry.Who{}, &Name{}, test.given, allow); !errors.Is(err, test.want) {
			t.Errorf("%+v: %v", test, err)
		}
	}
}
