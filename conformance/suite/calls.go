package suite

import (
	"maps"
	"reflect"
	"strings"
)

// This file records what a case asks of the server, so that a requirement cannot pass by cases that
// never use its method or its control code.

// sentCall is a request that a session has sent.
type sentCall struct {
	version uint16
	method  string // without "Api"
	code    uint32 // 0 unless the method sends a control code
}

// callSet is a set of requests. The zero value is empty.
type callSet map[sentCall]bool

// record adds a request of a protocol version.
func (c *callSet) record(version uint16, in any) {
	call := sentCall{version: version, method: strings.TrimPrefix(of(in).API, "Api")}
	if code := reflect.ValueOf(in).Elem().FieldByName("ControlCode"); code.IsValid() {
		call.code = uint32(code.Uint())
	}
	c.add(callSet{call: true})
}

func (c *callSet) add(more callSet) {
	if *c == nil {
		*c = callSet{}
	}
	maps.Copy(*c, more)
}

// missing returns the method or control code of a section, unless the set has a request for it. It
// also returns "" for a section that is about neither.
func (c callSet) missing(section string) string {
	const version2, version3, controls = "3.1.4.1.", "3.1.4.2.", "3.1.4.3."
	subject := sectionSubjects()[section]
	var uses func(sentCall) bool
	switch {
	case strings.HasPrefix(section, version2):
		uses = func(call sentCall) bool { return call.method == subject && call.version == 2 }
	case strings.HasPrefix(section, version3):
		uses = func(call sentCall) bool { return call.method == subject }
	case strings.HasPrefix(section, controls) && len(sectionNumbers(section)) > len(sectionNumbers(controls)):
		number := codeNamed(subject).number
		uses = func(call sentCall) bool { return call.code == number }
	default:
		return ""
	}
	for call := range c {
		if uses(call) {
			return ""
		}
	}
	return subject
}
