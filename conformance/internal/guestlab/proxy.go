package guestlab

import (
	"context"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"clusd/conformance/nodes"
)

// Numbers of libvirt's RPC protocol. A message starts with its length, program, version, procedure
// and type, of 4 bytes each.
const (
	procedureOffset = 12
	typeOffset      = 16
	headerBytes     = 28
	maxMessageBytes = 32<<20 + 4

	typeReply  = 1
	typeStream = 3

	procedureFinish3       = 217
	procedureFinish3Params = 306
)

// Proxy stands in front of a libvirtd, and disturbs the migrations that it receives. It passes all
// other calls on. It is safe for concurrent use.
type Proxy struct {
	socket string
	stop   func()
	wg     sync.WaitGroup

	rate     atomic.Int64 // bytes per second; 0 for no limit
	received atomic.Int64
	drop     atomic.Bool
	dropped  atomic.Int32
	hold     atomic.Bool
	holding  atomic.Bool
}

// Intercept puts a proxy in the place of libvirtd's socket, until Close or the end of the test. A
// restart of libvirtd replaces it.
func (h *Hypervisor) Intercept(tb testing.TB) *Proxy {
	tb.Helper()
	p := &Proxy{socket: h.Socket()}
	listener, err := net.Listen("unix", p.socket+".new")
	must(tb, err)
	must(tb, errors.Join(os.RemoveAll(p.hidden()), os.Link(p.socket, p.hidden())))
	must(tb, os.Rename(p.socket+".new", p.socket))
	own, err := os.Stat(p.socket)
	must(tb, err)
	ctx, cancel := context.WithCancel(context.Background())
	p.stop = sync.OnceFunc(func() {
		if now, err := os.Stat(p.socket); err == nil && os.SameFile(own, now) {
			if err := os.Rename(p.hidden(), p.socket); err != nil {
				tb.Error(err)
			}
		}
	})
	p.wg.Go(func() {
		for {
			client, err := listener.Accept()
			if err != nil {
				return
			}
			p.wg.Go(func() { p.serve(ctx, client) })
		}
	})
	tb.Cleanup(func() {
		p.Close()
		cancel()
		_ = listener.Close() // nothing is written
		p.wg.Wait()
	})
	return p
}

// hidden returns the path of libvirtd's own socket.
func (p *Proxy) hidden() string { return p.socket + ".own" }

// Close gives libvirtd its socket back. Open connections go on undisturbed.
func (p *Proxy) Close() {
	p.Limit(0)
	p.drop.Store(false)
	p.Release()
	p.stop()
}

// Limit slows the memory of guests down to so many MiB per second. 0 lifts the limit.
func (p *Proxy) Limit(mib int) { p.rate.Store(int64(mib) << 20) }

// Received returns how many bytes of memory have passed.
func (p *Proxy) Received() int64 { return p.received.Load() }

// DropLastReply makes the proxy end the next migration's connection in place of its last reply. The
// target then has a complete copy, and the source does not know.
func (p *Proxy) DropLastReply() { p.drop.Store(true) }

// Dropped returns how many replies the proxy has dropped.
func (p *Proxy) Dropped() int { return int(p.dropped.Load()) }

// HoldLastReply delays the last reply of a migration until Release or Close. Until then the
// target has a complete copy, but the guest cannot be handed over.
func (p *Proxy) HoldLastReply() { p.hold.Store(true) }

// Release undoes HoldLastReply.
func (p *Proxy) Release() { p.hold.Store(false) }

// Holding reports whether HoldLastReply has delayed a reply.
func (p *Proxy) Holding() bool { return p.holding.Load() }

func (p *Proxy) serve(ctx context.Context, client net.Conn) {
	server, err := net.Dial("unix", p.hidden())
	if errors.Is(err, os.ErrNotExist) { // Close has just moved it back
		server, err = net.Dial("unix", p.socket)
	}
	if err != nil {
		_ = client.Close() // the client sees that libvirtd is down
		return
	}
	ctx, cancel := context.WithCancel(ctx)
	for _, ends := range [][2]net.Conn{{client, server}, {server, client}} {
		p.wg.Go(func() {
			p.copy(ctx, ends[0], ends[1])
			cancel()
		})
	}
	<-ctx.Done()
	cancel()
	_, _ = client.Close(), server.Close() // one of them has failed, or the test is over
}

// copy passes messages on until a connection ends, or a reply is dropped.
func (p *Proxy) copy(ctx context.Context, from, to net.Conn) {
	for {
		header := make([]byte, headerBytes)
		if _, err := io.ReadFull(from, header); err != nil {
			return
		}
		field := func(offset int) int64 { return int64(binary.BigEndian.Uint32(header[offset:])) }
		size, procedure, kind := field(0), field(procedureOffset), field(typeOffset)
		last := kind == typeReply && (procedure == procedureFinish3Params || procedure == procedureFinish3)
		for last && p.hold.Load() && ctx.Err() == nil {
			p.holding.Store(true)
			nodes.Sleep(ctx, 5*time.Millisecond)
		}
		if last && p.drop.CompareAndSwap(true, false) {
			p.dropped.Add(1)
			return
		}
		if size < headerBytes || size > maxMessageBytes {
			return
		}
		message := append(header, make([]byte, size-headerBytes)...)
		if _, err := io.ReadFull(from, message[headerBytes:]); err != nil {
			return
		}
		if kind == typeStream {
			p.received.Add(size)
		}
		if rate := p.rate.Load(); kind == typeStream && rate > 0 {
			nodes.Sleep(ctx, time.Duration(size*int64(time.Second)/rate))
		}
		if _, err := to.Write(message); err != nil {
			return
		}
	}
}
