package msrpc

import (
	"bytes"
	"testing"
	"testing/synctest"
	"time"

	"clusd/msrpc/auth"
)

// stagedMech expects as many tokens as its first token has bytes. If that token starts with w, its
// contexts do not support privacy.
type stagedMech struct{}

type staged struct {
	openMech
	left int
	weak bool
}

func (stagedMech) New() auth.Acceptor { return &staged{left: -1} }

func (s *staged) Accept(token []byte) ([]byte, bool, error) {
	if s.left < 0 {
		s.left, s.weak = len(token), token[0] == 'w'
	}
	s.left--
	return []byte("go on"), s.left == 0, nil
}

func (s *staged) Context() auth.Context        { return s }
func (s *staged) Allows(level auth.Level) bool { return !s.weak || level < auth.LevelPrivacy }

const typeStaged = 98

func withStaged(c *Config) { c.Mechanisms[typeStaged] = stagedMech{} }

var contextsOfTest = []Context{testContext(0, SyntaxNDR)}

// The negotiated security must support the requested level. How the client learns of the refusal
// depends on the leg.
func TestWeakSecurity(t *testing.T) {
	f := overTCP(t, withStaged)
	sec := &secContext{id: 3, typ: typeStaged, level: auth.LevelPrivacy}
	b := &Bind{Contexts: contextsOfTest}
	c := f.dial()
	c.Send(makeBind(ptBind, 1, b, sec, []byte("w")))
	if pdu, err := c.Receive(); err != nil || !bytes.Equal(pdu, appendBindNak(nil, 1, nakInvalidToken)) {
		t.Errorf("bind: %x, %v", pdu, err)
	}
	wantClosed(t, c)

	for _, last := range []pduType{ptAlter, ptAuth3} {
		c = f.dial()
		c.Send(makeBind(ptBind, 1, b, sec, []byte("w2")))
		if _, _, err := c.bindAnswer(); err != nil {
			t.Fatal(err)
		}
		if last == ptAlter {
			c.Send(makeBind(ptAlter, 1, b, sec, []byte("x")))
			_, _, err := c.bindAnswer()
			wantFault(t, err, FaultSecPackage)
		} else {
			c.Send(makeAuth3(1, sec, []byte("x")))
			_, err := c.Call(0, opEcho, nil)
			wantFault(t, err, FaultAccessDenied)
		}
		wantClosed(t, c)
	}

	sec.level = auth.LevelIntegrity // a supported level
	c.Close()
	c = f.dial()
	c.Send(makeBind(ptBind, 1, b, sec, []byte("w")))
	if _, token, err := c.bindAnswer(); err != nil || string(token) != "go on" {
		t.Errorf("bind at a lower level: token %q, %v", token, err)
	}
}

// All legs of a handshake must have the same type and level, and auth3 must be the last.
func TestHandshakeChanges(t *testing.T) {
	f := overTCP(t, withStaged)
	right := secContext{id: 3, typ: typeStaged, level: auth.LevelPrivacy}
	otherType, otherLevel, otherID := right, right, right
	otherType.typ, otherLevel.level, otherID.id = auth.TypeNTLM, auth.LevelIntegrity, 4
	b := &Bind{Contexts: contextsOfTest}
	for _, c := range []struct {
		name  string
		first string
		pdu   []byte
		want  Fault // of the alter_context, or of the call that follows auth3; 0: none
	}{
		{"alter_context", "ok", makeBind(ptAlter, 1, b, &right, []byte("x")), 0},
		{"alter_context, other type", "ok", makeBind(ptAlter, 1, b, &otherType, []byte("x")), FaultSecPackage},
		{"alter_context, other level", "ok", makeBind(ptAlter, 1, b, &otherLevel, []byte("x")), FaultAccessDenied},
		{"alter_context, unknown type", "ok", makeBind(ptAlter, 1, b, &secContext{id: 5, typ: 77, level: auth.LevelPrivacy}, []byte("x")), FaultAccessDenied},
		{"alter_context, no type", "ok", makeBind(ptAlter, 1, b, &secContext{id: 3, level: auth.LevelPrivacy}, []byte("x")), FaultAccessDenied},
		{"alter_context, level 9", "ok", makeBind(ptAlter, 1, b, &secContext{id: 5, typ: typeStaged, level: 9}, []byte("x")), FaultProto},
		{"auth3", "ok", makeAuth3(1, &right, []byte("x")), 0},
		{"auth3, other type", "ok", makeAuth3(1, &otherType, []byte("x")), FaultAccessDenied},
		{"auth3, other level", "ok", makeAuth3(1, &otherLevel, []byte("x")), FaultAccessDenied},
		{"auth3, other context", "ok", makeAuth3(1, &otherID, []byte("x")), FaultProto},
		{"auth3, not the last leg", "ok!", makeAuth3(1, &right, []byte("x")), FaultAccessDenied},
	} {
		t.Run(c.name, func(t *testing.T) {
			cl := f.dial()
			cl.Send(makeBind(ptBind, 1, b, &right, []byte(c.first)))
			if _, _, err := cl.bindAnswer(); err != nil {
				t.Fatal(err)
			}
			cl.Send(c.pdu)
			cl.sec = &secContext{id: 3, typ: typeStaged, level: auth.LevelPrivacy, ctx: openMech{}}
			var err error
			if pduType(c.pdu[2]) == ptAlter {
				_, _, err = cl.bindAnswer()
			} else if c.want != 0 {
				_, err = cl.Call(0, opEcho, nil)
			}
			if c.want != 0 {
				wantFault(t, err, c.want)
				wantClosed(t, cl)
				return
			}
			if err != nil {
				t.Fatal(err)
			}
			wantEcho(t, cl)
		})
	}
}

// The handshake timeout applies only to the handshake of the bind.
func TestOtherHandshake(t *testing.T) {
	for _, other := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			f := overPipes(t, withStaged, withLimits(Limits{Handshake: 10 * time.Second}))
			b := &Bind{Contexts: contextsOfTest}
			c := f.dial()
			sec := &secContext{id: 3, typ: typeStaged, level: auth.LevelPrivacy}
			c.Send(makeBind(ptBind, 1, b, sec, []byte("ok")))
			c.bindAnswer()
			if other {
				sec.id = 4
				c.Send(makeBind(ptAlter, 1, b, sec, []byte("ok")))
				c.bindAnswer()
			}
			c.Send(makeAuth3(1, sec, []byte("x")))
			if other {
				begin := time.Now()
				wantClosed(t, c)
				if d := time.Since(begin); d > 15*time.Second {
					t.Errorf("closed after %v", d)
				}
				return
			}
			<-time.After(time.Minute)
			c.sec = &secContext{id: 3, typ: typeStaged, level: auth.LevelPrivacy, ctx: openMech{}}
			wantEcho(t, c)
		})
	}
}

// TestPaddingExceedsStub uses an unprotected request, because a signature would cover the padding
// length.
func TestPaddingExceedsStub(t *testing.T) {
	c := overTCP(t).bound(ntlm(auth.LevelConnect))
	pdu := c.appendRequest(nil, flagFirst|flagLast, 50, 0, opEcho, 0, nil, make([]byte, 16))
	pdu = append(appendTrailer(pdu, 0, requestSize, 16, &secContext{id: 7, typ: auth.TypeNTLM, level: auth.LevelConnect}), make([]byte, 16)...)
	pdu[len(pdu)-16-trailerSize+2] = 17
	finishPDU(pdu, 16)
	c.Send(pdu)
	_, _, err := c.ReceiveResponse()
	wantFault(t, err, FaultProto)
	wantClosed(t, c)
}
