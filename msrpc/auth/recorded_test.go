package auth

import (
	"bytes"
	"encoding/binary"
	"encoding/hex"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// session is a recording of a real client: the tokens of both sides in turn, then protected
// requests.
type session struct {
	level          Level
	client, server [][]byte
	requests       [][]byte
}

func readSession(tb testing.TB, path string) session {
	tb.Helper()
	data, err := os.ReadFile(path)
	if err != nil {
		tb.Fatal(err)
	}
	var s session
	for line := range strings.Lines(string(data)) {
		word, rest, _ := strings.Cut(strings.TrimSpace(line), " ")
		if word == "#" {
			continue
		}
		if word == "level" {
			s.level = Level(rest[0] - '0')
			continue
		}
		b, err := hex.DecodeString(rest)
		if err != nil {
			tb.Fatal(err)
		}
		switch word {
		case "client":
			s.client = append(s.client, b)
		case "server":
			s.server = append(s.server, b)
		case "request":
			s.requests = append(s.requests, b)
		default:
			tb.Fatalf("%s: %q", path, word)
		}
	}
	return s
}

// resume makes an acceptor that has sent the recorded challenge.
func resume(tb testing.TB, mech *NTLM, negotiate, challenge []byte) *ntlmAcceptor {
	tb.Helper()
	ch, err := parseChallenge(challenge)
	if err != nil {
		tb.Fatal(err)
	}
	return &ntlmAcceptor{
		mech: mech, state: ntlmChallenged, flags: ch.flags, challenge: ch.challenge,
		negotiateMsg: negotiate, challengeMsg: challenge,
	}
}

func (s *session) acceptor(t *testing.T) Acceptor {
	t.Helper()
	if bytes.HasPrefix(s.client[0], []byte(ntlmSignature)) {
		return resume(t, testNTLM(), s.client[0], s.server[0])
	}
	init, err := parseInit(s.client[0])
	if err != nil {
		t.Fatal(err)
	}
	resp, err := parseResp(s.server[0])
	if err != nil {
		t.Fatal(err)
	}
	return &spnegoAcceptor{state: spnegoChosen, inner: resume(t, testNTLM(), init.token, resp.token), list: init.list}
}

// The recorded tokens of real clients are accepted, and our responses equal the ones that those
// clients accepted.
func TestRecordedSessions(t *testing.T) {
	paths, err := filepath.Glob("testdata/sessions/*.txt")
	if err != nil || len(paths) < 9 {
		t.Fatalf("%d sessions, %v", len(paths), err)
	}
	for _, path := range paths {
		t.Run(filepath.Base(path), func(t *testing.T) {
			s := readSession(t, path)
			first, done, err := NewSPNEGO(testNTLM()).New().Accept(s.client[0])
			if err != nil || done || len(first) == 0 {
				t.Fatalf("first token: done %v, %v", done, err)
			}
			a := s.acceptor(t)
			reply, done, err := a.Accept(s.client[1])
			if err != nil || !done || !bytes.Equal(reply, s.server[1]) {
				t.Fatalf("last token: done %v, %v, reply %x, want %x", done, err, reply, s.server[1])
			}
			ctx := a.Context()
			if id := ctx.Identity(); id.User != "admin" || id.SID != testSID {
				t.Errorf("identity %+v", id)
			}
			if !ctx.Allows(s.level) {
				t.Error("the level asked for is not allowed")
			}
			s.checkRequests(t, ctx)
		})
	}
}

func (s *session) checkRequests(t *testing.T, ctx Context) {
	t.Helper()
	for i, pdu := range s.requests {
		end := len(pdu) - int(binary.LittleEndian.Uint16(pdu[10:]))
		var err error
		if s.level == LevelPrivacy {
			err = ctx.Unseal(pdu[:end], 24, end-8, pdu[end:])
		} else {
			err = ctx.Verify(pdu[:end], 24, end-8, pdu[end:])
		}
		if err != nil {
			t.Errorf("request %d: %v", i, err)
		}
	}
}
