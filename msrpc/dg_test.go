//nolint:thelper // these functions are the bodies of tests, whose own lines must be reported
package msrpc

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"clusd/msrpc/auth"
	"clusd/msrpc/ndr"
)

// Every call succeeds and runs exactly once, although the network loses, repeats and reorders
// packets. Afterwards the whole traffic is replayed, also when the server has forgotten the client.
func TestDatagramCallsRunOnce(t *testing.T) {
	for seed, level := range []auth.Level{0, auth.LevelIntegrity, auth.LevelPrivacy} {
		inBubble(t, func(t *testing.T, f *datagramFixture) {
			f.setDelays(lossy(uint64(seed)))
			c := f.client(signedAs(testUser, level))
			var threads sync.WaitGroup
			for thread := range 4 {
				threads.Go(func() {
					for i, size := range slices.Repeat([]int{0, 3, 8, 880, 890, 1500, 20_001}, 4) {
						stub := append(fmt.Appendf(nil, "%d %04d", thread, i), pattern(size)...)
						out, err := c.Call(t.Context(), []uint16{opEcho, opEchoWork}[i%2], stub)
						if err != nil || !echoes(out, stub) {
							t.Errorf("level %d, %d bytes: got %d bytes, %v", level, len(stub), len(out), err)
						}
					}
				})
			}
			threads.Wait()
			time.Sleep(5 * time.Second)
			f.setDelays(nil)
			recorded := f.drain()
			for _, pause := range []time.Duration{0, 2 * activityLifetime} {
				time.Sleep(pause)
				for _, d := range recorded {
					f.send(d)
					synctest.Wait()
				}
			}
			for stub, n := range f.runs.runs {
				if n != 1 {
					t.Errorf("level %d: call %q ran %d times", level, stub[:6], n)
				}
			}
			if len(f.runs.runs) != 4*28 {
				t.Errorf("level %d: %d calls ran", level, len(f.runs.runs))
			}
		})
	}
}

// A call whose response was lost does not run again at a restarted server.
func TestDatagramRestart(t *testing.T) {
	inBubble(t, func(t *testing.T, f *datagramFixture) {
		c := f.client(signedBinding())
		f.setDelays(func(d datagram) []time.Duration {
			if d.from == serverPort && packetType(d.data[1]) == pkResponse {
				return nil
			}
			return []time.Duration{0}
		})
		stub, failed := []byte("only one"), make(chan error)
		go func() {
			_, err := c.Call(t.Context(), opEcho, stub)
			failed <- err
		}()
		time.Sleep(time.Millisecond)
		first := f.drain()[0]
		f.stop()
		f.listen()
		f.send(first) // it has no boot time, so only the callback can stop it
		wantFault(t, <-failed, faultWrongBoot)
		if n := f.runs.count(stub); n != 1 {
			t.Errorf("the call ran %d times", n)
		}
	})
}

func TestDatagramFaults(t *testing.T) {
	inBubble(t, func(t *testing.T, f *datagramFixture) {
		c := f.client(signedBinding())
		_, err := c.Call(t.Context(), opFault, u32(uint32(FaultBadStub)))
		wantFault(t, err, FaultBadStub)
		_, err = c.Call(t.Context(), numTestOps, nil)
		wantFault(t, err, FaultOpRange)
		_, err = c.Call(t.Context(), opEcho, pattern(50_001))
		wantFault(t, err, FaultAccessDenied)
		_, err = c.Call(t.Context(), opLarge, u32(300_000))
		wantFault(t, err, FaultNoMemory)
		if out := mustCall(t, c, opUnsure, []byte("a worker")); string(out) != "a worker" {
			t.Errorf("after ErrBlocks: %q", out)
		}
		_, err = f.client(DatagramBinding{Interface: SyntaxID{ID: f.srv.served[1].ID, Major: 1}}).Call(t.Context(), mgmtInqIfIDs, nil)
		wantFault(t, err, FaultUnkIf) // the server has the interface, but not on this socket
		f.test.iface.MinLevel = auth.LevelPrivacy
		for _, low := range []*DatagramClient{c, f.client(DatagramBinding{Interface: testSyntax})} {
			_, err = low.Call(t.Context(), opEcho, nil)
			wantFault(t, err, FaultAccessDenied)
		}
	}, withLimits(Limits{StubSize: 50_000, MemoryPerAddr: 200_000}))
}

