package peer

import (
	"bufio"
	"bytes"
	"context"
	"crypto/rand"
	"crypto/tls"
	"encoding/binary"
	"errors"
	"io"
	"strings"
	"sync"
	"testing"
	"testing/iotest"
	"testing/synctest"
	"time"

	"clusd/clusdb/peer/memnet"
	"clusd/clusdb/peer/pb"
)

// holdStreams returns a handler that passes each stream to a channel.
func holdStreams(accepted chan<- *Stream) func(Hello, []byte, func() *Stream) error {
	return func(_ Hello, _ []byte, accept func() *Stream) error {
		s := accept()
		accepted <- s
		<-s.Done()
		return nil
	}
}

// streamCluster is two connected nodes. Node 2 accepts streams.
type streamCluster struct {
	*memCluster
	accepted chan *Stream
}

// newStreamCluster gives each connection a buffer like that of TCP on a fast network.
func newStreamCluster(t *testing.T, delay time.Duration, change func(ID, *Config)) *streamCluster {
	t.Helper()
	m := &streamCluster{accepted: make(chan *Stream, 1)}
	m.memCluster = newMemClusterOn(t, memnet.New(delay, 4<<20), testAuthority(), 2, 1, func(id ID, c *Config) {
		c.StreamHandler = holdStreams(m.accepted)
		if change != nil {
			change(id, c)
		}
	})
	<-m.nodes[1].up
	<-m.nodes[2].up
	return m
}

func (m *streamCluster) open(t *testing.T) (near, far *Stream) {
	t.Helper()
	near, err := m.nodes[1].OpenStream(t.Context(), 2, nil)
	if err != nil {
		t.Fatal(err)
	}
	return near, <-m.accepted
}

// carry sends data in one direction, and ends it.
func carry(t *testing.T, from, to *Stream, data []byte) {
	t.Helper()
	var wg sync.WaitGroup
	defer wg.Wait()
	wg.Go(func() {
		if n, err := from.Send(bytes.NewReader(data)); err != nil || n != int64(len(data)) {
			t.Errorf("sent %d bytes: %v", n, err)
		}
	})
	var got bytes.Buffer
	if _, err := to.Receive(&got); err != nil || !bytes.Equal(got.Bytes(), data) {
		t.Errorf("received %d bytes of %d, or other ones: %v", got.Len(), len(data), err)
	}
}

// A stream outlasts a long pause, and the end of one direction leaves the other open.
func TestStreamBothWays(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		near, far := newStreamCluster(t, memDelay, nil).open(t)
		data := make([]byte, maxWindow+12345)
		_, _ = rand.Read(data)
		carry(t, near, far, data)
		time.Sleep(3 * time.Minute)
		carry(t, far, near, data[:100_000])
	})
}

// A receiver that takes nothing holds the sender back, but neither ends the stream nor blocks the
// other direction.
func TestStreamStalledReceiver(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		near, far := newStreamCluster(t, memDelay, nil).open(t)
		go func() { _, _ = near.Send(zeros(1 << 20)) }()
		time.Sleep(time.Minute)
		far.mu.Lock()
		if len(far.inbox) > minWindow {
			t.Errorf("the receiver holds %d bytes", len(far.inbox))
		}
		far.mu.Unlock()
		carry(t, far, near, make([]byte, 1<<20))
		if n, err := far.Receive(io.Discard); n != 1<<20 || err != nil {
			t.Errorf("received %d bytes: %v", n, err)
		}
	})
}

// The data before a reader's failure arrives, even if the sender closes the stream at once. The
// receiver does not take it for a complete direction.
func TestStreamSourceFails(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		near, far := newStreamCluster(t, memDelay, nil).open(t)
		go func() {
			defer near.Close()
			if _, err := near.Send(io.MultiReader(zeros(100_000), iotest.ErrReader(ErrAborted))); !errors.Is(err, ErrAborted) {
				t.Errorf("Send returned %v", err)
			}
		}()
		if n, err := far.Receive(io.Discard); n != 100_000 || err == nil {
			t.Errorf("received %d bytes: %v", n, err)
		}
	})
}

