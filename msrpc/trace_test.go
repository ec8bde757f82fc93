package msrpc

import (
	"errors"
	"fmt"
	"net"
	"slices"
	"testing"

	"clusd/msrpc/auth"
)

// testTracer notes the calls, and then panics.
type testTracer struct {
	on    bool
	calls []string
}

func (t *testTracer) Tracing() bool                            { return t.on }
func (*testTracer) TraceLogon(net.Addr, *auth.Identity, uint8) {}
func (*testTracer) TraceUnknownInterface(net.Addr, SyntaxID)   {}

func (t *testTracer) TraceCall(c *Call, trace *Trace) {
	t.calls = append(t.calls, fmt.Sprintf("%d %q %#x", c.Opnum, trace.Method, uint32(trace.Fault)))
	panic("a bug of the tracer")
}

// describing is a handler whose calls must wait, and whose opnum 1 fails.
type describing struct{}

func (describing) Blocks(uint16) bool { return false }

func (describing) Serve(c *Call) error {
	c.Describe("Do", nil, nil)
	switch {
	case c.Inline:
		return ErrBlocks
	case c.Opnum == 1:
		return FaultBadStub
	}
	return nil
}

func TestTracerSeesEachCallOnce(t *testing.T) {
	tracer, iface := new(testTracer), &Interface{Name: "test", NumOps: 2, Handler: describing{}}
	s, err := NewServer(Config{Interfaces: []*Interface{iface}, Tracer: tracer})
	if err != nil {
		t.Fatal(err)
	}
	newCall := func(opnum uint16, inline bool) *Call {
		return &Call{Opnum: opnum, Inline: inline, Interface: iface, Identity: anonymous, ctx: t.Context()}
	}
	for _, tracer.on = range []bool{false, true} {
		if err = s.execute(newCall(0, true)); !errors.Is(err, ErrBlocks) {
			t.Errorf("inline: %v", err)
		}
		if err = s.execute(newCall(0, false)); err != nil {
			t.Errorf("on a worker: %v", err)
		}
		if err = s.execute(newCall(1, false)); !errors.Is(err, FaultBadStub) {
			t.Errorf("a fault: %v", err)
		}
		if f := s.screen(newCall(2, false), false); f != FaultOpRange {
			t.Errorf("out of range: %v", f)
		}
	}
	want := []string{`0 "Do" 0x0`, fmt.Sprintf(`1 "Do" %#x`, uint32(FaultBadStub)), fmt.Sprintf(`2 "" %#x`, uint32(FaultOpRange))}
	if !slices.Equal(tracer.calls, want) {
		t.Errorf("traced %q, want %q", tracer.calls, want)
	}

	tracer.on = false
	call := newCall(0, false)
	if n := testing.AllocsPerRun(100, func() { _ = s.execute(call) }); n != 0 {
		t.Errorf("a call that is not traced has %v allocations", n)
	}
}
