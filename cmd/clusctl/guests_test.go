package main

import (
	"bytes"
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/rs/zerolog"

	"clusd/failover/engine/fakemon"
	"clusd/internal/api/health"
	"clusd/internal/api/migration"
	"clusd/internal/frontend/exit"
	"clusd/internal/testkit/advice"
	"clusd/internal/testkit/guestcluster"
	"clusd/opnums"
	"clusd/opnums/client"
	"clusd/opnums/proplist"
)

// guestSite is a real server whose group Web has the simulated guest vm, on N1.
type guestSite struct {
	*diskSite
	*guestcluster.Cluster
}

func newGuestSite(t *testing.T) *guestSite {
	t.Helper()
	t.Parallel()
	s := &guestSite{&diskSite{T: t}, guestcluster.Start(t)}
	interfaces, err := opnums.New(opnums.Config{DB: s.Nodes[0].DB, Engine: s.Nodes[0].Engine, NodeName: "N1", Logger: zerolog.Nop(), Audit: zerolog.Nop()})
	s.ok(err)
	s.host = (&server{cluster: interfaces[0]}).start(t)
	s.want("group create Web", 0)
	s.want("group move Web N1 -y --wait", 0)
	_, err = s.run("resource", "create", "vm", "--group", "Web", "--type", "Virtual Machine", "Domain:string=vm")
	s.ok(err)
	s.want("group online Web", 0)
	s.AwaitOffer(t)
	return s
}

// want runs a command, and compares its exit code, and its output or error.
func (s *guestSite) want(command string, code int, texts ...string) string {
	s.Helper()
	out, err := s.run(strings.Fields(command)...)
	out = strings.Join(strings.Fields(fmt.Sprint(out, " ", err)), " ")
	if exit.Code(err) != code {
		s.Fatalf("clusctl %s: want the code %d: %s", command, code, out)
	}
	for _, text := range texts {
		if !strings.Contains(out, text) {
			s.Errorf("clusctl %s lacks %q: %s", command, text, out)
		}
	}
	return out
}

func (s *guestSite) wantBoots(want int) {
	s.Helper()
	s.AwaitOffer(s.T)
	if got := s.Boots(); got != want {
		s.Fatalf("the guest has booted %d times, want %d", got, want)
	}
}

func TestMoveGuest(t *testing.T) {
	s := newGuestSite(t)
	s.want("group move Web N2 --dry-run", 0, `Group "Web": vm would migrate live.`)
	s.want("group move Web N2 --dry-run --migration none", 0, `WARNING: group "Web": vm would reboot`)
	s.want("whatif drain N1 -o json", 0, `"migration": "live"`)
	s.want("group move Web N2 -y --wait --migration quick", 0)
	s.want("group show Web", 0, "the quick migration to N2 completed")
	s.wantBoots(1)

	s.SetOffer(migration.Offer{Quick: true, NoLive: "it has a local disk"})
	s.Report(s.Nodes[1], 0)
	s.AwaitOffer(t)
	s.want("group move Web -y --migration live", exit.Failure, "vm cannot migrate live, because it has a local disk")

	s.want("resource set vm OfflineAction=0", 0)
	s.want("group move Web N1 -y --wait --migration none", 0)
	s.wantBoots(2)
	input, err := proplist.Parse(s.StopInput())
	if err != nil || !bytes.Equal(proplist.Append(nil, input), client.GuestInput(client.GuestTurnOff)) {
		t.Errorf("the guest was not stopped by its OfflineAction, but with %q: %v", s.StopInput(), err)
	}
}

// The group is Online after each of these failures.
func TestWaitFailsWithMigration(t *testing.T) {
	s := newGuestSite(t)
	s.Set(guestcluster.Outcomes{Refusal: "the CPUs differ"})
	s.want("group move Web N2 -y --wait", exit.Failure, `group "Web" did not migrate: vm: the CPUs differ`, "group move Web --migration none")
	s.want("node drain N1 -y --wait", exit.Failure, `group "Web" did not migrate: vm: the CPUs differ`)
	s.want("node resume N1 --wait", 0)
	s.want("status", 0, "all is well", `group "Web" did not migrate to`, "the CPUs differ")
	s.want("cluster update -y --node N1 --no-restart --run true", exit.Failure, `group "Web" did not migrate: vm: the CPUs differ`)
	s.want("cluster update --abandon", 0)
	s.wantBoots(1)
	s.ok(advice.Clusctl(s.run).Follow(t.Context(), health.MigrationFailed, "--yes", "--wait")) // follow migration-failed
	s.wantBoots(2)

	s.Set(guestcluster.Outcomes{Resume: fakemon.Behaviour{Fail: true}})
	s.want("group move Web N1 -y --wait", exit.Failure, `group "Web" has a guest that lost its memory: vm: it could not be resumed`)
	s.want("status", exit.Unhealthy, `a guest of group "Web" has lost its memory`)
	s.wantBoots(3)

	s.Set(guestcluster.Outcomes{})
	s.want("node drain N1 -y --wait", 0)
	if out := s.want("status", exit.Unhealthy, "1 problem"); strings.Contains(out, "memory") {
		t.Errorf("a finding has outlasted the next migration: %s", out)
	}
	s.wantBoots(3)
}

