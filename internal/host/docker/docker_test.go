package docker

import (
	"slices"
	"strings"
	"testing"
)

const inspected = "/wiki_web_1\ttrue\talways\t/opt/wiki\n/plain\tfalse\tno\t\nError: no such object\n/cache\ttrue\ton-failure\t\n"

func TestParse(t *testing.T) {
	want := []Container{
		{Name: "wiki_web_1", Running: true, Policy: "always", Project: "/opt/wiki"},
		{Name: "plain"},
		{Name: "cache", Running: true, Policy: "on-failure"},
	}
	if got := parse(inspected); !slices.Equal(got, want) {
		t.Errorf("got %+v", got)
	}
}

func TestBelongsTo(t *testing.T) {
	for _, test := range []struct{ directory, command, want string }{
		{"/opt/wiki/", "/usr/bin/docker compose up -d", "wiki_web_1"},
		{"!/opt/wiki", "/usr/bin/docker compose down", "wiki_web_1"},
		{"", "/usr/bin/docker compose -f /opt/wiki/compose.yaml up", "wiki_web_1"},
		{"/opt/wiki2", "/usr/bin/docker compose up -d", ""},
		{"", "/usr/bin/docker run --name=cache redis", "cache"},
		{"", "/usr/bin/docker run --name plain cache", "plain"},
		{"", "/usr/bin/docker stop -t 5 cache", "cache"},
		{"", "/bin/sh -c docker rm plain; docker run cache", "plain"},
	} {
		var got []string
		for _, c := range parse(inspected) {
			if c.BelongsTo(test.directory, []string{test.command}) {
				got = append(got, c.Name)
			}
		}
		if strings.Join(got, " ") != test.want {
			t.Errorf("%+v: got %q", test, got)
		}
	}
}

func FuzzContainers(f *testing.F) {
	f.Add(inspected, "docker stop cache")
	f.Fuzz(func(t *testing.T, text, command string) {
		for _, c := range parse(text) {
			if c.Policy == "no" || strings.Contains(c.Name, "\n") {
				t.Errorf("%q has the container %+v", text, c)
			}
			if c.Project == "" && c.BelongsTo("", []string{command}) && !strings.Contains(command, c.Name) {
				t.Errorf("%q does not name %+v", command, c)
			}
		}
	})
}