func TestStreamEnds(t *testing.T) {
	const stall = 10*time.Second + 10*memDelay
	for name, c := range map[string]struct {
		fault  func(m *streamCluster, near *Stream)
		within time.Duration
	}{
		"close":          {func(_ *streamCluster, near *Stream) { near.Close() }, 2 * memDelay},
		"dialler stops":  {func(m *streamCluster, _ *Stream) { m.nodes[1].stop() }, 2 * memDelay},
		"acceptor stops": {func(m *streamCluster, _ *Stream) { m.nodes[2].stop() }, 2 * memDelay},
		"dialler drops":  {func(m *streamCluster, _ *Stream) { m.nodes[1].Drop(2) }, 2 * memDelay},
		"acceptor drops": {func(m *streamCluster, _ *Stream) { m.nodes[2].Drop(1) }, 2 * memDelay},
		"new epoch":      {func(m *streamCluster, _ *Stream) { _ = m.nodes[2].Reset(2, nil) }, 2 * memDelay},
		"cut":            {func(m *streamCluster, _ *Stream) { m.cut(0, 2, true) }, stall},
		"one-way cut":    {func(m *streamCluster, _ *Stream) { m.net.Cut(memHost(0, 1), memHost(0, 2)) }, stall},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				m := newStreamCluster(t, memDelay, nil)
				near, far := m.open(t)
				time.Sleep(time.Minute)
				began := time.Now()
				c.fault(m, near)
				for _, s := range []*Stream{near, far} {
					if _, err := s.Receive(io.Discard); err == nil || time.Since(began) > c.within {
						t.Errorf("after %v: %v", time.Since(began), err)
					}
				}
			})
		})
	}
}

func TestStreamRefusals(t *testing.T) {
	for name, c := range map[string]struct {
		acceptor func(*Config)
		header   int
		want     error
	}{
		"no handler": {func(c *Config) { c.StreamHandler = nil }, 0, ErrBadRequest},
		"by the handler": {func(c *Config) {
			c.StreamHandler = func(Hello, []byte, func() *Stream) error { return refuse(ErrBusy, "no") }
		}, MaxStreamHeader, ErrBusy},
		"long header":   {func(*Config) {}, MaxStreamHeader + 1, ErrTooLarge},
		"other epoch":   {func(c *Config) { c.Epoch = 2 }, 0, ErrOtherEpoch},
		"revoked":       {func(c *Config) { c.Revoked = func(ID) bool { return true } }, 0, ErrRevoked},
		"not admitted":  {func(c *Config) { c.Admit = func(Hello) error { return refuse(ErrBarred, "no") } }, 0, ErrBarred},
		"other CA":      {func(c *Config) { c.Credentials = testCredentials(testAuthority(), testIdentity(2)) }, 0, ErrCertificate},
		"expired there": {func(c *Config) { c.Now = func() time.Time { return time.Now().AddDate(6, 0, 0) } }, 0, ErrCertificate},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				m := newMemCluster(t, 2, 1, func(id ID, config *Config) {
					if id == 2 {
						config.StreamHandler = holdStreams(make(chan *Stream, 1))
						c.acceptor(config)
					}
				})
				if _, err := m.nodes[1].OpenStream(t.Context(), 2, make([]byte, c.header)); !errors.Is(err, c.want) {
					t.Errorf("got %v, want %v", err, c.want)
				}
			})
		})
	}
}

// A node that lacks the protocol ends the TLS handshake. The dialler does not wait for a timeout.
func TestStreamToOlderNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newStreamCluster(t, memDelay, nil)
		const addr = "10.0.0.3:3344"
		ln := must(m.net.Listen(addr))
		defer func() { _ = ln.Close() }()
		older := &tls.Config{
			Certificates: []tls.Certificate{testCredentials(m.ca, testIdentity(3)).cert}, NextProtos: []string{protoFrames, protoBulk, protoCall},
		}
		go func() {
			for c, err := ln.Accept(); err == nil; c, err = ln.Accept() {
				_ = tls.Server(c, older).HandshakeContext(t.Context())
				_ = c.Close()
			}
		}()
		m.nodes[1].SetPeers(map[ID]Addrs{3: {addr}})
		began := time.Now()
		if _, err := m.nodes[1].OpenStream(t.Context(), 3, nil); err == nil || !strings.Contains(err.Error(), "remote error: tls") || time.Since(began) > 50*memDelay {
			t.Errorf("after %v: %v", time.Since(began), err)
		}
	})
}

