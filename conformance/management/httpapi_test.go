//go:build system || long

package management

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"clusd/conformance/nodes"
	"clusd/internal/testkit/need"
)

// httpAPI calls the HTTP API with curl, which trusts only the cluster's certificate.
type httpAPI struct {
	c           *nodes.Cluster
	host        string
	certificate string
	logon       []string // arguments of curl
}

func (a httpAPI) try(t *testing.T, want, request string, args ...string) error {
	t.Helper()
	method, path, _ := strings.Cut(request, " ")
	args = slices.Concat([]string{"-sS", "-m", "30", "--connect-timeout", "1", "--cacert", a.certificate, "-X", method}, a.logon, args)
	out, err := runClient(t, a.c, "", "curl", append(args, "https://"+a.host+":3347/api/v1"+path)...)
	if err == nil && !strings.Contains(out, want) {
		err = fmt.Errorf("%s: no %s in %s", request, want, out)
	}
	return err
}

func (a httpAPI) must(t *testing.T, want, request string, args ...string) {
	t.Helper()
	if err := a.try(t, want, request, args...); err != nil {
		t.Fatal(err)
	}
}

func (a httpAPI) await(t *testing.T, want, request string, args ...string) {
	t.Helper()
	nodes.Wait(t, func() error { return a.try(t, want, request, args...) })
}

// sharedCertificate waits until all nodes have the same certificate, and returns a copy of it.
func sharedCertificate(t *testing.T, c *nodes.Cluster) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "cluster.crt")
	nodes.Wait(t, func() error {
		var first []byte
		for _, n := range c.Nodes {
			data, err := os.ReadFile(filepath.Join(n.StateDir(), "cluster.crt"))
			if err != nil || first != nil && !bytes.Equal(first, data) {
				return fmt.Errorf("%s has no certificate or another one (%w)", n, err)
			}
			first = data
		}
		if err := os.WriteFile(path, first, 0o600); err != nil {
			return err
		}
		return nodes.Each(c.Nodes, func(n *nodes.Node) error {
			return httpAPI{c: c, host: n.Address(), certificate: path}.try(t, "openapi:", "GET /openapi.yaml")
		})
	})
	return path
}

// TestOwnCertificate gives a node a certificate from OpenSSL, and replaces it while the node runs.
func TestOwnCertificate(t *testing.T) {
	need.Programs(t, "curl", "openssl")
	dir := t.TempDir()
	certificate, key := filepath.Join(dir, "own.crt"), filepath.Join(dir, "own.key")
	issue := func(n *nodes.Node) error {
		return nodes.Command("", "openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-noenc",
			"-subj", "/CN=own", "-addext", "subjectAltName=IP:"+n.Address(), "-out", certificate, "-keyout", key)
	}
	c := nodes.Start(t, nodes.Options{
		Nodes: 1, Before: issue, Config: fmt.Sprintf("http: {port: 3347}\ntls: {certificate: %q, key: %q}\n", certificate, key),
	})
	api := httpAPI{c, c.Nodes[0].Address(), certificate, []string{"-u", nodes.User + ":" + nodes.Password}}
	api.await(t, `"name":"`+nodes.ClusterName+`"`, "GET /cluster")
	if err := issue(c.Nodes[0]); err != nil {
		t.Fatal(err)
	}
	api.await(t, `"name":"`+nodes.ClusterName+`"`, "GET /cluster")
}

// sentEvent is an event that a node has passed to the script.
type sentEvent struct{ ID, Kind, Node, Group, From string }

// awaitEvent waits until the script has received an event. It fails the test if another one has
// come twice.
func awaitEvent(t *testing.T, file string, want sentEvent) {
	t.Helper()
	nodes.Wait(t, func() error {
		data, err := os.ReadFile(file)
		seen, found := map[string]bool{}, false
		for line := range bytes.Lines(data) {
			var e sentEvent
			if json.Unmarshal(line, &e) == nil && seen[e.ID] {
				t.Fatalf("the event %s has come twice:\n%s", e.ID, data)
			}
			seen[e.ID], e.ID = true, ""
			found = found || e == want
		}
		if err == nil && !found {
			err = fmt.Errorf("no event %+v in:\n%s", want, data)
		}
		return err
	})
}

// TestHTTPAPI manages a cluster through its address, while the node that has the address and leads
// is lost. The session and the certificate stay valid, and each event is sent once.
// beginWait makes a request wait for a move that cannot begin. end cancels the move, and checks that
// the request has lasted until then.
func beginWait(t *testing.T, a httpAPI) (end func()) {
	t.Helper()
	a.must(t, `"name":"Locked"`, "POST /groups", "--json", `{"name":"Locked","common":{"LockedFromMoving":1}}`)
	answered := make(chan error, 1)
	go func() {
		answered <- a.try(t, "the move was cancelled", "POST /groups/Locked/move?wait=60", "-m", "70", "--json", `{"queue":true}`)
	}()
	a.await(t, `"state":"Pending"`, "GET /groups/Locked")
	return func() {
		a.must(t, `"done"`, "POST /groups/Locked/cancel")
		if err := <-answered; err != nil {
			t.Error(err)
		}
		a.must(t, "", "DELETE /groups/Locked")
	}
}

