package httpapi

import (
	"cmp"
	"strings"
	"time"

	"clusd/clusdb/schema"
	"clusd/internal/cluster/survey"
	"clusd/internal/text/clusterlog"
	"clusd/internal/text/duration"
	"clusd/opnums/admin"
)

// maxSurveys limits the concurrent requests of each route that asks all nodes. Further ones wait.
const maxSurveys = 1

func logRoutes() []route {
	filters := []string{"since", "until", "text", "limit"}
	list := []route{
		reads("GET /log", "getLog", getLog).withQuery(filters...).withQuery("node", "level"),
		route{pattern: "GET /audit", name: "getAudit", need: admin.LevelAll, handle: getAudit, unaudited: true}.
			withQuery(filters...).withQuery("account", "refused"),
		reads("GET /node-processes", "listNodeProcesses", listNodeProcesses),
	}
	for i := range list {
		list[i].slots = make(chan struct{}, maxSurveys)
	}
	return list
}

// logPage is the schemas Log and Audit.
type logPage[T any] struct {
	Entries []T              `json:"entries"`
	More    bool             `json:"more"`
	Missing []survey.Missing `json:"missing"`
}

// auditEntry is the schema AuditEntry.
type auditEntry struct {
	Time    time.Time `json:"time"`
	Node    string    `json:"node,omitempty"`
	Account string    `json:"account"`
	From    string    `json:"from"`
	Call    string    `json:"call"`
	Outcome string    `json:"outcome"`
	What    string    `json:"what"`
}

// nodeProcesses is the schema NodeProcesses.
type nodeProcesses struct {
	Nodes   []survey.Process `json:"nodes"`
	Missing []survey.Missing `json:"missing"`
}

// parseMoment parses a time or an age. It returns the zero time for "".
func parseMoment(name, text string, now time.Time) (time.Time, error) {
	if text == "" {
		return time.Time{}, nil
	}
	if age, err := duration.Parse(strings.ToLower(text)); err == nil && age >= 0 {
		return now.Add(-age), nil
	}
	// The + of an offset arrives as a space if the client has not escaped it.
	at, err := time.Parse(time.RFC3339, strings.ReplaceAll(strings.ToUpper(text), " ", "+"))
	if at = at.UTC(); err != nil || at.Year() < 1970 || at.Year() > 9999 {
		return at, invalid("%s takes a time such as 2030-01-31T12:00:00Z, or an age such as 15m, not %.40q", name, text)
	}
	return at, nil
}

func (c *call) logFilter() (survey.Filter, error) {
	query, now := c.r.URL.Query(), time.Now()
	since, errSince := parseMoment("since", query.Get("since"), now)
	until, errUntil := parseMoment("until", query.Get("until"), now)
	limit, errLimit := c.number("limit", 200, 1, survey.MaxEntries)
	refused, errRefused := c.flag("refused")
	return survey.Filter{
		Since: since, Until: until, Limit: limit, Refused: refused,
		Text: query.Get("text"), Level: query.Get("level"), Account: query.Get("account"),
	}, cmp.Or(errSince, errUntil, errLimit, errRefused)
}

func getLog(c *call) (any, error) {
	f, err := c.logFilter()
	if err != nil {
		return nil, err
	}
	var only []admin.Object
	if name := c.r.URL.Query().Get("node"); name != "" {
		node, failed := c.find(schema.ClassNode, name)
		if failed != nil {
			return nil, failed
		}
		only = append(only, node.Object)
	}
	page, missing, err := c.ClusterLog(f, only...)
	return &logPage[survey.LogEntry]{page.Entries, page.More(), missing}, err
}

func getAudit(c *call) (any, error) {
	f, err := c.logFilter()
	if err != nil {
		return nil, err
	}
	page, missing, err := c.AuditLog(f)
	entries := make([]auditEntry, len(page.Entries))
	for i, e := range page.Entries {
		entries[i] = auditEntry{
			Time: e.Time.UTC(), Node: e.Node, From: e.Who.Remote, Call: clusterlog.Printable(e.Who.Call), Outcome: e.Outcome,
			Account: clusterlog.Printable(cmp.Or(e.Who.User, e.Who.SID)), What: clusterlog.Printable(e.What),
		}
	}
	return &logPage[auditEntry]{entries, page.More(), missing}, err
}

func listNodeProcesses(c *call) (any, error) {
	list, missing, err := c.Processes()
	return &nodeProcesses{list, missing}, err
}
