// Package clusterlog formats clusd's JSON log lines like Windows' cluster.log:
//
//	process.thread::YYYY/MM/DD-HH:MM:SS.mmm LEVEL [COMPONENT] text
package clusterlog

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"clusd/internal/text/usertext"
)

// Entry holds the fields of one log line.
type Entry map[string]json.RawMessage

// Text returns a field that is a string, or "".
func (e Entry) Text(name string) (s string) {
	_ = json.Unmarshal(e[name], &s) // "" if the field is missing
	return s
}

// Time returns the time of the entry, and false if it has none.
func (e Entry) Time() (time.Time, bool) {
	at, err := time.Parse(time.RFC3339Nano, e.Text("time"))
	return at, err == nil
}

// components maps clusd's subsystems to the component names in Windows' cluster.log.
var components = map[string]string{"clusdb": "DM", "detect": "NM", "failover": "RCM", "resmon": "RHS", "msrpc": "RPC", "opnums": "API"}

// levels maps log levels to Windows' names, padded to equal width.
var levels = map[string]string{"trace": "DBG  ", "debug": "DBG  ", "info": "INFO ", "warn": "WARN ", "error": "ERR  ", "fatal": "ERR  ", "panic": "ERR  "}

// Message returns the message and the fields of the entry as printable text.
func (e Entry) Message() string {
	text := e.Text("message")
	for _, name := range e.fieldOrder() {
		if !slices.Contains([]string{"time", "sub", "level", "message", "node"}, name) {
			text += " " + name + "=" + compact(e[name])
		}
	}
	return Printable(text)
}

// Line formats the entry as one line without a line break. prefix precedes the message.
func (e Entry) Line(process int, zone *time.Location, prefix string) string {
	at, _ := e.Time()
	return fmt.Sprintf("%08x.%08x::%s %s [%s] %s", process, process, at.In(zone).Format("2006/01/02-15:04:05.000"),
		cmp.Or(levels[e.Text("level")], levels["info"]), cmp.Or(components[e.Text("sub")], "CS"), Printable(prefix)+e.Message())
}

// Printable replaces the characters with which a name could break the line, reorder it or send
// commands to a terminal.
func Printable(s string) string {
	return strings.Map(func(r rune) rune {
		if usertext.Unsafe(r) {
			return '�'
		}
		return r
	}, s)
}

// leadingFields come first in a line, so that the object and the change precede the explanation.
var leadingFields = []string{"resource", "group", "member", "what", "state", "was", "owner", "from", "to", "kind", "cause", "rule"}

// fieldOrder returns the names of the fields: the leading ones, then the others in alphabetical
// order.
func (e Entry) fieldOrder() []string {
	first := slices.DeleteFunc(slices.Clone(leadingFields), func(name string) bool { return e[name] == nil })
	return append(first, slices.DeleteFunc(slices.Sorted(maps.Keys(e)), func(name string) bool { return slices.Contains(first, name) })...)
}

// compact formats a field's value. A single word is not quoted.
func compact(raw json.RawMessage) string {
	var s string
	if json.Unmarshal(raw, &s) != nil {
		return string(raw)
	}
	if strings.ContainsAny(s, " \"=\n") || s == "" {
		return strconv.Quote(s)
	}
	return s
}
