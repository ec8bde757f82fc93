//go:build system || long

package domainjoin

import (
	"context"
	"errors"
	"net"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/oiweiwei/gokrb5.fork/v9/types"

	"clusd/clusdb/registry"
	"clusd/internal/api/domain"
	"clusd/internal/host/directory"
	"clusd/internal/host/kdc"
	"clusd/internal/testkit/sambadc"
	"clusd/internal/testkit/testnode"
	"clusd/opnums/win32"
)

const realm = "CORP.EXAMPLE"

// lab is one node's service with a Samba domain. The test makes the keeper's passes itself.
type lab struct {
	*testing.T
	*Service
	dc     *sambadc.Controller
	addr   string
	wanted Wanted
	keeper keeper
}

func newLab(t *testing.T) *lab {
	t.Helper()
	l := &lab{T: t, addr: testnode.Address(53), wanted: Wanted{Cluster: "CLUS1", Hosts: []string{"CLUS1"}, Nodes: []string{"NODE1"}}}
	l.dc = sambadc.Provision(t, l.addr, "dns")
	db, member := testnode.OpenDB(t), new(Member)
	t.Cleanup(member.Attach(db))
	l.Service = New(Config{DB: db, Member: member, Controllers: func(context.Context, string) ([]string, error) {
		return []string{testnode.Address(54), l.addr}, nil // the first is dead
	}})
	l.keeper = keeper{Service: l.Service, readWanted: func(*registry.Tx) (*Wanted, error) { return &l.wanted, nil }}
	l.dc.Start("", "53")
	return l
}

func (l *lab) ok(err error) {
	l.Helper()
	if err != nil {
		l.Fatal(err)
	}
}

func (l *lab) fails(err, want error) {
	l.Helper()
	if !errors.Is(err, want) {
		l.Fatalf("got %v, want %v", err, want)
	}
}

func (l *lab) done(result domain.Result, err error) {
	l.Helper()
	if err != nil || result.Notes != nil {
		l.Fatal(err, result.Notes)
	}
}

func (l *lab) join(secret string) (domain.Result, error) {
	return l.Join(l.Context(), registry.Who{}, &domain.JoinRequest{Domain: sambadc.Domain, User: `CORP\administrator`, Password: secret}, &l.wanted)
}

// pass makes a pass that checks every account, and returns the node's conditions.
func (l *lab) pass() (causes string) {
	l.keeper.nextPass = time.Time{}
	l.keeper.audited = time.Time{}
	l.keeper.index = 0
	l.keeper.poll(l.Context())
	for _, c := range l.cfg.DB.Conditions().List() {
		causes += c.Text + ": " + c.Cause + "\n"
	}
	if err := summary(l.keeper.failing); err != nil {
		causes += err.Error()
	}
	if l.keeper.dnsFailures > 0 {
		causes += "DNS fails"
	}
	return causes
}

func (l *lab) settle() {
	l.Helper()
	if causes := l.pass(); causes != "" {
		l.Fatal(causes)
	}
}

func (l *lab) adminSession() *kdc.Session {
	l.Helper()
	session, err := kdc.LoginWithPassword(l.Context(), sambadc.Admin, realm, sambadc.Password, net.JoinHostPort(l.addr, kdc.Port))
	l.ok(err)
	l.Cleanup(session.Close)
	return session
}

// admin returns the administrator's connection to the directory.
func (l *lab) admin() *directory.Conn {
	l.Helper()
	conn, err := directory.Dial(l.Context(), l.addr, l.adminSession())
	l.ok(err)
	l.Cleanup(conn.Close)
	return conn
}

func (l *lab) computer(name string) *directory.Computer {
	l.Helper()
	found, err := l.admin().Computer(name)
	l.ok(err)
	return found
}

// ticket gets a ticket for a host, and returns a function that reports whether the node decrypts
// it.
func (l *lab) ticket(host string) (accepted func() bool) {
	l.Helper()
	ticket, _, err := l.adminSession().Ticket("MSServerClusterMgmtAPI/" + host)
	l.ok(err)
	return func() bool {
		return slices.ContainsFunc(l.cfg.Member.Keys(realm, host, ticket.EncPart.EType), func(key []byte) bool {
			return ticket.Decrypt(types.EncryptionKey{KeyType: ticket.EncPart.EType, KeyValue: key}) == nil
		})
	}
}

func (l *lab) serves(hosts ...string) {
	l.Helper()
	for _, host := range hosts {
		if !l.ticket(host)() {
			l.Fatalf("no key decrypts a ticket for %s", host)
		}
	}
}

