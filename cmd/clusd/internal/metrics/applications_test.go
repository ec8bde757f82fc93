package metrics

import (
	"maps"
	"testing"

	"clusd/internal/api/application"
	"clusd/internal/cluster/incidents"
)

// A group and a clone of one name have their own series. An offline application keeps its past, and a
// deleted one has no series.
func TestApplicationMetrics(t *testing.T) {
	list := []application.Application{
		{ID: "1", Name: "shop", Health: application.Critical},
		{ID: "clone:shop", Name: "shop", Health: application.Down},
		{ID: "2", Name: "Mail", Health: application.Offline},
		{ID: "3", Name: "New", Health: application.Starting},
	}
	past := map[string]incidents.Summary{
		"clone:shop": {Availability: &application.Availability{Ratio: 0.5, DownSeconds: 60}},
		"2":          {Availability: &application.Availability{Ratio: 1}},
		"deleted":    {Name: "Old", Availability: &application.Availability{Ratio: 1}},
	}
	got := gathered(t, func(g gauges) { applicationMetrics(g, list, past) })
	want := map[string]float64{
		"clusd_application_up shop group":                 1,
		"clusd_application_up shop clone":                 0,
		"clusd_application_up New group":                  0,
		"clusd_application_availability_ratio shop clone": 0.5,
		"clusd_application_downtime_seconds shop clone":   60,
		"clusd_application_availability_ratio Mail group": 1,
		"clusd_application_downtime_seconds Mail group":   0,
	}
	if !maps.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
