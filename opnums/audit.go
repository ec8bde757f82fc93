package opnums

import (
	"reflect"

	"github.com/rs/zerolog"

	"clusd/clusdb"
	"clusd/opnums/win32"
)

// auditText bounds what a client can write into a line.
const maxAuditNameLen = 256

// audit writes down who has changed something, or was refused it, from where, and what it was about. What a call did to the database is in
// the history of that.
func (c *call) audit(f framed, code win32.Status) {
	var line *zerolog.Event
	switch {
	case code == win32.ErrAccessDenied:
		line = c.auditLog.Warn().Str("outcome", "denied")
	case !c.changes:
		return
	case code == 0 && c.session.Deleted() != nil: // a warning, which the node keeps: nothing else can tell the names any more
		line = c.auditLog.Warn().Str("outcome", "changed")
	case code == 0:
		line = c.auditLog.Info().Str("outcome", "done")
	default:
		line = c.auditLog.Info().Str("outcome", "failed").Uint32("code", uint32(code))
	}
	if !line.Enabled() {
		return
	}
	who := c.Who()
	line = line.Str("user", who.User).Str("sid", who.SID).Str("remote", who.Remote).Str("method", c.op.name)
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

// auditKey is the field of an object's id.
func auditKey(class clusdb.Class) string {
	switch class { //nolint:exhaustive // the others have no handles
	case clusdb.ClassNode:
		return "node_id" // node is who logs
	case clusdb.ClassGroup:
		return "group"
	case clusdb.ClassResource:
		return "resource"
	case clusdb.ClassNetwork:
		return "network"
	case clusdb.ClassNetInterface:
		return "interface"
	}
	return "group_set"
}
