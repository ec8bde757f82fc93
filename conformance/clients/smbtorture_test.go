//go:build system || long

package clients

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/oiweiwei/go-msrpc/dcerpc"
	"github.com/oiweiwei/go-msrpc/msrpc/cmrp/clusapi3/v3"

	"clusd/internal/testkit/testnode"
)

// smbtorture runs one test, which must succeed and may skip nothing.
func smbtorture(t *testing.T, binding, test string) {
	t.Helper()
	out, err := output(t, "/usr/bin/smbtorture", "--configfile=/dev/null", binding, "-U", user+"%"+password, test)
	failed := regexp.MustCompile(`(?m)^(failure|error|skip):`).MatchString(out)
	if err != nil || failed || !strings.Contains(out, "\nsuccess: ") {
		t.Errorf("smbtorture %s %s: %v\n%s", binding, test, err, out)
	}
}

// Outcomes of tests as smbtorture prints them.
const (
	succeeded = "success"
	skipped   = "skip"
)

var outcome = regexp.MustCompile(`(?m)^(success|failure|error|skip): ([\w.]+)`)

// torture runs one test of the ClusAPI suite, or the whole suite. It returns the outcome of each
// test and the output.
func torture(t *testing.T, binding, test string) (outcomes map[string]string, out string) {
	t.Helper()
	args := []string{"--configfile=/dev/null", binding, "-U", user + "%" + password, test}
	if test != clusapiSuite { // a single test was requested
		args = append(args, "--option=torture:dangerous=yes")
	}
	out, _ = output(t, "/usr/bin/smbtorture", args...) // the outcomes are more precise than the exit status
	outcomes = make(map[string]string)
	for _, m := range outcome.FindAllStringSubmatch(out, -1) {
		outcomes[m[2]] = m[1]
	}
	return outcomes, out
}

const clusapiSuite = "rpc.clusapi"

// dangerous returns the tests that leave a cluster unusable for others. Each gets its own cluster
// with the given number of nodes.
func dangerous() map[string]int {
	return map[string]int{
		"resource.FailResource": 1, "resource.OfflineResource": 1, "group.OfflineGroup": 1, "node.PauseNode": 1,
		"node.EvictNode": 3, // the last node cannot be evicted
	}
}

// Samba's ClusAPI suite has 72 tests, one of which always skips itself. SMBTORTURE=all runs them
// for every combination of authentication and transfer syntax. Otherwise two runs cover both
// authentication types and both syntaxes.
func TestSmbtortureClusAPI(t *testing.T) {
	const tests = 72
	hidden := []string{"resource.SetQuorumResource"}
	variants := [][]string{{"ntlm"}, {"spnego", "ndr64"}}
	if os.Getenv("SMBTORTURE") == "all" {
		variants = append(variants, []string{"ntlm", "ndr64"}, []string{"spnego"})
	}
	demo.settled(t)
	makeObjects(t)
	all := make(map[string]int)
	for i, variant := range variants {
		name := strings.Join(variant, ",")
		outcomes, out := torture(t, demo.binding(append(variant, "seal")...), clusapiSuite)
		if len(outcomes) != tests {
			t.Errorf("%s: %d tests, want %d, in\n%s", name, len(outcomes), tests, out)
		}
		alone := make(map[string]string)
		var mu sync.Mutex // protects alone
		t.Run(name, func(t *testing.T) {
			host := 20 + 10*i
			for test, nodes := range dangerous() {
				host++
				t.Run(test, func(t *testing.T) {
					c := startAlone(t, host, nodes)
					got, said := torture(t, c.binding(append(variant, "seal")...), clusapiSuite+"."+test)
					if got[test] != succeeded {
						t.Error(said)
					}
					mu.Lock()
					defer mu.Unlock()
					alone[test] = got[test]
				})
			}
		})
		maps.Copy(outcomes, alone)
		for test, got := range outcomes {
			want := succeeded
			if slices.Contains(hidden, test) {
				want = skipped
			}
			if got != want {
				t.Errorf("%s: %s: %s, want %s", name, test, got, want)
			}
			all[got]++
		}
		if t.Failed() {
			t.Logf("%s:\n%s", name, out)
		}
	}
	fmt.Printf("smbtorture rpc.clusapi: %d passed, %d failed, %d skipped\n", all[succeeded], all["failure"]+all["error"], all[skipped])
}

