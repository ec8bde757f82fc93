package msrpc

import (
	"bytes"
	"encoding/binary"
	"slices"
	"testing"

	"clusd/msrpc/auth"
)

// A verification trailer ([MS-RPCE] 2.2.2.13) is checked and removed.
func TestVerificationTrailer(t *testing.T) {
	f := overTCP(t)
	le := binary.LittleEndian
	command := func(kind uint16, body []byte) []byte {
		return append(le.AppendUint16(le.AppendUint16(nil, kind), uint16(len(body))), body...)
	}
	pcontext := func(s, x SyntaxID) []byte { return appendSyntax(appendSyntax(nil, &s), &x) }
	header2 := func(ptype byte, callID uint32, ctx, op uint16) []byte {
		b := []byte{ptype, 0, 0, 0, 0x10, 0, 0, 0}
		return le.AppendUint16(le.AppendUint16(le.AppendUint32(b, callID), ctx), op)
	}
	bigEndian := func(header2 []byte) []byte { header2[4] = 0; return header2 }
	right := pcontext(SyntaxID{ID: testID, Major: 1}, SyntaxNDR)
	const id = 70
	for _, c := range []struct {
		name     string
		commands [][]byte
		ok       bool
	}{
		{"bitmask", [][]byte{command(vtBitmask|vtEnd, u32(1))}, true},
		{"bitmask, unknown bits", [][]byte{command(vtBitmask|vtEnd, u32(0xfe))}, true},
		{"context", [][]byte{command(vtPContext|vtEnd, right)}, true},
		{"header", [][]byte{command(vtHeader2|vtEnd, header2(0, id, 0, opEcho))}, true},
		{"all", [][]byte{command(vtBitmask, u32(1)), command(vtHeader2, header2(0, id, 0, opEcho)), command(vtPContext|vtEnd|vtMust, right)}, true},
		{"unknown command", [][]byte{command(77, u32(1)), command(vtBitmask|vtEnd, u32(1))}, true},
		{"unknown command that must be processed", [][]byte{command(77|vtMust, u32(1)), command(vtBitmask|vtEnd, u32(1))}, false},
		{"other interface", [][]byte{command(vtPContext|vtEnd, pcontext(SyntaxNDR, SyntaxNDR))}, false},
		{"other syntax", [][]byte{command(vtPContext|vtEnd, pcontext(SyntaxID{ID: testID, Major: 1}, SyntaxNDR64))}, false},
		{"other opnum", [][]byte{command(vtHeader2|vtEnd, header2(0, id, 0, opEchoWork))}, false},
		{"other context", [][]byte{command(vtHeader2|vtEnd, header2(0, id, 1, opEcho))}, false},
		{"other call", [][]byte{command(vtHeader2|vtEnd, header2(0, id+1, 0, opEcho))}, false},
		{"other byte order", [][]byte{command(vtHeader2|vtEnd, bigEndian(header2(0, id, 0, opEcho)))}, false},
		{"other type", [][]byte{command(vtHeader2|vtEnd, header2(2, id, 0, opEcho))}, false},
		{"wrong size", [][]byte{command(vtBitmask|vtEnd, make([]byte, 8))}, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			for _, n := range []int{0, 1, 7, 8, 500, 6000} { // also in a second fragment
				b := ntlm(auth.LevelIntegrity)
				b.Flags = PFCHeaderSign
				cl := f.bound(b)
				stub := pattern(n)
				padded := append(slices.Clone(stub), make([]byte, -n&3)...)
				trailer := slices.Concat(append([][]byte{{0x8a, 0xe3, 0x13, 0x71, 0x02, 0xf4, 0x36, 0x71}}, c.commands...)...)
				cl.SendRequest(id, 0, opEcho, nil, append(padded, trailer...))
				_, got, err := cl.ReceiveResponse()
				if c.ok && (err != nil || !bytes.Equal(got, padded)) {
					t.Errorf("%d bytes: %d bytes, %v", n, len(got), err)
				}
				if !c.ok {
					wantFault(t, err, FaultAccessDenied)
				}
				wantEcho(t, cl)
			}
		})
	}
}

// Stub data that resembles a trailer is treated as data unless it ends the stub.
func TestLikeVerificationTrailer(t *testing.T) {
	f := overTCP(t)
	bare := f.bound(ntlm(auth.LevelIntegrity)) // its signatures do not cover the headers
	bind := ntlm(auth.LevelIntegrity)
	bind.Flags = PFCHeaderSign
	cl := f.bound(bind)
	for name, after := range map[string]string{
		"nothing": "", "zeros": "00000000 00000000", "no end": "0100 0400 01000000", "odd size": "4d40 0300 010000", "cut off": "0240 2800 00000000",
		"a trailer and more data": "0140 0400 01000000 10000000",
	} {
		stub := unhex(t, "8ae3137102f43671"+after)
		if got, err := cl.Call(0, opEcho, stub); err != nil || !bytes.Equal(got, stub) {
			t.Errorf("%s: %x, %v", name, got, err)
		}
		trailer := unhex(t, "8ae3137102f43671 0140 0400 00000000")
		stub = append(stub, make([]byte, -len(stub)&3)...)
		if got, err := cl.Call(0, opEcho, slices.Concat(stub, trailer)); err != nil || !bytes.Equal(got, stub) {
			t.Errorf("%s before a trailer: %x, %v", name, got, err)
		}
	}
	_, err := bare.Call(0, opEcho, unhex(t, "8ae3137102f43671"))
	wantFault(t, err, FaultAccessDenied)
}

// The trailer claims support for header signing, but the bind did not.
func TestVerificationOfHeaderSigning(t *testing.T) {
	cl := overTCP(t).bound(ntlm(auth.LevelIntegrity))
	_, err := cl.Call(0, opEcho, unhex(t, "8ae3137102f43671 0140 0400 01000000"))
	wantFault(t, err, FaultAccessDenied)
	wantEcho(t, cl)
}

// TestVerificationInLastFragment: the trailer is aligned in its PDU, whatever came before.
func TestVerificationInLastFragment(t *testing.T) {
	c := overTCP(t).bound(Bind{Flags: PFCHeaderSign})
	stub := []byte("abcde")
	c.Send((&fragment{flags: flagFirst, callID: 50, stub: stub}).pdu(c))
	c.Send((&fragment{flags: flagLast, callID: 50, stub: slices.Concat([]byte("fghi"), unhex(t, "8ae3137102f43671 0140 0400 01000000"))}).pdu(c))
	if _, got, err := c.ReceiveResponse(); err != nil || string(got) != "abcdefghi" {
		t.Errorf("%q, %v", got, err)
	}
}
