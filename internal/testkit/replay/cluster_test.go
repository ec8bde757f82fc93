//go:build system || long

package replay

import (
	"bytes"
	"flag"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"clusd/clusdb/registry"
	"clusd/internal/api/recording"
	"clusd/internal/frontend/ops"
	"clusd/internal/testkit/need"
	"clusd/internal/testkit/testnode"
	"clusd/opnums"
	"clusd/opnums/client"
	"clusd/opnums/proplist"
)

var (
	reportFile = flag.String("report", "testdata/rpcclient.json", "the file of clusctl windows report that TestReplay replays")
	hosts      = flag.String("hosts", "", "replay against these nodes, as ADDRESS:PORT,..., with CLUSCTL_USER and CLUSCTL_PASSWORD (default: a new cluster)")
	pause      = flag.Duration("pause", time.Second, "the longest pause between two calls")
)

const user, password = "admin", "Replay-Pa55word"

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func connect(t *testing.T, target Target) *client.Client {
	t.Helper()
	c, err := client.Dial(t.Context(), client.Config{Nodes: target.Hosts, User: user, Password: password})
	check(t, err)
	t.Cleanup(func() { _ = c.Close() })
	return c
}

// newTarget starts a cluster, and waits until its core group is online.
func newTarget(t *testing.T, clusd, name string, nodes int) (Target, *testnode.Cluster) {
	t.Helper()
	cluster := testnode.StartCluster(t, clusd, "--cluster", name, "--nodes", strconv.Itoa(nodes), "--user", user, "--password", password)
	target := Target{User: user, Password: password, MaxPause: *pause}
	for _, n := range cluster.Nodes {
		target.Hosts = append(target.Hosts, n.Host())
	}
	c := connect(t, target)
	testnode.Wait(t, func() error {
		return c.With(client.Groups, "Cluster Group", func(o *client.Object) error {
			state, _, err := o.State()
			if err == nil && !strings.EqualFold(state, "online") {
				err = os.ErrNotExist
			}
			return err
		})
	})
	return target, cluster
}

// TestReplay fails for each answer that differs from the recorded one.
func TestReplay(t *testing.T) {
	report, err := recording.ParseReport([]byte(testnode.ReadFile(t, *reportFile)))
	check(t, err)
	target := Target{Hosts: strings.Split(*hosts, ","), User: os.Getenv("CLUSCTL_USER"), Password: os.Getenv("CLUSCTL_PASSWORD"), MaxPause: *pause}
	if *hosts == "" {
		target, _ = newTarget(t, testnode.Program(t, "clusd"), report.Cluster, max(1, len(report.Nodes)))
	}
	result, err := Run(t.Context(), report, target)
	for _, f := range result.Skipped {
		t.Log("not sent:", f)
	}
	for _, f := range result.Differences {
		t.Error(f)
	}
	t.Logf("%d calls sent, %d not sent, %d differences", result.Sent, len(result.Skipped), len(result.Differences))
	check(t, err)
	if result.Sent == 0 {
		t.Error("the report has no call of ClusAPI that can be sent")
	}
}

// changeCluster creates objects with new IDs, finds them by those IDs, and sets their properties.
func changeCluster(t *testing.T, c *client.Client) {
	t.Helper()
	const otherGroup = 9999
	check(t, c.CreateGroup("Shop", otherGroup))
	check(t, c.CreateResource("Shop", "Server", "Generic Application"))
	var id string
	check(t, c.With(client.Groups, "Shop", func(o *client.Object) (err error) { id, err = o.ID(); return err }))
	check(t, c.With(client.Groups, id, func(o *client.Object) error {
		check(t, o.SetProperties([]client.Property{
			{Name: "Priority", Syntax: proplist.SyntaxDWord, Data: registry.EncodeDWord(3000)},
			{Name: "Description", Syntax: proplist.SyntaxSZ, Data: registry.EncodeSZ("a text that is withheld")},
		}))
		_, err := o.Properties()
		return err
	}))
	path := `Groups\` + id + `\Tool`
	check(t, c.Batch([]client.Command{
		{Type: uint32(opnums.BatchCreateKey), Name: path},
		{Type: uint32(opnums.BatchSetValue), Name: "Name", Kind: uint32(registry.TypeSZ), Data: registry.EncodeSZ("one")},
		{Type: uint32(opnums.BatchSetValue), Name: "Blob", Kind: uint32(registry.TypeBinary), Data: []byte{1, 2, 3}},
	}))
	_, err := c.ValuesOf(path)
	check(t, err)
}

// Samba's and clusd's clients use one cluster. Another one, with other IDs, must answer alike.
func TestRecordAndReplay(t *testing.T) {
	need.Programs(t, "smbtorture")
	clusd := testnode.Program(t, "clusd")
	source, cluster := newTarget(t, clusd, "ALPHA", 1)
	collector := connect(t, source)
	_, err := ops.StartRecording(collector, time.Hour)
	check(t, err)
	changeCluster(t, connect(t, source))
	binding := "ncacn_ip_tcp:" + cluster.Nodes[0].Address + "[" + cluster.Nodes[0].RPC + ",seal,ntlm,ndr64]"
	out, err := exec.CommandContext(t.Context(), "smbtorture", "--configfile=/dev/null", "--basedir="+t.TempDir(), binding, "-U", user+"%"+password,
		"rpc.clusapi.cluster", "rpc.clusapi.group", "rpc.clusapi.node", "rpc.clusapi.registry.EnumKey", "rpc.clusapi.registry.QueryValue").CombinedOutput()
	if err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	report := recording.NewReport("ALPHA", time.Now())
	check(t, ops.CollectRecording(collector, report))
	var file bytes.Buffer
	check(t, report.Write(&file))

	// The replay must find exactly these changes.
	const priority = `"name":"Priority","syntax":65538,"size":4,"number":`
	before, after, _ := strings.Cut(file.String(), "GET_COMMON_PROPERTIES")
	text := before + "GET_COMMON_PROPERTIES" + strings.Replace(after, priority+"3000", priority+"1000", 1)
	text = strings.Replace(text, `"method":"ApiCloseGroup","status":0`, `"method":"ApiCloseGroup","status":6`, 1)
	want := []string{
		`ApiCloseGroup: status 0, recorded status 6`,
		`GET_COMMON_PROPERTIES: out\.OutBuffer\.properties\[Priority\]\.number is 3000, recorded 1000`,
	}
	report, err = recording.ParseReport([]byte(text))
	check(t, err)
	target, _ := newTarget(t, clusd, "OMEGA", 1)
	result, err := Run(t.Context(), report, target)
	check(t, err)
	for _, pattern := range want {
		at := slices.IndexFunc(result.Differences, func(f Finding) bool { return regexp.MustCompile(pattern).MatchString(f.String()) })
		if at < 0 {
			t.Errorf("no difference matches %s", pattern)
			continue
		}
		result.Differences = slices.Delete(result.Differences, at, at+1)
	}
	for _, f := range slices.Concat(result.Differences, result.Skipped) {
		t.Error(f)
	}
	if result.Sent < 100 {
		t.Errorf("only %d calls were sent", result.Sent)
	}
}
