package manifest

import (
	"strings"
	"testing"
)

// Go's strings.ToLower merges these names, and the cluster does not.
func TestSimilarNamesSurviveExportAndApply(t *testing.T) {
	const text = `
groups:
  - name: İzmir
    resources:
      - {name: İş, type: Generic Application, properties: {CommandLine: /bin/one}}
      - {name: iş, type: Generic Application, properties: {CommandLine: /bin/two}}
      - {name: last, type: Generic Application, properties: {CommandLine: /bin/three}, dependsOn: "[İş] and [iş]"}
`
	source := startNode(t)
	source.apply(t, text)
	source.apply(t, "groups: [{name: izmir, resources: [{name: other, type: Generic Application, properties: {CommandLine: /bin/four}}]}]")
	exported := source.export(t)
	for name, want := range map[string]int{"İzmir": 1, "izmir": 1, "İş": 2, "iş": 2} {
		if got := strings.Count(exported, name); got != want {
			t.Errorf("%s occurs %d times, want %d:\n%s", name, got, want, exported)
		}
	}
	empty := startNode(t)
	empty.apply(t, exported)
	if got := empty.export(t); got != exported {
		t.Errorf("got\n%s\nwant\n%s", got, exported)
	}
}
