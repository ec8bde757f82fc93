package msrpc

import (
	"sync"
	"sync/atomic"
	"time"
)

// Limits bounds the resources that clients can make a Server hold. Zero fields take their values
// from DefaultLimits.
type Limits struct {
	Conns          int   // connections in total
	ConnsPerAddr   int   // connections per client address
	Calls          int   // outstanding blocking calls in total
	CallsPerAddr   int   // the same per client address, and per account
	CallsPerConn   int   // outstanding blocking calls per connection
	Turns          int   // concurrent expensive calls per account (Call.TakeTurn)
	Contexts       int   // presentation contexts per connection
	Security       int   // security contexts per connection
	Handles        int   // context handles per association group
	HandlesTotal   int   // context handles in total
	HandlesPerAddr int   // the same per client address, and per account
	AnonHandles    int   // the same for all unauthenticated clients; half per address
	StubSize       int   // bytes in one request's stub
	AnonStubSize   int   // the same for callers that did not authenticate
	ConnMemory     int64 // bytes of requests, replies and security contexts per connection
	Memory         int64 // the same in total
	MemoryPerAddr  int64 // the same per client address, and per account
	AnonMemory     int64 // the same for all unauthenticated clients; half per address
	BindMemory     int64 // separate budget for their large binds; 25% per address

	Handshake time.Duration // from accept to a complete bind, authentication included
	Fragment  time.Duration // to receive one PDU, and between the fragments of a request
	Idle      time.Duration // without calls, unless authenticated and holding context handles
	Write     time.Duration // for the client to read a response
}

// DefaultLimits returns the limits that a node uses.
func DefaultLimits() Limits {
	return Limits{
		Conns:          4096,
		ConnsPerAddr:   1024,
		Calls:          4096,
		CallsPerAddr:   2048,
		CallsPerConn:   128,
		Turns:          8,
		Contexts:       64,
		Security:       2048, // [MS-RPCE] 3.3.1.5.4
		Handles:        16384,
		HandlesTotal:   65536,
		HandlesPerAddr: 32768,
		AnonHandles:    8192,
		StubSize:       4 << 20, // [MS-RPCE] 3.3.3.5.4
		AnonStubSize:   64 << 10,
		ConnMemory:     32 << 20, // half of it for security contexts
		Memory:         128 << 20,
		MemoryPerAddr:  64 << 20,
		AnonMemory:     16 << 20,
		BindMemory:     32 << 20,
		Handshake:      30 * time.Second,
		Fragment:       30 * time.Second,
		Idle:           15 * time.Minute,
		Write:          30 * time.Second,
	}
}

func orDefault[T comparable](v *T, d T) {
	var zero T
	if *v == zero {
		*v = d
	}
}

func (l Limits) withDefaults() Limits {
	d := DefaultLimits()
	orDefault(&l.Conns, d.Conns)
	orDefault(&l.ConnsPerAddr, d.ConnsPerAddr)
	orDefault(&l.Calls, d.Calls)
	orDefault(&l.CallsPerConn, d.CallsPerConn)
	orDefault(&l.Turns, d.Turns)
	orDefault(&l.Contexts, d.Contexts)
	orDefault(&l.Security, d.Security)
	orDefault(&l.Handles, d.Handles)
	orDefault(&l.HandlesTotal, d.HandlesTotal)
	orDefault(&l.StubSize, d.StubSize)
	orDefault(&l.AnonStubSize, d.AnonStubSize)
	orDefault(&l.ConnMemory, d.ConnMemory)
	orDefault(&l.Memory, d.Memory)
	orDefault(&l.CallsPerAddr, d.CallsPerAddr)
	orDefault(&l.HandlesPerAddr, d.HandlesPerAddr)
	orDefault(&l.MemoryPerAddr, d.MemoryPerAddr)
	orDefault(&l.AnonHandles, d.AnonHandles)
	orDefault(&l.AnonMemory, d.AnonMemory)
	orDefault(&l.BindMemory, d.BindMemory)
	orDefault(&l.Handshake, d.Handshake)
	orDefault(&l.Fragment, d.Fragment)
	orDefault(&l.Idle, d.Idle)
	orDefault(&l.Write, d.Write)
	return l
}

// The fixed costs of MemoryBound, in bytes.
const (
	connCost   = 40 << 10 // structures, read buffer, 64 presentation contexts, first security context, stack
	callCost   = 32 << 10 // structures, reply buffer, stack of a worker
	handleCost = 512      // without the object
	secCost    = 8 << 10  // a security context beyond a connection's first, charged to the budgets
)

// MemoryBound returns the maximum number of bytes that clients can make the server hold. It
// excludes memory held by handlers: the objects behind context handles, and working memory.
func (l Limits) MemoryBound() int64 {
	l = l.withDefaults()
	return int64(l.Conns)*connCost + int64(l.Calls)*callCost + int64(l.HandlesTotal)*handleCost + l.Memory
}

// reapInterval returns how often timeouts are checked, which is also their granularity.
func (l *Limits) reapInterval() time.Duration {
	shortest := min(l.Handshake, l.Fragment, l.Idle, l.Write)
	return min(max(shortest/8, time.Millisecond), time.Second)
}

// budget is a counter with an upper limit. Every charge also applies to the parent. It is safe for
// concurrent use.
type budget struct {
	used   atomic.Int64
	max    int64
	parent *budget // may be nil
}

func (b *budget) take(n int64) bool {
	if b.used.Add(n) > b.max || b.parent != nil && !b.parent.take(n) {
		b.used.Add(-n)
		return false
	}
	return true
}

func (b *budget) release(n int64) {
	b.used.Add(-n)
	if b.parent != nil {
		b.parent.release(n)
	}
}

// buffer is a pooled buffer for the PDUs of an answer.
type buffer struct {
	b []byte
}

const bufferSize = 8 << 10

type bufferPool struct {
	pool sync.Pool
}

func (p *bufferPool) get() *buffer {
	if b, ok := p.pool.Get().(*buffer); ok {
		return b
	}
	return &buffer{b: make([]byte, bufferSize)}
}

func (p *bufferPool) put(b *buffer) {
	if b != nil {
		p.pool.Put(b)
	}
}
