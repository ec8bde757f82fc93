package domainjoin

import (
	"cmp"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/oiweiwei/gokrb5.fork/v9/keytab"

	"clusd/internal/host/directory"
	"clusd/internal/host/dnsupdate"
	"clusd/internal/host/kdc"
	"clusd/internal/testkit/testnode"
)

func TestWrongClockAdvisesNoJoin(t *testing.T) {
	db, _ := joinedDB(t)
	k := keeper{Service: New(Config{DB: db})}
	for code, want := range map[int]string{37: "synchronize the clock", 24: "domain join"} {
		k.report(findings{logon: logonError("CLUS1$", kdc.Explain(fmt.Errorf("KRB Error: (%d)", code)))})
		if list := db.Conditions().List(); len(list) != 1 || !strings.Contains(list[0].Advice, want) {
			t.Errorf("error %d gives %+v", code, list)
		}
	}
}

// A restored cluster finds its password only while every release derives the same one.
func TestSuccessorIsStable(t *testing.T) {
	if got := (&password{Text: "secret"}).successor().Text; got != "QJMFQTRFCTLPYPMI4TKECEAMGB-A1a-eukg2i67o2i6fpoi4a6qbu5mta" {
		t.Error(got)
	}
}

func TestPasswordIsDue(t *testing.T) {
	op, _ := connected(t)
	keys, file := keytab.New(), filepath.Join(t.TempDir(), "keytab")
	if err := keys.AddEntry("CLUS1$", "CORP.EXAMPLE", "exported", time.Unix(1, 0), 1, kdc.RC4); err != nil {
		t.Fatal(err)
	}
	data, err := keys.Marshal()
	if err = errors.Join(err, os.WriteFile(file, data, 0o600)); err != nil {
		t.Fatal(err)
	}
	op.keyFiles = []string{file + ".missing", file}
	for _, test := range []struct {
		text       string
		days       int
		keeps, due bool
		candidates int
	}{
		{"secret", -40, false, false, 1},
		{"secret", 29, false, false, 1},
		{"secret", 31, false, true, 2},
		{"secret", 9000, false, true, 1 + maxMissedChanges},
		{"secret", 31, true, false, 2},
		{"exported", 31, false, false, 2},
	} {
		p, failed := newPassword("CLUS1", "CORP.EXAMPLE", test.text)
		if failed != nil {
			t.Fatal(failed)
		}
		p.Time = time.Now().AddDate(0, 0, -test.days)
		a := &account{Current: p}
		due := op.nextByItself(a, &directory.Computer{KeepsPassword: test.keeps}, p) != nil
		if n := len(a.candidates(time.Now())); due != test.due || n != test.candidates {
			t.Errorf("%+v: due is %v, with %d candidates", test, due, n)
		}
	}
}

// A refused change keeps the password and the services, and is not reported as broken Kerberos.
func TestRefusedChangeOfPassword(t *testing.T) {
	op, d := connected(t)
	a := op.loaded.Cluster
	a.GUID, a.Current.Time = "01", time.Now().AddDate(0, 0, -31)
	testnode.Update(t, op.cfg.DB, op.loaded.write)
	op.used, d.found, d.refusal = a.Current, &directory.Computer{GUID: "01"}, directory.ErrNoAccess
	k := keeper{leadership: leadership{wanted: &Wanted{Nodes: []string{"node1"}}}}
	names, passwords := k.updateAccounts(op, false)
	if names != nil || passwords == nil || !strings.Contains(d.took(nil), "add WSMAN/node1") {
		t.Errorf("names: %v; passwords: %v", names, passwords)
	}
	if r, err := op.load(t.Context()); err != nil || !r.Cluster.Current.is(a.Current) || !r.Cluster.Next.is(a.Current.successor()) {
		t.Errorf("the record is %+v, %v", r, err)
	}
}

func TestWhoRegisters(t *testing.T) {
	online := []netip.Addr{netip.MustParseAddr("192.0.2.1")}
	for _, test := range []struct {
		host              Host
		unknown, recorded string // what happens to a name that the ledger lacks, or has
	}{
		{Host{Addresses: online}, "send", "send"},
		{Host{Addresses: online, Zone: "other.example"}, "send", "send"},
		{Host{}, "", ""},
		{Host{Addresses: online, Zone: "other.example", Sender: SendsSigned}, "", "delete"},
		{Host{Addresses: online, Sender: SendsUnsigned}, "", "send"},
		{Host{Addresses: online, Sender: SendsUnsigned, Status: dnsupdate.StatusRefused}, "send", "send"},
		{Host{Addresses: online, Sender: SendsSigned, Status: dnsupdate.StatusRefused}, "", "release"},
	} {
		test.host.Label, test.host.Zone = "Shop", cmp.Or(test.host.Zone, "Corp.Example")
		does := func(l *ledger) string {
			switch p := planRecords([]Host{test.host}, l, "corp.example."); {
			case p.released != nil:
				return "release"
			case p.sets == nil:
				return ""
			case p.sets[0].records == nil:
				return "delete"
			}
			return "send"
		}
		unknown, recorded := does(new(ledger)), does(&ledger{Records: map[string]ownRecords{"shop.corp.example.": {Host: "shop"}}})
		if unknown != test.unknown || recorded != test.recorded {
			t.Errorf("%+v: got %q and %q", test, unknown, recorded)
		}
	}
}

// A node that was down while the password changed by itself must still get the witness's vote.
func TestWitnessGetsMissedPasswords(t *testing.T) {
	db, r := joinedDB(t)
	r.Cluster.Current.Time = time.Now().AddDate(0, 0, -61)
	testnode.Update(t, db, r.write)
	member := new(Member)
	t.Cleanup(member.Attach(db))
	next := r.Cluster.Current.successor()
	if _, passwords := member.Credentials(); !slices.Equal(passwords, []string{"secret", next.Text, next.successor().Text}) {
		t.Errorf("the witness gets %q", passwords)
	}
}