func TestFollowAndCancelMigration(t *testing.T) {
	s := newGuestSite(t)
	s.Set(guestcluster.Kept(true))
	const limit = 200 * time.Millisecond
	a, variables := newApp(), loginVariables(t, s.host)
	a.getenv = func(name string) string { return variables[name] }
	root := a.root()
	move, _, err := root.Find([]string{"group", "move"})
	s.ok(err)
	s.ok(move.Flags().Lookup("wait-timeout").Value.Set((10 * limit).String())) // replaces the default
	root.SetArgs(strings.Fields("group move Web N2 -y --wait"))
	root.SetOut(io.Discard)
	ended, began := make(chan error, 1), time.Now()
	go func() { ended <- root.ExecuteContext(t.Context()) }()

	s.AwaitSend(t, s.Nodes[0])
	s.Report(s.Nodes[0], 40)
	s.awaitOutput("why Web", "live migration to N2: sending, 40%")
	s.want("status", 0, "all is well", `group "Web": live migration to N2: sending, 40%`)
	s.want("resource show vm", 0, "MigrationProgress 40")
	s.want("group show Web --object -o json", 0, `"percent": 40`)
	s.want("group wait Web --wait-timeout "+limit.String(), exit.Timeout)
	time.Sleep(time.Until(began.Add(12 * limit))) // the default limit must not end the wait

	s.want("group cancel Web", 0)
	s.Release()
	if err = <-ended; exit.Code(err) != exit.Failure || !strings.Contains(err.Error(), "did not migrate: the migration was cancelled") {
		t.Errorf("the move has ended with %v", err)
	}
	s.wantBoots(1)
	if out := s.want("status", 0, "all is well"); strings.Contains(out, "migrat") {
		t.Errorf("a cancelled migration is a finding: %s", out)
	}
}

func TestSaveGuest(t *testing.T) {
	s := newGuestSite(t)
	s.Set(guestcluster.Kept(false))
	s.want("group offline Web --save -y --wait", exit.Failure, `group "Web" was not saved: vm: `)
	s.wantBoots(1)
	s.ok(advice.Clusctl(s.run).Follow(t.Context(), health.MigrationFailed, "--yes", "--wait"))
	s.want("group online Web", 0)
	s.wantBoots(2)

	s.Set(guestcluster.Outcomes{})
	s.want("resource offline vm --save -y --wait", 0)
	s.want("status", 0, "all is well", `group "Web" has saved "vm"`)
	s.want("resource show vm", 0, `Resource "vm" is saved`)
	s.want("group online Web", 0)
	s.wantBoots(2)

	s.want("resource set vm OfflineAction=1", 0)
	s.want("group offline Web -y --wait", 0)
	s.want("why Web -o json", 0, `"saved": true`)
	s.want("group offline Web --save=false -y --wait", 0)
	s.want("group online Web", 0)
	s.wantBoots(3)
}

func TestProgressLines(t *testing.T) {
	watch := &guestWatch{shown: map[string]migration.Progress{}}
	var lines []string
	for _, p := range []migration.Progress{
		{Phase: migration.Waiting},
		{Phase: migration.Waiting},
		{Phase: migration.Sending},
		{Phase: migration.Sending, Percent: 9},
		{Phase: migration.Sending, Percent: 12},
		{Phase: migration.Sending, Percent: 5},
		{Phase: migration.Resuming},
	} {
		if p.To = "N2"; watch.isNews("g", p) {
			lines = append(lines, strings.TrimPrefix(p.String(), "migration to N2: "))
		}
	}
	if got := strings.Join(lines, "|"); got != "waiting for its turn|sending|sending, 12%|resuming" {
		t.Error(got)
	}
}
