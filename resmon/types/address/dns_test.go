package address

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"
	"github.com/oiweiwei/gokrb5.fork/v9/iana/etypeID"
	"github.com/oiweiwei/gokrb5.fork/v9/keytab"

	"clusd/internal/host/dnsupdate"
)

// serveDNS starts a name server whose replies answer fills in, and returns its address.
func serveDNS(t *testing.T, answer func(in, out *dns.Msg)) string {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	s := &dns.Server{Listener: l, MsgAcceptFunc: func(dns.Header) dns.MsgAcceptAction { return dns.MsgAccept }}
	s.Handler = dns.HandlerFunc(func(w dns.ResponseWriter, in *dns.Msg) {
		out := new(dns.Msg).SetReply(in)
		answer(in, out)
		_ = w.WriteMsg(out) // the client reports a failure
	})
	ended := make(chan error, 1)
	go func() { ended <- s.ActivateAndServe() }()
	t.Cleanup(func() {
		l.Close() // ends the server
		<-ended
	})
	return l.Addr().String()
}

func testUpdate(server string, aliases ...string) *update {
	return &update{
		servers: []string{server}, zone: "example.test.", host: "shop.example.test.", aliases: aliases,
		addrs: []netip.Addr{netip.MustParseAddr("192.0.2.80")},
	}
}

// A record that the server ignores is reported, but a server that lags or hides its records is not.
func TestIgnoredRecords(t *testing.T) {
	cname := func(in, out *dns.Msg) {
		out.Answer = []dns.RR{testUpdate("").cname(in.Question[0].Name)}
	}
	for name, tt := range map[string]struct {
		query      func(in, out *dns.Msg)
		noCNAME    bool // the server refuses updates of CNAME records
		want       string
		registered bool
	}{
		"stored":               {query: cname, registered: true},
		"not yet transferred":  {query: func(_, out *dns.Msg) { out.Rcode = dns.RcodeNameError }, registered: true},
		"queries are refused":  {query: func(_, out *dns.Msg) { out.Rcode = dns.RcodeRefused }, registered: true},
		"alias has addresses":  {query: func(_, _ *dns.Msg) {}, want: "alias www.example.test.: the server ignored it: that name has other records", registered: true},
		"the name is an alias": {query: cname, noCNAME: true, want: "update of shop.example.test.: the server ignored it: the name is an alias of"},
	} {
		server := serveDNS(t, func(in, out *dns.Msg) {
			if in.Opcode == dns.OpcodeQuery {
				tt.query(in, out)
			}
			for _, rr := range in.Ns {
				if tt.noCNAME && rr.Header().Rrtype == dns.TypeCNAME {
					out.Rcode = dns.RcodeRefused
				}
			}
		})
		err := testUpdate(server, "www.example.test.").send(t.Context())
		if (err == nil) != (tt.want == "") || registered(err) != tt.registered ||
			err != nil && (!strings.Contains(err.Error(), tt.want) || dnsupdate.Status(err) != 9709) {
			t.Errorf("%s: %v, want %q", name, err, tt.want)
		}
	}
}

// Offline does not wait for a server that does not answer.
func TestUpdateIsCancelled(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	release := make(chan struct{})
	defer close(release)
	server := serveDNS(t, func(_, _ *dns.Msg) {
		cancel()
		<-release
	})
	if err := testUpdate(server).send(ctx); !errors.Is(err, net.ErrClosed) {
		t.Errorf("got %v", err)
	}
}

func TestAccountInKeytab(t *testing.T) {
	for principals, want := range map[string]string{
		"NODE1$ host/node1 clus1$": "clus1$@CORP.EXAMPLE",
		"dns-updater dns-updater":  "dns-updater@CORP.EXAMPLE",
		"NODE1$":                   "",
		"host/node1 host/clus1":    "",
	} {
		keys := keytab.New()
		for p := range strings.FieldsSeq(principals) {
			if err := keys.AddEntry(p, "CORP.EXAMPLE", "secret", time.Unix(1, 0), 1, etypeID.RC4_HMAC); err != nil {
				t.Fatal(err)
			}
		}
		u := update{keyFile: filepath.Join(t.TempDir(), "keytab"), cluster: "CLUS1", node: "node1"}
		data, err := keys.Marshal()
		if err = errors.Join(err, os.WriteFile(u.keyFile, data, 0o600)); err != nil {
			t.Fatal(err)
		}
		key, err := u.key()
		if want == "" && (err == nil || !strings.Contains(err.Error(), "no key of the cluster's account CLUS1$")) ||
			want != "" && (err != nil || key.(*kerberosKey).account != want) {
			t.Errorf("%s: %v, %v; want %q", principals, key, err, want)
		}
	}
}
