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
	"unicode/utf8"

	"clusd/clusdb"
	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/internal/cluster/audit"
)

// AuditQuery selects audit entries. A zero filter field matches everything.
type AuditQuery struct {
	registry.HistoryFilter
	Refused bool // only refusals
	Limit   int
}

// The outcomes that decide where a line is stored.
const (
	outcomeChanged = string(audit.Changed)
	outcomeDenied  = string(audit.Denied)
)

// AuditEntry is one change, request or refusal.
type AuditEntry = audit.Entry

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
			list = mergeEntries(list, parseAuditLines(lines, q))
		}
	}
	slices.SortStableFunc(list, func(a, b AuditEntry) int { return b.Time.Compare(a.Time) })
	return list[:min(len(list), q.Limit)], nil
}

// mergeEntries adds the entries of a file to a list, in place of their twins from the history.
func mergeEntries(list, ofFile []AuditEntry) []AuditEntry {
	return append(audit.WithoutTwins(list, ofFile), ofFile...)
}

// AuditAccountChange records that user has changed a local account with the given command.
func (l *Loggers) AuditAccountChange(user, command, change string) {
	log := l.Audit.Output(l.accounts)
	audit.Write(&log, &audit.Record{Who: registry.Who{User: user, Call: command}, Outcome: audit.Changed, What: change, Names: []string{change}})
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

// entryOf converts a history event. Writes to the registry, and the events of earlier releases, have
// no action, so their operations are listed.
func entryOf(tx *registry.Tx, e *registry.Event) (AuditEntry, error) {
	entry := AuditEntry{Time: e.Time, Outcome: outcomeChanged}
	entry.Who, entry.What = e.Who.CutAction()
	isChange := func(o registry.EventOp) bool { return o.Kind != registry.Asked }
	if !slices.ContainsFunc(e.Ops, isChange) && !strings.HasPrefix(entry.Who.Call, "user ") { // accounts have no registry path
		entry.Outcome = "asked"
	}
	if entry.What != "" && len(e.Who.Call) < registry.HistoryText-utf8.UTFMax {
		return entry, nil
	}
	if entry.What == "" {
		entry.What = describeOps(e)
	}
	var names []string // of the objects that still exist; a long action may have lost them
	for _, o := range e.Ops {
		name, err := objectName(tx, o.Path)
		if err != nil {
			return AuditEntry{}, err
		}
		if name != "" && !slices.Contains(names, name) && !hasWords(entry.What, name) {
			names = append(names, name)
		}
	}
	entry.What = withNames(entry.What, names)
	return entry, nil
}

// describeOps lists the operations of an event, without the markers of schema.Touch.
func describeOps(e *registry.Event) string {
	verbs := map[registry.ChangeKind]string{ //nolint:exhaustive // the other kinds need no verb
		registry.KeyCreated: "new ", registry.KeyDeleted: "deleted ", registry.ValueDeleted: "deleted ", registry.SecuritySet: "security of ",
	}
	var what []string
	for _, o := range e.Ops {
		switch {
		case schema.IsTouch(o.Path, o.Name):
		case o.Path != "" && o.Name != "":
			what = append(what, verbs[o.Kind]+o.Path+": "+o.Name)
		case o.Path == "" && o.Kind == registry.Asked:
			what = append(what, "cluster")
		default:
			what = append(what, verbs[o.Kind]+cmp.Or(o.Path, o.Name, `\`))
		}
	}
	if e.More > 0 {
		what = append(what, fmt.Sprintf("and %d more", e.More))
	}
	return strings.Join(what, ", ")
}

// hasWords reports whether text contains name as whole words.
func hasWords(text, name string) bool {
	spaced := strings.NewReplacer(", ", " ", "; ", " ")
	return strings.Contains(" "+spaced.Replace(text)+" ", " "+spaced.Replace(name)+" ")
}

// withNames appends names to a text, in parentheses unless the text is empty.
func withNames(text string, names []string) string {
	list := strings.Join(names, ", ")
	if text == "" || list == "" {
		return text + list
	}
	return text + " (" + list + ")"
}

// objectName returns the name of the object whose key is or contains path, or "" if there is none.
func objectName(tx *registry.Tx, path string) (string, error) {
	container, rest, _ := strings.Cut(path, `\`)
	id, _, _ := strings.Cut(rest, `\`)
	key, err := tx.OpenKey(registry.Root, container+`\`+id)
	if id == "" || errors.Is(err, registry.ErrNotFound) {
		return "", nil
	}
	if err != nil {
		return "", err
	}
	if registry.SameName(container, schema.KeyNodes) {
		return tx.String(key, schema.ValNodeName)
	}
	return schema.ObjectName(tx, key, id)
}

// parseAuditLines converts the lines of an audit file that match q.
func parseAuditLines(lines []json.RawMessage, q *AuditQuery) (list []AuditEntry) {
	for _, text := range lines {
		var line struct {
			Time                                            time.Time
			User, SID, Remote, Method, Outcome, Error, What string
			Names                                           []string
			Times                                           int
		}
		if json.Unmarshal(text, &line) != nil {
			continue
		}
		who := registry.Who{SID: line.SID, User: line.User, Remote: line.Remote, Call: cmp.Or(line.Method, "logon")}
		what := withNames(line.What, slices.DeleteFunc(line.Names, func(name string) bool { return hasWords(line.What, name) }))
		if line.Error != "" {
			what = strings.TrimPrefix(what+": "+line.Error, ": ")
		}
		if line.Times > 0 {
			what += fmt.Sprintf(" (and others: %d denied in that minute)", line.Times)
		}
		if (q.Who == "" || who.Is(q.Who)) && (!q.Refused || line.Outcome != outcomeChanged) {
			list = append(list, AuditEntry{Time: line.Time, Who: who, Outcome: cmp.Or(line.Outcome, "refused"), What: what})
		}
	}
	return list
}
