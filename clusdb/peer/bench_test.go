package peer

import (
	"bufio"
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"runtime"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
)

const benchFrame = 256

// pipe carries frames of 256 bytes from send to a counter, with as much batching as its transport
// offers.
type pipe struct {
	send  func() // sends or queues one frame
	flush func()
	got   *atomic.Int64
}

func BenchmarkThroughput(b *testing.B) {
	for name, open := range map[string]func(*testing.B) pipe{"peer": peerPipe, "tcp": tcpPipe, "tls": tlsPipe, "grpc": grpcPipe} {
		b.Run(name, func(b *testing.B) {
			p := open(b)
			b.SetBytes(benchFrame)
			for b.Loop() {
				p.send()
			}
			p.flush()
			for p.got.Load() < int64(b.N) {
				runtime.Gosched()
			}
			b.ReportMetric(float64(b.N)/b.Elapsed().Seconds(), "frames/s")
		})
	}
}

func BenchmarkPingPong(b *testing.B) {
	for name, open := range map[string]func(*testing.B) func(){"peer": peerPing, "tcp": tcpPing, "tls": tlsPing, "grpc": grpcPing} {
		b.Run(name, func(b *testing.B) {
			ping := open(b)
			for b.Loop() {
				ping()
			}
		})
	}
}

func benchPair(b *testing.B, handle func(n int, from ID, frame []byte)) (x, y *node) {
	b.Helper()
	ca := testAuthority()
	limits := Limits{DeadAfter: 5 * time.Second} // the machine may be busy with other things
	x = newNode(b, ca, 1, func(c *Config) {
		c.Limits, c.Handler = limits, func(from ID, f []byte) { handle(1, from, f) }
	})
	y = newNode(b, ca, 2, func(c *Config) {
		c.Limits, c.Handler = limits, func(from ID, f []byte) { handle(2, from, f) }
	})
	peers := map[ID]Addrs{1: {tcpNode(b, x)}, 2: {tcpNode(b, y)}}
	x.SetPeers(peers)
	y.SetPeers(peers)
	<-x.up
	<-y.up
	return x, y
}

func peerPipe(b *testing.B) pipe {
	b.Helper()
	got := new(atomic.Int64)
	x, _ := benchPair(b, func(int, ID, []byte) { got.Add(1) })
	frame := make([]byte, benchFrame)
	return pipe{send: func() {
		for !x.Send(2, frame) {
			runtime.Gosched()
		}
	}, flush: func() {}, got: got}
}

func tcpConns(b *testing.B) (net.Conn, net.Conn) {
	b.Helper()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		b.Fatal(err)
	}
	defer func() { _ = ln.Close() }()
	x, err := net.Dial("tcp", ln.Addr().String())
	if err != nil {
		b.Fatal(err)
	}
	y, err := ln.Accept()
	if err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() { _, _ = x.Close(), y.Close() })
	return x, y
}

func benchTLS(b *testing.B) (client, server *tls.Config) {
	b.Helper()
	cred := testCredentials(testAuthority(), testIdentity(1))
	server = &tls.Config{Certificates: []tls.Certificate{cred.cert}, MinVersion: tls.VersionTLS13, NextProtos: []string{"h2"}}
	return &tls.Config{InsecureSkipVerify: true, MinVersion: tls.VersionTLS13, NextProtos: []string{"h2"}}, server
}

func tlsConns(b *testing.B) (net.Conn, net.Conn) {
	b.Helper()
	x, y := tcpConns(b)
	client, server := benchTLS(b)
	client.DynamicRecordSizingDisabled = true
	tx, ty := tls.Client(x, client), tls.Server(y, server)
	go func() { _ = ty.Handshake() }()
	if err := tx.Handshake(); err != nil {
		b.Fatal(err)
	}
	return tx, ty
}

func tcpPipe(b *testing.B) pipe {
	b.Helper()
	return streamPipe(b, tcpConns)
}

func tlsPipe(b *testing.B) pipe {
	b.Helper()
	return streamPipe(b, tlsConns)
}

