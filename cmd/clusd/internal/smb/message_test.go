package smb

import (
	"bytes"
	"encoding/binary"
	"slices"
	"strings"
	"testing"
	"testing/iotest"
)

// sessionSetups returns a request and a response of each protocol with a token.
func sessionSetups(token string) map[string][]byte {
	smb2 := func(flags byte, offsetAt, fixed int) []byte {
		m := make([]byte, fixed)
		copy(m, "\xfeSMB")
		m[12], m[16], m[offsetAt], m[offsetAt+2] = 1, flags, byte(fixed), byte(len(token))
		return append(m, token...)
	}
	smb1 := func(flags byte, words, lengthAt int) []byte {
		m := make([]byte, 35+2*words)
		copy(m, "\xffSMB\x73")
		m[9], m[11], m[32], m[33], m[lengthAt] = flags, 0x80, byte(words), 0xff, byte(len(token))
		m = append(m, token...)
		m = append(append(m, make([]byte, len(m)%2)...), "O\x00S\x00\x00\x00"...)
		m[33+2*words] = byte(len(m) - 35 - 2*words)
		return m
	}
	return map[string][]byte{
		"SMB2 request": smb2(0, 76, 88), "SMB2 response": smb2(1, 68, 72),
		"SMB1 request": smb1(0, 12, 47), "SMB1 response": smb1(0x80, 4, 39),
	}
}

func TestSessionSetup(t *testing.T) {
	for _, token := range []string{"odd", "even"} {
		for name, message := range sessionSetups(token) {
			s, ok := parseSetup(message)
			if !ok || string(s.token()) != token || s.response != strings.HasSuffix(name, "response") {
				t.Fatalf("%s: %+v", name, s)
			}
			for _, other := range []string{"x", "longer"} {
				if got, want := s.withToken([]byte(other)), sessionSetups(other)[name]; !bytes.Equal(got, want) {
					t.Errorf("%s with %q for %q:\n%x, want\n%x", name, other, token, got, want)
				}
			}
			if s.withToken(nil) != nil || s.withToken(make([]byte, 1<<16)) != nil {
				t.Errorf("%s took an empty or oversized token", name)
			}
			if cut, _ := parseSetup(message[:s.end-1]); len(cut.token()) > 0 || cut.resizable(false) {
				t.Errorf("%s: found %q in a truncated message", name, cut.token())
			}
		}
	}
	for name, command := range map[string]int{"SMB2 request": 12, "SMB1 request": 4} {
		message := sessionSetups("token")[name]
		message[command]++
		if _, ok := parseSetup(message); ok {
			t.Errorf("%s: another command counts as a session setup", name)
		}
	}
}

func TestResizable(t *testing.T) {
	for _, c := range []struct {
		what, message    string
		at               int
		flip             byte
		hasSession, want bool
	}{
		{"a second session", "SMB2 request", 0, 0, true, true},
		{"signed", "SMB2 request", 16, 8, true, false},
		{"compound", "SMB2 request", 20, 96, false, false},
		{"the first session", "SMB1 request", 0, 0, false, true},
		{"a second session", "SMB1 request", 0, 0, true, false},
		{"chained", "SMB1 request", 33, 0x8a, false, false},
	} {
		message := sessionSetups("token")[c.message]
		message[c.at] ^= c.flip
		if s, _ := parseSetup(message); s.resizable(c.hasSession) != c.want {
			t.Errorf("%s, %s: want %t", c.message, c.what, c.want)
		}
	}
}

func FuzzSessionSetup(f *testing.F) {
	for _, message := range sessionSetups("token") {
		f.Add(message, []byte("another"))
	}
	f.Fuzz(func(t *testing.T, message, token []byte) {
		s, ok := parseSetup(slices.Clip(message))
		if !ok || len(s.status()) != 4 || !s.resizable(false) {
			return
		}
		if edited := s.withToken(token); edited != nil {
			if s, _ = parseSetup(edited); !bytes.Equal(s.token(), token) {
				t.Fatalf("the token became %x", s.token())
			}
		}
	})
}

func TestFrames(t *testing.T) {
	stream := func(messages ...string) (b []byte) {
		for _, m := range messages {
			b = append(binary.BigEndian.AppendUint32(b, uint32(len(m))), m...)
		}
		return b
	}
	long := strings.Repeat("old", maxLogonMessage)
	edit := func(m []byte) []byte {
		if bytes.HasPrefix(m, []byte("old")) {
			return []byte("replaced")
		}
		return nil
	}
	in := iotest.HalfReader(bytes.NewReader(stream("old", "", long, "kept", "old")))
	var got []byte
	for part := range frames(in, edit) {
		got = append(got, part...)
	}
	if want := stream("replaced", "", long, "kept", "replaced"); !bytes.Equal(got, want) {
		t.Errorf("got %d bytes that differ from the %d expected", len(got), len(want))
	}
}
