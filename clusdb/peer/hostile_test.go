package peer

import (
	"bufio"
	"bytes"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"runtime"
	"testing"
	"testing/iotest"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/proto"

	"clusd/clusdb/peer/memnet"
	"clusd/clusdb/peer/pb"
)

// until reads from c until it is closed, and returns how long that took.
func until(c net.Conn) time.Duration {
	began := time.Now()
	_, _ = io.Copy(io.Discard, c)
	return time.Since(began)
}

// Strangers that hold connections without completing the handshake neither block the peers nor use
// up memory.
func TestSlowLoris(t *testing.T) {
	for name, from := range map[string]string{"peer at its address": memHost(0, 2), "peer at a temporary address": memHost(0, 77)} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { slowLoris(t, from) })
		})
	}
}

func slowLoris(t *testing.T, from string) {
	t.Helper()
	on := memnet.New(memDelay, 64<<10)
	m := newMemClusterOn(t, on, testAuthority(), 2, 1, func(id ID, c *Config) {
		if id == 2 {
			c.Dial = on.Dialer(from)
		}
	})
	<-m.nodes[2].up
	stop := make(chan struct{})
	full := 0
	for i := range 100 { // 100 hosts with 30 connections each send one byte a second
		for range 30 {
			go func() {
				for {
					select {
					case <-stop:
						return
					default:
					}
					c, err := m.net.Dialer(fmt.Sprintf("6.6.%d.6", i))(t.Context(), m.peers[1][0])
					if err != nil {
						time.Sleep(time.Second)
						continue
					}
					for _, b := range []byte("\x16\x03\x01\x02\x00\x01\x00\x01\xfc\x03\x03") {
						if _, err = c.Write([]byte{b}); err != nil {
							break
						}
						time.Sleep(time.Second)
					}
					_ = c.Close()
				}
			}()
		}
	}
	for range 10 {
		time.Sleep(time.Second)
		m.net.Break(memHost(0, 1), from)
		began := time.Now()
		<-m.nodes[2].up // node 2 connects to node 1, which is under attack
		if d := time.Since(began); d > time.Second {
			t.Errorf("the peer is reached after %v", d)
		}
		m.nodes[1].gate.mu.Lock()
		if n := m.nodes[1].gate.strangers; n > 64 {
			t.Errorf("%d connections are between accept and hello", n)
		} else if n == 64 {
			full++
		}
		m.nodes[1].gate.mu.Unlock()
	}
	if full < 5 {
		t.Errorf("strangers held all slots in only %d of 10 seconds, so the attack is too weak", full)
	}
	close(stop)
	time.Sleep(20 * time.Second)
	m.nodes[1].gate.mu.Lock()
	defer m.nodes[1].gate.mu.Unlock()
	if g := &m.nodes[1].gate; len(g.hosts) != 0 || g.strangers != 0 {
		t.Errorf("slots are still taken: %v %d", g.hosts, g.strangers)
	}
}

func TestHandshakeIsBounded(t *testing.T) {
	for name, greet := range map[string]func(*testing.T, *memCluster) net.Conn{
		"nothing sent": func(t *testing.T, m *memCluster) net.Conn {
			t.Helper()
			return m.dial(t)
		},
		"slow TLS": func(t *testing.T, m *memCluster) net.Conn {
			t.Helper()
			c := m.dial(t)
			go func() {
				for i := range 100 {
					if _, err := c.Write([]byte("\x16\x03\x01\x02\x00\x01\x00\x01\xfc\x03\x03")[i%11 : i%11+1]); err != nil {
						return
					}
					time.Sleep(100 * time.Millisecond)
				}
			}()
			return c
		},
		"no hello": func(t *testing.T, m *memCluster) net.Conn {
			t.Helper()
			return m.stranger(t, testCredentials(m.ca, testIdentity(2)), nil).nc
		},
		"slow hello": func(t *testing.T, m *memCluster) net.Conn {
			t.Helper()
			s := m.stranger(t, testCredentials(m.ca, testIdentity(2)), nil)
			go func() {
				h := make([]byte, 1000)
				putFrameHeader(h, frameHello, 996)
				for _, b := range h {
					if _, err := s.tls.Write([]byte{b}); err != nil {
						return
					}
					time.Sleep(100 * time.Millisecond)
				}
			}()
			return s.nc
		},
		"refused, but stays": func(t *testing.T, m *memCluster) net.Conn {
			t.Helper()
			return m.stranger(t, testCredentials(testAuthority(), testIdentity(2)), nil).nc
		},
		"slow join request": func(t *testing.T, m *memCluster) net.Conn {
			t.Helper()
			nc := m.dial(t)
			c := tls.Client(nc, &tls.Config{InsecureSkipVerify: true, NextProtos: []string{protoJoin}})
			if err := c.HandshakeContext(t.Context()); err != nil {
				t.Fatal(err)
			}
			_ = writeFrame(c, frameJoin, make([]byte, MaxJoinRequest+1)) // the server reads only the length
			return nc
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				m := newMemCluster(t, 1, 1, func(_ ID, c *Config) {
					c.JoinHandler = newOwner(nil).join
					c.Revoked = func(ID) bool { return false }
				})
				c := greet(t, m)
				if d := until(c); d > 3*time.Second+10*memDelay {
					t.Errorf("disconnected after %v", d)
				}
				time.Sleep(time.Minute)
			})
		})
	}
}

