//go:build system || long

package domainjoin

import (
	"net"
	"net/netip"
	"slices"
	"strings"

	"github.com/miekg/dns"

	"clusd/clusdb/registry"
	"clusd/internal/host/dnsupdate"
	"clusd/internal/host/kdc"
	"clusd/internal/testkit/sambadc"
)

const zone = "corp.example."

func addresses(texts ...string) (list []netip.Addr) {
	for _, text := range texts {
		list = append(list, netip.MustParseAddr(text))
	}
	return list
}

// resolves checks a name's records of one kind, without the package's own client.
func (l *lab) resolves(label string, kind uint16, want ...string) {
	l.Helper()
	in, _, err := (&dns.Client{Net: "tcp"}).Exchange(new(dns.Msg).SetQuestion(label+"."+zone, kind), net.JoinHostPort(l.addr, "53"))
	l.ok(err)
	var got []string
	for _, rr := range in.Answer {
		got = append(got, dns.Field(rr, 1))
	}
	if slices.Sort(got); !slices.Equal(got, want) {
		l.Fatalf("%s has %q, want %q", label, got, want)
	}
}

// byHand adds or removes a record behind the cluster's back. With the cluster's own account, no
// permission protects the record from the cluster.
func (l *lab) byHand(account string, add bool, record string) {
	l.Helper()
	rr, err := dns.NewRR(record)
	l.ok(err)
	secret := sambadc.Password
	if account != sambadc.Admin {
		secret = l.cfg.Member.current().Cluster.Current.Text
	}
	s := dnsupdate.New(net.JoinHostPort(l.addr, "53"))
	l.ok(s.Negotiate(l.Context(), zone, account, func(host string) (*kdc.Session, error) {
		return kdc.LoginWithPassword(l.Context(), account, realm, secret, net.JoinHostPort(host, kdc.Port))
	}))
	if add {
		l.ok(s.Change(l.Context(), zone, nil, []dns.RR{rr}))
	} else {
		l.ok(s.Change(l.Context(), zone, []dns.RR{rr}, nil))
	}
}

// register makes a pass that does not check what was right, and returns its failures in DNS.
func (l *lab) register(hosts ...Host) string {
	l.Helper()
	l.wanted.Records = hosts
	found := l.keeper.pass(l.Context(), l.cfg.Member.current())
	l.ok(found.logon)
	if found.records == nil {
		return ""
	}
	return found.records.Error()
}

func (l *lab) registers(hosts ...Host) {
	l.Helper()
	if failures := l.register(hosts...); failures != "" {
		l.Fatal(failures)
	}
}

// The records follow a name, and go with it.
func (l *lab) ownRecords() {
	web := Host{Label: "Web", Addresses: addresses("192.0.2.80", "2001:db8::80"), Aliases: []string{"www"}, TTL: 1200}
	l.registers(web)
	l.resolves("web", dns.TypeA, "192.0.2.80")
	l.resolves("web", dns.TypeAAAA, "2001:db8::80")
	l.resolves("www", dns.TypeCNAME, "web."+zone)

	web.Addresses = nil // offline
	l.registers(web)
	l.resolves("web", dns.TypeA, "192.0.2.80")
	web.Addresses, web.Aliases = addresses("192.0.2.81"), nil
	l.registers(web)
	l.resolves("web", dns.TypeA, "192.0.2.81")
	l.resolves("web", dns.TypeAAAA)
	l.resolves("www", dns.TypeCNAME)

	l.byHand(sambadc.Admin, false, "web."+zone+" A 192.0.2.81") // as scavenging does
	l.settle()
	l.resolves("web", dns.TypeA, "192.0.2.81")

	l.byHand(sambadc.Admin, true, "web."+zone+" A 192.0.2.9")
	l.registers()
	l.resolves("web", dns.TypeA, "192.0.2.9")

	web.Label, web.Reverse = "nozone", true
	if failures := l.register(web); !strings.HasPrefix(failures, "81.2.0.192.in-addr.arpa: ") {
		l.Fatalf("a missing reverse zone gives %q", failures)
	}
	l.resolves("nozone", dns.TypeA, "192.0.2.81")
	l.registers()
	l.byHand(sambadc.Admin, true, "*."+zone+" A 192.0.2.7")
	l.registers(Host{Label: "tame", Addresses: addresses("192.0.2.82")})
	l.byHand(sambadc.Admin, false, "*."+zone+" A 192.0.2.7")
	l.resolves("tame", dns.TypeA, "192.0.2.82")
}

// Foreign records stay, also if the cluster may change them. They are a failure only if they lead
// the clients of a network name elsewhere.
func (l *lab) foreignRecords() {
	l.byHand("CLUS1$", true, "taken."+zone+" A 192.0.2.99")
	l.registers(Host{Label: "taken", Addresses: addresses("192.0.2.99")})
	l.registers(Host{Label: "taken", Addresses: addresses("192.0.2.1"), Node: true})
	wrong := Host{Label: "taken", Addresses: addresses("192.0.2.1")}
	if failures := l.register(wrong); !strings.HasPrefix(failures, "taken.corp.example: the name has records that the cluster has not made (A 192.0.2.99)") {
		l.Fatal(failures)
	}
	if status, err := l.Register(l.Context(), wrong); status != 9711 || err != nil {
		l.Fatal(status, err)
	}
	l.registers()
	l.resolves("taken", dns.TypeA, "192.0.2.99")
	l.byHand(sambadc.Admin, false, "taken."+zone+" A 192.0.2.99")
	l.registers(wrong)
	l.resolves("taken", dns.TypeA, "192.0.2.1")

	// A resource host that gets a key keeps the records from then on.
	wrong.Sender, wrong.Zone = SendsSigned, zone
	l.registers(wrong)
	l.registers()
	l.resolves("taken", dns.TypeA, "192.0.2.1")
	_, err := l.Register(l.Context(), wrong)
	l.fails(err, ErrNotRegistered)
}

// The next join has an account with another SID, and must get the same names.
func (l *lab) recordsAfterLeave() {
	l.registers(Host{Label: "clus1", Addresses: addresses("192.0.2.10")})
	l.done(l.Leave(l.Context(), registry.Who{}, false, allow))
	l.resolves("clus1", dns.TypeA)
	l.pass()
	l.done(l.join(sambadc.Password))
	l.resolves("clus1", dns.TypeA, "192.0.2.10")
	l.settle()
	l.registers()
}