func TestSamba(t *testing.T) {
	l := newLab(t)
	for _, step := range []struct {
		name string
		run  func(*lab)
	}{
		{"join", (*lab).joins},
		{"services", (*lab).services},
		{"silent controllers", (*lab).silentControllers},
		{"passwords", (*lab).passwords},
		{"crash", (*lab).crash},
		{"names", (*lab).names},
		{"services of Windows", (*lab).windowsServices},
		{"passwords that change by themselves", (*lab).rotation},
		{"attributes of others", (*lab).keepsAttributes},
		{"protected account", (*lab).protectedAccount},
		{"own records", (*lab).ownRecords},
		{"foreign records", (*lab).foreignRecords},
		{"control codes", (*lab).controlCodes},
		{"repair", (*lab).repair},
		{"deleted account", (*lab).recreate},
		{"records after a leave", (*lab).recordsAfterLeave},
		{"leave", (*lab).leaves},
		{"unfinished join", (*lab).unfinished},
		{"delegated rights", (*lab).delegated},
		{"prepared and protected cluster", (*lab).preparedCluster},
	} {
		t.Log(step.name)
		step.run(l)
	}
}

func (l *lab) joins() {
	_, err := l.join("wrong")
	l.fails(err, statusLogon)
	d, err := l.admin().Domain()
	l.ok(err)
	l.ok(l.admin().Create(d.Computers, directory.Settings{Name: "OTHER", Host: "other.corp.example", Description: "-", Password: "F0reign.pw"}))
	l.wanted.Cluster = "OTHER"
	_, err = l.join(sambadc.Password)
	l.fails(err, win32.ErrObjectAlreadyExists)
	if l.cfg.Member.Joined() {
		l.Fatal("a refused join has made a member")
	}
	l.wanted.Cluster = "CLUS1"
	l.done(l.join(sambadc.Password))
	if got, _ := l.cfg.Member.Domain(); got != (Domain{"CORP", sambadc.Domain, d.SID, "CLUS1"}) || !strings.HasPrefix(d.SID, "S-1-5-21-") {
		l.Fatalf("%+v", got)
	}
	l.serves("CLUS1", "node1.corp.example")
	l.settle()
}

// The cluster's account follows the nodes and the cluster's name, and takes no service from
// another.
func (l *lab) services() {
	l.ok(l.admin().AddService(l.computer("OTHER"), "host/NODE2"))
	l.ok(l.admin().AddService(l.computer("CLUS1"), "MSServerClusterMgmtAPI/alias"))
	l.wanted.Hosts, l.wanted.Nodes = []string{"RENAMED"}, []string{"NODE1", "NODE2"}
	l.settle()
	l.serves("renamed.corp.example", "NODE2", "alias")
	if have := l.computer("CLUS1").Services; directory.Contains(have, "host/CLUS1") || directory.Contains(have, "host/NODE2") {
		l.Fatalf("the account has %q", have)
	}
}

// Controllers that accept a connection and never answer do not hide the one behind them.
func (l *lab) silentControllers() {
	var hosts []string
	for i := range 6 {
		host := testnode.Address(55 + i)
		listener, err := new(net.ListenConfig).Listen(l.Context(), "tcp", net.JoinHostPort(host, kdc.Port))
		l.ok(err)
		l.Cleanup(func() { listener.Close() })
		hosts = append(hosts, host)
	}
	cfg := l.cfg
	cfg.Controllers = func(context.Context, string) ([]string, error) { return append(hosts, l.addr), nil }
	if m, err := New(cfg).Membership(l.Context()); err != nil || m.Controller != l.addr {
		l.Fatal(m, err)
	}
}

func (l *lab) passwords() {
	issued := l.ticket("NODE1")
	_, before := l.cfg.Member.Credentials()
	l.done(l.ChangePasswords(l.Context(), registry.Who{}))
	l.settle()
	if user, now := l.cfg.Member.Credentials(); user != `CORP\CLUS1$` || now[0] == before[0] || !issued() {
		l.Fatalf("%s: the password is the same, or an issued ticket has become useless", user)
	}
	l.serves("NODE1")
	l.ok(l.admin().SetPassword(l.computer("CLUS1"), before[0])) // as a slow node would
	l.settle()
	_, err := l.verify(l.Context(), realm, "CLUS1", present(l.cfg.Member.current().Cluster.Current))
	l.ok(err)
}

// A change of the password ends before or after the directory has got it.
func (l *lab) crash() {
	for _, reached := range []bool{false, true} {
		l.ok(l.asCluster(l.Context(), registry.Who{}, func(op *operation) error {
			next, err := op.announce(realm, op.loaded.Cluster, &password{Text: randomText()}, false)
			if err != nil || !reached {
				return err
			}
			return op.conn.SetPassword(l.computer("CLUS1"), next.Text)
		}))
		l.serves("NODE1")
		l.settle()
		if state := l.cfg.Member.current().Cluster.state(); state != domain.Ready {
			l.Fatalf("the account is %s", state)
		}
		l.serves("NODE1")
	}
}

