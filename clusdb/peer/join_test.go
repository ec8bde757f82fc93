package peer

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"errors"
	"net"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"clusd/clusdb/peer/memnet"
)

// owner decides joins as the database does, with one record per token and a precondition on it.
type owner struct {
	ca      *Authority
	mu      sync.Mutex
	tokens  map[[8]byte]TokenRecord
	ids     map[KeyHash]Identity
	names   map[string]bool
	persona string
	asked   int
}

func newOwner(ca *Authority) *owner {
	return &owner{
		ca: ca, tokens: make(map[[8]byte]TokenRecord), ids: make(map[KeyHash]Identity),
		names: map[string]bool{"NODE1": true}, persona: "2022",
	}
}

func (o *owner) token(cred *Credentials) Token {
	tok := must(cred.NewToken(time.Hour, "CLUS1", "10.0.0.1:3344", time.Now()))
	o.mu.Lock()
	defer o.mu.Unlock()
	o.tokens[tok.ID] = tok.Record()
	return tok
}

func (o *owner) join(_ context.Context, req *JoinRequest) (*JoinReply, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.asked++
	rec, ok := o.tokens[req.Token.ID]
	if !ok {
		return nil, CheckToken(nil, req.Token, req.KeyHash, time.Now())
	}
	if err := CheckToken(&rec, req.Token, req.KeyHash, time.Now()); err != nil {
		return nil, err
	}
	id, again := o.ids[req.KeyHash]
	switch {
	case again:
	case o.names[req.Name]:
		return nil, &Refused{Reason: ErrNameTaken, Text: "there is a node " + req.Name + " already"}
	case req.Persona != o.persona:
		return nil, &Refused{Reason: ErrPersona, Text: "persona is " + o.persona}
	case req.Command < 3:
		return nil, &Refused{Reason: ErrIncompatible, Text: "commands of version 3 are in use"}
	case req.Skew.Abs() > time.Minute:
		return nil, &Refused{Reason: ErrClockSkew, Skew: req.Skew}
	case req.Version == "panic":
		return nil, errors.New("secret detail")
	default:
		id = testIdentity(ID(len(o.ids) + 2))
		id.Name = req.Name
		o.ids[req.KeyHash], o.names[req.Name] = id, true
	}
	rec.UsedBy = req.KeyHash
	o.tokens[rec.ID] = rec
	der, err := o.ca.Issue(req.PublicKey, id, time.Now())
	if err != nil {
		return nil, err
	}
	return &JoinReply{
		Node: id.Node, Copy: id.Copy, Certificate: der, Epoch: 5, Payload: []byte("for " + req.Name + string(req.Payload)),
		Members: []Member{{Node: 1, Copy: 1, Name: "NODE1", Addresses: Addrs{"10.0.0.1:3344"}}},
	}, nil
}

// joinCluster returns a cluster of node 1 on an in-memory network, and the means for a second node
// to join it.
func joinCluster(t *testing.T, change func(*Config)) (*memCluster, *owner, func(Token, *ecdsa.PrivateKey, *JoinRequest) (*Joined, error)) {
	t.Helper()
	ca := testAuthority()
	o := newOwner(ca)
	m := newMemClusterBy(t, ca, 1, 1, func(_ ID, c *Config) {
		c.JoinHandler = o.join
		if change != nil {
			change(c)
		}
	})
	return m, o, func(tok Token, key *ecdsa.PrivateKey, req *JoinRequest) (*Joined, error) {
		return Join(t.Context(), m.net.Dialer("10.0.0.2"), "10.0.0.1:3344", tok, key, req)
	}
}

func goodRequest() *JoinRequest {
	return &JoinRequest{
		Name: "NODE2", Addresses: Addrs{"10.0.0.2:3344"}, Version: "1.0", Command: 3, Persona: "2022", Payload: []byte("!"),
	}
}

