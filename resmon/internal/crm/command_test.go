package crm

import (
	"context"
	"encoding/xml"
	"errors"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"clusd/resmon/internal/clusterlink"
	"clusd/resmon/internal/crm/crmtest"
	"clusd/resmon/types"
)

func callerOf(cluster types.Cluster, log *[]string) Caller {
	return Caller{
		Node: "n1", Clone: types.Clone{Name: "st", Max: 3, PromotedMax: 1, Notify: true}, Cluster: cluster,
		Log: func(line string) { *log = append(*log, line) },
	}
}

// recorded returns the command lines that were run with Pacemaker, each followed by its result.
func recorded(tb testing.TB) []string {
	tb.Helper()
	b, err := os.ReadFile("testdata/pacemaker.txt")
	if err != nil {
		tb.Fatal(err)
	}
	return strings.Split(string(b), "\n$ ")[1:]
}

func TestLikePacemaker(t *testing.T) {
	var log []string
	caller := callerOf(&crmtest.Cluster{}, &log)
	for _, run := range recorded(t) {
		line, want, _ := strings.Cut(strings.TrimSuffix(run, "\n"), "\n")
		log = nil
		r := Run(t.Context(), caller, strings.Fields(line))
		if got := fmt.Sprintf("%s[%d]", r.Stdout, r.Code); got != want {
			t.Errorf("%s: got %q (%s), want %q", line, got, r.Stderr, want)
		}
		if logged := len(log) == 1 && strings.Contains(log[0], line); logged != (r.Code == exitUsage) {
			t.Errorf("%s: exit code %d, and the log has %q", line, r.Code, log)
		}
	}
}

// The patterns are those with which Debian's pgsql, redis and galera read the output.
func TestWhatAgentsMatch(t *testing.T) {
	cluster := &crmtest.Cluster{}
	caller := callerOf(cluster, new([]string))
	run := func(line ...string) string {
		t.Helper()
		r := Run(t.Context(), caller, line)
		if r.Code != 0 {
			t.Fatalf("%q: %+v", line, r)
		}
		return r.Stdout
	}
	run("attrd_updater", "-n", "text", "-U", "\n<resource id=\"st\" x role=\"Promoted\">")
	for line, patterns := range map[string][]string{
		"crm_mon -1 --output-as=xml": {
			`<resource id="st" .* role="(Promoted|Master)"`, `<node name="n2" .* online="true"`,
			`resource.*id="st".* role="(Promoted|Master)".* active="true".* orphaned="false".* failed="false"`,
		},
		"crm_mon -1X":   {`<node name="n1" .* unclean="false" .*type="member"/>`},
		"cibadmin -Q":   {`validate-with="[^"]*"`, `<node_state id="2" uname="n2" .*crmd="online"`},
		"pacemakerd -$": {`Pacemaker .*`},
		"crm_resource -r st --meta -g promoted-max": {`^1\n$`},
	} {
		out := run(strings.Fields(line)...)
		for _, pattern := range patterns {
			if n := len(regexp.MustCompile(pattern).FindAllString(out, -1)); n != 1 {
				t.Errorf("%s: %d matches of %s in\n%s", line, n, pattern, out)
			}
		}
	}
	run("crm_resource", "-B", "-r", "st", "-N", "N2", "-Q")
	if r := Run(t.Context(), caller, strings.Fields("crm_resource -B -r other -N n2")); r.Code != exitUsage {
		t.Errorf("ban of another clone: %+v", r)
	}
	if got := cluster.Banned(); !slices.Equal(got, []string{"st@n2"}) {
		t.Errorf("banned %q", got)
	}
}

// A command waits for clusd however long that takes, but a query that fails ends the action.
func TestOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster := &crmtest.Cluster{}
		action, abort := context.WithCancelCause(t.Context())
		caller := callerOf(retrying{cluster, abort}, new([]string))
		cluster.Fail(clusterlink.ErrUnreachable)
		time.AfterFunc(time.Minute, func() { cluster.Fail(nil) })
		if r := Run(action, caller, strings.Fields("crm_master -v 1")); r.Code != 0 {
			t.Errorf("write during a reload: %+v", r)
		}
		broken := errors.New("broken")
		cluster.Fail(broken)
		if r := Run(action, caller, strings.Fields("crm_master -v 1")); r.Code == 0 || action.Err() != nil {
			t.Errorf("failed write: %+v, %v", r, action.Err())
		}
		if r := Run(action, caller, strings.Fields("crm_master -G")); r.Code == exitNotFound || !errors.Is(context.Cause(action), broken) {
			t.Errorf("failed query: %+v, %v", r, action.Err())
		}
	})
}

// Without clusd, a stop can change only what the cluster forgets with the node.
func TestStopWithoutClusd(t *testing.T) {
	caller := callerOf(&stopping{Cluster: clusterlink.Client{Dir: t.TempDir()}, node: "n1", timeout: stopTimeout}, new([]string))
	for line, want := range map[string]int{
		"crm_attribute -p -v -INFINITY": 0, "crm_attribute -l reboot -N n1 -n a -D": 0, "crm_mon -1X": 0, "crm_node -n": 0,
		"crm_attribute -l reboot -N n2 -n a -D": 102, "crm_attribute -l forever -n a -v 1": 102, "crm_attribute -n a -G": 102,
	} {
		if r := Run(t.Context(), caller, strings.Fields(line)); r.Code != want {
			t.Errorf("%s: %+v, want exit code %d", line, r, want)
		}
	}
}

// No command line panics or fails silently, and none makes the XML invalid.
func FuzzRun(f *testing.F) {
	for _, run := range recorded(f) {
		line, _, _ := strings.Cut(run, "\n")
		f.Add(strings.ReplaceAll(line, " ", "\x00"))
	}
	f.Fuzz(func(t *testing.T, line string) {
		caller := callerOf(&crmtest.Cluster{}, new([]string))
		if r := Run(t.Context(), caller, strings.Split(line, "\x00")); (r.Code == 0) != (r.Stderr == "") {
			t.Errorf("%+v", r)
		}
		for _, query := range [][]string{{"crm_mon", "-X"}, {"cibadmin", "-Q"}} {
			out := Run(t.Context(), caller, query).Stdout
			if err := xml.Unmarshal([]byte(out), new(struct{})); err != nil {
				t.Errorf("%v in\n%s", err, out)
			}
		}
	})
}
