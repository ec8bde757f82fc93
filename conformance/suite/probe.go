package suite

import (
	"fmt"
	"reflect"
	"strings"

	"clusd/opnums/wire"
)

// about returns a case with the fields that follow from its method.
func about(m *wire.Method, name string) Case {
	return Case{
		Name: name, Kind: Method, About: strings.TrimPrefix(m.API, "Api"), opnum: int(m.Opnum), Only: m.Only,
		Spec: fmt.Sprintf("3.1.4.2.%d", m.Section),
	}
}

// answer builds a case for a request that must succeed. check, if not nil, verifies the response.
func answer[In, Out any](name string, request func(t *T) *In, check func(t *T, in *In, out *Out)) Case {
	m := methods[reflect.TypeFor[In]()]
	if m == nil || reflect.TypeOf(m.Out) != reflect.TypeFor[Out]() {
		panic(fmt.Sprintf("suite: %s: no method has %s and %s", name, reflect.TypeFor[In](), reflect.TypeFor[Out]()))
	}
	c := about(m, name)
	c.both = true
	c.Run = func(t *T) {
		in := request(t)
		out := ask[Out](t, in)
		if check != nil {
			check(t, in, out)
		}
	}
	return c
}

// done builds a case for a request that must succeed, without checking the response.
func done[In any](name string, request func(t *T) *In) Case {
	c := about(methods[reflect.TypeFor[In]()], name)
	c.both = true
	c.Run = func(t *T) { t.do(request(t)) }
	return c
}

// refusal builds a case for a request that must fail with the given status.
func refusal[In any](code Status, name string, request func(t *T) *In) Case {
	c := about(methods[reflect.TypeFor[In]()], fmt.Sprintf("%s: %d", name, code))
	c.codes = []Status{code}
	c.Run = func(t *T) { t.wants("", request(t), code) }
	return c
}

// in3 restricts a case to protocol version 3, and in2 restricts it to version 2.
func in3(c Case) Case { c.Only = 3; return c }

func in2(c Case) Case {
	c.Only, c.Spec = 2, strings.Replace(c.Spec, "3.1.4.2.", "3.1.4.1.", 1)
	return c
}

// alone marks a case that must not run concurrently with others.
func alone(c Case) Case { c.Alone = true; return c }
