package main

import (
	"strings"
	"testing"

	"clusd/internal/api/control"
	"clusd/internal/frontend/exit"
	"clusd/opnums/win32"
	"clusd/opnums/wire"
	"clusd/resmon"
)

// The disk goes, and a program in its group never stops.
func TestDiskRemove(t *testing.T) {
	s := newDiskSite(t)
	must := func(args ...string) {
		t.Helper()
		_, err := s.run(args...)
		s.ok(err)
	}
	must("resource", "create", "web", "--group", "data-primary", "--type", "Generic Application", "CommandLine=/bin/web")
	must("resource", "online", "web", "--wait")
	must("resource", "create", "data-disk", "--group", "data-primary", "--type", "Physical Disk", "Device=/dev/drbd0")
	must("dep", "add", "data-disk", "data-primary")
	must("resource", "online", "data-disk", "--wait")
	s.awaitOutput("disk list --in-use", "data       Replicated Disk  Online  N1")
	s.begin("disk show data")(0, "/dev/vg/b")
	s.begin("clone rm data --yes")(exit.Failure, "delete both with clusctl disk rm data")

	must("dep", "add", "web", "data-disk")
	s.begin("disk rm data --yes")(exit.Failure, `resource "web" depends on "data-disk"`)
	must("dep", "rm", "web", "data-disk")
	s.begin("disk rm data")(exit.Usage, "The data stays on N1=/dev/vg/a and N2=/dev/vg/b.")
	s.begin("disk rm data --dry-run")(0, `would delete clone "data" with its instances, resource "data-disk", resource "data-primary".`)
	s.begin("disk show data")(0, "is Online")

	before := s.commandsFor("web")
	s.begin("disk rm data --yes")(0, `Group "data-primary" stays, with "web".`)
	if line := s.awaitOutput("resource list", "web"); !strings.Contains(line, "Online") || before == 0 || s.commandsFor("web") != before {
		t.Errorf("the program was disturbed: %s", line)
	}
	s.begin("disk list --in-use")(0, "uses no disk")
}

// commandsFor returns the number of starts and stops of a resource.
func (s *diskSite) commandsFor(name string) (n int) {
	for _, node := range s.nodes {
		for _, c := range node.Monitor.Done() {
			if c.Resource.Name == name && (c.Kind == resmon.Online || c.Kind == resmon.Offline || c.Kind == resmon.Terminate) {
				n++
			}
		}
	}
	return n
}

func TestRemoveAfterLostAnswer(t *testing.T) {
	s := &server{}
	removals := 0
	s.answers = []any{func(in wire.ClusterControlIn) wire.ClusterControlOut {
		if in.ControlCode != control.Remove.Code {
			return clusterAnswer(`{"name":"shop","clone":"shop"}`)
		}
		switch removals++; removals {
		case 1:
			return clusterAnswer(`{"name":"shop","clone":"shop","running":["shop-A"]}`)
		case 2:
			s.cut()
		}
		return wire.ClusterControlOut{Status: uint32(win32.ErrGroupsetNotFound)}
	}}
	if out, err := clusctl(t, s.start(t), "postgres", "rm", "shop", "--yes"); err != nil || !strings.Contains(out, `Deleted clone "shop"`) {
		t.Errorf("%v\n%s", err, out)
	}
}

func TestRemoveFails(t *testing.T) {
	for want, answer := range map[string]wire.ClusterControlOut{
		"needs a newer version":                  {Status: uint32(win32.ErrInvalidFunction)},
		"deleted only if you repeat the command": clusterAnswer(`{"name":"Files","running":["Files-docs"]}`),
	} {
		host := (&server{answers: []any{answer}}).start(t)
		if out, err := clusctl(t, host, "fileserver", "rm", "Files", "--yes", "--wait-timeout", "300ms"); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q\n%s", err, want, out)
		}
	}
}