// A waiting call outlasts every timeout as long as its client pings, and ends when the client
// cancels it or vanishes.
func TestDatagramWaitingCall(t *testing.T) {
	inBubble(t, func(t *testing.T, f *datagramFixture) {
		c := f.client(signedBinding())
		time.AfterFunc(3*activityLifetime, func() { f.test.gate <- struct{}{} })
		if out := mustCall(t, c, opWait, []byte("patience")); string(out) != "patience" {
			t.Errorf("got %q", out)
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		began := time.Now()
		c.Call(ctx, opWait, nil)
		if <-f.test.canceled; time.Since(began) != time.Minute {
			t.Errorf("cancelled after %s", time.Since(began))
		}

		time.AfterFunc(time.Second, func() { // a QUIT with a body leaves the call to its fault
			h := packetsFrom(clientPort, f.drain())
			quit := h[len(h)-1].as(pkQuit)
			got := f.inject(clientPort, quit.append(nil, append(u32(0), u32(7)...)))
			if len(got) != 2 || got[0].ptype != pkQuack || string(got[0].body) != "\x00\x00\x00\x00\x07\x00\x00\x00\x01" {
				t.Errorf("answers to QUIT: %+v", got)
			}
		})
		_, err := c.Call(t.Context(), opWait, nil)
		wantFault(t, err, FaultCancel)
		<-f.test.canceled

		time.AfterFunc(time.Second, func() { f.setDelays(func(datagram) []time.Duration { return nil }) })
		if _, err = c.Call(t.Context(), opWait, nil); err != ErrNoAnswer { //nolint:errorlint // it is not wrapped
			t.Errorf("without a network: %v", err)
		}
		<-f.test.canceled
	})
}

// Handles belong to the client process and its account. Keep-alives preserve them.
func TestDatagramHandles(t *testing.T) {
	inBubble(t, func(t *testing.T, f *datagramFixture) {
		c := f.client(signedBinding())
		handle := mustCall(t, c, opOpen, []byte("a handle"))[:20]
		time.Sleep(3 * activityLifetime)
		if out := mustCall(t, c, opUse, handle); string(out) != "a handle" {
			t.Errorf("got %q", out)
		}
		thief := f.client(signedAs(otherUser, auth.LevelIntegrity))
		thief.space = c.space
		for _, other := range []*DatagramClient{thief, f.client(signedBinding())} {
			_, err := other.Call(t.Context(), opUse, handle)
			wantFault(t, err, FaultContextMismatch)
			other.Close()
		}
		c.Close()
		began := time.Now()
		if <-f.test.rundowns; time.Since(began) < activityLifetime-sweepInterval || time.Since(began) > activityLifetime+2*sweepInterval {
			t.Errorf("run down after %s", time.Since(began))
		}
		time.Sleep(3 * sweepInterval)
		synctest.Wait()
		if n := f.srv.memory.used.Load(); n != 0 || len(f.srv.peers) != 0 {
			t.Errorf("%d bytes and %d addresses remain", n, len(f.srv.peers))
		}
	})
}

// The server answers in the form that the client uses, and logs it.
func TestDatagramSigningForms(t *testing.T) {
	for name, number := range map[string]func(seq uint32, frag uint16) uint32{
		"call":     func(seq uint32, _ uint16) uint32 { return seq },
		"fragment": func(_ uint32, frag uint16) uint32 { return uint32(frag) },
		"zero":     func(uint32, uint16) uint32 { return 0 },
		"counter":  uniqueNumber,
	} {
		for i, pad := range []padding{paddingUnsigned, paddingSigned, paddingUnknown} {
			for _, level := range []auth.Level{auth.LevelIntegrity, auth.LevelPrivacy} {
				inBubble(t, func(t *testing.T, f *datagramFixture) {
					c := f.client(signedAs(testUser, level))
					c.number, c.form = number, signingForm{padding: pad, gap: verifierGaps[i]}
					for _, size := range []int{0, 5, 3001} {
						if out := mustCall(t, c, opEcho, pattern(size)); !echoes(out, pattern(size)) {
							t.Errorf("%s, %s: got %d of %d bytes", name, pad, len(out), size)
						}
					}
					if want := fmt.Sprintf(`["%s"],"padding":"%s","signature_offset":%d`, name, pad, verifierGaps[i]); f.log.count(want) != 1 {
						t.Errorf("no %s in %s", want, f.log.text)
					}
				})
			}
		}
	}
}

// Control packets are signed once the client has signed one.
func TestDatagramSignedControlPackets(t *testing.T) {
	inBubble(t, func(t *testing.T, f *datagramFixture) {
		c := f.client(signedBinding())
		mustCall(t, c, opEcho, nil)
		a := c.idle[0]
		ping := packetHeader{ptype: pkPing, activity: a.id, seq: 1}
		if got := f.inject(clientPort, ping.append(nil, nil)); len(got) != 1 || got[0].ptype != pkNocall || got[0].authType != 0 {
			t.Fatalf("unsigned ping: %+v", got)
		}
		got := f.inject(clientPort, a.sec.append(nil, &ping, nil, 1))
		v, _ := got[0].verifier()
		if _, ok := a.sec.open(&got[0], &v); !ok || f.log.count(`"control_packets_signed":true`) != 1 {
			t.Errorf("signed ping: %+v\n%s", got, f.log.text)
		}
	})
}

// Forged requests run nothing and do not disturb the activity.
func TestDatagramForgedRequests(t *testing.T) {
	inBubble(t, func(t *testing.T, f *datagramFixture) {
		c := f.client(signedBinding())
		mustCall(t, c, opEcho, nil)
		f.drain()
		stub := []byte("original")
		mustCall(t, c, opEcho, stub)
		request := packetsFrom(clientPort, f.drain())[0]
		replayed := slices.Clone(request.raw)
		replayed[64] += 5 // the call's number
		changed := slices.Clone(replayed)
		changed[packetHeaderSize] ^= 1
		for name, b := range map[string][]byte{"replayed": replayed, "changed": changed} {
			if got := f.inject(clientPort, b); len(got) > 0 {
				t.Errorf("%s: answered with %+v", name, got)
			}
		}
		if got := f.inject(netip.MustParseAddrPort("192.0.2.8:4000"), request.raw); len(got) > 0 {
			t.Errorf("from another address: answered with %+v", got)
		}
		bare := request.as(pkRequest)
		bare.seq += 5
		f.inject(clientPort, bare.append(nil, stub))
		mustCall(t, c, opEcho, nil)
		if n := f.runs.count(stub); n != 1 || len(f.runs.runs) != 2 {
			t.Errorf("calls: %v", f.runs.runs)
		}
	})
}

// Failed logons are audited once each, and are counted by the throttle that TCP uses.
func TestDatagramLogonFailures(t *testing.T) {
	inBubble(t, func(t *testing.T, f *datagramFixture) {
		wrong := signedBinding()
		wrong.Password = "wrong"
		c := f.client(wrong)
		f.setDelays(func(datagram) []time.Duration { return []time.Duration{0, time.Millisecond} })
		for range freeFailures + 5 {
			_, err := c.Call(t.Context(), opEcho, nil)
			wantFault(t, err, FaultAccessDenied)
			time.Sleep(10 * time.Millisecond)
		}
		if n := f.log.count("authentication refused"); n != freeFailures+5 {
			t.Errorf("%d refusals in the audit log", n)
		}
		if d := f.srv.throttle.delay("host "+clientPort.Addr().String(), time.Now()); d != 5*failureDelay {
			t.Errorf("the address is delayed by %s", d)
		}
		began := time.Now()
		out := mustCall(t, f.client(signedBinding()), opWho, nil)
		if !strings.HasPrefix(string(out), "user=admin anonymous=false level=5") || time.Since(began) < 5*failureDelay || f.log.count("logged on") != 1 {
			t.Errorf("%q after %s\n%s", out, time.Since(began), f.log.text)
		}
		_, err := f.client(DatagramBinding{Interface: testSyntax, Level: auth.LevelIntegrity}).Call(t.Context(), opEcho, nil)
		wantFault(t, err, FaultAccessDenied) // anonymous
	})
}

// A token that exceeds one packet is fetched in parts.
func TestDatagramLongToken(t *testing.T) {
	inBubble(t, func(t *testing.T, f *datagramFixture) {
		b := signedBinding()
		b.User, b.Domain = strings.Repeat("u", 250), strings.Repeat("d", 250)
		mustCall(t, f.client(b), opEcho, nil)
		if !slices.ContainsFunc(packetsFrom(serverPort, f.drain()), func(p packet) bool { return p.iface == syntaxConv && p.opnum == convAuthMore }) {
			t.Error("the server did not ask for more")
		}
	}, withAccount(func() auth.Account { return newTestUsers().account }))
}

// anyUser is a directory in which every name has the same account.
type anyUser func() auth.Account

func (u anyUser) Lookup(string, string) (*auth.Account, bool) { return new(u()), true }

func withAccount(u anyUser) option {
	return func(c *Config) { c.Mechanisms[auth.TypeNTLM] = auth.NewNTLM(u, auth.Target{NetBIOSName: "NODE1"}) }
}

// When a logon ends, the client logs on again without noticing and keeps its handles.
func TestDatagramEndOfLogon(t *testing.T) {
	var changes atomic.Int32
	inBubble(t, func(t *testing.T, f *datagramFixture) {
		c := f.client(signedBinding())
		handle := mustCall(t, c, opOpen, []byte("a handle"))[:20]
		changes.Add(1)
		time.Sleep(2 * sweepInterval)
		if mustCall(t, c, opUse, handle); f.runs.count(handle) != 1 || f.log.count("logged off") != 1 || f.log.count("logged on") != 2 {
			t.Errorf("%d runs\n%s", f.runs.count(handle), f.log.text)
		}
		changes.Add(1)
		time.Sleep(2 * sweepInterval)
		_, err := c.Call(t.Context(), opUse, handle)
		wantFault(t, err, FaultAccessDenied)
	}, withAccount(func() auth.Account {
		a := newTestUsers().account
		a.Groups, a.Disabled = []string{fmt.Sprint("S-1-5-32-", changes.Load())}, changes.Load() > 1
		return a
	}))
}

// The quotas for calls and connections apply. Unused activities make room for new ones.
func TestDatagramQuotas(t *testing.T) {
	inBubble(t, func(t *testing.T, f *datagramFixture) {
		for range 10 {
			c := f.client(signedBinding())
			mustCall(t, c, opEcho, nil)
			c.Close()
			time.Sleep(evictionAge / 2)
		}
		time.Sleep(evictionAge)
		c, failed := f.client(signedBinding()), make(chan error, 4)
		for range 4 {
			go func() {
				_, err := c.Call(t.Context(), opWait, nil)
				failed <- err
			}()
			synctest.Wait()
		}
		wantFault(t, <-failed, FaultServerTooBusy)
		wantFault(t, <-failed, FaultServerTooBusy)
		if len(f.test.started) != 2 || f.log.count(`"quota":"calls"`) != 1 {
			t.Errorf("%d calls run\n%s", len(f.test.started), f.log.text)
		}
		_, err := f.client(signedBinding()).Call(t.Context(), opEcho, nil)
		wantFault(t, err, FaultServerTooBusy) // all activities are in use
	}, withLimits(Limits{CallsPerAddr: 2, ConnsPerAddr: 3}))
}

// Shutdown refuses new calls and answers the running ones.
func TestDatagramShutdown(t *testing.T) {
	inBubble(t, func(t *testing.T, f *datagramFixture) {
		c, done := f.client(signedBinding()), make(chan error, 2)
		go func() {
			_, err := c.Call(t.Context(), opWait, nil)
			done <- err
		}()
		<-f.test.started
		go func() { done <- f.srv.Shutdown(t.Context()) }()
		synctest.Wait()
		_, err := c.Call(t.Context(), opEcho, nil)
		wantFault(t, err, FaultServerTooBusy)
		close(f.test.gate)
		for range 2 {
			if err = <-done; err != nil {
				t.Error(err)
			}
		}
	})
}

// observations is an Observer that writes one line for each report.
type observations struct{ lineLog }

func (o *observations) LoggedOn(from net.Addr, id *auth.Identity) { fmt.Fprintln(o, from, id.User) }

func (o *observations) UnknownInterface(from net.Addr, iface SyntaxID) {
	fmt.Fprintln(o, from, "version", iface.Major)
}

func (o *observations) UnknownOpnum(from net.Addr, _ *Interface, opnum uint16) {
	fmt.Fprintln(o, from, "opnum", opnum)
}

func TestDatagramObserver(t *testing.T) {
	var seen observations
	inBubble(t, func(t *testing.T, f *datagramFixture) {
		f.client(signedBinding()).Call(t.Context(), 99, nil)
		f.client(DatagramBinding{Interface: SyntaxID{ID: testID, Major: 7}}).Call(t.Context(), 0, nil)
		mapper := f.client(DatagramBinding{Interface: syntaxMapper})
		for _, major := range []uint16{1, 8} {
			tower := ipTower{iface: SyntaxID{ID: testID, Major: major}, transfer: SyntaxNDR, udp: true}
			question, _ := ndr.Append(nil, ndr.Format{}, &eptMapIn{Object: &testID, Tower: newTwr(&tower), MaxTowers: 1})
			mustCall(t, mapper, eptMap, question)
		}
		const want = "192.0.2.7:4000 admin\n192.0.2.7:4000 opnum 99\n192.0.2.7:4001 version 7\n192.0.2.7:4002 version 8\n"
		if string(seen.text) != want {
			t.Errorf("observed:\n%s", seen.text)
		}
	}, func(c *Config) { c.Observer = &seen })
}
