// Package mutants injects named bugs into a clusapi server, to prove that the conformance suite
// detects them. Only a clusd built with the "mutants" tag contains them.
//
// A client selects a mutant by logging on with the mutant's name as its domain. All other clients
// see the unmodified server. One server therefore offers all mutants without being reconfigured.
//
// A mutant sits between the RPC runtime and the method handlers. It works on the request and
// response structs of package wire, and does not depend on clusd's internals.
package mutants

import (
	"fmt"
	"reflect"
	"regexp"
	"slices"
	"strings"

	"clusd/msrpc"
	"clusd/msrpc/auth"
	"clusd/msrpc/ndr"
	"clusd/opnums/wire"
)

// Mutant is one injected bug.
type Mutant struct {
	Name  string
	Cases string // pattern for the IDs of the cases that must detect it

	// Disrupting is set if those cases need a witness disk, a DHCP server, or commands that split a
	// network or stop nodes. They are slow.
	Disrupting bool

	method *wire.Method
	serve  func(c *msrpc.Call, right serve) error
	watch  func(c *msrpc.Call) // optional: sees the client's calls of all methods
}

type serve func(*msrpc.Call) error

// Mutants returns all mutants.
func Mutants() []Mutant {
	return slices.Concat(clusterMutants(), groupMutants(), resourceMutants(), keyMutants(), controlMutants(), notifyMutants(), protocolMutants(),
		controlContentMutants(), placementMutants(), resourceRuleMutants(), propertyMutants(), typedMutants(), accountMutants(),
		faultMutants(), siblingMutants())
}

// Let installs the mutants in a server's interfaces.
func Let(interfaces []*msrpc.Interface) {
	all := map[string]Mutant{}
	for _, m := range Mutants() {
		all[m.Name] = m
	}
	for _, i := range interfaces {
		i.Handler = &handler{i.Handler, all}
	}
}

type handler struct {
	msrpc.Handler
	mutants map[string]Mutant
}

func (h *handler) Serve(c *msrpc.Call) error {
	m, ok := h.mutants[c.Identity.Domain]
	if m.watch != nil {
		m.watch(c)
	}
	if !ok || m.method.Opnum != c.Opnum {
		return h.Handler.Serve(c)
	}
	return m.serve(c, h.Handler.Serve)
}

// of builds a mutant of the method whose request type is In.
func of[In any](what string, wrong func(m *wire.Method, c *msrpc.Call, right serve) error) Mutant {
	m := methodOf[In]()
	about := strings.TrimPrefix(m.API, "Api")
	return Mutant{
		Name: about + ": " + what, Cases: "^" + about + ": ", method: m,
		serve: func(c *msrpc.Call, right serve) error { return wrong(m, c, right) },
	}
}

// methodOf returns the method whose request type is In.
func methodOf[In any]() *wire.Method {
	all := wire.Methods()
	return &all[slices.IndexFunc(all, func(m wire.Method) bool { return reflect.TypeOf(m.In) == reflect.TypeFor[In]() })]
}

// seen overrides the pattern of the cases that must detect the mutant.
func (m Mutant) seen(cases string) Mutant {
	m.Cases = cases
	return m
}

// onRequest builds a mutant that modifies the request.
func onRequest[In any](what string, change func(in *In)) Mutant {
	return of[In](what, func(_ *wire.Method, c *msrpc.Call, right serve) error {
		in := new(In)
		if _, err := ndr.Decode(c.Stub, c.Format, in); err != nil {
			return right(c) // let the real handler reject it
		}
		change(in)
		stub, err := ndr.Append(nil, c.Format, in)
		if err != nil {
			return fmt.Errorf("mutant: %w", err)
		}
		c.Stub = stub
		return right(c)
	})
}

// onResponse builds a mutant that modifies the response.
func onResponse[In, Out any](what string, change func(in *In, out *Out)) Mutant {
	return of[In](what, func(_ *wire.Method, c *msrpc.Call, right serve) error {
		in, out := new(In), new(Out)
		if _, err := ndr.Decode(c.Stub, c.Format, in); err != nil {
			return right(c)
		}
		if err := right(c); err != nil {
			return err
		}
		return edit(c, out, func() { change(in, out) })
	})
}

// edit decodes a call's response into out, calls change, and encodes the response again.
func edit(c *msrpc.Call, out any, change func()) error {
	_, err := ndr.Decode(c.Reply, c.ReplyFormat(), out)
	if err != nil {
		return fmt.Errorf("mutant: %w", err)
	}
	change()
	if c.Reply, err = ndr.Append(c.Reply[:0], c.ReplyFormat(), out); err != nil {
		return fmt.Errorf("mutant: %w", err)
	}
	return nil
}

// codes builds a mutant that replaces one status with another. Status 0 is success.
func codes[In any](instead, status uint32) Mutant {
	return of[In](fmt.Sprintf("%s instead of %d", called(status), instead), func(m *wire.Method, c *msrpc.Call, right serve) error {
		if err := right(c); err != nil {
			return err
		}
		out := reflect.New(reflect.TypeOf(m.Out))
		return edit(c, out.Interface(), func() {
			if f := out.Elem().FieldByName("Status"); f.Uint() == uint64(instead) {
				f.SetUint(uint64(status))
			}
		})
	})
}

func called(status uint32) string {
	if status == 0 {
		return "success"
	}
	return fmt.Sprint(status)
}

// replyStatus sets a response that contains only a status.
func replyStatus(m *wire.Method, c *msrpc.Call, status uint32) (err error) {
	out := reflect.New(reflect.TypeOf(m.Out))
	out.Elem().FieldByName("Status").SetUint(uint64(status))
	c.Reply, err = ndr.Append(c.Reply[:0], c.ReplyFormat(), out.Interface())
	return err
}

// ignores builds a mutant that reports success without doing anything. Requests with a malformed
// stub or an invalid handle still go to the real handler.
func ignores[In any]() Mutant {
	return of[In]("does nothing", func(m *wire.Method, c *msrpc.Call, right serve) error {
		in := new(In)
		if _, err := ndr.Decode(c.Stub, c.Format, in); err != nil {
			return right(c)
		}
		for _, f := range reflect.ValueOf(in).Elem().Fields() {
			if f.Kind() != reflect.Array {
				continue
			}
			if _, ok := c.Assoc.Handle(f.Convert(reflect.TypeFor[ndr.Handle]()).Interface().(ndr.Handle), c.Interface); !ok {
				return right(c)
			}
		}
		return replyStatus(m, c, 0)
	})
}

// faults builds a mutant that returns a status instead of an RPC fault.
func faults[In any](instead msrpc.Fault, status uint32) Mutant {
	return of[In](fmt.Sprintf("%s instead of a fault", called(status)), func(m *wire.Method, c *msrpc.Call, right serve) error {
		err := right(c)
		if err == error(instead) { //nolint:errorlint // others stay
			return replyStatus(m, c, status)
		}
		return err
	})
}

// skipsAccessCheck builds a mutant that bypasses the access check.
func skipsAccessCheck[In any]() Mutant {
	m := of[In]("everybody may", func(_ *wire.Method, c *msrpc.Call, right serve) error {
		everybody := *c.Identity
		everybody.Groups = append(slices.Clone(everybody.Groups), auth.SIDAdministrators)
		c.Identity = &everybody
		return right(c)
	})
	return m.seen(m.Cases + "accounts with less rights")
}

// Find returns the mutants whose names match pattern.
func Find(pattern *regexp.Regexp) []Mutant {
	return slices.DeleteFunc(Mutants(), func(m Mutant) bool { return !pattern.MatchString(m.Name) })
}
