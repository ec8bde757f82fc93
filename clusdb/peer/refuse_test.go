package peer

import (
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"clusd/clusdb/peer/pb"
)

// stranger is a client that does not verify its server, and sends whatever a test wants.
type stranger struct {
	*conn
	nc net.Conn
}

func (m *memCluster) stranger(t *testing.T, cred *Credentials, cache tls.ClientSessionCache) *stranger {
	t.Helper()
	nc, err := m.net.Dialer("6.6.6.6")(t.Context(), m.peers[1][0])
	if err != nil {
		t.Fatal(err)
	}
	cfg := &tls.Config{InsecureSkipVerify: true, NextProtos: []string{protoFrames}, ClientSessionCache: cache, ServerName: "x"}
	if cred != nil {
		cfg.Certificates = []tls.Certificate{cred.cert}
	}
	raw := &rawConn{Conn: nc}
	c := tls.Client(raw, cfg)
	if err := c.HandshakeContext(t.Context()); err != nil {
		t.Fatal(err)
	}
	s := &stranger{conn: newConn(raw, c, "6.6.6.6"), nc: nc}
	t.Cleanup(func() { s.close(nil) })
	return s
}

func goodHello() *pb.Hello {
	return &pb.Hello{Version: 1, Oldest: 1, Cluster: testCluster, Epoch: 1, From: 2, To: 1, Lane: pb.Lane_LANE_NORMAL}
}

// say sends a hello and returns the reply.
func (s *stranger) say(t *testing.T, h *pb.Hello) *pb.HelloReply {
	t.Helper()
	if err := writeMessage(s.tls, frameHello, h); err != nil {
		t.Fatal(err)
	}
	var reply pb.HelloReply
	if err := s.in.message(frameHelloReply, maxHello, &reply); err != nil {
		t.Fatal(err)
	}
	return &reply
}

func TestAcceptorRefuses(t *testing.T) {
	for name, c := range map[string]struct {
		cred  func(ca *Authority) *Credentials // default: node 2 of this cluster
		setup func(*Config)
		hello func(*pb.Hello)
		want  error
		words string
	}{
		"good": {},
		"other cluster": {cred: func(*Authority) *Credentials {
			id := testIdentity(2)
			id.Cluster = "00000000-0000-0000-0000-000000000000"
			ca, _ := NewAuthority(id.Cluster, time.Now())
			return testCredentials(ca, id)
		}, want: ErrOtherCluster, words: "node 2 (NODE2, copy 2) is a member of cluster 00000000-0000-0000-0000-000000000000, not of " + testCluster},
		"forged authority": {cred: func(*Authority) *Credentials {
			return testCredentials(testAuthority(), testIdentity(2))
		}, want: ErrCertificate, words: "not by the authority of this cluster"},
		"expired": {setup: func(c *Config) {
			c.Now = func() time.Time { return time.Now().Add(NodeLife) }
		}, cred: func(ca *Authority) *Credentials {
			key, _ := NewKey()
			cred, _ := ca.Credentials(key, testIdentity(2), time.Now().Add(-time.Hour))
			return cred
		}, want: ErrCertificate, words: "is valid from 1990-01-03 00:00:00 to 2004-12-29 23:00:00, but here it is 2004-12-30 00:00:00"},
		"not yet valid": {setup: func(c *Config) {
			c.Now = func() time.Time { return time.Now().Add(-validBefore - time.Hour) }
		}, want: ErrCertificate, words: "is valid from"},
		"an authority is no node": {cred: func(ca *Authority) *Credentials {
			return &Credentials{cert: tls.Certificate{Certificate: [][]byte{ca.cert.Raw}, PrivateKey: ca.key}}
		}, want: ErrCertificate, words: "names no node"},
		"copy of another node's certificate": {hello: func(h *pb.Hello) { h.From = 3 }, want: ErrCertificate, words: "replica 3 uses the certificate of node 2"},
		"meant for another":                  {hello: func(h *pb.Hello) { h.To = 3 }, want: ErrOtherCopy, words: "answers where replica 3 was expected"},
		"other epoch":                        {hello: func(h *pb.Hello) { h.Epoch = 2 }, want: ErrOtherEpoch, words: "is in a later epoch of the cluster, node 1 (NODE1, copy 1) in an earlier one"},
		"hello of another cluster":           {hello: func(h *pb.Hello) { h.Cluster = "x\x1b[2J" }, want: ErrOtherCluster, words: `member of cluster "x\x1b[2J"`},
		"too old":                            {hello: func(h *pb.Hello) { h.Version = 0 }, want: ErrIncompatible, words: "speaks versions 1 to 0 of the protocol"},
		"too new":                            {hello: func(h *pb.Hello) { h.Version, h.Oldest = 9, 8 }, want: ErrIncompatible, words: "speaks versions 8 to 9 of the protocol"},
		"newer but compatible":               {hello: func(h *pb.Hello) { h.Version = 9 }},
		"long incarnation":                   {hello: func(h *pb.Hello) { h.Incarnation = make([]byte, MaxIncarnation+1) }, want: ErrBadRequest},
		"bulk by the wrong protocol":         {hello: func(h *pb.Hello) { h.Lane = pb.Lane_LANE_BULK }, want: ErrBadRequest},
		"no lane":                            {hello: func(h *pb.Hello) { h.Lane = 0 }, want: ErrBadRequest},
		"revoked":                            {setup: func(c *Config) { c.Revoked = func(id ID) bool { return id == 2 } }, want: ErrRevoked, words: "node 2 (NODE2, copy 2) is no longer part of the cluster"},
		"barred incarnation": {setup: func(c *Config) {
			c.Admit = func(h Hello) error {
				return &Refused{Reason: ErrBarred, Text: "incarnation " + string(h.Incarnation) + " is barred"}
			}
		}, hello: func(h *pb.Hello) { h.Incarnation = []byte("7") }, want: ErrBarred, words: "incarnation 7 is barred"},
		"an error of Admit stays here": {setup: func(c *Config) {
			c.Admit = func(Hello) error { return errors.New("secret") }
		}, want: ErrInternal, words: "internal error"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				m := newMemCluster(t, 1, 1, func(_ ID, cfg *Config) {
					if c.setup != nil {
						c.setup(cfg)
					}
				})
				if c.cred == nil {
					c.cred = func(ca *Authority) *Credentials { return testCredentials(ca, testIdentity(2)) }
				}
				h := goodHello()
				if c.hello != nil {
					c.hello(h)
				}
				s := m.stranger(t, c.cred(m.ca), nil)
				reply := s.say(t, h)
				if c.want == nil {
					if reply.GetCode() != 0 || len(m.nodes[1].refusals()) > 0 {
						t.Fatalf("refused: %v", reply)
					}
					_ = writeFrame(s.tls, frameData, []byte("x"))
					receive(t, m.nodes[1].frames, "2:x")
					return
				}
				err := refusedBy(reply.GetCode(), reply.GetText(), 0)
				if !errors.Is(err, c.want) || !strings.Contains(err.Error(), c.words) {
					t.Errorf("got %q, which is %v; want %q, which is %v", err, err.Reason, c.words, c.want)
				}
				_ = writeFrame(s.tls, frameData, []byte("x"))
				if _, err := s.in.r.ReadByte(); err == nil {
					t.Error("the connection stays open")
				}
				if r := m.nodes[1].refusals(); !errors.Is(c.want, ErrInternal) && (len(r) != 1 || !r[0].ByUs || !errors.Is(r[0].Err, c.want)) {
					t.Errorf("reported: %+v", r)
				}
				if len(m.nodes[1].frames) > 0 {
					t.Error("a frame of a refused node was handled")
				}
			})
		})
	}
}

