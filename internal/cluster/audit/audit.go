// Package audit writes the audit records of calls. Every front end fills a Record and passes it to
// Write, so the log has the same fields for all protocols.
package audit

import (
	"net"
	"strings"

	"github.com/rs/zerolog"

	"clusd/clusdb/registry"
	"clusd/msrpc/auth"
)

// Outcome says how a call ended.
type Outcome string

// The outcomes. Done and Failed are logged at the level info. The others are warnings, which the
// node also keeps in files.
const (
	Done    Outcome = "done"    // accepted; the history of the database has its changes
	Failed  Outcome = "failed"  // allowed, but it returned an error
	Denied  Outcome = "denied"  // the caller lacks access
	Changed Outcome = "changed" // done, and the history lacks the change or the names
	Refused Outcome = "refused" // allowed, but unsafe
)

// Limits of the text that clients choose.
const (
	MaxNames     = 16   // that a front end collects from a request
	maxNameBytes = 256  // of one name
	maxWhatBytes = 2048 // of Record.What
)

// Record is one call. No field may hold the value of a secret.
type Record struct {
	Who     registry.Who // Call is the name of the method
	Outcome Outcome      // empty for a call that is not audited
	What    string       // the action with its direction and object, such as "group Web offline"
	Names   []string     // the objects and arguments

	// Deleted names the objects that the call has deleted. They replace Names and turn Done into
	// Changed, because the history has no room for all of them.
	Deleted []string

	Code   uint32  // the status of a call that has Failed
	Err    error   // the reason, if the outcome does not tell it
	Fields []Field // of one protocol
}

// Field is a further field of the log line.
type Field struct{ Key, Value string }

// OutcomeOf returns the outcome of a call, or "" if it is not audited. A call is audited if it is
// denied or attempts a change.
func OutcomeOf(attempted, failed, denied bool) Outcome {
	switch {
	case denied:
		return Denied
	case !attempted:
		return ""
	case failed:
		return Failed
	}
	return Done
}

// Caller returns the user who calls a method from remote, which may be nil.
func Caller(id *auth.Identity, remote net.Addr, method string) registry.Who {
	who := registry.Who{SID: id.SID, User: id.AuditName(), Call: method}
	if id.Domain != "" {
		who.User = id.Domain + `\` + id.User
	}
	if remote != nil {
		who.Remote = remote.String()
	}
	return who
}

// Write logs a record, unless it has no outcome.
func Write(log *zerolog.Logger, r *Record) {
	outcome, names := r.Outcome, r.Names
	if outcome == Done && r.Deleted != nil {
		outcome, names = Changed, r.Deleted
	}
	level := zerolog.WarnLevel
	switch outcome {
	case "":
		return
	case Done, Failed:
		level = zerolog.InfoLevel
	case Denied, Changed, Refused:
	}
	line := log.WithLevel(level).Str("outcome", string(outcome))
	if outcome == Failed {
		line.Uint32("code", r.Code)
	}
	line.Err(r.Err).Str("user", r.Who.User).Str("sid", r.Who.SID).Str("remote", r.Who.Remote).Str("method", r.Who.Call)
	for _, f := range r.Fields {
		line.Str(f.Key, f.Value)
	}
	clipped := make([]string, len(names))
	for i, name := range names {
		clipped[i] = clip(name, maxNameBytes)
	}
	line.Strs("names", clipped)
	if r.What != "" {
		line.Str("what", clip(r.What, maxWhatBytes))
	}
	line.Msg("call")
}

func clip(text string, limit int) string {
	if len(text) <= limit {
		return text
	}
	return strings.ToValidUTF8(text[:limit], "")
}
