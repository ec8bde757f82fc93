package msrpc

import (
	"bytes"
	"encoding/binary"
	"testing"

	"clusd/msrpc/auth"
)

func TestEcho(t *testing.T) {
	f := overTCP(t)
	for name, b := range map[string]Bind{
		"unauthenticated": {}, "connect": ntlm(auth.LevelConnect), "packet": ntlm(auth.LevelPkt),
		"integrity": ntlm(auth.LevelIntegrity), "privacy": ntlm(auth.LevelPrivacy),
		"spnego integrity": spnego(auth.LevelIntegrity), "spnego privacy": spnego(auth.LevelPrivacy),
	} {
		t.Run(name, func(t *testing.T) {
			c := f.bound(b)
			for _, op := range []uint16{opEcho, opEchoWork, opUnsure} {
				for _, n := range []int{0, 1, 15, 16, 17, 5000, 5792, 5793, 20000, 60000} {
					want := pattern(n)
					got, err := c.Call(0, op, want)
					if err != nil || !bytes.Equal(got, want) {
						t.Fatalf("op %d: echo of %d bytes: %d bytes, %v", op, n, len(got), err)
					}
				}
			}
		})
	}
}

// Responses of many concurrent calls, inline and on workers, do not get mixed up.
func TestManyCallsInFlight(t *testing.T) {
	f := overTCP(t)
	for name, b := range map[string]Bind{"plain": {}, "signed": ntlm(auth.LevelIntegrity), "sealed": spnego(auth.LevelPrivacy)} {
		t.Run(name, func(t *testing.T) {
			const n, window = 2000, 100
			b.Flags = PFCConcMpx
			c := f.bound(b)
			content := func(id uint32) []byte {
				return binary.LittleEndian.AppendUint32(pattern(int(id*id%9000)), id)
			}
			room := make(chan struct{}, window)
			go func() {
				for id := range uint32(n) {
					room <- struct{}{}
					op := uint16(opEchoWork)
					switch id % 5 {
					case 0:
						op = opEcho
					case 1:
						op = opUnsure
					}
					if c.SendRequest(100+id, 0, op, nil, content(id)) != nil {
						return
					}
				}
			}()
			seen := map[uint32]bool{}
			for range n {
				id, got, err := c.ReceiveResponse()
				if err != nil || seen[id] || !bytes.Equal(got, content(id-100)) {
					t.Fatalf("answer %d: %d bytes to call %d, %v", len(seen), len(got), id, err)
				}
				seen[id] = true
				<-room
			}
		})
	}
}

// An orphaned call does not block the next call on a connection without multiplexing, but it counts
// against the limits while it runs.
func TestOrphanedMakesRoom(t *testing.T) {
	f := overTCP(t, withLimits(Limits{CallsPerConn: 2}))
	defer close(f.test.gate)
	c := f.bound(Bind{})
	for id := range uint32(2) {
		c.SendRequest(100+id, 0, opStubborn, nil, nil)
		<-f.test.started
		c.Send(control(ptOrphaned, 100+id))
		if _, err := c.Call(0, opEcho, nil); err != nil {
			t.Fatal(err)
		}
	}
	_, err := c.Call(0, opEchoWork, nil)
	wantFault(t, err, FaultServerTooBusy)
}