func TestNoCertificate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMemCluster(t, 1, 1, nil)
		s := m.stranger(t, nil, nil) // in TLS 1.3 the client sees the refusal after its handshake
		_ = writeMessage(s.tls, frameHello, goodHello())
		if _, err := s.in.r.ReadByte(); err == nil || !strings.Contains(err.Error(), "certificate required") {
			t.Errorf("without a certificate: %v", err)
		}
	})
}

func TestNoResumption(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMemCluster(t, 1, 1, nil)
		cache := tls.NewLRUClientSessionCache(10)
		for range 3 {
			s := m.stranger(t, testCredentials(m.ca, testIdentity(2)), cache)
			s.say(t, goodHello())
			if s.tls.ConnectionState().DidResume {
				t.Error("session was resumed")
			}
		}
	})
}

// The dialling side also checks its peer, and reports the reason for a refusal.
func TestDiallerRefuses(t *testing.T) {
	other := testIdentity(2)
	other.Cluster = "00000000-0000-0000-0000-000000000000"
	for name, c := range map[string]struct {
		a, b func(*Authority, *Config)
		want error
		byUs bool
	}{
		"other cluster": {b: func(_ *Authority, c *Config) {
			ca, _ := NewAuthority(other.Cluster, time.Now())
			c.Credentials = testCredentials(ca, other)
		}, want: ErrOtherCluster, byUs: true},
		"forged authority": {b: func(_ *Authority, c *Config) {
			c.Credentials = testCredentials(testAuthority(), testIdentity(2))
		}, want: ErrCertificate, byUs: true},
		"another copy": {b: func(ca *Authority, c *Config) {
			c.Credentials = testCredentials(ca, testIdentity(7))
		}, want: ErrOtherCopy, byUs: true},
		"expired": {b: func(ca *Authority, c *Config) {
			key, _ := NewKey()
			c.Credentials, _ = ca.Credentials(key, testIdentity(2), time.Now().Add(-NodeLife))
		}, want: ErrCertificate, byUs: true},
		"revoked": {a: func(_ *Authority, c *Config) {
			c.Revoked = func(id ID) bool { return id == 2 }
		}, want: ErrRevoked, byUs: true},
		"revoked by them": {b: func(_ *Authority, c *Config) {
			c.Revoked = func(id ID) bool { return id == 1 }
		}, want: ErrRevoked},
		"other epoch": {b: func(_ *Authority, c *Config) { c.Epoch = 2 }, want: ErrOtherEpoch},
		"revoked by a later epoch": {b: func(_ *Authority, c *Config) {
			c.Epoch, c.Revoked = 2, func(id ID) bool { return id == 1 }
		}, want: ErrRevoked},
		"revoked by an earlier epoch": {a: func(_ *Authority, c *Config) { c.Epoch = 2 }, b: func(_ *Authority, c *Config) {
			c.Revoked, c.Serving = func(id ID) bool { return id == 1 }, func() bool { return false }
		}, want: ErrOtherEpoch},
		"revoked by a majority of an earlier epoch": {a: func(_ *Authority, c *Config) { c.Epoch = 2 }, b: func(_ *Authority, c *Config) {
			c.Revoked, c.Serving = func(id ID) bool { return id == 1 }, func() bool { return true }
		}, want: ErrRevoked},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var m *memCluster
				ca := testAuthority()
				m = newMemClusterBy(t, ca, 2, 1, func(id ID, cfg *Config) {
					if id == 1 && c.a != nil {
						c.a(ca, cfg)
					} else if id == 2 && c.b != nil {
						c.b(ca, cfg)
					}
				})
				a := m.nodes[1]
				if err := <-a.lost; !errors.Is(err, c.want) {
					t.Errorf("lost because of %v", err)
				}
				r := a.refusals()
				if !slices.ContainsFunc(r, func(r Refusal) bool { return errors.Is(r.Err, c.want) && r.ByUs == c.byUs && r.Peer == 2 }) {
					t.Errorf("reported: %+v", r)
				}
				if a.Send(2, nil) {
					time.Sleep(time.Second)
				}
				if len(m.nodes[2].frames) > 0 {
					t.Error("a frame reached a refused node")
				}
				if err := a.SendBulk(t.Context(), 2, nil, zeros(1), nil); !errors.Is(err, c.want) {
					t.Errorf("bulk: %v", err)
				}
			})
		})
	}
}

