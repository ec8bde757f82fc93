package svcctl

import (
	"strings"

	"clusd/internal/cluster/audit"
)

// audit logs calls that stopped or started the node, and calls that were denied. The database
// history does not record these calls.
func (c *call) audit(method string, code status) {
	r := audit.Record{Who: audit.Caller(c.rpc.Identity, c.rpc.Remote, method), What: c.asked}
	switch {
	case code == errAccessDenied:
		r.Outcome = audit.Denied
	case c.changes != nil:
		r.Outcome, r.Names, r.What = audit.Changed, c.changes, strings.Join(c.changes, ", ")
	}
	audit.Write(&c.Audit, &r)
}
