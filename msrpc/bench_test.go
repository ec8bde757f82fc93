package msrpc

import (
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"clusd/msrpc/auth"
)

// benchmarkCalls makes sealed calls with stubs like those of ApiGetClusterName on n connections.
func benchmarkCalls(b *testing.B, op uint16, bind func() Bind, conns int) {
	b.Helper()
	f := overTCP(b)
	clients := make([]*Client, conns)
	for i := range clients {
		clients[i] = f.bound(bind())
		clients[i].Conn().SetDeadline(time.Time{})
	}
	stub := pattern(60)
	var next atomic.Int32
	b.ReportAllocs()
	var before, after syscall.Rusage
	syscall.Getrusage(syscall.RUSAGE_SELF, &before)
	b.SetParallelism(max(1, conns/2)) // GOMAXPROCS is 2
	b.ResetTimer()
	if conns == 1 {
		for b.Loop() {
			if _, err := clients[0].Call(0, op, stub); err != nil {
				b.Fatal(err)
			}
		}
	} else {
		b.RunParallel(func(pb *testing.PB) {
			c := clients[int(next.Add(1)-1)%conns]
			for pb.Next() {
				if _, err := c.Call(0, op, stub); err != nil {
					b.Error(err)
					return
				}
			}
		})
	}
	b.StopTimer()
	syscall.Getrusage(syscall.RUSAGE_SELF, &after)
	cpu := time.Duration(after.Utime.Nano() - before.Utime.Nano() + after.Stime.Nano() - before.Stime.Nano())
	b.ReportMetric(float64(cpu.Nanoseconds())/float64(b.N), "cpu-ns/op") // client and server together
}

func sealedNTLM() Bind { return ntlm(auth.LevelPrivacy) }

func BenchmarkSealedCall(b *testing.B)       { benchmarkCalls(b, opEcho, sealedNTLM, 1) }
func BenchmarkSealedCall16(b *testing.B)     { benchmarkCalls(b, opEcho, sealedNTLM, 16) }
func BenchmarkSealedCallWorker(b *testing.B) { benchmarkCalls(b, opEchoWork, sealedNTLM, 1) }
func BenchmarkPlainCall(b *testing.B)        { benchmarkCalls(b, opEcho, func() Bind { return Bind{} }, 1) }

// BenchmarkConnect makes authenticated connections with one sealed call each.
func BenchmarkConnect(b *testing.B) {
	f := overTCP(b, withLimits(Limits{ConnsPerAddr: 4096}))
	b.RunParallel(func(pb *testing.PB) {
		for pb.Next() {
			c := f.dial()
			bindTest(b, c, sealedNTLM())
			if _, err := c.Call(0, opEcho, nil); err != nil {
				b.Error(err)
			}
			c.Close()
		}
	})
}

// TestAllocations: a sealed call costs the server few allocations.
func TestAllocations(t *testing.T) {
	f := overTCP(t)
	for name, c := range map[string]struct {
		op   uint16
		most float64
	}{"reader": {opEcho, 2}, "worker": {opEchoWork, 12}} {
		cl := f.bound(sealedNTLM())
		stub := pattern(60)
		got := testing.AllocsPerRun(1000, func() { // client and server together
			if _, err := cl.Call(0, c.op, stub); err != nil {
				t.Fatal(err)
			}
		})
		t.Logf("%s: %v allocations", name, got)
		if got > c.most {
			t.Errorf("%s: %v allocations per call, want at most %v", name, got, c.most)
		}
	}
}