// A node that changes its epoch connects only to nodes with the same epoch.
func TestReset(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		hellos := make(chan Hello, 100)
		m := newMemCluster(t, 2, 1, func(id ID, c *Config) {
			if id == 2 {
				c.OnReachable = func(_ ID, h Hello) { hellos <- h }
			}
		})
		a, b := m.nodes[1], m.nodes[2]
		if h := <-hellos; h.Epoch != 1 || h.Incarnation[0] != 1 || h.Copy != 1 || h.Name != "NODE1" {
			t.Errorf("hello %+v", h)
		}
		_ = a.Reset(2, []byte("new"))
		time.Sleep(time.Second)
		if err := a.lastLoss(); a.to(2).normal.addr() != "" || err == nil || !strings.Contains(err.Error(), "is in a later epoch") {
			t.Errorf("not connected because: %v", err)
		}
		_ = b.Reset(2, nil)
		if h := <-hellos; h.Epoch != 2 || string(h.Incarnation) != "new" {
			t.Errorf("hello %+v", h)
		}
		eventually(t, "queued", func() bool { return a.Send(2, []byte("x")) })
		receive(t, b.frames, "1:x")
	})
}

// An evicted node is disconnected at once.
func TestDropRevoked(t *testing.T) {
	for name, cutOff := range map[string]func(a *node){
		"by Drop":     func(a *node) { a.Drop(2) },
		"by SetPeers": func(a *node) { a.SetPeers(nil) },
	} {
		t.Run(name, func(t *testing.T) { testDropRevoked(t, cutOff) })
	}
}

func testDropRevoked(t *testing.T, cutOff func(*node)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		var revoked atomic.Bool
		m := newMemCluster(t, 2, 1, func(id ID, c *Config) {
			if id == 1 {
				c.Revoked = func(ID) bool { return revoked.Load() }
			}
		})
		a, b := m.nodes[1], m.nodes[2]
		<-a.up
		<-b.up
		time.Sleep(time.Second)
		revoked.Store(true)
		cutOff(a)
		synctest.Wait()
		b.Send(1, []byte("x"))
		time.Sleep(5 * time.Second)
		if len(a.frames) > 0 || b.to(1).urgent.addr() != "" || len(a.connected()) > 0 {
			t.Error("revoked, but connected")
		}
	})
}

// Every refusal code maps to its reason and survives a round trip.
func TestCodes(t *testing.T) {
	for n, name := range pb.Code_name {
		code := pb.Code(n)
		if code == pb.Code_CODE_OK {
			continue
		}
		r := refusedBy(code, "", 0)
		if back, text, _ := codeOf(fmt.Errorf("wrapped: %w", r)); back != code || text != r.Reason.Error() {
			t.Errorf("%s comes back as %v %q", name, back, text)
		}
	}
	if r := refusedBy(9999, "of the future", 0); !errors.Is(r, ErrInternal) || r.Error() != "of the future" {
		t.Errorf("unknown code: %v", r)
	}
}
