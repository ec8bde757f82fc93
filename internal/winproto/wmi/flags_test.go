package wmi

import (
	"testing"

	"clusd/internal/winproto/cim"
	"clusd/internal/winproto/dcom"
	"clusd/internal/winproto/refusal"
	"clusd/msrpc"
)

// Every general flag of wbemcli.h lets a call reach its namespace.
func TestFlagsOfHeader(t *testing.T) {
	reached := cim.Errorf(cim.InvalidNamespace, "the flags were accepted")
	open := func(*msrpc.Call, string) (cim.Namespace, error) { return nil, reached }
	for _, c := range []struct {
		name          string
		flags         flags
		refused, note bool
	}{
		{"NO_ERROR_OBJECT, UPDATE_FORCE_MODE and CONNECT_REPOSITORY_ONLY", 0x40, false, false},
		{"the reserved flags, with ADVISORY", 0x1f000, false, false},
		{"USE_AMENDED_QUALIFIERS", 0x20000, false, false},
		{"STRONG_VALIDATION", 0x100000, false, false},
		{"RETURN_IMMEDIATELY", 0x10, false, false},
		{"FORWARD_ONLY and UPDATE_SAFE_MODE", 0x20, false, true},
		{"SEND_STATUS and CONNECT_USE_MAX_WAIT", 0x80, false, true},
		{"ENSURE_LOCATABLE and CONNECT_PROVIDERS", 0x100, false, true},
		{"DIRECT_READ", 0x200, false, true},
		{"an undefined flag", 0x480, true, true},
	} {
		for method, call := range map[string]func(*services, *dcom.Call) error{
			"NTLMLogin": func(s *services, call *dcom.Call) error {
				return s.server.ntlmLogin(call, &loginIn{Namespace: "root", Flags: c.flags}, new(pointerOut))
			},
			"ExecMethod": func(s *services, call *dcom.Call) error {
				return s.execMethod(call, &methodIn{Flags: c.flags}, new(objectOut))
			},
			"PutInstance": func(s *services, call *dcom.Call) error {
				return s.putInstance(call, &putIn{Flags: c.flags}, new(putOut))
			},
		} {
			refusals := new(refusal.Log)
			err := call(&services{server: New(Config{Open: open, Refusals: refusals})}, &dcom.Call{Call: new(msrpc.Call)})
			want := resultOf(reached)
			if c.refused {
				want = resultOf(status(cim.InvalidParameter))
			}
			if noted := len(refusals.Entries()) > 0; resultOf(err) != want || noted != c.note {
				t.Errorf("%s with %s: got %v and the notes %v", method, c.name, err, refusals.Entries())
			}
		}
	}
}
