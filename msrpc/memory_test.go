package msrpc

import (
	"encoding/binary"
	"io"
	"runtime"
	"sync"
	"testing"
	"testing/synctest"

	"clusd/msrpc/auth"
)

// inUse returns the heap and stack memory in use after a garbage collection.
func inUse() int64 {
	runtime.GC()
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return int64(m.HeapInuse + m.StackInuse)
}

// clientCost is the memory allowed for the test's own end of a pipe and its goroutine.
const clientCost = 48 << 10 // io.Copy has a buffer of 32 KiB

// crowd opens n pipes and calls do for each. It discards the server's responses.
func crowd(t *testing.T, f *fixture, n int, do func(write func([]byte))) {
	t.Helper()
	var wg sync.WaitGroup
	for range n {
		nc := f.pipes.dial()
		t.Cleanup(func() { nc.Close() })
		go io.Copy(io.Discard, nc) // until it is closed
		wg.Go(func() {
			do(func(b []byte) { nc.Write(b) }) // fails when the server has closed it
		})
	}
	wg.Wait()
}

// 1,000 silent connections stay within the documented memory bound.
func TestMemoryOfSilentConnections(t *testing.T) {
	const n = 1000
	f := overPipes(t, withLimits(Limits{Conns: n, ConnsPerAddr: n, Calls: 1, HandlesTotal: 1, Memory: 1}))
	before := inUse()
	crowd(t, f, n+100, func(func([]byte)) {})
	f.waitForConns(n)
	used := inUse() - before
	bound := f.srv.limits.MemoryBound() + (n+100)*clientCost
	t.Logf("%d bytes per connection, %d of %d in all", used/n, used, bound)
	if used > bound {
		t.Errorf("%d bytes in use, bound %d", used, bound)
	}
}

// Many connections each send half of a maximum-size bind, which together exceeds the budget.
func TestMemoryOfHalfOpenFlood(t *testing.T) {
	const n = 1000
	f := overPipes(t, withLimits(Limits{Conns: n, ConnsPerAddr: n, Calls: 1, HandlesTotal: 1, Memory: 10 << 20, BindMemory: 40 << 20}))
	pdu := append(appendHeader(nil, ptBind, flagFirst|flagLast, 1), make([]byte, 32<<10)...)
	binary.LittleEndian.PutUint16(pdu[8:], 0xffff)
	before := inUse()
	var one sync.Mutex // or all could be refused at once, leaving the budget unused
	crowd(t, f, n, func(write func([]byte)) {
		one.Lock()
		defer one.Unlock()
		write(pdu)
	})
	used := inUse() - before
	bound := f.srv.limits.MemoryBound() + n*clientCost
	t.Logf("%d of %d bytes, %d charged", used, bound, f.srv.memory.used.Load())
	if used > bound {
		t.Errorf("%d bytes in use, bound %d", used, bound)
	}
	if charged := f.srv.memory.used.Load(); charged > 10<<20 || charged < 9<<20 {
		t.Errorf("%d bytes charged", charged)
	}
}

// An alloc_hint of 4 GiB costs nothing; only the bytes received are charged.
func TestMemoryOfClaims(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const n = 200
		f := overPipes(t, withLimits(Limits{Conns: n, ConnsPerAddr: n, Calls: 1, HandlesTotal: 1, Memory: 1 << 20}))
		none := &Client{maxXmit: maxFragSize}
		var pdus []byte
		for _, fr := range []fragment{
			{flags: flagFirst | flagLast, callID: 2, hint: 0xffffffff},
			{flags: flagFirst, callID: 3, stub: make([]byte, 5000)},
			{callID: 3, stub: make([]byte, 5000)},
			{callID: 3, stub: make([]byte, 5000)},
		} {
			pdus = append(pdus, fr.pdu(none)...)
		}
		pdus = append(makeBind(ptBind, 1, &Bind{Contexts: []Context{testContext(0, SyntaxNDR)}}, nil, nil), pdus...)
		before := inUse()
		crowd(t, f, n, func(write func([]byte)) {
			go write(pdus)
		})
		synctest.Wait()
		used := inUse() - before
		bound := f.srv.limits.MemoryBound() + n*clientCost
		t.Logf("%d of %d bytes, %d charged", used, bound, f.srv.memory.used.Load())
		if used > bound {
			t.Errorf("%d bytes in use, bound %d", used, bound)
		}
	})
}

// Requests over the connection's or the server's budget are refused, and their memory is released.
func TestMemoryBudgets(t *testing.T) {
	for name, l := range map[string]Limits{"per connection": {ConnMemory: 50000}, "in total": {Memory: 50000}} {
		t.Run(name, func(t *testing.T) {
			f := overTCP(t, withLimits(l))
			c := f.bound(ntlm(auth.LevelPrivacy))
			for range 3 {
				if _, err := c.Call(0, opEcho, make([]byte, 12000)); err != nil {
					t.Fatal(err)
				}
			}
			if _, err := c.Call(0, opLarge, u32(40000)); err != nil {
				t.Fatal(err)
			}
			_, err := c.Call(0, opLarge, u32(70000)) // an answer that is too large
			wantFault(t, err, FaultNoMemory)
			wantEcho(t, c)
			_, err = c.Call(0, opEcho, make([]byte, 60000))
			wantFault(t, err, FaultNoMemory)
			wantClosed(t, c)
		})
	}
}
