package httpauth

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"errors"
	"io"
	"net"
	"net/http"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"clusd/internal/host/tlscert"
	"clusd/msrpc"
	"clusd/msrpc/auth"
)

const user, password = "alice", "a long password"

type fixture struct {
	*Server

	users         *auth.Users
	plain, secure string // addresses
	roots         *x509.CertPool
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// start serves a handler that answers with the name of the user.
func start(t *testing.T, limits Limits) *fixture {
	t.Helper()
	dir := t.TempDir()
	users, err := auth.CreateUsers(filepath.Join(dir, "users.json"))
	check(t, err)
	_, err = users.Add(user, password, nil)
	check(t, err)
	rpc, err := msrpc.NewServer(msrpc.Config{})
	check(t, err)
	ntlm := auth.NewNTLM(users, auth.Target{NetBIOSName: "NODE1"})
	f := &fixture{users: users, roots: x509.NewCertPool()}
	f.Server = NewServer(Config{
		Mechanisms: map[uint8]auth.Mechanism{auth.TypeNTLM: ntlm, auth.TypeSPNEGO: auth.NewSPNEGO(ntlm)},
		Throttle:   rpc.Throttle(), Limits: limits,
	}, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if s := f.Logon(w, r); s != nil {
			_, _ = io.Copy(io.Discard, r.Body)
			w.Header().Set("User", s.Identity.User)
		}
	}))
	certs := &tlscert.Source{
		CertFile: filepath.Join(dir, "crt"), KeyFile: filepath.Join(dir, "key"),
		Names: func() []string { return []string{"127.0.0.1"} }, OnError: func(err error) { t.Error(err) },
	}
	f.roots.AddCert(certs.Get().Leaf)
	var wg sync.WaitGroup
	for addr, certificate := range map[*string]func() *tls.Certificate{&f.plain: nil, &f.secure: certs.Get} {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		check(t, err)
		*addr = l.Addr().String()
		wg.Go(func() {
			if err := f.ServeTLS(t.Context(), l, certificate); err != nil {
				t.Error(err)
			}
		})
	}
	t.Cleanup(func() { f.Shutdown(t.Context()); wg.Wait() })
	return f
}

// connection returns a function that sends requests over one connection. It returns the user that
// the server saw, and the challenges.
func (f *fixture) connection(t *testing.T, url string) func(authorization string) (who, challenges string) {
	t.Helper()
	transport := &http.Transport{TLSClientConfig: &tls.Config{RootCAs: f.roots}, MaxConnsPerHost: 1}
	t.Cleanup(transport.CloseIdleConnections)
	return func(authorization string) (string, string) {
		req, err := http.NewRequestWithContext(t.Context(), http.MethodPost, url, strings.NewReader(strings.Repeat("x", 300<<10)))
		check(t, err)
		req.Header.Set("Authorization", authorization)
		resp, err := transport.RoundTrip(req)
		check(t, err)
		check(t, resp.Body.Close())
		return resp.Header.Get("User"), strings.Join(resp.Header.Values("WWW-Authenticate"), "; ")
	}
}

func negotiate(t *testing.T, send func(string) (string, string), client auth.Initiator) (who string) {
	t.Helper()
	var token []byte
	for range 2 {
		out, _, err := client.Init(token)
		check(t, err)
		var challenge string
		who, challenge = send("Negotiate " + base64.StdEncoding.EncodeToString(out))
		token, _ = base64.StdEncoding.DecodeString(strings.TrimPrefix(challenge, "Negotiate "))
	}
	return who
}

func basic(name, secret string) string {
	return "Basic " + base64.StdEncoding.EncodeToString([]byte(name+":"+secret))
}

func TestLogonBelongsToItsConnectionAndAccount(t *testing.T) {
	for _, client := range []auth.Initiator{auth.NewNTLMClient(user, "", password), auth.NewSPNEGOClient(user, "", password)} {
		f := start(t, Limits{})
		send := f.connection(t, "http://"+f.plain)
		negotiate(t, send, client)
		if who, _ := send(""); who != user {
			t.Errorf("after the logon: %q", who)
		}
		if who, challenges := f.connection(t, "http://"+f.plain)(""); who != "" || challenges != "Negotiate" {
			t.Errorf("another connection: %q, %q", who, challenges)
		}
		check(t, f.users.SetPassword(user, "another password"))
		if who, _ := send(""); who != "" {
			t.Error("the session outlived its password")
		}
	}
}

func TestSchemes(t *testing.T) {
	f := start(t, Limits{})
	secure, plain := f.connection(t, "https://"+f.secure), f.connection(t, "http://"+f.plain)
	for _, name := range []string{user, `NODE1\` + user} {
		if who, _ := secure(basic(name, password)); who != user {
			t.Errorf("Basic as %s: %q", name, who)
		}
	}
	for _, bad := range []string{"", basic(user, "wrong"), basic("", ""), "Negotiate !", "Kerberos AAAA", "Bearer x"} {
		if who, challenges := secure(bad); who != "" || !strings.HasPrefix(challenges, "Negotiate; Basic realm=") {
			t.Errorf("%q: %q, %q", bad, who, challenges)
		}
	}
	if who, _ := plain(basic(user, password)); who != "" {
		t.Error("Basic without TLS")
	}
	if negotiate(t, secure, auth.NewNTLMClient(user, "", password)) != "" {
		t.Error("NTLM over TLS without channel bindings")
	}
}

func TestFailuresCountInTheThrottleOfRPC(t *testing.T) {
	f := start(t, Limits{})
	send := f.connection(t, "https://"+f.secure)
	for range 11 {
		send(basic(user, "wrong"))
	}
	if f.cfg.Throttle.Before(&net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)}) == 0 {
		t.Error("no delay after 11 failures")
	}
}

func TestConnectionLimits(t *testing.T) {
	f := start(t, Limits{Conns: 3, ConnsPerAddr: 2})
	dial := func(host byte) net.Conn {
		c, err := (&net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 0, 0, host)}}).Dial("tcp", f.plain)
		check(t, err)
		check(t, c.SetDeadline(time.Now().Add(readTimeout/2)))
		t.Cleanup(func() { c.Close() })
		return c
	}
	first, second := dial(2), dial(2)
	if _, err := dial(2).Read(make([]byte, 1)); !errors.Is(err, io.EOF) {
		t.Errorf("beyond the limit of an address: %v", err)
	}
	dial(3)
	if negotiate(t, f.connection(t, "http://"+f.plain), auth.NewNTLMClient(user, "", password)) != user {
		t.Error("idle connections locked a client out")
	}
	ended := make(chan error, 2)
	for _, c := range []net.Conn{first, second} {
		go func() { _, err := c.Read(make([]byte, 1)); ended <- err }()
	}
	if err := <-ended; !errors.Is(err, io.EOF) {
		t.Errorf("no connection was evicted: %v", err)
	}
}

func TestTurns(t *testing.T) {
	s := NewServer(Config{Limits: Limits{Turns: 1}}, nil)
	one, other := &auth.Identity{SID: "S-1"}, &auth.Identity{SID: "S-2"}
	release, err := s.TakeTurn(t.Context(), one)
	check(t, err)
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Millisecond)
	defer cancel()
	if _, err = s.TakeTurn(ctx, one); err == nil {
		t.Error("a second turn")
	}
	releaseOther, err := s.TakeTurn(t.Context(), other)
	check(t, err)
	release()
	if releaseOther(); len(s.accounts) != 0 {
		t.Errorf("accounts are left: %v", s.accounts)
	}
}
