package module

import (
	"fmt"
	"testing"

	"clusd/internal/api/report"
)

func TestCheckFilter(t *testing.T) {
	for _, c := range []struct {
		filter CheckFilter
		nodes  report.Status
		want   string
	}{
		{CheckFilter{}, report.Pass, "[nodes ports disk new] error [] false"},
		{CheckFilter{Ignore: []string{"storage", "Hyper-V Configuration"}}, report.Pass, "[nodes ports new] warning [] false"},
		{CheckFilter{Include: []string{"Cluster Configuration", "List Drivers"}}, report.Pass, "[new] pass [List Drivers] false"},
		{CheckFilter{Include: []string{"Network"}}, report.Error, "[nodes ports] error [] false"},
		{CheckFilter{Include: []string{"List Drivers"}}, report.Pass, "[] skipped [] true"},
	} {
		r := &report.Report{Status: report.Error, Checks: []report.Check{
			{ID: "nodes", Status: c.nodes}, {ID: "ports", Status: report.Warning}, {ID: "disk", Status: report.Error}, {ID: "new", Status: report.Pass},
		}}
		untested, err := c.filter.Apply(r)
		var ids []string
		for _, check := range r.Checks {
			ids = append(ids, check.ID)
		}
		if got := fmt.Sprintf("%v %s %v %v", ids, r.Status, untested, err != nil); got != c.want {
			t.Errorf("%+v: got %s, want %s", c.filter, got, c.want)
		}
	}
}