func (m *memCluster) dial(t *testing.T) net.Conn {
	t.Helper()
	c, err := m.net.Dialer("6.6.6.6")(t.Context(), m.peers[1][0])
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	return c
}

// An invalid frame from a peer closes the connection, and the next connection works.
func TestHostileFrames(t *testing.T) {
	noise := make([]byte, 10000)
	_, _ = rand.NewChaCha8([32]byte{}).Read(noise)
	frame := func(k frameKind, n int, body []byte) []byte {
		b := make([]byte, frameHeader, frameHeader+len(body))
		putFrameHeader(b, k, n)
		return append(b, body...)
	}
	for name, data := range map[string][]byte{
		"too long":           frame(frameData, 8<<20+1, nil),
		"longest claim":      frame(frameData, maxBody, make([]byte, 100)),
		"hello again":        frame(frameHello, 0, nil),
		"kind 0":             frame(0, 0, nil),
		"kind 255":           frame(255, 3, []byte("abc")),
		"sign with contents": frame(frameKeepalive, 8, make([]byte, 8)),
		"noise":              noise,
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				m := newMemCluster(t, 1, 1, nil)
				cred := testCredentials(m.ca, testIdentity(2))
				s := m.stranger(t, cred, nil)
				s.say(t, goodHello())
				_, _ = s.tls.Write(data)
				if d := until(s.nc); d > 10*memDelay {
					t.Errorf("disconnected after %v", d)
				}
				if len(m.nodes[1].frames) > 0 {
					t.Errorf("handled %q", <-m.nodes[1].frames)
				}
				s = m.stranger(t, cred, nil)
				s.say(t, goodHello())
				_, _ = s.tls.Write(frame(frameData, 1, []byte("x")))
				receive(t, m.nodes[1].frames, "2:x")
			})
		})
	}
}

// A peer that sends its hello and then nothing is disconnected. If a peer connects twice, only the
// later connection is kept.
func TestIdlePeer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMemCluster(t, 1, 1, nil)
		cred := testCredentials(m.ca, testIdentity(2))
		s1, s2 := m.stranger(t, cred, nil), m.stranger(t, cred, nil)
		h := goodHello()
		h.Attempt = 2
		s1.say(t, h)
		h.Attempt = 1
		if r := s2.say(t, h); r.GetCode() != pb.Code_CODE_BUSY {
			t.Errorf("an earlier connection that arrives later: %v", r)
		}
		s3 := m.stranger(t, cred, nil)
		h.Attempt = 3
		s3.say(t, h)
		if d := until(s1.nc); d > 0 {
			t.Errorf("an old connection ends %v after a new one", d)
		}
		if d := until(s3.nc); d > 4*time.Second+10*memDelay {
			t.Errorf("a silent connection ends after %v", d)
		}
	})
}

// Memory use follows the bytes that arrive, not the length that a frame claims.
func TestClaimsCostNothing(t *testing.T) {
	for _, arrived := range []int{0, 1, growStep, growStep + 1, 1 << 20} {
		var b bytes.Buffer
		_ = writeFrame(&b, frameData, make([]byte, arrived))
		putFrameHeader(b.Bytes(), frameData, 8<<20)
		f := frameReader{r: bufio.NewReaderSize(&b, connBuf)}
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		_, _, err := f.next(8 << 20)
		runtime.ReadMemStats(&after)
		if !errors.Is(err, io.ErrUnexpectedEOF) {
			t.Errorf("%d bytes: %v", arrived, err)
		}
		if got, most := after.TotalAlloc-before.TotalAlloc, uint64(4*arrived+2*growStep); got > most {
			t.Errorf("%d bytes arrived and %d were allocated, more than %d", arrived, got, most)
		}
	}
}

