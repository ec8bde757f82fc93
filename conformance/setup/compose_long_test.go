//go:build long

package setup

import (
	"strings"
	"testing"

	"clusd/conformance/internal/reader"
	"clusd/conformance/nodes"
	"clusd/internal/testkit/need"
)

// The guide for Compose works with Debian's Docker, and so does what its text promises.
func TestComposeGuide(t *testing.T) {
	need.Programs(t, "dockerd", "docker-compose", "busybox")
	ms := nodes.StartMachines(t, 3)
	r := newReader(t, ms)
	r.Run(t, "clusctl cluster create TESTS --node node1,node2,node3")
	r.Await(t, "clusctl status", allWell)
	r.Follow(t, reader.Steps(t, "guides/compose.md")...)
	r.Await(t, "clusctl status", allWell)
	const warning = "restart policy"
	wantNoWarning := func() {
		if out := r.Run(t, "clusctl validate || true"); !strings.Contains(out, "limits") || strings.Contains(out, warning) {
			t.Errorf("validate says of the guide's stack:\n%s", out)
		}
	}
	wantNoWarning()

	t.Log("a container that has exited is restarted")
	const ask = "curl --silent --max-time 1 http://192.0.2.83:8080/"
	owner := ms.Hosts[1]
	// Compose 1 names it wiki_web_1, and Compose 2 wiki-web-1.
	container := strings.TrimSpace(owner.Must(t, "docker ps --format '{{.Names}}'"))
	owner.Must(t, "docker kill "+container)
	r.Await(t, ask, "node2")

	t.Log("validate warns of a restart policy")
	owner.Await(t, "systemctl is-active wiki", "^active")
	owner.Must(t, "docker update --restart=always "+container)
	r.Await(t, "clusctl validate", "…"+container+"…"+warning+"…")
	r.Run(t, "clusctl resource restart wiki-stack --yes --wait") // its Compose file follows the advice
	wantNoWarning()

	t.Log("a wrong file blocks no move")
	owner.Must(t, "cd /opt/wiki; cp compose.yaml right.yaml; echo oops >>compose.yaml")
	r.Run(t, "clusctl group move Wiki node3 --yes --wait")
	owner.Must(t, `test -z "$(docker ps --all --quiet)"; cd /opt/wiki; mv right.yaml compose.yaml`)

	t.Log("a standby stops a stack that was started by hand")
	owner.Must(t, "cd /opt/wiki; docker-compose up --detach")
	owner.Await(t, "echo left: $(docker ps --all --quiet).", `left: \.`)
	r.Await(t, ask, "node3")
	owner = ms.Hosts[2]

	t.Log("a power cut")
	if err := owner.CutPower(); err != nil {
		t.Fatal(err)
	}
	r.Await(t, ask+" | grep -c 'node[12]'", "1")
}
