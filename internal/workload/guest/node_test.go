//go:build system || long

package guest

import (
	"encoding/json"
	"strings"
	"testing"

	"clusd/internal/api/migration"
	"clusd/resmon/types"
)

// node drives a Host, in this process or in another.
type node struct {
	t  *testing.T
	do func(Call, *Result) error
	opening
}

func (n *node) call(verb string, order *migration.Order) (r Result) {
	n.t.Helper()
	text, err := json.Marshal(n.opening)
	if err == nil {
		err = n.do(Call{Verb: verb, Order: order, Resource: string(text)}, &r)
	}
	if err != nil {
		n.t.Errorf("%s on %s: %v", verb, n.Node, err)
	}
	return r
}

// must makes a call that has to succeed.
func (n *node) must(verb string, order *migration.Order) Result {
	n.t.Helper()
	r := n.call(verb, order)
	if r.Error+r.Reply.Refusal != "" {
		n.t.Fatalf("%s on %s: %s", verb, n.Node, r.Error+r.Reply.Refusal)
	}
	return r
}

// fails makes a call that has to fail in the given way.
func (n *node) fails(verb string, order *migration.Order, retry types.Retry, text string) Result {
	n.t.Helper()
	r := n.call(verb, order)
	if got := r.Error + r.Reply.Refusal; got == "" || !strings.Contains(got, text) || r.Retry != retry {
		n.t.Fatalf("%s on %s: got %q with retry %q, want %q with retry %q", verb, n.Node, got, r.Retry, text, retry)
	}
	return r
}

// step returns a copy of an order for another step.
func step(o migration.Order, s migration.Step) *migration.Order {
	o.Step = s
	return &o
}
