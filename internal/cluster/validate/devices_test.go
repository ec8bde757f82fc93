package validate

import (
	"strings"
	"testing"

	"clusd/internal/api/report"
)

func TestDevices(t *testing.T) {
	says := func(node string, p Power) []Plug {
		return []Plug{{Node: node, Asker: "N1", Power: Result[Power]{Value: &p}}}
	}
	for _, c := range []struct {
		status report.Status
		want   string
		device Device
	}{
		{report.Pass, "N2 is on", Device{Plugs: says("n2", Power{})}},
		{report.Pass, "N3 is off", Device{Plugs: says("N3", Power{Off: true})}},
		{report.Error, "N2 is off, but the node is up", Device{Plugs: says("N2", Power{Off: true})}},
		{report.Error, "whether N2 is on: no such plug", Device{Plugs: says("N2", Power{Err: "no such plug"})}},
		{report.Warning, "in time", Device{Plugs: says("N2", Power{Late: true, Err: "killed"})}},
		{report.Warning, "not asked about N2: old", Device{Plugs: []Plug{{Node: "N2", Power: Result[Power]{Err: "old"}}}}},
		{report.Warning, "which is no node", Device{Plugs: []Plug{{Node: "n2.example.org"}}}},
		{report.Warning, "is not passed", Device{Plugs: says("N2", Power{}), Ignored: []string{"x is not passed"}}},
		{report.Error, "lists no node", Device{}},
		{report.Error, "because it lies", Device{Refusal: "it lies"}},
	} {
		f, out := healthy(), &findings{}
		f.Nodes[2].Up, f.Devices = false, []Device{c.device}
		checkFencing(f, out)
		if got := out.check("").Findings[0]; got.Status != c.status || !strings.Contains(got.Message, c.want) {
			t.Errorf("got %+v, want %s %q", got, c.status, c.want)
		}
	}
}