// A connection without a header ends with the handshake timeout.
func TestStreamWithoutHeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newStreamCluster(t, memDelay, nil)
		n, began := m.nodes[1], time.Now()
		c, _, err := n.connect(t.Context(), n.local.Load(), pb.Lane_LANE_STREAM, 2, m.peers[2], 0, nil)
		if err != nil {
			t.Fatal(err)
		}
		defer c.close(nil)
		if _, _, err := c.in.next(maxHello); err == nil || time.Since(began) > n.cfg.HandshakeTimeout+10*memDelay {
			t.Errorf("after %v: %v", time.Since(began), err)
		}
	})
}

func TestStreamOpeningIsCancelled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newStreamCluster(t, memDelay, func(_ ID, c *Config) {
			c.StreamHandler = func(Hello, []byte, func() *Stream) error {
				time.Sleep(2 * time.Second)
				return ErrInternal
			}
		})
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		began := time.Now()
		if _, err := m.nodes[1].OpenStream(ctx, 2, nil); !errors.Is(err, context.DeadlineExceeded) || time.Since(began) > time.Second {
			t.Errorf("after %v: %v", time.Since(began), err)
		}
	})
}

func TestStreamHostileFrames(t *testing.T) {
	frame := func(k frameKind, body []byte) []byte {
		var b bytes.Buffer
		_ = writeFrame(&b, k, body)
		return b.Bytes()
	}
	for name, data := range map[string][]byte{
		"beyond the window":   bytes.Repeat(frame(frameData, make([]byte, streamChunk)), maxWindow/streamChunk+1),
		"long frame":          frame(frameData, make([]byte, streamChunk+1)),
		"data after the end":  append(frame(frameStreamEnd, nil), frame(frameData, []byte{1})...),
		"acknowledges unsent": frame(frameStreamAck, binary.BigEndian.AppendUint64(nil, 1)),
		"unknown kind":        frame(frameJoin, nil),
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				near, far := newStreamCluster(t, memDelay, nil).open(t)
				_, _ = near.c.tls.Write(data)
				time.Sleep(time.Second)
				if err := far.c.why(nil); !errors.Is(err, ErrProtocol) {
					t.Errorf("got %v", err)
				}
			})
		})
	}
}

// Streams fill a link with a deep queue, at any speed, and urgent frames still pass it in time.
func TestStreamKeepsQueueShort(t *testing.T) {
	for name, c := range map[string]struct {
		rate     int // bytes per second
		delay    time.Duration
		streams  int
		maxQueue time.Duration
	}{
		"1 Mbit/s":     {125_000, memDelay, 1, 160 * time.Millisecond},
		"10 Mbit/s":    {1_250_000, memDelay, 1, 40 * time.Millisecond},
		"100 Mbit/s":   {12_500_000, memDelay, 1, 25 * time.Millisecond},
		"four streams": {1_250_000, memDelay, 4, 90 * time.Millisecond},
		"16 streams":   {12_500_000, memDelay, 16, 60 * time.Millisecond},
		"long way":     {1_250_000, 30 * time.Millisecond, 1, 40 * time.Millisecond},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				m := newStreamCluster(t, c.delay, nil)
				m.net.Throttle(memHost(0, 1), memHost(0, 2), c.rate)
				var receivers []*Stream
				for range c.streams { // each joins a link that is full already
					near, far := m.open(t)
					go func() { _, _ = near.Send(zero{}) }()
					go func() { _, _ = far.Receive(io.Discard) }()
					receivers = append(receivers, far)
					time.Sleep(time.Second / time.Duration(c.streams))
				}
				time.Sleep(time.Second)
				began, before := time.Now(), deliveredBy(receivers)
				var queue time.Duration
				for time.Since(began) < 2*time.Second {
					sent := time.Now()
					m.nodes[1].SendUrgent(2, []byte("renew"))
					receive(t, m.nodes[2].frames, "1:renew")
					queue = max(queue, time.Since(sent)-c.delay)
				}
				if queue > c.maxQueue {
					t.Errorf("an urgent frame waited %v, want at most %v", queue, c.maxQueue)
				}
				share := float64(c.rate) * time.Since(began).Seconds() / float64(c.streams)
				for i, after := range deliveredBy(receivers) {
					used := float64(after-before[i]) / share
					t.Logf("stream %d used %.0f%% of its share; the queue was at most %v", i, 100*used, queue)
					if used < 0.8 {
						t.Error("that is too little")
					}
				}
			})
		})
	}
}

