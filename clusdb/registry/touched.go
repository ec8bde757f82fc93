package registry

import (
	"slices"
	"strings"
)

// Touched reports whether a change after index since, up to the transaction's index, has an
// operation that matches. It also returns true if those changes are no longer known, or since is 0.
func (tx *Tx) Touched(since uint64, matches func(*ChangeOp) bool) bool {
	if since == 0 || tx.host == nil {
		return true
	}
	changes, all := tx.host.Changes(since, tx.Index())
	for _, c := range changes {
		for i := range c.Ops {
			if matches(&c.Ops[i]) {
				return true
			}
		}
	}
	return !all
}

// Within reports whether the operation changes one of the named keys of the root, or a key below
// it. The name "" stands for the root's own values.
func (o *ChangeOp) Within(tops ...string) bool {
	top, _, _ := strings.Cut(o.Path, `\`)
	return o.Key != 0 && slices.ContainsFunc(tops, func(name string) bool { return SameName(name, top) })
}
