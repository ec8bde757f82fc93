package opnums

import (
	"fmt"
	"testing"

	"clusd/msrpc"
	"clusd/msrpc/auth"
	"clusd/msrpc/ndr"
	"clusd/opnums/win32"
	"clusd/opnums/wire"
)

// serve dispatches one stub repeatedly, and reuses the reply buffer as the server does.
func (c *client) serve(b *testing.B, opnum uint16, in any) {
	b.Helper()
	stub, err := ndr.Append(nil, c.format, in)
	if err != nil {
		b.Fatal(err)
	}
	rpc := &msrpc.Call{
		Opnum: opnum, Format: c.format, Stub: stub, Interface: c.iface, Identity: c.id, Level: auth.LevelPrivacy, Assoc: c.assoc,
		Inline: !c.iface.Handler.Blocks(opnum),
	}
	b.ReportAllocs()
	for b.Loop() {
		rpc.Reply = rpc.Reply[:0]
		if err := c.iface.Handler.Serve(rpc); err != nil {
			b.Fatal(err)
		}
	}
}

// The most frequent call needs at most six allocations.
func TestDispatchAllocations(t *testing.T) {
	c := newServer(t).client(administrator())
	rpc := &msrpc.Call{Opnum: 3, Format: c.format, Interface: c.iface, Identity: c.id, Level: auth.LevelPrivacy, Assoc: c.assoc, Inline: true}
	n := testing.AllocsPerRun(1000, func() {
		rpc.Reply = rpc.Reply[:0]
		if err := c.iface.Handler.Serve(rpc); err != nil {
			t.Fatal(err)
		}
	})
	if n > 6 {
		t.Errorf("%v allocations", n)
	}
}

func BenchmarkGetClusterName(b *testing.B) {
	newServer(b).client(administrator()).serve(b, 3, &wire.GetClusterNameIn{})
}

func BenchmarkGetNodeState(b *testing.B) {
	c := newServer(b).client(administrator())
	out := must[wire.OpenNodeOut](b, c, 66, wire.OpenNodeIn{NodeName: testNode})
	c.serve(b, 68, &wire.GetNodeStateIn{Node: out.Node})
}

func BenchmarkQueryValue(b *testing.B) {
	c := newServer(b).client(administrator())
	h := mustCreate(b, c, rootKey(b, c), "Bench")
	mustSet(b, c, h, "Port", 4, []byte{1, 2, 3, 4})
	c.serve(b, 34, &wire.QueryValueIn{Key: h, ValueName: "Port", DataSize: 64})
}

func BenchmarkSetValue(b *testing.B) {
	c := newServer(b).client(administrator())
	h := mustCreate(b, c, rootKey(b, c), "Bench")
	c.serve(b, 32, &wire.SetValueIn{Key: h, ValueName: "Port", Type: 4, Data: []byte{1, 2, 3, 4}, DataSize: 4})
}

// BenchmarkEnumKey enumerates the subkeys of one key by index. It reports the time of one step.
func BenchmarkEnumKey(b *testing.B) {
	for _, n := range []int{100, 10000} {
		b.Run(fmt.Sprint(n), func(b *testing.B) {
			c := newServer(b).client(administrator())
			h := mustCreate(b, c, rootKey(b, c), "Bench")
			for i := 0; i < n; i += 1000 {
				var commands []BatchCommand
				for j := i; j < min(i+1000, n); j++ {
					commands = append(commands, createCommand(fmt.Sprintf("key%05d", j)))
				}
				wantStatus(b, "create", execute(b, c, h, commands...).Status, 0)
			}
			for i := uint32(0); b.Loop(); i++ {
				out := must[wire.EnumKeyOut](b, c, 31, wire.EnumKeyIn{Key: h, Index: i % uint32(n)})
				if out.Status != 0 {
					b.Fatal(win32.Status(out.Status))
				}
			}
		})
	}
}
