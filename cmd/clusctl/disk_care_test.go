package main

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/rs/zerolog"

	"clusd/internal/api/drbd"
	"clusd/internal/api/health"
	"clusd/internal/frontend/exit"
	"clusd/internal/testkit/advice"
	"clusd/internal/testkit/diskcluster"
	"clusd/internal/testkit/testnode"
	"clusd/internal/workload/drbd/rule"
	"clusd/opnums"
)

// diskSite is a real server with the disk data on N1 and N2. The test plays the instances.
type diskSite struct {
	*testing.T
	host    string
	nodes   [3]*diskcluster.Node
	reports [2]drbd.Report
}

func newDiskSite(t *testing.T) *diskSite {
	t.Helper()
	t.Parallel()
	s := &diskSite{T: t, nodes: diskcluster.Start(t, "N")}
	interfaces, err := opnums.New(opnums.Config{DB: s.nodes[0].DB, Engine: s.nodes[0].Engine, NodeName: "N1", Logger: zerolog.Nop(), Audit: zerolog.Nop()})
	s.ok(err)
	s.host = (&server{cluster: interfaces[0]}).start(t)
	creation := s.begin("disk replicate data N1=/dev/vg/a N2=/dev/vg/b")
	s.awaitOutput("clone list", "2 of 2")
	s.nodes[0].SetRecord(t, "data", &rule.Record{Epoch: 1, Copies: [2]rule.Copy{{Node: "n1", Standing: rule.Current}, {Node: "n2", Standing: rule.Current}}})
	s.report(0, func(r *drbd.Report) {
		*r = drbd.Report{State: drbd.Primary, Device: "/dev/vg/a", Connected: true, Size: diskcluster.Size}
	})
	creation(0, "is online")
	s.report(1, func(r *drbd.Report) {
		*r = drbd.Report{State: drbd.UpToDate, Device: "/dev/vg/b", Connected: true, Size: diskcluster.Size}
	})
	return s
}

func (s *diskSite) ok(err error) {
	s.Helper()
	if err != nil {
		s.Fatal(err)
	}
}

func (s *diskSite) run(args ...string) (string, error) { return clusctl(s.T, s.host, args...) }

// begin starts a command. The result waits for it, and compares its exit code and its output or error.
func (s *diskSite) begin(command string) func(code int, want string) {
	var out string
	ended := make(chan error, 1)
	go func() {
		var err error
		out, err = s.run(strings.Fields(command)...)
		ended <- err
	}()
	return func(code int, want string) {
		s.Helper()
		if err := <-ended; exit.Code(err) != code || !strings.Contains(fmt.Sprint(out, err), want) {
			s.Fatalf("clusctl %s: want the code %d and %q: %v\n%s", command, code, want, err, out)
		}
	}
}

func (s *diskSite) await(what string, done func() bool) {
	s.Helper()
	s.ok(testnode.Poll(s.Context(), time.Minute, func() error {
		if done() {
			return nil
		}
		return fmt.Errorf("it waits for %s", what)
	}))
}

// awaitOutput returns the first line of a command's output that has a text.
func (s *diskSite) awaitOutput(command, want string) (found string) {
	s.Helper()
	s.ok(testnode.Poll(s.Context(), time.Minute, func() error {
		out, err := s.run(strings.Fields(command)...)
		for found = range strings.Lines(out) {
			if strings.Contains(found, want) {
				return nil
			}
		}
		return errors.Join(err, fmt.Errorf("clusctl %s lacks %q:\n%s", command, want, out))
	}))
	return found
}

func (s *diskSite) report(at int, change func(*drbd.Report)) {
	s.Helper()
	change(&s.reports[at])
	s.nodes[at].Report(s, "data", s.reports[at])
}

func (s *diskSite) reportBoth(change func(*drbd.Report)) {
	s.Helper()
	s.report(0, change)
	s.report(1, change)
}

func (s *diskSite) record() rule.Record { return s.nodes[0].Record(s, "data") }

// follow runs the advice of a finding. Once that has changed the record, the instances react.
func (s *diskSite) follow(kind health.Kind, react func(), answers ...string) {
	s.Helper()
	before := s.record()
	ended := make(chan error, 1)
	go func() { ended <- advice.Clusctl(s.run).Follow(s.Context(), kind, answers...) }()
	s.await("the advice of "+string(kind), func() bool { return len(ended) > 0 || s.record() != before })
	react()
	s.ok(<-ended)
}

