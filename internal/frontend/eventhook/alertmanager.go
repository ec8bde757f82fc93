package eventhook

import (
	"context"
	"encoding/json"
	"maps"
	"slices"
	"strings"
	"time"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/internal/api/alert"
	"clusd/internal/api/output"
)

// Alertmanager holds states, and not events. It identifies an alert by its labels, and resolves it
// at the time that the last request for it has named.

const (
	refreshInterval = time.Minute // of the alerts that last
	// lastingFor is how long such an alert fires without a refresh. It bridges a loss of quorum.
	lastingFor = time.Hour
	// noticeFor is how long an event without an end fires. An alert that is resolved within its
	// group_wait or group_interval notifies no one.
	noticeFor = 15 * time.Minute
	// clockTolerance backdates an end. Alertmanager ignores one that is ahead of its own clock.
	clockTolerance = time.Minute
)

// postableAlert is an element of the body of POST /api/v2/alerts.
type postableAlert struct {
	Labels      map[string]string `json:"labels"`
	Annotations map[string]string `json:"annotations"`
	StartsAt    time.Time         `json:"startsAt"`
	EndsAt      time.Time         `json:"endsAt"`
}

// alertsOf returns the alerts that an event resolves and fires.
func alertsOf(e *Event, now time.Time) []postableAlert {
	alerts := []postableAlert{}
	if e.Was != "" {
		resolved := newAlert(e, e.Was)
		resolved.StartsAt = now.Add(-clockTolerance)
		resolved.EndsAt = resolved.StartsAt
		alerts = append(alerts, resolved)
	}
	if e.Key != "" && e.isEnd() {
		return alerts
	}
	firing := newAlert(e, e.Severity)
	firing.StartsAt, firing.EndsAt = e.Time, now.Add(lastingFor)
	if now.Before(e.Time) {
		firing.StartsAt = now
	}
	if e.Key == "" {
		firing.Labels["id"] = e.ID
		firing.EndsAt = now.Add(noticeFor)
	}
	return append(alerts, firing)
}

// newAlert has fixed names of labels. The values may be any text.
func newAlert(e *Event, severity string) postableAlert {
	if severity == "error" {
		severity = "critical"
	}
	labels := map[string]string{
		"alertname": e.Kind, "kind": e.Kind, "cluster": e.Cluster, "severity": severity, "key": e.Key,
		"node": e.Node, "group": e.Group, "resource": e.Resource, "interface": e.Interface,
	}
	if e.Problem != "" {
		labels["alertname"] = string(e.Problem)
	}
	if e.Key != "" {
		labels["kind"] = strings.TrimSuffix(e.Kind, endedSuffix)
	}
	maps.DeleteFunc(labels, func(_, value string) bool { return value == "" })
	description := strings.Join(append(e.reasonLines(), e.incidentLines(maxIncidents)...), "\n")
	return postableAlert{Labels: labels, Annotations: map[string]string{"summary": e.Text, "description": description}}
}

// refresh sends the alerts that last again, if the receiver is an Alertmanager.
func (s *sender) refresh(ctx context.Context) {
	to := s.receiver.Load()
	if to.Format != alert.Alertmanager {
		return
	}
	lasting := slices.Collect(maps.Values(s.ownOpen))
	if s.leads() {
		_ = s.DB.Local(func(tx *registry.Tx) error { // a damaged store is a finding of its own
			stored, err := lastingEvents(tx)
			lasting = append(lasting, stored...)
			return err
		})
	}
	var alerts []postableAlert
	for i := range lasting {
		alerts = append(alerts, alertsOf(&lasting[i], s.DB.Now())...)
	}
	body, err := json.Marshal(alerts)
	if err != nil || len(alerts) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, s.Timeout)
	defer cancel()
	s.trouble.attempted(post(ctx, to.Settings, body))
}

// lastingEvents returns the announcements of the cluster that have not ended.
func lastingEvents(tx *registry.Tx) (events []Event, err error) {
	records, err := readAnnouncements(tx)
	if err != nil {
		return nil, err
	}
	open, err := records.open()
	if err != nil {
		return nil, err
	}
	var l ledger
	_ = json.Unmarshal(records.ledger, &l) // it is absent until this release has led
	for key, e := range l.Open {
		if e.Kind == kindIncident || open[key].Severity == e.Severity {
			open[key] = e
		}
	}
	cluster, err := schema.ClusterName(tx)
	if err != nil {
		return nil, err
	}
	for _, e := range open {
		e.Cluster = cluster
		e.Text, e.Reason = output.Escape(e.Text), output.Escape(e.Reason)
		events = append(events, e)
	}
	return events, nil
}
