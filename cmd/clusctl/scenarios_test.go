//go:build system || long

package main

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"encoding/csv"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"clusd/internal/testkit/need"
	"clusd/internal/testkit/testnode"
)

// scenario is one request, for clusctl and for the HTTP API. It starts from the state of reset.
type scenario struct {
	name      string
	given     string // commands, separated by semicolons
	command   string
	request   string // method, path and body
	meanwhile string // a command that runs while the group Slow is pending
	fails     bool
	says      string // a pattern for the answers of both
	ends      string // a pattern for the final state; "" if nothing may change
}

var scenarios = []scenario{
	{name: "delete the promoted instance", command: "group rm db-NODE2 --resources -y", request: "DELETE /groups/db-NODE2?force=true", fails: true, says: "clone"},
	{
		name: "a move fails and returns", given: "resource set picky RestartThreshold=0", command: "group move Picky -y --wait", request: "POST /groups/Picky/move?wait=60 {}",
		fails: true, says: "Online on NODE1", ends: "Picky +Online +NODE1",
	},
	{
		name: "restart during a move", given: "group move Slow NODE2 -y", command: "group restart Slow -y", request: "POST /groups/Slow/restart",
		fails: true, says: "ERROR_INVALID_STATE", ends: "Slow +Online +NODE2",
	},
	{
		name: "resume during a drain", command: "node drain NODE3 -y --wait", request: "POST /nodes/NODE3/drain?wait=60 {}", meanwhile: "node resume NODE3",
		fails: true, says: "resumed during the drain", ends: "NODE3 +Up",
	},
	{
		name: "forecast of a drain without a target", given: "node pause NODE1; node pause NODE2",
		command: "whatif drain NODE3", request: `POST /whatif {"event":"drain","node":"NODE3"}`, says: "refused",
	},
	{
		name: "forecast of a move to a paused node", given: "node pause NODE2", command: "group move Slow NODE2 --dry-run",
		request: `POST /whatif/request {"method":"POST","path":"/groups/Slow/move","body":{"node":"NODE2"}}`, fails: true, says: "paused",
	},
	{
		name: "forecast of a lost quorum", given: "quorum vote NODE2 off; quorum vote NODE3 off",
		command: "whatif down NODE1 -o json", request: `POST /whatif {"event":"node-down","node":"NODE1"}`, says: `"keepsQuorum": ?"?false`,
	},
	{
		name: "a drain names what it stops", given: "resource owners slow NODE3", command: "node drain NODE3 -y --wait", request: "POST /nodes/NODE3/drain?wait=60 {}",
		says: `Slow\\?" stops: .*possible owner`, ends: "Slow +Offline",
	},
	{
		name: "a drain keeps groups running", given: "resource owners slow NODE3", command: "node drain NODE3 -y --keep-running",
		request: `POST /nodes/NODE3/drain?wait=60 {"keepRunning":true}`, fails: true, says: "failed", ends: "Slow +Online +NODE3",
	},
	{name: "test an alert", given: "alert set ops --script /bin/true --problems-only", command: "alert test", request: "POST /alerts/test {}", says: "ops.*NODE3"},
	{
		name: "evict the only copy", given: "resource offline db-NODE1 -y --wait", command: "node evict NODE2 -y", request: "POST /nodes/NODE2/evict",
		fails: true, says: "only current copy",
	},
	{
		name: "drop the only copy", given: "resource offline db-NODE1 -y --wait; resource offline db-NODE2 -y --wait",
		command: "clone set db --nodes NODE1", request: `PATCH /clones/db {"nodes":["NODE1"]}`, fails: true, says: "only current copy",
	},
}

// Slow stops when the file gate exists. Picky runs only on NODE1.
const scenarioGroups = `groups:
- name: Slow
  state: online
  preferredOwners: [NODE3]
  resources:
  - {name: slow, type: Generic Application, properties: {CommandLine: /bin/sh DIR/slow.sh, CurrentDirectory: DIR}}
- name: Picky
  state: online
  preferredOwners: [NODE1]
  properties: {FailoverThreshold: 100}
  resources:
  - {name: picky, type: Generic Application, properties: {CommandLine: /bin/sh DIR/picky.sh, CurrentDirectory: DIR}}
`

// bench is a cluster with the groups of the scenarios, and a promotable clone.
type bench struct {
	devCluster
	dir string
}

func newBench(t *testing.T) *bench {
	t.Helper()
	need.Root(t, "for OCF agents")
	need.Programs(t, "/usr/lib/ocf/resource.d/heartbeat/Stateful")
	b := &bench{dir: t.TempDir()}
	b.devCluster = startCluster(t, testnode.Program(t, "clusd"))
	b.write(t, "groups.yaml", scenarioGroups)
	b.write(t, "slow.sh", "trap 'touch stopped; until test -e gate; do sleep 0.05; done; exit' TERM\nwhile :; do sleep 100 & wait; done\n")
	b.write(t, "picky.sh", "test $DEMO_NODE = NODE1 && exec sleep 10000\n")
	b.write(t, "gate", "")
	b.must(t, "apply -y --wait -f groups.yaml; clone create db --type ocf:heartbeat:Stateful --promotable --nodes NODE1,NODE2; "+
		"resource set db-NODE1 state=DIR/1; resource set db-NODE2 state=DIR/2; clone online db --wait; clone switchover db NODE2 -y --wait")
	return b
}

func (b *bench) write(t *testing.T, name, text string) {
	t.Helper()
	if err := os.WriteFile(filepath.Join(b.dir, name), []byte(strings.ReplaceAll(text, "DIR", b.dir)), 0o600); err != nil {
		t.Fatal(err)
	}
}