func (l *lab) names() {
	l.dc.Tool("computer", "create", "READY")
	l.ok(l.admin().GrantControl(l.computer("READY"), l.computer("CLUS1")))
	l.ok(l.admin().GrantControl(l.computer("OTHER"), l.computer("CLUS1"))) // rights do not make it the cluster's
	l.wanted.Names = []Name{
		{"r1", "SHOP", []string{"SHOP", "web-shop"}, true},
		{"r2", "READY", []string{"READY"}, true},
		{"r3", "OTHER", []string{"OTHER"}, true},
		{"r4", "OFFLINE", []string{"OFFLINE"}, false},
	}
	if causes := l.pass(); !strings.HasPrefix(causes, "OTHER$: a machine has already joined") || strings.Contains(causes, "; ") {
		l.Fatal(causes)
	}
	l.serves("web-shop.corp.example", "READY")
	l.fails(l.Verify(l.Context(), &l.wanted.Names[3]), kdc.ErrUnknownAccount)
	l.wanted.Names = l.wanted.Names[:1]
	l.settle()
	if ready := l.computer("READY"); !ready.Prepared || !ready.Disabled {
		l.Fatalf("%+v", ready)
	}
	foreign, err := newPassword("OTHER", realm, "F0reign.pw")
	l.ok(err)
	_, err = l.verify(l.Context(), realm, "OTHER", present(foreign))
	l.ok(err)
}

func (l *lab) controlCodes() {
	ctx, who, shop := l.Context(), registry.Who{}, &l.wanted.Names[0]
	if c, err := l.Container(ctx); err != nil || c != (Container{"CN=Computers,DC=corp,DC=example", true, true}) {
		l.Fatal(c, err)
	}
	l.ok(l.CheckManageable(ctx, "SHOP"))
	l.fails(l.CheckManageable(ctx, "OTHER"), win32.ErrObjectAlreadyExists)
	l.fails(l.CheckManageable(ctx, "ABSENT"), statusNoObject)

	l.ok(l.SetPassword(ctx, who, shop, Given{Password: "G1ven.pw"}, allow))
	l.settle()
	l.fails(l.Verify(ctx, shop), kdc.ErrWrongKey)
	l.fails(l.Recheck(ctx, who, shop), statusLogon)
	l.ok(l.admin().SetPassword(l.computer("SHOP"), "G1ven.pw"))
	l.ok(l.Recheck(ctx, who, shop))
	if l.ticket("SHOP")() {
		l.Fatal("a password that a client has chosen decrypts tickets")
	}
	l.settle()
	l.serves("SHOP")

	l.fails(l.Delete(ctx, who, shop, l.computer("OTHER").GUID, allow), statusNoObject)
	l.ok(l.Delete(ctx, who, shop, l.computer("SHOP").GUID, allow))
	l.settle()
	l.fails(l.Verify(ctx, shop), kdc.ErrUnknownAccount)
	l.ok(l.Reset(ctx, who, shop))
	l.serves("SHOP")

	l.ok(l.Delete(ctx, who, shop, l.computer("SHOP").GUID, allow))
	l.done(l.ChangePasswords(ctx, who))
	if state := l.cfg.Member.current().account("SHOP").state(); state != domain.Ready {
		l.Fatalf("after a change of the passwords, the account is %s", state)
	}
	l.settle()
	l.serves("SHOP")
}

// An administrator resets the account, as does a restore of an old backup.
func (l *lab) repair() {
	l.ok(l.admin().SetPassword(l.computer("CLUS1"), "Unkn0wn.pw"))
	if causes := l.pass(); !strings.Contains(causes, "refuses the cluster's account") {
		l.Fatal(causes)
	}
	l.done(l.join(sambadc.Password))
	l.settle()
	l.serves("NODE1")
}

// An administrator deletes the cluster's account. The new one has another SID.
func (l *lab) recreate() {
	l.ok(l.admin().Delete(l.computer("CLUS1")))
	l.done(l.join(sambadc.Password))
	l.ok(l.CheckManageable(l.Context(), "SHOP"))
	l.done(l.ChangePasswords(l.Context(), registry.Who{}))
	l.settle()
	l.serves("NODE1", "SHOP")
}

