//go:build system || long

package management

import (
	"encoding/json"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"clusd/conformance/nodes"
	"clusd/internal/testkit/need"
)

// fetch returns the body of a successful request.
func (a httpAPI) fetch(t *testing.T, path string, args ...string) string {
	t.Helper()
	args = slices.Concat([]string{"-sS", "--fail-with-body", "--cacert", a.certificate}, a.logon, args)
	out, err := runClient(t, a.c, "", "curl", append(args, "https://"+a.host+":3347/api/v1"+path)...)
	if err != nil {
		t.Fatal(err)
	}
	return out
}

// playbook runs the playbook of the manual.
type playbook struct {
	api   httpAPI
	token string
	login string // the secret of the manifest
}

// run expects texts in the output, which ends with the numbers of changed and failed tasks.
func (p playbook) run(t *testing.T, args []string, texts ...string) {
	t.Helper()
	path, err := filepath.Abs("../../docs/playbook.yaml")
	if err != nil {
		t.Fatal(err)
	}
	out, err := runClient(t, p.api.c, "", "env", append([]string{
		"CLUSD_TOKEN=" + p.token, "WEB_LOGIN=" + p.login, "ANSIBLE_PIPELINING=1", "ansible-playbook", "-vvv", path,
		"-e", fmt.Sprintf("clusd_url=https://%s:3347 clusd_certificate=%s", p.api.host, p.api.certificate),
	}, args...)...)
	if (err != nil) != slices.Contains(texts, "failed=1") {
		t.Fatalf("%v: unexpected exit status:\n%s", args, out)
	}
	for _, text := range texts {
		if !strings.Contains(out, text) {
			t.Fatalf("%v: no %s in:\n%s", args, text, out)
		}
	}
	if strings.Contains(out, p.token) || strings.Contains(out, "planted") {
		t.Fatalf("%v: the output has a secret:\n%s", args, out)
	}
}

// leavesAlone is like run, and checks that the settings stay the same.
func (p playbook) leavesAlone(t *testing.T, args []string, texts ...string) {
	t.Helper()
	settings := func() string { return p.api.fetch(t, "/export") + p.api.fetch(t, "/cluster/timing") }
	before := settings()
	p.run(t, args, texts...)
	if after := settings(); after != before {
		t.Fatalf("%v has changed the cluster from\n%s\nto\n%s", args, before, after)
	}
}

// startForAnsible forms a cluster with the HTTP API and a token.
func startForAnsible(t *testing.T) playbook {
	t.Helper()
	need.Programs(t, "ansible-playbook", "curl")
	c := start(t, nodes.Options{Config: "http: {port: 3347}\n"})
	api := httpAPI{c, clusterAddress.Addr().String(), sharedCertificate(t, c), []string{"-u", nodes.User + ":" + nodes.Password}}
	api.await(t, nodes.ClusterName, "GET /cluster")
	api.fetch(t, "/accounts", "--json", `{"name":"ansible","access":"all","password":"`+nodes.Password+`"}`)
	var token struct{ Secret string }
	created := api.fetch(t, "/tokens", "--json", `{"name":"deploy","account":"ansible","access":"all"}`)
	if err := json.Unmarshal([]byte(created), &token); err != nil {
		t.Fatal(err)
	}
	return playbook{api, token.Secret, "planted-ü😀"}
}

func TestAnsible(t *testing.T) {
	p, check := startForAnsible(t), []string{"--check"}
	p.leavesAlone(t, check, "changed=2", "create group")
	p.run(t, nil, "changed=2", "create group")
	p.api.must(t, `"state":"Online"`, "GET /groups/Web")
	p.api.must(t, `"current":{"profile":"tolerant"`, "GET /cluster/timing")
	p.leavesAlone(t, nil, "changed=0")
	p.leavesAlone(t, check, "changed=0")
}