// clusctl runs a command, in which double quotes enclose an argument with spaces.
func (b *bench) clusctl(command string) (string, error) {
	words := csv.NewReader(strings.NewReader(strings.ReplaceAll(command, "DIR", b.dir)))
	words.Comma = ' '
	args, err := words.Read()
	if err != nil {
		return "", err
	}
	cmd := exec.Command("clusctl", args...)
	cmd.Dir, cmd.Env = b.dir, append(os.Environ(), b.environment(b.dir)...)
	out, err := cmd.CombinedOutput()
	return string(out), err
}

func (b *bench) must(t *testing.T, commands string) (all string) {
	t.Helper()
	for command := range strings.SplitSeq(commands, "; ") {
		out, err := b.clusctl(command)
		if err != nil {
			t.Fatalf("clusctl %s: %v\n%s", command, err, out)
		}
		all += out
	}
	return all
}

func (b *bench) await(t *testing.T, command, pattern string) {
	t.Helper()
	testnode.Wait(t, func() error {
		if out, _ := b.clusctl(command); !regexp.MustCompile(pattern).MatchString(out) {
			return fmt.Errorf("clusctl %s does not print %s:\n%s", command, pattern, out)
		}
		return nil
	})
}

// state shows the objects of the scenarios. The times of the resources' files reveal a stop that was
// undone, and the history reveals such a move.
func (b *bench) state(t *testing.T) string {
	t.Helper()
	b.must(t, "group wait Slow; group wait db-primary") // their output has the elapsed time
	state := b.must(t, "group list Slow Picky db-primary db-NODE1 db-NODE2; node list; export; history db-primary; history Slow")
	for _, name := range []string{"1", "2", "stopped"} {
		if info, err := os.Stat(filepath.Join(b.dir, name)); err == nil {
			state += fmt.Sprintln(name, info.ModTime())
		}
	}
	return state
}

func (b *bench) reset(t *testing.T) {
	t.Helper()
	for _, paused := range regexp.MustCompile(`(\w+) +Paused`).FindAllStringSubmatch(b.must(t, "node list"), -1) {
		b.must(t, "node resume "+paused[1])
	}
	b.must(t, "quorum vote NODE2 on; quorum vote NODE3 on; resource owners slow NODE1 NODE2 NODE3; group wait Slow")
	now := b.must(t, "group list")
	if !regexp.MustCompile("Slow +Online +NODE3").MatchString(now) {
		b.must(t, "group move Slow NODE3 -y --wait; group online Slow --wait")
	}
	if regexp.MustCompile("db-NODE. +Offline").MatchString(now) {
		b.must(t, "clone online db --wait")
	}
}

// api returns a function that sends a request to the HTTP API. A dry run fails if it is refused.
func (b *bench) api(t *testing.T) func(request string) (string, error) {
	t.Helper()
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM([]byte(testnode.ReadFile(t, b.Nodes[0].File("cluster.crt"))))
	web := &http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}}}
	t.Cleanup(web.CloseIdleConnections)
	base := regexp.MustCompile(`console=(\S+)`).FindStringSubmatch(b.Printed)[1] + "api/v1"
	return func(request string) (string, error) {
		part := append(strings.SplitN(request, " ", 3), "")
		r, err := http.NewRequestWithContext(t.Context(), part[0], base+part[1], strings.NewReader(part[2]))
		if err != nil {
			return "", err
		}
		r.SetBasicAuth(clusterUser, clusterPassword)
		r.Header.Set("Content-Type", "application/json")
		answer, err := web.Do(r)
		if err != nil {
			return "", err
		}
		defer answer.Body.Close()
		body, err := io.ReadAll(answer.Body)
		if answer.StatusCode >= http.StatusBadRequest || part[1] == "/whatif/request" && strings.Contains(string(body), `"refused"`) {
			err = fmt.Errorf("refused with the status %s", answer.Status)
		}
		return string(body), err
	}
}

func TestFrontEndsAgree(t *testing.T) {
	t.Parallel()
	b := newBench(t)
	for _, undone := range []string{"group restart Slow -y --wait", "group restart db-primary -y --wait"} {
		before := b.state(t)
		if b.must(t, undone); b.state(t) == before {
			t.Errorf("the state does not reveal %s", undone)
		}
	}
	api := b.api(t)
	for _, s := range scenarios {
		t.Log(s.name)
		b.play(t, &s, s.command, b.clusctl)
		b.play(t, &s, s.request, api)
	}
}

func (b *bench) play(t *testing.T, s *scenario, request string, send func(string) (string, error)) {
	t.Helper()
	b.reset(t)
	if s.meanwhile != "" || strings.HasPrefix(s.given, "group move") {
		if err := os.Remove(filepath.Join(b.dir, "gate")); err != nil {
			t.Fatal(err)
		}
	}
	if s.given != "" {
		b.must(t, s.given)
	}
	want := s.ends
	if want == "" {
		want = "^" + regexp.QuoteMeta(b.state(t)) + "$"
	}
	answered := make(chan struct{})
	go func() {
		defer close(answered)
		if out, err := send(request); (err != nil) != s.fails || !regexp.MustCompile(s.says).MatchString(out) {
			t.Errorf("%s: %v, want failure %t and %s:\n%s", request, err, s.fails, s.says, out)
		}
	}()
	if s.meanwhile != "" {
		b.await(t, "group list Slow", "Pending")
		b.must(t, s.meanwhile)
	}
	<-answered
	b.write(t, "gate", "")
	if got := b.state(t); !regexp.MustCompile(want).MatchString(got) {
		t.Errorf("%s: the final state is not %s:\n%s", request, cmp.Or(s.ends, "unchanged"), got)
	}
}