func streamPipe(b *testing.B, open func(*testing.B) (net.Conn, net.Conn)) pipe {
	b.Helper()
	x, y := open(b)
	got := new(atomic.Int64)
	go func() {
		r := frameReader{r: bufio.NewReaderSize(y, connBuf)}
		for {
			if _, _, err := r.next(benchFrame); err != nil {
				return
			}
			got.Add(1)
		}
	}()
	w := bufio.NewWriterSize(x, connBuf)
	frame := make([]byte, benchFrame)
	return pipe{send: func() { _ = writeFrame(w, frameData, frame) }, flush: func() { _ = w.Flush() }, got: got}
}

func peerPing(b *testing.B) func() {
	b.Helper()
	frame, back := make([]byte, benchFrame), make(chan struct{}, 1)
	var y atomic.Pointer[node]
	x, other := benchPair(b, func(n int, from ID, f []byte) {
		if n == 2 {
			y.Load().Send(from, slices.Clone(f))
		} else {
			back <- struct{}{}
		}
	})
	y.Store(other)
	return func() {
		x.Send(2, frame)
		<-back
	}
}

func tcpPing(b *testing.B) func() {
	b.Helper()
	return streamPing(b, tcpConns)
}

func tlsPing(b *testing.B) func() {
	b.Helper()
	return streamPing(b, tlsConns)
}

func streamPing(b *testing.B, open func(*testing.B) (net.Conn, net.Conn)) func() {
	b.Helper()
	x, y := open(b)
	go func() { _, _ = io.Copy(struct{ io.Writer }{y}, struct{ io.Reader }{y}) }()
	buf := make([]byte, benchFrame)
	return func() {
		_, _ = x.Write(buf)
		_, _ = io.ReadFull(x, buf)
	}
}

// rawCodec lets gRPC carry bytes as they are.
type rawCodec struct{}

func (rawCodec) Name() string                    { return "raw" }
func (rawCodec) Marshal(v any) ([]byte, error)   { return *v.(*[]byte), nil }
func (rawCodec) Unmarshal(d []byte, v any) error { *v.(*[]byte) = d; return nil }

func grpcStream(b *testing.B, handle func(grpc.ServerStream, []byte)) grpc.ClientStream {
	b.Helper()
	client, server := benchTLS(b)
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		b.Fatal(err)
	}
	s := grpc.NewServer(grpc.Creds(credentials.NewTLS(server)), grpc.ForceServerCodec(rawCodec{}))
	desc := grpc.StreamDesc{StreamName: "Frames", ServerStreams: true, ClientStreams: true, Handler: func(_ any, st grpc.ServerStream) error {
		for {
			var f []byte
			if e := st.RecvMsg(&f); e != nil {
				return e
			}
			handle(st, f)
		}
	}}
	s.RegisterService(&grpc.ServiceDesc{ServiceName: "bench", HandlerType: (*any)(nil), Streams: []grpc.StreamDesc{desc}}, struct{}{})
	go func() { _ = s.Serve(ln) }()
	c, err := grpc.NewClient(ln.Addr().String(), grpc.WithTransportCredentials(credentials.NewTLS(client)),
		grpc.WithDefaultCallOptions(grpc.ForceCodec(rawCodec{})), grpc.WithInitialWindowSize(16<<20), grpc.WithInitialConnWindowSize(16<<20))
	if err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() { _ = c.Close(); s.Stop() })
	st, err := c.NewStream(context.Background(), &desc, "/bench/Frames")
	if err != nil {
		b.Fatal(err)
	}
	return st
}

func grpcPipe(b *testing.B) pipe {
	b.Helper()
	got := new(atomic.Int64)
	st := grpcStream(b, func(grpc.ServerStream, []byte) { got.Add(1) })
	frame := make([]byte, benchFrame)
	return pipe{send: func() { _ = st.SendMsg(&frame) }, flush: func() {}, got: got}
}

func grpcPing(b *testing.B) func() {
	b.Helper()
	st := grpcStream(b, func(s grpc.ServerStream, f []byte) { _ = s.SendMsg(&f) })
	frame := make([]byte, benchFrame)
	return func() {
		var back []byte
		_ = st.SendMsg(&frame)
		_ = st.RecvMsg(&back)
	}
}