func (l *lab) leaves() {
	issued := l.ticket("NODE1")
	l.dc.Stop()
	if m, err := l.Membership(l.Context()); err != nil || !strings.Contains(m.Problem, "no domain controller answers") || !issued() {
		l.Fatal(m, err)
	}
	_, err := l.Leave(l.Context(), registry.Who{}, false, allow)
	l.fails(err, ErrNoController)
	l.dc.Start("", "53")
	l.done(l.Leave(l.Context(), registry.Who{}, false, allow))
	for _, name := range []string{"CLUS1", "SHOP"} {
		_, err = l.admin().Computer(name)
		l.fails(err, directory.ErrNotFound)
	}
	if issued() || l.pass() != "" {
		l.Fatal("the node still has keys or conditions")
	}
}

// A join ends before or after it has created the account, which may not yet delete itself. Leave
// removes the record, and names an account that stays.
func (l *lab) unfinished() {
	next, err := newPassword("CLUS1", realm, randomText())
	l.ok(err)
	r := &record{Realm: realm, Cluster: &account{Name: "CLUS1", Next: next}}
	testnode.Update(l.T, l.cfg.DB, r.write)
	l.done(l.Leave(l.Context(), registry.Who{}, false, allow))
	l.hasNoRecord()

	testnode.Update(l.T, l.cfg.DB, r.write)
	settings := directory.Settings{Name: "CLUS1", Host: "clus1.corp.example", Description: l.marker(), Password: next.Text}
	l.ok(l.admin().Create("CN=Computers,DC=corp,DC=example", settings))
	result, err := l.Leave(l.Context(), registry.Who{}, false, allow)
	if err != nil || len(result.Notes) != 1 || !strings.HasPrefix(result.Notes[0], "delete the account CLUS1$") {
		l.Fatal(err, result.Notes)
	}
	l.hasNoRecord()
	l.ok(l.admin().Delete(l.computer("CLUS1")))
}

func (l *lab) hasNoRecord() {
	l.Helper()
	l.ok(l.cfg.DB.View(l.Context(), func(tx *registry.Tx) error {
		r, err := read(tx)
		if r != nil {
			return errors.New("the database has a record of the domain")
		}
		return err
	}))
}

// An account that may only create computers in one organizational unit joins there.
func (l *lab) delegated() {
	const ou = "OU=Clusters,DC=corp,DC=example"
	l.dc.Tool("ou", "create", ou)
	l.dc.Tool("user", "create", "joiner", sambadc.Password)
	sid := regexp.MustCompile(`S-1-5-21[-\d]+`).FindString(l.dc.Tool("user", "show", "joiner", "--attributes=objectSid"))
	l.dc.Tool("dsacl", "set", "--objectdn="+ou, "--sddl=(OA;;CC;bf967a86-0de6-11d0-a285-00aa003049e2;;"+sid+")")
	request := &domain.JoinRequest{Domain: sambadc.Domain, User: "joiner", Password: sambadc.Password}
	_, err := l.Join(l.Context(), registry.Who{}, request, &l.wanted)
	l.fails(err, statusNoRight)
	l.hasNoRecord()
	request.OU = ou
	result, err := l.Join(l.Context(), registry.Who{}, request, &l.wanted)
	if err != nil || len(result.Notes) != 1 || !strings.Contains(result.Notes[0], "cannot create the accounts of network names") {
		l.Fatal(err, result.Notes)
	}
	l.serves("NODE1")
	if c, failed := l.Container(l.Context()); failed != nil || c != (Container{Name: ou}) {
		l.Fatal(c, failed)
	}
	l.delegatedRepair(request)
	l.ok(l.Delete(l.Context(), registry.Who{}, &Name{}, l.computer("CLUS1").GUID, allow))
	if _, err = l.admin().Computer("CLUS1"); !errors.Is(err, directory.ErrNotFound) || l.cfg.Member.Joined() {
		l.Fatalf("the cluster's own account was not deleted: %v", err)
	}
}

// A repair keeps the container, and names the accounts that the new account cannot manage.
func (l *lab) delegatedRepair(request *domain.JoinRequest) {
	ou := request.OU
	request.OU = ""
	l.ok(l.admin().GrantCreation(ou, l.computer("CLUS1")))
	l.settle()
	l.ok(l.admin().Delete(l.computer("CLUS1")))
	result, err := l.Join(l.Context(), registry.Who{}, request, &l.wanted)
	if err != nil || !strings.Contains(strings.Join(result.Notes, " "), "full control of them: SHOP$") {
		l.Fatal(err, result.Notes)
	}
	if dn := l.computer("CLUS1").DN; dn != "CN=CLUS1,"+ou {
		l.Fatalf("the account is %s", dn)
	}
	l.ok(l.admin().GrantControl(l.computer("SHOP"), l.computer("CLUS1")))
}