func TestDiskGrow(t *testing.T) {
	s := newDiskSite(t)
	s.begin("disk grow data --size much")(exit.Usage, "is not a size")
	s.begin("disk grow data")(exit.Failure, "lvextend")
	for _, n := range s.nodes {
		n.SetSurvey(drbd.Survey{Size: 3 * diskcluster.Size})
	}
	s.begin("disk grow data --dry-run")(0, "from 1.0 GiB to 3.0 GiB")
	s.begin("disk grow data --size 2GiB --wait-timeout 1ms")(exit.Timeout, "goes on")
	s.report(0, func(r *drbd.Report) { r.Size, r.Growth = 2*diskcluster.Size, drbd.AwaitsMount })
	s.begin("disk grow data --size 2GiB")(0, "is not mounted")
	s.report(0, func(r *drbd.Report) { r.Growth, r.GrowthError = drbd.GrowsFileSystem, "resize2fs is missing" })
	s.begin("disk grow data --size 2GiB")(exit.Failure, "resize2fs is missing")
	s.begin("clone show data")(0, "Size: 2.0 GiB\nN1: its growth has failed: resize2fs is missing")

	s.report(0, func(r *drbd.Report) { r.GrowthError = "" })
	growth := s.begin("disk grow data")
	s.await("the order", func() bool { return s.record().Chores.FileSystemSize == 3*diskcluster.Size })
	s.report(0, func(r *drbd.Report) { r.Size, r.Growth = 3*diskcluster.Size, "" })
	growth(0, `"data" has 3.0 GiB`)
}

func TestDiskCompareAndRepair(t *testing.T) {
	s := newDiskSite(t)
	compare := func(number, differing uint64) func(int, string) {
		comparison := s.begin("disk compare data")
		s.await("the order", func() bool { return s.record().Chores.Ordered == number })
		s.reportBoth(func(r *drbd.Report) { r.Compared, r.ComparedAt, r.DifferingBytes = number, time.Now(), differing })
		return comparison
	}
	compare(1, 0)(0, "readable and equal")
	s.begin("disk repair data N2 --yes")(exit.Failure, "not known to differ")
	compare(2, 8192)(exit.Failure, "differ in 8.0 KiB")
	s.begin("clone show data")(0, "Last comparison: ")
	s.begin("disk repair data N2")(exit.Usage, `Move group "data-primary" to N2, and overwrite`)
	s.begin("disk repair data N2 --dry-run")(0, "would move")
	s.begin("disk repair data N1 --dry-run")(0, "would overwrite")
	s.begin("clone list -o json")(0, "\"promoted\": [\n      \"N1\"")

	s.follow(health.CopiesDiffer, func() { s.reportBoth(func(r *drbd.Report) { r.DifferingBytes = 0 }) }, "NODE=N2", "--yes")
	s.begin("clone list -o json")(0, "\"promoted\": [\n      \"N2\"")
	if record := s.record(); record.Epoch != 2 {
		t.Errorf("the record after the repair is %+v", record)
	}
}

func TestAdviceForDiskDevices(t *testing.T) {
	s := newDiskSite(t)
	s.report(1, func(r *drbd.Report) { r.State, r.Connected, r.Unclaimed = drbd.Broken, false, true })
	s.follow(health.CopyUnclaimed, func() {
		s.report(1, func(r *drbd.Report) { r.State, r.Connected, r.Unclaimed = drbd.UpToDate, true, false })
	}, "--yes")
	if given := s.record().Copies[1].Given; given != "n2=/dev/vg/b" {
		t.Errorf("the record gives %q", given)
	}

	s.report(0, func(r *drbd.Report) { r.ReadError = "the sector at byte 4096 is bad" })
	line := s.awaitOutput("status -o json", "; then replace the copy")
	commands := advice.Commands(strings.TrimRight(line, "\",\n"))
	s.begin(strings.Join(commands[0][1:], " ")+" --yes --wait")(0, "")
	s.report(0, func(r *drbd.Report) { r.State = drbd.UpToDate })
	s.report(1, func(r *drbd.Report) { r.State = drbd.Primary })
	s.begin(strings.Replace(strings.Join(commands[1][1:], " "), "NODE=DEVICE", "N1=/dev/vg/new --yes", 1))(0, "until its resync ends")

	s.begin("clone offline data --yes --wait")(0, "")
	s.nodes[0].SetRecord(t, "data", &rule.Record{Epoch: 1, Copies: [2]rule.Copy{{Node: "n1"}, {Node: "n2", Stamp: 5}}})
	s.reportBoth(func(r *drbd.Report) { *r = drbd.Report{State: drbd.Waiting, Device: r.Device} })
	s.begin("clone online data")(0, "")
	s.awaitOutput("clone list", "2 of 2")
	s.awaitOutput("status", "clone promote data NODE")
	s.nodes[2].HoldCopy("/dev/vg/c", 90)
	s.report(0, func(r *drbd.Report) { r.LaterDevices = []string{"N3=/dev/vg/c", "N1=/dev/vg/new"} })
	s.await("a status that names the device, and offers no promotion", func() bool {
		out, _ := s.run("status") // it fails if there is a problem
		return strings.Contains(out, "N3=/dev/vg/c") && !strings.Contains(out, "clone promote")
	})
	s.follow(health.DevicesOutdated, func() {}, "--yes")
	s.awaitOutput("clone show data", "data-N3")

	s.nodes[0].HoldCopy("/dev/vg/renamed", 90)
	s.begin("disk replace data N1 N1=/dev/vg/renamed --yes")(0, "only its name has changed")
}
