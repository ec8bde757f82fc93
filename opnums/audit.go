package opnums

import (
	"reflect"

	"github.com/rs/zerolog"

	"clusd/clusdb/schema"
	"clusd/opnums/win32"
)

// maxAuditNameLen limits the length of a client-supplied name in the audit log.
const maxAuditNameLen = 256

// audit logs a call that attempted a change or a backup, or was denied: the user, the address, the
// method and its objects. The resulting writes are in the history of the database.
func (c *call) audit(f framed, code win32.Status) {
	var line *zerolog.Event
	switch {
	case code == win32.ErrAccessDenied:
		line = c.auditLog.Warn().Str("outcome", "denied")
	case !c.changes && c.action == "":
		return
	case code == 0 && c.session.Deleted() != nil: // a warning, so that the node retains the only record of the names
		line = c.auditLog.Warn().Str("outcome", "changed")
	case code == 0 || code == win32.ErrIOPending: // the request was accepted, and its work goes on
		line = c.auditLog.Info().Str("outcome", "done")
	default:
		line = c.auditLog.Info().Str("outcome", "failed").Uint32("code", uint32(code))
	}
	if !line.Enabled() {
		return
	}
	who := c.Who()
	line = line.Str("user", who.User).Str("sid", who.SID).Str("remote", who.Remote).Str("method", c.op.name)
	if c.action != "" {
		line = line.Str("action", c.action)
	}
	for _, arg := range c.args {
		if o, ok := arg.(interface{ self() *object }); ok {
			line = line.Str(auditKey(o.self().Class), o.self().ID)
		}
	}
	names := c.session.Deleted()
	if names == nil {
		in := reflect.ValueOf(f.request()).Elem()
		for _, i := range c.op.shape.texts {
			if text := reflect.Indirect(in.Field(i)); text.IsValid() && text.Len() > 0 {
				names = append(names, text.String()[:min(text.Len(), maxAuditNameLen)])
			}
		}
	}
	line.Strs("names", names).Msg("call")
}

// auditKey returns the name of the log field for the ID of an object.
func auditKey(class schema.Class) string {
	switch class { //nolint:exhaustive // other classes have no handles
	case schema.ClassNode:
		return "node_id" // the field "node" names the node that logs
	case schema.ClassGroup:
		return "group"
	case schema.ClassResource:
		return "resource"
	case schema.ClassNetwork:
		return "network"
	case schema.ClassNetInterface:
		return "interface"
	}
	return "group_set"
}
