package metrics

import (
	"encoding/json"
	"regexp"
	"slices"
	"strings"
	"testing"

	"go.yaml.in/yaml/v4"

	"clusd/internal/testkit/testnode"
	"clusd/internal/workload/all"
)

const (
	rulesFile     = "../../../../packaging/monitoring/clusd.rules.yaml"
	dashboardFile = "../../../../packaging/monitoring/clusd.dashboard.json"
	rulesTests    = "testdata/rules_test.yaml"
)

type alertRule struct{ Alert, Expr string }

func alertRules(t *testing.T) []alertRule {
	t.Helper()
	var file struct{ Groups []struct{ Rules []alertRule } }
	if err := yaml.Unmarshal([]byte(testnode.ReadFile(t, rulesFile)), &file); err != nil || len(file.Groups) != 1 || file.Groups[0].Rules == nil {
		t.Fatalf("%s: want one group with rules: %v", rulesFile, err)
	}
	return file.Groups[0].Rules
}

// dashboardQueries returns the queries of all panels, with values for Grafana's variables.
func dashboardQueries(t *testing.T) (queries []string) {
	t.Helper()
	var dashboard struct {
		Panels []struct{ Targets []struct{ Expr string } }
	}
	if err := json.Unmarshal([]byte(testnode.ReadFile(t, dashboardFile)), &dashboard); err != nil || dashboard.Panels == nil {
		t.Fatalf("%s: want panels: %v", dashboardFile, err)
	}
	for _, p := range dashboard.Panels {
		for _, target := range p.Targets {
			queries = append(queries, strings.ReplaceAll(target.Expr, "$__rate_interval", "5m"))
		}
	}
	return queries
}

func TestEveryAlertIsTestedAndDocumented(t *testing.T) {
	var file struct {
		Tests []struct {
			Cases []struct {
				Alertname string
				Alerts    []any `yaml:"exp_alerts"`
			} `yaml:"alert_rule_test"`
		}
	}
	if err := yaml.Unmarshal([]byte(testnode.ReadFile(t, rulesTests)), &file); err != nil {
		t.Fatal(err)
	}
	fires, silent := map[string]bool{}, map[string]bool{}
	for _, test := range file.Tests {
		for _, c := range test.Cases {
			if len(c.Alerts) > 0 {
				fires[c.Alertname] = true
			} else {
				silent[c.Alertname] = true
			}
		}
	}
	document := testnode.ReadFile(t, metricsDocument)
	for _, r := range alertRules(t) {
		if documented := strings.Contains(document, "`"+r.Alert+"`"); !fires[r.Alert] || !silent[r.Alert] || !documented {
			t.Errorf("%s: fires in a test: %t, is silent in a test: %t, is documented: %t", r.Alert, fires[r.Alert], silent[r.Alert], documented)
		}
	}
}

// exportedLabels returns the labels of each metric. TestMetricsDocument keeps its source exact.
func exportedLabels(t *testing.T) map[string][]string {
	t.Helper()
	labels := map[string][]string{"process_resident_memory_bytes": nil} // of the library's collector
	for _, row := range regexp.MustCompile("(?m)^\\| `(clusd_\\w+)` \\| (.*?) \\|").FindAllStringSubmatch(testnode.ReadFile(t, metricsDocument), -1) {
		labels[row[1]] = strings.Split(row[2], ", ")
	}
	labels["clusd_rpc_seconds_bucket"] = labels["clusd_rpc_seconds"]
	return labels
}

// A query with a misspelt metric, label or state is valid, and never has a result.
func TestQueriesNameExportedMetrics(t *testing.T) {
	labels, queries := exportedLabels(t), dashboardQueries(t)
	for _, r := range alertRules(t) {
		queries = append(queries, r.Expr)
	}
	states := map[string][]string{
		metricNode.name: nodeStates, metricGroup.name: groupStates, metricResource.name: resourceStates,
		metricInterface.name: interfaceStates, metricNetwork.name: networkStates,
	}
	for _, w := range all.Workloads {
		for _, m := range w.Metrics() {
			states[m.Name] = m.States
		}
	}
	selector, matcher := regexp.MustCompile(`\b((?:clusd|process|go)_\w+)(\{[^}]*\})?`), regexp.MustCompile(`(\w+)[=!~]+"([^"]*)"`)
	for _, q := range queries {
		selectors := selector.FindAllStringSubmatch(q, -1)
		if selectors == nil {
			t.Errorf("no metric of clusd in %s", q)
		}
		for _, s := range selectors {
			known, exported := labels[s[1]]
			if !exported {
				t.Errorf("clusd does not export %s: %s", s[1], q)
			}
			for _, m := range matcher.FindAllStringSubmatch(s[2], -1) {
				unknown := func(state string) bool { return !slices.Contains(states[s[1]], state) }
				if m[1] != "job" && !slices.Contains(known, m[1]) || m[1] == "state" && slices.ContainsFunc(strings.Split(m[2], "|"), unknown) {
					t.Errorf("no series of %s has %s: %s", s[1], m[0], q)
				}
			}
		}
	}
}
