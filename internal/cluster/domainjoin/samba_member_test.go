//go:build system || long

package domainjoin

import (
	"strings"
	"time"

	"github.com/rs/zerolog"

	"clusd/clusdb/registry"
	"clusd/internal/host/directory"
	"clusd/internal/testkit/sambadc"
	"clusd/internal/testkit/testnode"
)

// stored returns a copy of the record.
func (l *lab) stored() *record {
	l.Helper()
	r, err := l.load(l.Context())
	l.ok(err)
	return r
}

// restoreAged stores a record as if some days had passed since it was read.
func (l *lab) restoreAged(r *record, days int) {
	for _, a := range r.accounts() {
		a.Current.Time = a.Current.Time.AddDate(0, 0, -days)
		a.Old = nil
	}
	testnode.Update(l.T, l.cfg.DB, r.write)
}

func (l *lab) passwordsSet() [2]string {
	return [2]string{l.computer("CLUS1").PasswordSet, l.computer("SHOP").PasswordSet}
}

func (l *lab) rotation() {
	backup, before := l.stored(), l.passwordsSet()
	l.restoreAged(l.stored(), 29)
	if l.settle(); l.passwordsSet() != before {
		l.Fatal("a password has changed after 29 days")
	}
	for _, days := range []int{2, 31, 31} {
		ofNode, ofName := l.ticket("NODE1"), l.ticket("SHOP")
		l.restoreAged(l.stored(), days)
		l.settle()
		now := l.passwordsSet()
		if now[0] == before[0] || now[1] == before[1] || !ofNode() || !ofName() {
			l.Fatal("a password has not changed, or an issued ticket has become useless")
		}
		before = now
		l.serves("NODE1", "SHOP")
	}

	ofNode, ofName := l.ticket("NODE1"), l.ticket("SHOP")
	l.restoreAged(backup, 93)
	if l.settle(); !ofNode() || !ofName() {
		l.Fatal("the restored cluster has not found the present passwords")
	}

	backup = l.stored()
	l.done(l.ChangePasswords(l.Context(), registry.Who{}))
	l.settle()
	_, err := l.verify(l.Context(), realm, "CLUS1", backup.Cluster.candidates(time.Now().AddDate(0, 3, 0)))
	if err == nil {
		l.Fatal("a backup leads to the password that an administrator has asked for")
	}
}

// The account of a cluster that 0.5.0 has joined has only two classes of services.
func (l *lab) windowsServices() {
	r := l.stored()
	for _, a := range r.accounts() {
		all, found, admin := a.Services, l.computer(a.Name), l.admin()
		a.Services = nil
		for _, service := range all {
			if strings.HasPrefix(service, "host/") || strings.HasPrefix(service, "MSServerClusterMgmtAPI/") {
				a.Services = append(a.Services, service)
			} else {
				l.ok(admin.RemoveService(found, service))
			}
		}
	}
	testnode.Update(l.T, l.cfg.DB, r.write)
	l.settle()
	session := l.adminSession()
	for service, want := range map[string]bool{
		"MSClusterVirtualServer/RENAMED": true, "MSServerCluster/renamed.corp.example": true, "WSMAN/NODE2": true, "WSMAN/RENAMED": true,
		"MSClusterVirtualServer/shop.corp.example": true, "MSServerCluster/SHOP": false, "MSClusterVirtualServer/NODE1": false,
	} {
		if _, _, err := session.Ticket(service); (err == nil) != want {
			l.Errorf("a ticket for %s: %v", service, err)
		}
	}
}

// withName makes a pass with one more name, and returns the function that takes it away.
func (l *lab) withName(name string) (remove func()) {
	l.Helper()
	before := l.wanted.Names
	l.wanted.Names = append(before, Name{"id of " + name, name, []string{name}, true})
	l.settle()
	l.serves(name)
	return func() {
		l.Helper()
		l.wanted.Names = before
		l.settle()
	}
}

// What an administrator has written survives the use of an account, and does not prevent the next.
func (l *lab) keepsAttributes() {
	const description, service = "Ticket 4711", "MSSQLSvc/staged.corp.example:1433"
	l.dc.Tool("computer", "create", "STAGED", "--description="+description)
	l.dc.Tool("user", "setexpiry", "STAGED$", "--noexpiry")
	l.ok(l.admin().GrantControl(l.computer("STAGED"), l.computer("CLUS1")))
	remove := l.withName("STAGED")
	l.ok(l.admin().AddService(l.computer("STAGED"), service))
	remove()
	found := l.computer("STAGED")
	if !found.Disabled || found.Description != description || !found.KeepsPassword || strings.Join(found.Services, " ") != service {
		l.Fatalf("%+v", found)
	}
	l.withName("STAGED")()
	if found = l.computer("STAGED"); !directory.Contains(found.Services, service) {
		l.Fatalf("%+v", found)
	}

	l.ok(l.admin().SetPassword(found, "An0ther.machine"))
	l.wanted.Names = append(l.wanted.Names, Name{"r9", "STAGED", []string{"STAGED"}, true})
	if causes := l.pass(); !strings.Contains(causes, "a machine has already joined as STAGED$") {
		l.Fatalf("an account that was used meanwhile gives %q", causes)
	}
	l.wanted.Names = l.wanted.Names[:1]
}

// protect does what "protect from accidental deletion" does.
func (l *lab) protect(name string) {
	l.dc.Tool("dsacl", "set", "--objectdn="+l.computer(name).DN, "--sddl=(D;;SDDT;;;WD)")
}

func (l *lab) protectedAccount() {
	var log strings.Builder
	l.keeper.log = zerolog.New(&log)
	remove := l.withName("SAFE")
	l.protect("SAFE")
	remove()
	l.settle()
	if found := l.computer("SAFE"); !found.Disabled || len(found.Services) > 0 || l.stored().account("SAFE") != nil {
		l.Fatalf("%+v", found)
	}
	if strings.Count(log.String(), "disabled a computer account") != 1 {
		l.Fatalf("the log has %q", &log)
	}
	l.withName("SAFE")()
}

// The cluster's own account keeps its description through a join, a repair and a leave.
func (l *lab) preparedCluster() {
	const description = "Ticket 4712"
	l.wanted = Wanted{Cluster: "CLUS2", Hosts: []string{"CLUS2"}}
	l.dc.Tool("computer", "create", "CLUS2", "--description="+description)
	l.done(l.join(sambadc.Password))
	l.done(l.join(sambadc.Password))
	l.done(l.Leave(l.Context(), registry.Who{}, false, allow))
	if found := l.computer("CLUS2"); !found.Disabled || !found.Prepared || found.Description != description {
		l.Fatalf("%+v", found)
	}

	l.wanted = Wanted{Cluster: "CLUS3", Hosts: []string{"CLUS3"}}
	l.done(l.join(sambadc.Password))
	l.protect("CLUS3")
	result, err := l.Leave(l.Context(), registry.Who{}, false, allow)
	if err != nil || len(result.Notes) != 1 || !strings.Contains(result.Notes[0], "now disabled") || !l.computer("CLUS3").Disabled {
		l.Fatal(err, result.Notes)
	}
	l.done(l.join(sambadc.Password))
	l.serves("CLUS3")
}