// A connection releases the buffer of a large frame when it continues with small ones.
func TestLargeBufferIsReleased(t *testing.T) {
	var b bytes.Buffer
	_ = writeFrame(&b, frameData, make([]byte, 1<<20))
	_ = writeFrame(&b, frameData, make([]byte, 10))
	f := frameReader{r: bufio.NewReaderSize(iotest.HalfReader(&b), connBuf)}
	for _, want := range []int{1 << 20, 10} {
		if k, body, err := f.next(maxBody); k != frameData || len(body) != want || err != nil {
			t.Fatal(k, len(body), err)
		}
	}
	if cap(f.buf) > keepBuf {
		t.Errorf("keeps %d bytes", cap(f.buf))
	}
	if _, _, err := f.next(maxBody); !errors.Is(err, io.EOF) {
		t.Errorf("at the end: %v", err)
	}
}

func FuzzFrames(f *testing.F) {
	var b bytes.Buffer
	_ = writeFrame(&b, frameData, []byte("hello"))
	_ = writeFrame(&b, frameKeepalive, nil)
	f.Add(b.Bytes())
	f.Add([]byte{1, 0xff, 0xff, 0xff})
	f.Fuzz(func(t *testing.T, data []byte) {
		r := frameReader{r: bufio.NewReaderSize(bytes.NewReader(data), 16)}
		var again bytes.Buffer
		var err error
		for err == nil {
			var k frameKind
			var body []byte
			if k, body, err = r.next(1000); err == nil {
				_ = writeFrame(&again, k, body)
			}
		}
		if !bytes.HasPrefix(data, again.Bytes()) {
			t.Errorf("%x is read as %x", data, again.Bytes())
		}
		if errors.Is(err, io.EOF) && again.Len() != len(data) {
			t.Errorf("%x: end after %d bytes", data, again.Len())
		}
	})
}

func FuzzHello(f *testing.F) {
	good, err := proto.Marshal(goodHello())
	if err != nil {
		f.Fatal(err)
	}
	f.Add(good)
	f.Add([]byte{})
	tr := &Transport{}
	tr.cred.Store(testCredentials(testAuthority(), testIdentity(1)))
	l := &local{epoch: 1}
	f.Fuzz(func(t *testing.T, data []byte) {
		var b bytes.Buffer
		_ = writeFrame(&b, frameHello, data)
		r := frameReader{r: bufio.NewReader(&b)}
		var h pb.Hello
		if r.message(frameHello, maxHello, &h) != nil {
			return
		}
		got, err := tr.checkHello(l, &h, testIdentity(2), "")
		code, text, _ := codeOf(err)
		switch {
		case err != nil && (code == pb.Code_CODE_OK || code == pb.Code_CODE_INTERNAL || text != printable(text) || len(text) > maxReason):
			t.Errorf("refused with %v %q", code, text)
		case err == nil && (h.GetCluster() != testCluster || h.GetFrom() != 2 || h.GetTo() != 1 || h.GetEpoch() != 1 || len(got.Incarnation) > MaxIncarnation):
			t.Errorf("admitted: %v", &h)
		}
	})
}

func FuzzJoin(f *testing.F) {
	tok, err := testCredentials(testAuthority(), testIdentity(1)).NewToken(time.Hour, "CLUS1", "h:1", time.Now())
	if err != nil {
		f.Fatal(err)
	}
	req := &pb.JoinRequest{Token: tok.binary(), Name: "NODE2", Protocol: 1, Csr: testCSR(), Addresses: []string{"h:1"}}
	good, err := proto.Marshal(req)
	if err != nil {
		f.Fatal(err)
	}
	f.Add(good)
	f.Add(good[:len(good)/2])
	f.Fuzz(func(t *testing.T, data []byte) {
		r, err := parseJoin(data, time.Now())
		var refused *Refused
		if err != nil && !errors.As(err, &refused) {
			t.Errorf("no refusal: %v", err)
		}
		if err == nil && (r.PublicKey == nil || r.Name == "" || r.KeyHash == KeyHash{} || len(r.Addresses) > MaxJoinAddrs) {
			t.Errorf("accepted: %+v", r)
		}
	})
}

// FuzzJoinReply fuzzes the joining side's parsing of the server's reply, which must not be trusted
// without a matching certificate.
func FuzzJoinReply(f *testing.F) {
	ca, key := testAuthority(), testKey()
	der, err := ca.Issue(key.Public(), testIdentity(2), time.Now())
	if err != nil {
		f.Fatal(err)
	}
	good, err := proto.Marshal(&pb.JoinReply{Certificate: der, Cluster: testCluster, Node: 2, Copy: 2, Authorities: [][]byte{ca.cert.Raw}})
	if err != nil {
		f.Fatal(err)
	}
	f.Add(good)
	f.Fuzz(func(t *testing.T, data []byte) {
		var m pb.JoinReply
		if proto.Unmarshal(data, &m) != nil {
			return
		}
		j, err := takeReply(&m, ca.cert, key)
		if err == nil && !bytes.Equal(j.Credentials.cert.Leaf.Raw, der) {
			t.Errorf("accepted a certificate that the CA did not issue")
		}
	})
}
