package peer

import (
	"testing"
	"testing/synctest"
	"time"

	"clusd/clusdb/peer/pb"
)

// Once a CA is no longer trusted, its connections end. That includes one that has not sent its hello.
func TestDropUntrusted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMemCluster(t, 2, 1, nil)
		a, b := m.nodes[1], m.nodes[2]
		time.Sleep(time.Second)
		late := m.stranger(t, b.Credentials(), nil)
		next := must(DeriveAuthority(a.Credentials().Roots[0], []byte("secret")))
		both := must(a.Credentials().Reissue(next))
		for _, cred := range []*Credentials{both, must(both.TrustOnly(next))} {
			if err := a.SetCredentials(cred); err != nil {
				t.Fatal(err)
			}
			a.DropUntrusted()
			time.Sleep(100 * time.Millisecond)
			if want := cred == both; a.connected()[2] != want || a.Reaches(2) != want {
				t.Errorf("with %d CAs: inbound %t, outbound %t", len(cred.Roots), a.connected()[2], a.Reaches(2))
			}
		}
		if writeMessage(late.tls, frameHello, goodHello()) == nil && late.in.message(frameHelloReply, maxHello, &pb.HelloReply{}) == nil {
			t.Error("a late hello is answered")
		}
	})
}