func TestJoin(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, o, ask := joinCluster(t, nil)
		tok, key := o.token(m.nodes[1].cred.Load()), testKey()
		pasted, err := ParseToken(" " + tok.Text()[:40] + "\n" + tok.Text()[40:])
		if err != nil || pasted != tok {
			t.Fatalf("%+v, %v", pasted, err)
		}
		j, err := ask(pasted, key, goodRequest())
		if err != nil {
			t.Fatal(err)
		}
		if c := j.Credentials; c.Cluster != testCluster || c.Node != 2 || c.Copy != 2 || c.Name != "NODE2" || j.Epoch != 5 ||
			string(j.Payload) != "for NODE2!" || len(j.Members) != 1 || j.Members[0].Name != "NODE1" || j.Members[0].Addresses[0] != "10.0.0.1:3344" {
			t.Errorf("joined: %+v", j)
		}
		// The certificate works for connections to the cluster.
		m.peers[2] = Addrs{"10.0.0.2:3344"}
		b := m.start(t, 2, func(_ ID, c *Config) { c.Credentials = j.Credentials })
		b.SetPeers(m.peers)
		b.Send(1, []byte("x"))
		receive(t, m.nodes[1].frames, "2:x")

		again, err := Join(t.Context(), m.net.Dialer("10.0.0.2"), "", tok, key, goodRequest())
		if err != nil || again.Credentials.Copy != 2 {
			t.Errorf("asked at the token's address: %+v, %v", again, err)
		}
		again, err = ask(tok, key, goodRequest()) // as if the answer had been lost
		if err != nil || again.Credentials.Copy != 2 {
			t.Errorf("asked again: %+v, %v", again, err)
		}
		if _, err = ask(tok, testKey(), goodRequest()); !errors.Is(err, ErrTokenUsed) {
			t.Errorf("used token: %v", err)
		}
	})
}

func TestJoinRefused(t *testing.T) {
	for name, c := range map[string]struct {
		setup func(*Config)
		req   func(*JoinRequest)
		token func(*Token)
		key   func() *ecdsa.PrivateKey
		want  error
		words string
		skew  time.Duration
		asked int // whether the owner was asked
	}{
		"name taken":     {req: func(r *JoinRequest) { r.Name = "NODE1" }, want: ErrNameTaken, words: "join at 10.0.0.1:3344: there is a node NODE1 already", asked: 1},
		"persona":        {req: func(r *JoinRequest) { r.Persona = "2016" }, want: ErrPersona, words: "persona is 2022", asked: 1},
		"old version":    {req: func(r *JoinRequest) { r.Command = 2 }, want: ErrIncompatible, words: "version 3", asked: 1},
		"unknown token":  {token: func(t *Token) { t.ID[0]++ }, want: ErrTokenUnknown, asked: 1},
		"wrong secret":   {token: func(t *Token) { t.Secret[0]++ }, want: ErrTokenUnknown, asked: 1},
		"other cluster":  {token: func(t *Token) { t.CA[0]++ }, want: ErrTokenOtherCluster, words: "not of the cluster that answers there"},
		"internal":       {req: func(r *JoinRequest) { r.Version = "panic" }, want: ErrInternal, words: "internal error", asked: 1},
		"no name":        {req: func(r *JoinRequest) { r.Name = "" }, want: ErrBadRequest},
		"strange name":   {req: func(r *JoinRequest) { r.Name = "A\x1b[2J" }, want: ErrBadRequest},
		"long name":      {req: func(r *JoinRequest) { r.Name = strings.Repeat("A", 257) }, want: ErrBadRequest},
		"many addresses": {req: func(r *JoinRequest) { r.Addresses = make(Addrs, 65) }, want: ErrBadRequest},
		"too large":      {req: func(r *JoinRequest) { r.Payload = make([]byte, MaxJoinRequest) }, want: ErrBadRequest, words: "more than 16384 bytes"},
		"not by us":      {setup: func(c *Config) { c.JoinHandler = nil }, want: nil},
		"clock is ahead": {
			setup: func(c *Config) { c.Now = func() time.Time { return time.Now().Add(-time.Hour) } },
			want:  ErrClockSkew, skew: time.Hour, asked: 1,
		},
		"clock is behind": {
			setup: func(c *Config) { c.Now = func() time.Time { return time.Now().Add(time.Hour) } },
			want:  ErrClockSkew, skew: -time.Hour, asked: 1,
		},
		"key of another kind": {key: func() *ecdsa.PrivateKey {
			k, _ := ecdsa.GenerateKey(elliptic.P384(), rand.Reader)
			return k
		}, want: ErrBadRequest, words: "public key"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				m, o, ask := joinCluster(t, c.setup)
				tok, key, req := o.token(m.nodes[1].cred.Load()), testKey(), goodRequest()
				if c.token != nil {
					c.token(&tok)
				}
				if c.key != nil {
					key = c.key()
				}
				if c.req != nil {
					c.req(req)
				}
				_, err := ask(tok, key, req)
				if err == nil || c.want != nil && !errors.Is(err, c.want) || !strings.Contains(err.Error(), c.words) {
					t.Errorf("told %v", err)
				}
				var r *Refused
				if c.skew != 0 && (!errors.As(err, &r) || (r.Skew-c.skew).Abs() > 10*memDelay) {
					t.Errorf("skew of %v", r.Skew)
				}
				if o.asked != c.asked {
					t.Errorf("owner was asked %d times", o.asked)
				}
			})
		})
	}
}