func TestHTTPAPI(t *testing.T) {
	need.Programs(t, "curl")
	dir := t.TempDir()
	script, events, jar := filepath.Join(dir, "hook"), filepath.Join(dir, "events"), filepath.Join(dir, "cookies")
	if err := os.WriteFile(script, []byte("#!/bin/sh\ncat >>'"+events+"'\n"), 0o700); err != nil {
		t.Fatal(err)
	}
	c := start(t, nodes.Options{Nodes: 3, Config: fmt.Sprintf("http: {port: 3347}\nevents: {script: %q}\n", script)})
	lost := c.WaitLeader(t)
	other := c.Next(lost)
	basic := httpAPI{c, other.Address(), sharedCertificate(t, c), []string{"-u", nodes.User + ":" + nodes.Password}}
	basic.must(t, `"name":"Web"`, "POST /groups", "--json",
		`{"name":"Web","online":true,"preferredOwners":["`+other.Name+`"],`+
			`"resources":[{"name":"app","type":"Generic Application","private":{"CommandLine":"/bin/sh -c \"echo hello; sleep 1000\""}}]}`)
	basic.await(t, `"text":"hello"`, "GET /resources/app/output")
	basic.must(t, `"checks":[`, "POST /validation")
	basic.must(t, "ERROR_ACCESS_DENIED", "POST /groups/Web/offline", "-u", reader+":"+nodes.Password)
	for _, group := range []string{"Web", "Cluster Group"} {
		if c.WaitOnline(t, group, nil) != lost {
			basic.must(t, `"status":"done","state":"Online","node":"`+lost.Name+`"`,
				"POST /groups/"+strings.ReplaceAll(group, " ", "%20")+"/move?wait=25", "--json", `{"node":"`+lost.Name+`"}`)
		}
	}
	awaitEvent(t, events, sentEvent{Kind: "group-moved", Group: "Web", From: other.Name, Node: lost.Name})

	// nodes.User is a different account on each node, so its sessions cannot move.
	if _, err := other.Clusd(nodes.Password+"\n", "user", "add", "operator"); err != nil {
		t.Fatal(err)
	}
	console := httpAPI{c, clusterAddress.Addr().String(), basic.certificate, []string{"-b", jar, "-c", jar, "-H", "X-Requested-With: test"}}
	console.await(t, `"node":"`+lost.Name+`"`, "POST /session", "--json", `{"user":"operator","password":"`+nodes.Password+`"}`)
	console.await(t, "survives the loss of any one node", "GET /overview")
	console.must(t, `"group":"Web","from":"`+lost.Name+`"`, "POST /whatif", "--json", `{"event":"evict","node":"`+lost.Name+`"}`)
	console.must(t, `"group":"Web","from":"`+lost.Name+`"`, "POST /whatif", "--json", `{"event":"node-down","node":"`+lost.Name+`"}`)
	endWait := beginWait(t, basic)
	if err := lost.Crash(); err != nil {
		t.Fatal(err)
	}
	owner := c.WaitElsewhere(t, "Web", lost)
	endWait()
	console.await(t, `node \"`+lost.Name+`\" is Down`, "GET /overview")
	console.await(t, `"node":"`+owner.Name+`","time"`, "GET /resources/app/merged-output")
	console.must(t, `"problems":{"`+lost.Name+`"`, "GET /resources/app/merged-output")
	console.must(t, `"kind":"node-loss"`, "GET /history?group=Web&limit=1&moves=true")
	awaitEvent(t, events, sentEvent{Kind: "node-down", Node: lost.Name})
	awaitEvent(t, events, sentEvent{Kind: "group-moved", Group: "Web", From: lost.Name, Node: owner.Name})

	if err := lost.Restart(); err != nil {
		t.Fatal(err)
	}
	c.WaitActive(t)
	basic.must(t, `"status":"done"`, "POST /nodes/"+owner.Name+"/drain?wait=25", "--json", `{"node":"`+lost.Name+`"}`)
	basic.must(t, `"drain":"Completed"`, "GET /nodes/"+owner.Name) // the cluster's address may be moving
	awaitEvent(t, events, sentEvent{Kind: "group-moved", Group: "Web", From: owner.Name, Node: lost.Name})

	// A program that exits at once is online for a moment, again and again.
	basic.must(t, `"wait":"failed"`, "POST /groups?wait=25", "--json",
		`{"name":"Bad","online":true,"resources":[{"name":"bad","type":"Generic Application","private":{"CommandLine":"/bin/false"}}]}`)
}