// BenchmarkUrgent measures the round trip of an urgent frame, both on an idle link and while frames
// of 1 MiB saturate the other priority.
func BenchmarkUrgent(b *testing.B) {
	for _, load := range []bool{false, true} {
		b.Run(fmt.Sprintf("load=%v", load), func(b *testing.B) {
			back := make(chan struct{}, 1)
			var y atomic.Pointer[node]
			x, other := benchPair(b, func(n int, from ID, f []byte) {
				switch {
				case len(f) > benchFrame: // bulk
				case n == 2:
					y.Load().SendUrgent(from, slices.Clone(f))
				default:
					back <- struct{}{}
				}
			})
			y.Store(other)
			stop, stopped := make(chan struct{}), make(chan struct{})
			go func() {
				defer close(stopped)
				big := make([]byte, 1<<20)
				for load {
					select {
					case <-stop:
						return
					default:
						if !x.Send(2, big) {
							time.Sleep(time.Millisecond)
						}
					}
				}
			}()
			var times []time.Duration
			frame := make([]byte, benchFrame)
			for b.Loop() {
				began := time.Now()
				x.SendUrgent(2, frame)
				<-back
				times = append(times, time.Since(began))
			}
			close(stop)
			<-stopped
			slices.Sort(times)
			b.ReportMetric(float64(times[len(times)*99/100].Microseconds()), "p99-us")
			b.ReportMetric(float64(times[len(times)-1].Microseconds()), "max-us")
		})
	}
}

func BenchmarkBulk(b *testing.B) {
	const size = 256 << 20
	ca := testAuthority()
	x := newNode(b, ca, 1, nil)
	y := newNode(b, ca, 2, func(c *Config) {
		c.BulkHandler = func(_ context.Context, _ ID, _ []byte, r *BulkReader) error {
			_, err := io.Copy(io.Discard, r)
			return err
		}
	})
	tcpNode(b, x)
	x.SetPeers(map[ID]Addrs{2: {tcpNode(b, y)}})
	<-x.up
	b.SetBytes(size)
	for b.Loop() {
		if err := x.SendBulk(b.Context(), 2, nil, zeros(size), nil); err != nil {
			b.Fatal(err)
		}
	}
}

// BenchmarkConnect measures opening and closing a connection, including the handshake and hello of
// both ends.
func BenchmarkConnect(b *testing.B) {
	ca := testAuthority()
	x, y := newNode(b, ca, 1, nil), newNode(b, ca, 2, nil)
	tcpNode(b, x)
	addr := tcpNode(b, y)
	var attempt uint64
	for b.Loop() {
		attempt++
		c, _, err := x.connect(b.Context(), x.local.Load(), 1, 2, Addrs{addr}, attempt, nil)
		if err != nil {
			b.Fatal(err)
		}
		c.close(nil)
	}
}

// BenchmarkMemory reports the memory and goroutines of one node for each peer: two connections out,
// two in.
func BenchmarkMemory(b *testing.B) {
	const nodes = 9
	for b.Loop() {
		ca := testAuthority()
		var before, after runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&before)
		goroutines := runtime.NumGoroutine()
		peers, all := make(map[ID]Addrs), make([]*node, nodes)
		for i := range all {
			all[i] = newNode(b, ca, ID(i+1), nil)
			peers[all[i].id] = Addrs{tcpNode(b, all[i])}
		}
		for _, n := range all {
			n.SetPeers(peers)
		}
		for _, n := range all {
			for range nodes - 1 {
				<-n.up
			}
		}
		runtime.GC()
		runtime.ReadMemStats(&after)
		ends := float64(nodes * (nodes - 1))
		b.ReportMetric(float64(after.HeapAlloc+after.StackInuse-before.HeapAlloc-before.StackInuse)/ends/1024, "KiB/peer")
		b.ReportMetric(float64(runtime.NumGoroutine()-goroutines)/ends, "goroutines/peer")
	}
}
