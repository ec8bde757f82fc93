package suite

import (
	"errors"
	"slices"

	"clusd/opnums/wire"
)

// aType creates a resource type without an implementation and returns its name.
func (t *T) aType() string {
	name := t.typeName()
	t.do(&wire.CreateResourceTypeIn{TypeName: name, DisplayName: "Conformance", DLLName: "none.dll", LooksAlive: 5000, IsAlive: 60000})
	return name
}

// typeName returns a new resource type name and arranges to remove that type when the case ends.
func (t *T) typeName() string {
	name := t.name("type")
	t.cleanup(func(s *Session) error { return removeType(s, name) })
	return name
}

func removeType(s *Session, name string) error {
	types, err := enumerate(s, 2)
	if err == nil && slices.Contains(types, name) {
		_, err = s.call(&wire.DeleteResourceTypeIn{TypeName: name})
	}
	return err
}

func typeCases() []Case {
	return []Case{
		answer("", func(t *T) *wire.CreateResourceTypeIn {
			return &wire.CreateResourceTypeIn{TypeName: t.typeName(), DisplayName: "Conformance", DLLName: "none.dll", LooksAlive: 5000, IsAlive: 60000}
		}, func(t *T, in *wire.CreateResourceTypeIn, _ *wire.CreateResourceTypeOut) {
			types, err := enumerate(t.Session, 2)
			t.equal("it is listed", err == nil && slices.Contains(types, in.TypeName), true)
		}),
		refused("there already", func(t *T) *wire.CreateResourceTypeIn { return &wire.CreateResourceTypeIn{TypeName: genericApp} }, 183, 5010),
		done("", func(t *T) *wire.DeleteResourceTypeIn { return &wire.DeleteResourceTypeIn{TypeName: t.aType()} }),
		refusal(145, "there are resources", func(t *T) *wire.DeleteResourceTypeIn {
			name := t.aType()
			t.resOf(t.group(), name)
			return &wire.DeleteResourceTypeIn{TypeName: name}
		}),
		answer("nodes", func(*T) *wire.CreateResTypeEnumIn { return &wire.CreateResTypeEnumIn{TypeName: genericApp, Type: 1} },
			func(t *T, _ *wire.CreateResTypeEnumIn, out *wire.CreateResTypeEnumOut) {
				t.equal("the node is among them", slices.Contains(names(out.Enum), t.worker.run.info.Node), true)
			}),
		refusal(5078, "unknown", func(*T) *wire.CreateResTypeEnumIn {
			return &wire.CreateResTypeEnumIn{TypeName: Prefix + "none", Type: 1}
		}),
	}
}

// refused is like refusal, for a request for which the specification allows several status codes.
func refused[In any](name string, request func(t *T) *In, codes ...Status) Case {
	c := refusal(codes[0], name, request)
	c.codes = codes
	c.Run = func(t *T) {
		_, err := t.call(request(t))
		if s := Status(0); !errors.As(err, &s) || !slices.Contains(codes, s) {
			t.Errorf("%s, want one of %v", outcome(err), codes)
		}
	}
	return c
}
