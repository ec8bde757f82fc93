package logging

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"text/tabwriter"
	"time"
	"unicode"

	"clusd/clusdb"
	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
)

// AuditQuery selects audit entries. A zero filter field matches everything.
type AuditQuery struct {
	registry.HistoryFilter
	Refused bool // only refusals
	Limit   int
}

// The outcomes of a completed change and of a denied call.
const (
	outcomeChanged = "changed"
	outcomeDenied  = "denied"
)

// AuditEntry is one change, request or refusal.
type AuditEntry struct {
	Time    time.Time
	Who     registry.Who
	Outcome string // changed, denied, refused or asked (`clusctl why` shows the result)
	What    string
}

// PrintAudit prints audit entries as a table.
func PrintAudit(out io.Writer, list []AuditEntry) error {
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(w, "TIME\tUSER\tFROM\tCALL\tOUTCOME\tWHAT")
	for _, e := range list {
		cells := []string{
			e.Time.Local().Format(time.DateTime),
			cmp.Or(e.Who.User, e.Who.SID, "-"), cmp.Or(e.Who.Remote, "-"), cmp.Or(e.Who.Call, "-"), e.Outcome, e.What,
		}
		for i := range cells {
			cells[i] = strings.Map(printable, cells[i])
		}
		fmt.Fprintln(w, strings.Join(cells, "\t"))
	}
	return w.Flush()
}

// printable replaces control characters, so that names sent by clients cannot forge lines or
// control the terminal.
func printable(r rune) rune {
	if unicode.IsPrint(r) {
		return r
	}
	return unicode.ReplacementChar
}

// QueryAudit returns the entries that match q, newest first. They come from the history in the
// database and from this node's audit files.
func (l *Loggers) QueryAudit(ctx context.Context, db *clusdb.DB, q *AuditQuery) (list []AuditEntry, err error) {
	if q.Limit < 1 {
		return nil, errors.New("limit: at least 1")
	}
	if !q.Refused {
		if list, err = readHistory(ctx, db, q); err != nil {
			return nil, err
		}
	}
	if q.Path == "" { // the files record no registry paths
		for _, file := range []*auditFile{l.refused, l.changes, l.accounts} {
			lines, err := file.since(q.Since)
			if err != nil {
				return nil, err
			}
			list = append(list, parseAuditLines(lines, q)...)
		}
	}
	slices.SortStableFunc(list, func(a, b AuditEntry) int { return b.Time.Compare(a.Time) })
	return list[:min(len(list), q.Limit)], nil
}

// AuditAccountChange records that user has changed a local account with the given command.
func (l *Loggers) AuditAccountChange(user, command, change string) {
	log := l.Audit.Output(l.accounts)
	log.Warn().Str("user", user).Str("method", command).
		Str("outcome", outcomeChanged).Strs("names", []string{change}).Send()
}

// AccountChangeBy returns the caller under which the history records a change of an account of the
// cluster. The accounts have no registry path, so the call carries the description.
func AccountChangeBy(user, command, change string) registry.Who {
	call := command + ": " + change
	if len(call) > registry.HistoryText { // the history would keep only the end
		call = strings.ToValidUTF8(call[:registry.HistoryText-len("...")], "") + "..."
	}
	return registry.Who{User: user, Call: call}
}

// readHistory reads the history of the database.
func readHistory(ctx context.Context, db *clusdb.DB, q *AuditQuery) ([]AuditEntry, error) {
	events, err := db.History(ctx, q.HistoryFilter, q.Limit)
	if err != nil {
		return nil, err
	}
	list := make([]AuditEntry, len(events))
	err = db.View(ctx, func(tx *registry.Tx) (err error) {
		for i := range events {
			if list[i], err = entryOf(tx, &events[i]); err != nil {
				return err
			}
		}
		return nil
	})
	return list, err
}

// entryOf converts a history event, and adds the names of the objects that still exist.
func entryOf(tx *registry.Tx, e *registry.Event) (AuditEntry, error) {
	if command, change, ok := strings.Cut(e.Who.Call, ": "); ok && strings.HasPrefix(command, "user ") { // see AccountChangeBy
		return AuditEntry{e.Time, registry.Who{User: e.Who.User, Call: command}, outcomeChanged, change}, nil
	}
	verbs := [registry.Asked + 1]string{
		registry.KeyCreated: "new ", registry.KeyDeleted: "deleted ", registry.ValueDeleted: "deleted ", registry.SecuritySet: "security of ",
	}
	var what, names []string
	outcome := "asked"
	for _, o := range e.Ops {
		if o.Kind != registry.Asked {
			outcome = outcomeChanged
		}
		text := verbs[min(int(o.Kind), len(verbs)-1)] + o.Path
		if o.Name != "" {
			text += ": " + o.Name
		}
		what = append(what, text)
		name, err := objectName(tx, o.Path)
		if err != nil {
			return AuditEntry{}, err
		}
		if name != "" && !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	if e.More > 0 {
		what = append(what, fmt.Sprintf("and %d more", e.More))
	}
	text := strings.Join(what, ", ")
	if len(names) > 0 {
		text += " (" + strings.Join(names, ", ") + ")"
	}
	return AuditEntry{e.Time, e.Who, outcome, text}, nil
}

// objectName returns the name of the object whose key is or contains path, or "" if there is none.
func objectName(tx *registry.Tx, path string) (string, error) {
	container, rest, _ := strings.Cut(path, `\`)
	id, _, _ := strings.Cut(rest, `\`)
	value := schema.ValName
	if registry.SameName(container, schema.KeyNodes) {
		value = schema.ValNodeName
	}
	key, err := tx.OpenKey(registry.Root, container+`\`+id)
	if id == "" || errors.Is(err, registry.ErrNotFound) {
		return "", nil
	}
	if err != nil {
		return "", err
	}
	return tx.String(key, value)
}

// parseAuditLines converts the lines of an audit file that match q.
func parseAuditLines(lines []json.RawMessage, q *AuditQuery) (list []AuditEntry) {
	for _, text := range lines {
		var line struct {
			Time                                      time.Time
			User, SID, Remote, Method, Outcome, Error string
			Names                                     []string
			Times                                     int
		}
		if json.Unmarshal(text, &line) != nil {
			continue
		}
		who := registry.Who{SID: line.SID, User: line.User, Remote: line.Remote, Call: cmp.Or(line.Method, "logon")}
		what := cmp.Or(line.Error, strings.Join(line.Names, ", "))
		if line.Times > 0 {
			what += fmt.Sprintf(" (and others: %d denied in that minute)", line.Times)
		}
		if (q.Who == "" || who.Is(q.Who)) && (!q.Refused || line.Outcome != outcomeChanged) {
			list = append(list, AuditEntry{line.Time, who, cmp.Or(line.Outcome, "refused"), what})
		}
	}
	return list
}
