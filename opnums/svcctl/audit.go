package svcctl

import "github.com/rs/zerolog"

// audit logs calls that stopped or started the node, and calls that were denied. It logs at warning
// level so that the node retains the lines; the database history does not record these calls.
func (c *call) audit(method string, code status) {
	var line *zerolog.Event
	switch {
	case code == errAccessDenied:
		line = c.Audit.Warn().Str("outcome", "denied")
	case c.changes != nil:
		line = c.Audit.Warn().Str("outcome", "changed").Strs("names", c.changes)
	default:
		return
	}
	id := c.rpc.Identity
	user := id.User
	if id.Domain != "" {
		user = id.Domain + `\` + user
	}
	line.Str("user", user).Str("sid", id.SID).Stringer("remote", c.rpc.Remote).Str("method", method).Msg("call")
}