func deliveredBy(streams []*Stream) (totals []uint64) {
	for _, s := range streams {
		s.mu.Lock()
		totals = append(totals, s.delivered)
		s.mu.Unlock()
	}
	return totals
}

// A window that has grown does not outlast a pause, so the next burst is small.
func TestWindowShrinksWhenIdle(t *testing.T) {
	now, w := time.Now(), newWindow(0)
	fillWindow := func() uint64 {
		for w.take(streamChunk, now) > 0 {
			continue
		}
		return w.sent - w.acked
	}
	for range 40 {
		fillWindow()
		w.acknowledge(w.sent, now)
	}
	if got := fillWindow(); got > maxWindow || got < maxWindow-minWindow {
		t.Errorf("a fast link has a window of %d bytes", got)
	}
	w.acknowledge(w.sent, now)
	now = now.Add(2 * periods * queueTime)
	if got := fillWindow(); got != minWindow {
		t.Errorf("an idle link has a window of %d bytes", got)
	}
}

func FuzzStream(f *testing.F) {
	f.Add([]byte{byte(frameData), 0, 0, 1, 'x', byte(frameStreamAck), 0, 0, 8, 0, 0, 0, 0, 0, 0, 0, 9, byte(frameStreamEnd), 0, 0, 0})
	f.Fuzz(func(t *testing.T, data []byte) {
		s := newStream(&conn{in: frameReader{r: bufio.NewReader(bytes.NewReader(data))}}, 0)
		s.window.take(100, time.Now())
		if err := s.listen(); err == nil || len(s.inbox) > min(len(data), maxWindow) || s.window.acked > s.window.sent {
			t.Errorf("holds %d bytes, with %d of %d acknowledged: %v", len(s.inbox), s.window.acked, s.window.sent, err)
		}
	})
}

// benchStreams returns the ends of a Stream on the loopback interface.
func benchStreams(b *testing.B) (near, far *Stream) {
	b.Helper()
	ca, accepted := testAuthority(), make(chan *Stream, 1)
	x := newNode(b, ca, 1, nil)
	y := newNode(b, ca, 2, func(c *Config) { c.StreamHandler = holdStreams(accepted) })
	tcpNode(b, x)
	x.SetPeers(map[ID]Addrs{2: {tcpNode(b, y)}})
	near = must(x.OpenStream(b.Context(), 2, nil))
	return near, <-accepted
}

// BenchmarkStream copies data through a Stream and through plain TLS, in large pieces and as single
// messages.
func BenchmarkStream(b *testing.B) {
	// Each of these sends what r yields to w, and returns when r has ended.
	viaStream := func(b *testing.B, r io.Reader, w io.Writer) {
		b.Helper()
		near, far := benchStreams(b)
		go func() { _, _ = near.Send(r) }()
		b.ResetTimer()
		must(far.Receive(w))
	}
	viaTLS := func(b *testing.B, r io.Reader, w io.Writer) {
		b.Helper()
		near, far := tlsConns(b)
		go func() {
			_, _ = io.Copy(near, r)
			_ = near.Close()
		}()
		b.ResetTimer()
		must(io.Copy(w, far))
	}
	for name, via := range map[string]func(*testing.B, io.Reader, io.Writer){"stream": viaStream, "tls": viaTLS} {
		b.Run("copy/"+name, func(b *testing.B) {
			b.SetBytes(1 << 20)
			via(b, zeros(int64(b.N)<<20), io.Discard)
		})
		b.Run("message/"+name, func(b *testing.B) {
			turn := make(lockstep, 1)
			via(b, io.LimitReader(turn, int64(b.N)), turn)
		})
	}
}

// lockstep yields one byte at a time, and the next only after that one has been written to it.
type lockstep chan struct{}

func (l lockstep) Read([]byte) (int, error) {
	l <- struct{}{}
	return 1, nil
}

func (l lockstep) Write(p []byte) (int, error) {
	<-l
	return len(p), nil
}
