package probe

import (
	"slices"
	"strings"
	"testing"
)

const inspected = "/wiki_web_1\talways\t/opt/wiki\n/wiki_job_1\tno\t/opt/wiki\n/plain\t\t\n/cache\ton-failure\t\n"

func TestContainersOfUnits(t *testing.T) {
	const start = "ExecStart={ path=/usr/bin/docker ; argv[]=/usr/bin/docker "
	for unit, want := range map[string][]string{
		start + "compose up -d ; }\nWorkingDirectory=/opt/wiki/\n":              {"wiki_web_1"},
		start + "compose -f /opt/wiki/compose.yaml up ; }\nWorkingDirectory=\n": {"wiki_web_1"},
		start + "compose up -d ; }\nWorkingDirectory=/opt/wiki2\n":              nil,
		start + "run --name=cache redis ; }\nWorkingDirectory=\n":               {"cache"},
		start + "run --name plain cache ; }\nWorkingDirectory=\n":               nil,
	} {
		var got []string
		for _, c := range parseContainers(inspected) {
			if c.startedBy(unit) {
				got = append(got, c.name)
			}
		}
		if !slices.Equal(got, want) {
			t.Errorf("%s starts %q, want %q", unit, got, want)
		}
	}
}

func FuzzContainers(f *testing.F) {
	f.Add(inspected, "WorkingDirectory=/opt/wiki")
	f.Fuzz(func(t *testing.T, text, unit string) {
		for _, c := range parseContainers(text) {
			if c.policy == "" || c.policy == "no" || strings.Contains(c.name, "\n") {
				t.Errorf("%q has the container %+v", text, c)
			}
			c.startedBy(unit)
		}
	})
}
