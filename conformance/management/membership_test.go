//go:build system || long

//nolint:thelper // these functions are the bodies of tests, whose own lines must be reported
package management

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"clusd/conformance/nodes"
	"clusd/internal/testkit/need"
)

// mockFenceAgent keeps the state of the power in a file, and switches nothing.
const mockFenceAgent = `#!/bin/sh
case $(sed -n 's/^action=//p') in
metadata) echo '<resource-agent name="fence_mock"><parameters><parameter name="plug"><content type="string"/></parameter></parameters>
<actions><action name="on"/><action name="off"/><action name="reboot"/><action name="status"/><action name="monitor"/></actions></resource-agent>' ;;
off) touch "${0%/*}/off" ;;
on) rm -f "${0%/*}/off" ;;
status) if [ -e "${0%/*}/off" ]; then echo "Status: OFF"; exit 2; fi; echo "Status: ON" ;;
esac
`

// membership sends requests to NODE1. The machine of NODE3 changes its role.
type membership struct {
	httpAPI
	third *nodes.Node
}

func succeed(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// saved returns the body of an answer, or with the option -D its headers.
func (m membership) saved(t *testing.T, option, request string, args ...string) []byte {
	t.Helper()
	file := filepath.Join(t.TempDir(), "answer")
	m.must(t, "status 20", request, append(args, option, file)...)
	data, err := os.ReadFile(file)
	succeed(t, err)
	return data
}

// ifMatch returns an argument of curl with the present ETag of a path.
func (m membership) ifMatch(t *testing.T, path string) string {
	t.Helper()
	_, rest, _ := strings.Cut(strings.ToLower(string(m.saved(t, "-D", "GET "+path))), "etag:")
	return "-HIf-Match: " + strings.Fields(rest)[0]
}

// invite creates a join token, and returns the arguments of one of its commands.
func (m membership) invite(t *testing.T, command string) []string {
	t.Helper()
	var token map[string]string
	body := fmt.Sprintf(`{"node":%q,"address":%q}`, m.third.Name, m.third.Address())
	succeed(t, json.Unmarshal(m.saved(t, "-o", "POST /join-tokens", "--json", body), &token))
	return strings.Fields(token[command])[1:]
}

func TestHTTPMembership(t *testing.T) {
	need.Programs(t, "curl")
	agents := t.TempDir()
	succeed(t, os.WriteFile(filepath.Join(agents, "fence_mock"), []byte(mockFenceAgent), 0o700))
	c := start(t, nodes.Options{Nodes: 3, Config: fmt.Sprintf("http: {port: 3347}\nresources: {ocf_dir: \"\", fence_dir: %q}\n", agents)})
	logon := []string{"-u", nodes.User + ":" + nodes.Password, "-w", "status %{http_code}"}
	m := membership{httpAPI{c, c.Nodes[0].Address(), sharedCertificate(t, c), logon}, c.Nodes[2]}
	for _, step := range []struct {
		name string
		run  func(*testing.T)
	}{
		{"evict", m.evict},
		{"witness machine", m.witnessMachine},
		{"witness share", m.witnessShare},
		{"join", m.join},
		{"logs", m.logs},
		{"fence with a mock agent", m.fence},
	} {
		if !t.Run(step.name, step.run) {
			return
		}
	}
	m.must(t, "status 204", "POST /nodes/NODE3/evict") // it is down
	m.must(t, "status 202", "POST /cluster/shutdown")
	succeed(t, nodes.Each(c.Nodes, (*nodes.Node).AwaitExit))
}

func (m membership) evict(t *testing.T) {
	dir := t.TempDir()
	app := "trap 'until [ -e go ]; do sleep 0.1; done; exit' TERM; echo ready; while :; do sleep 0.1; done"
	succeed(t, os.WriteFile(filepath.Join(dir, "app"), []byte(app), 0o600))
	m.must(t, "status 201", "POST /groups", "--json", `{"name":"Web","resources":[{"name":"app","type":"Generic Application",`+
		`"private":{"CommandLine":"/bin/sh app","CurrentDirectory":"`+dir+`"}}]}`)
	m.await(t, "status 200", "POST /groups/Web/move?wait=20", "--json", `{"node":"NODE3"}`)
	m.c.OnlineGroup(t, "Web")
	m.await(t, `"text":"ready"`, "GET /resources/app/output")
	m.c.WaitVoters(t, m.c.Nodes[0])
	m.must(t, `"group":"Web","from":"NODE3"`, "POST /nodes/NODE3/evict?dryRun=true")
	m.must(t, `"votes":1,`, "POST /nodes/NODE3/evict?dryRun=true")

	m.must(t, "status 202", "POST /nodes/NODE3/drain")
	m.must(t, "status 200", "POST /nodes/NODE3/evict?dryRun=true") // must leave the drain alone
	m.must(t, "status 200", "POST /nodes/NODE3/cancel-drain")
	succeed(t, os.WriteFile(filepath.Join(dir, "go"), nil, 0o600))
	own := m.httpAPI
	own.host = m.third.Address()
	own.must(t, "status 20", "POST /nodes/NODE3/evict", m.ifMatch(t, "/nodes/NODE3"))
	m.c.WaitElsewhere(t, "Web", m.third)
	m.await(t, "status 204", "DELETE /groups/Web?force=true")
	m.await(t, `"votes":1,`, "GET /quorum")
	succeed(t, m.third.AwaitExit())
}

func (m membership) witnessMachine(t *testing.T) {
	succeed(t, m.third.StartWith(m.invite(t, "witnessCommand")...))
	m.await(t, `"kind":"machine","location":"NODE3","healthy":true,"vote":true`, "GET /quorum/witness")
	m.must(t, `"votes":1,`, "DELETE /quorum/witness?dryRun=true")
	m.must(t, "status 20", "DELETE /quorum/witness", m.ifMatch(t, "/quorum/witness"))
	m.must(t, `"call":"removeWitness"`, "GET /audit")
	succeed(t, m.third.AwaitExit())
}

func (m membership) witnessShare(t *testing.T) {
	const path = "/quorum/witness"
	share := fmt.Sprintf(`{"kind":"share","location":%q,"adjustTiming":true}`, t.TempDir())
	none := m.ifMatch(t, path)
	m.must(t, "status 409", "PUT "+path, "--json", strings.Replace(share, `","adjust`, `/missing","adjust`, 1))
	m.must(t, `"node":"NODE2"`, "PUT "+path+"?dryRun=true", "--json", share)
	m.must(t, `"resource":"File Share Witness"`, "PUT "+path, "--json", share, none)
	m.await(t, `"votes":3,`, "GET /quorum")
	m.must(t, "status 412", "DELETE "+path, none)

	m.must(t, "status 20", "DELETE "+path+"?keepResource=true")
	m.await(t, "status 200", "PUT "+path+"?dryRun=true", "--json", `{"resource":"File Share Witness"}`)
	m.must(t, `"kind":"none"`, "GET "+path)
	m.must(t, "status 200", "PUT "+path, "--json", `{"resource":"File Share Witness"}`)
	m.must(t, `"kind":"share"`, "GET "+path)
	m.must(t, "status 20", "DELETE "+path, m.ifMatch(t, path))
	m.must(t, "status 404", "GET /resources/File%20Share%20Witness")
}

func (m membership) join(t *testing.T) {
	revoked := m.invite(t, "command")
	m.must(t, "status 204", "DELETE /join-tokens")
	if _, err := m.third.Clusd("", revoked...); err == nil {
		t.Fatal("a revoked token has admitted a node")
	}
	_, err := m.third.Clusd("", m.invite(t, "command")...)
	succeed(t, err)
	succeed(t, m.third.Start())
	m.await(t, `"node":"NODE3","version"`, "GET /node-processes")
}

func (m membership) logs(t *testing.T) {
	second := m.httpAPI
	second.host = m.c.Nodes[1].Address()
	second.must(t, "status 403", "GET /audit", "-u", reader+":"+nodes.Password)
	m.must(t, `"node":"NODE2"`, "GET /audit?refused=true&account="+reader)
	m.must(t, `"call":"evictNode"`, "GET /audit?text=evict+node+NODE3")
	m.must(t, `"call":"createJoinToken"`, "GET /audit?text=join+token")
	m.must(t, `"call":"revokeJoinTokens"`, "GET /audit?text=join+token")
	m.await(t, `"node":"NODE3","level":"info"`, "GET /log?text=serving")
	for _, log := range []string{"/log", "/audit"} {
		m.must(t, `{"entries":[],"more":false,"missing":[]}`, "GET "+log+"?text=clusd1.") // begins a token
	}
	succeed(t, m.third.Stop())
	m.await(t, `"missing":[{"node":"NODE3"`, "GET /log?limit=1")
}

func (m membership) fence(t *testing.T) {
	m.c.Group(t, "Fencing", nodes.Resource{Name: "Switch", Type: "stonith:fence_mock", Properties: []string{"Plugs=NODE3"}})
	m.c.OnlineGroup(t, "Fencing")
	m.await(t, "status 204", "POST /nodes/NODE3/fence?dryRun=true")
	m.must(t, `"state":"fenced"`, "POST /nodes/NODE3/fence?wait=25")
	m.must(t, `"device":"Switch"`, "GET /nodes/NODE3/fence")
}