// startAlone starts a cluster for one test.
func startAlone(t *testing.T, host, nodes int) *cluster {
	t.Helper()
	c, err := startCluster(demo.cmd.Path, filepath.Join(t.TempDir(), "state"), host, "--nodes", strconv.Itoa(nodes), "--ocf-dir", allAgents)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.stop() }) // may fail after a test has evicted a node
	c.settled(t)
	if nodes > 1 {
		setLease(t, []*member{{number: 1, address: c.address, rpc: c.rpc, dir: filepath.Join(c.dir, "node1")}}, 120, "30s") // as in TestNodes
	}
	return c
}

// settled waits until the cluster name is online and the resource types are listed, which happens
// shortly after the start.
func (c *cluster) settled(t *testing.T) {
	t.Helper()
	s := (&member{number: 1, address: c.address, rpc: c.rpc}).connect(t)
	testnode.Wait(t, func() error {
		state, err := s.resourceState("Cluster Name")
		if err == nil && state != resourceOnline {
			err = fmt.Errorf("the cluster's name is in state %d", state)
		}
		return err
	})
	const types = 2
	testnode.Wait(t, func() error {
		out, err := s.cli.CreateEnum(s.ctx, &clusapi3.CreateEnumRequest{Type: types})
		if err != nil || out.Return != 0 {
			return fmt.Errorf("list types: %+v: %w", out, err)
		}
		if !slices.ContainsFunc(out.ReturnEnum.Entry, func(e *clusapi3.EnumEntry) bool { return e.Name == "ocf:heartbeat:Dummy" }) {
			return fmt.Errorf("the agents are not among %d types", len(out.ReturnEnum.Entry))
		}
		return nil
	})
}

// makeObjects creates the objects that some tests open: a group set, and a resource with a network
// name.
func makeObjects(t *testing.T) {
	t.Helper()
	ctx, clients, hangUp := dialGo(t, demo.address, 1, dcerpc.WithNDR20())
	defer hangUp()
	// go-msrpc mistakes the handles that these methods return for errors.
	set, err := clients[0].CreateGroupSet(ctx, &clusapi3.CreateGroupSetRequest{GroupSetName: "Cluster Group"})
	if set == nil || set.Status != 0 {
		t.Fatalf("create the group set: %v %+v", err, set)
	}
	group, err := clients[0].CreateGroup(ctx, &clusapi3.CreateGroupRequest{GroupName: "Torture"})
	if group == nil || group.Status != 0 {
		t.Fatalf("create the group: %v %+v", err, group)
	}
	name, err := clients[0].CreateResource(ctx, &clusapi3.CreateResourceRequest{
		Group: group.Return, ResourceName: "Network Name", ResourceType: "Network Name",
	})
	if name == nil || name.Status != 0 {
		t.Fatalf("create the resource: %v %+v", err, name)
	}
}

func TestSmbtortureRuntime(t *testing.T) {
	for _, tt := range []struct{ binding, test string }{
		{demo.binding(demo.epm), "rpc.epmapper.epmapper.Map_simple"},
		{demo.binding(demo.epm), "rpc.epmapper.epmapper.Lookup_simple"},
		{demo.binding(demo.epm), "rpc.mgmt"},
		{demo.binding("seal"), "rpc.scanner"},
		{demo.binding("seal"), "rpc.bind.assoc_group_handles_external"},
	} {
		t.Run(tt.test, func(t *testing.T) {
			t.Parallel()
			smbtorture(t, tt.binding, tt.test)
		})
	}
}