func TestJoinExpired(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, o, ask := joinCluster(t, nil)
		tok, used := o.token(m.nodes[1].cred.Load()), o.token(m.nodes[1].cred.Load())
		key := testKey()
		if _, err := ask(used, key, goodRequest()); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Hour)
		if _, err := ask(tok, testKey(), goodRequest()); !errors.Is(err, ErrTokenExpired) || !strings.Contains(err.Error(), "2000-01-01 01:00:00 UTC") {
			t.Errorf("%v", err)
		}
		if _, err := ask(used, key, goodRequest()); err != nil { // the answer was lost for an hour
			t.Error(err)
		}
	})
}

// An impostor does not see the token's secret, even if it presents the correct CA certificate.
func TestJoinImpostor(t *testing.T) {
	for name, cred := range map[string]func(*Authority) *Credentials{
		"authority of its own": func(*Authority) *Credentials {
			return testCredentials(testAuthority(), testIdentity(1))
		},
		"authority shown, but did not sign": func(ca *Authority) *Credentials {
			c := testCredentials(testAuthority(), testIdentity(1))
			c.cert.Certificate[1] = ca.cert.Raw
			return c
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				ca := testAuthority()
				o := newOwner(ca)
				tok := o.token(testCredentials(ca, testIdentity(1)))
				m := newMemClusterBy(t, ca, 1, 1, func(_ ID, c *Config) { c.JoinHandler, c.Credentials = o.join, cred(ca) })
				_, err := Join(t.Context(), m.net.Dialer("10.0.0.2"), "10.0.0.1:3344", tok, testKey(), goodRequest())
				if !errors.Is(err, ErrTokenOtherCluster) && !errors.Is(err, ErrCertificate) || o.asked > 0 {
					t.Errorf("%v, owner was asked %d times", err, o.asked)
				}
			})
		})
	}
}

// A node whose clock is years off gets an error about the clock, not about the certificate.
func TestJoinClockOutsideCertificate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ahead := time.Now().Add(validBefore + time.Hour)
		ca, err := NewAuthority(testCluster, ahead)
		if err != nil {
			t.Fatal(err)
		}
		key := testKey()
		cred, err := ca.Credentials(key, testIdentity(1), ahead)
		if err != nil {
			t.Fatal(err)
		}
		o := newOwner(ca)
		m := newMemClusterBy(t, ca, 1, 1, func(_ ID, c *Config) { c.JoinHandler, c.Credentials = o.join, cred })
		_, err = Join(t.Context(), m.net.Dialer("10.0.0.2"), "10.0.0.1:3344", o.token(cred), testKey(), goodRequest())
		if !errors.Is(err, ErrClockSkew) || !strings.Contains(err.Error(), "clock says 2000-01-01") {
			t.Errorf("%v", err)
		}
	})
}

// A cluster that was formed with its clock a month ahead keeps working and accepts nodes after the
// clock is corrected.
func TestFormedAhead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ahead := time.Now().Add(30 * 24 * time.Hour)
		ca, err := NewAuthority(testCluster, ahead)
		if err != nil {
			t.Fatal(err)
		}
		cred, err := ca.Credentials(testKey(), testIdentity(1), ahead)
		if err != nil {
			t.Fatal(err)
		}
		o := newOwner(ca)
		m := newMemClusterBy(t, ca, 1, 1, func(_ ID, c *Config) { c.JoinHandler, c.Credentials = o.join, cred })
		if _, err = Join(t.Context(), m.net.Dialer("10.0.0.2"), "10.0.0.1:3344", o.token(cred), testKey(), goodRequest()); err != nil {
			t.Error(err)
		}
	})
}

func TestJoinRate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, o, ask := joinCluster(t, func(c *Config) { c.JoinsPerMinute = 5 })
		tok := o.token(m.nodes[1].cred.Load())
		wrong := tok
		wrong.Secret[3]++
		key := testKey()
		for range 100 {
			_, err := ask(wrong, key, goodRequest())
			if !errors.Is(err, ErrTokenUnknown) && !errors.Is(err, ErrBusy) {
				t.Fatal(err)
			}
		}
		if o.asked != 5 {
			t.Errorf("owner was asked %d times", o.asked)
		}
		// The limit affects neither another address nor this address later.
		if _, err := Join(t.Context(), m.net.Dialer("10.0.0.9"), "10.0.0.1:3344", wrong, key, goodRequest()); !errors.Is(err, ErrTokenUnknown) {
			t.Error(err)
		}
		time.Sleep(time.Minute)
		if _, err := ask(tok, key, goodRequest()); err != nil {
			t.Error(err)
		}
	})
}

func TestJoinCancelled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := memnet.New(memDelay, 1000)
		ln, err := n.Listen("10.0.0.1:3344") // and never accepts
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = ln.Close() }()
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		tok, _ := testCredentials(testAuthority(), testIdentity(1)).NewToken(time.Hour, "", "", time.Now())
		if _, err = Join(ctx, n.Dialer("10.0.0.2"), "10.0.0.1:3344", tok, testKey(), goodRequest()); !errors.Is(err, context.DeadlineExceeded) {
			t.Error(err)
		}
	})
}

func TestJoinLoopback(t *testing.T) {
	ca := testAuthority()
	o := newOwner(ca)
	n := newNode(t, ca, 1, func(c *Config) { c.JoinHandler = o.join })
	addr := tcpNode(t, n)
	tok := o.token(n.cred.Load())
	j, err := Join(t.Context(), nil, addr, tok, testKey(), goodRequest())
	if err != nil || j.Credentials.Copy != 2 {
		t.Fatal(j, err)
	}
	_, err = Join(t.Context(), nil, addr, tok, testKey(), goodRequest())
	if !errors.Is(err, ErrTokenUsed) {
		t.Error(err)
	}
	var dial net.Dialer
	c, err := dial.DialContext(t.Context(), "tcp", addr) // like a stray browser
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = c.Close() }()
	_, _ = c.Write([]byte("GET / HTTP/1.0\r\n\r\n"))
	_ = c.SetReadDeadline(time.Now().Add(10 * time.Second))
	for range 100 {
		if _, err = c.Read(make([]byte, 100)); err != nil {
			break
		}
	}
	var ne net.Error
	if errors.As(err, &ne) && ne.Timeout() {
		t.Error("the connection was not closed")
	}
}

func testCSR() []byte {
	return must(x509.CreateCertificateRequest(rand.Reader, &x509.CertificateRequest{}, testKey()))
}
