//go:build system || long

package ocf_test

import (
	"bytes"
	"os"
	"regexp"
	"strings"
	"testing"

	table "clusd/internal/api/restypes"
	"clusd/resmon"
	"clusd/resmon/internal/crm/crmtest"
	"clusd/resmon/types"
	"clusd/resmon/types/ocf"
	"clusd/resmon/types/typetest"
)

// An agent never acts on a command that clusd cannot answer, even from a process group of its own.
func TestUnansweredCommandEndsAction(t *testing.T) {
	c := newClone(t, nil)
	for command, script := range map[string]string{
		"cibadmin -Q --xpath //primitive": `[ -n "$(cibadmin -Q --xpath //primitive)" ] || echo yes >"$D/wiped"`,
		"crm_simulate -Ls":                `timeout 60 sh -c '$HA_SBIN_DIR/crm_simulate -Ls; echo yes >"$0/wiped"' "$D"`,
	} {
		c.dir.write(t, "start.sh", script)
		if e := c.Run(resmon.Online, c.instance, resmon.OnlineFailed); !e.Proved || !strings.Contains(e.Reason, command) || c.read("wiped") != "" {
			t.Errorf("%s: %+v, wiped: %q", command, e, c.read("wiped"))
		}
	}

	// Such a command in stop, or in the probe after it, is no reason to fence the node.
	c.dir.write(t, "start.sh", "")
	c.Run(resmon.Online, c.instance, resmon.Onlined)
	c.dir.write(t, "stop.sh", "crm_failcount -D")
	c.dir.write(t, "monitor.sh", "crm_failcount -G")
	c.Run(resmon.Offline, c.instance, resmon.Stopped)
	if got := c.server(); got != "gone" {
		t.Errorf("the server is %s", got)
	}
}

// The agent of an ordinary resource gets clusd's commands too, and not those of Pacemaker.
func TestCommandsOutsideOfClones(t *testing.T) {
	dir, cluster := newAgent(t), &crmtest.Cluster{}
	dir.write(t, "x", strings.Replace(scripted, "start) ", `start) attrd_updater -n "on-$(crm_node -n)" -U yes; `, 1))
	r, err := registry()
	if err != nil {
		t.Fatal(err)
	}
	n := typetest.Start(t, r)
	n.UseCluster(cluster)
	n.Run(resmon.Online, types.Resource{
		ID: "00000000-0000-0000-0000-000000000001", Name: "x", Type: "ocf:test:x", Node: "N1", Properties: types.Properties{"port": uint32(1)},
	}, resmon.Onlined)
	if value, failed := cluster.Attribute(t.Context(), "", types.Attribute{Lifetime: types.Reboot, Name: "on-n1"}); value != "yes" {
		t.Errorf("attribute %q, %v", value, failed)
	}
}

// A stored clone of a refused agent starts, and finds its peers.
func TestStoredCloneOfRefusedAgentRuns(t *testing.T) {
	c := newClone(t, nil)
	c.dir.install(t, "heartbeat/rabbitmq-cluster", "#!/bin/sh\nexec "+string(c.dir)+`/x "$@"`)
	c.retype("ocf:heartbeat:rabbitmq-cluster")
	c.dir.write(t, "start.sh", `crm_attribute -N n2 -l reboot -n peer -v rabbit@n2
cibadmin -Q --xpath "//node_state[@crmd='online']//nvpair[@name='peer']" >"$D/peers"`)
	c.Run(resmon.Online, c.instance, resmon.Onlined)
	if got := c.read("peers"); !strings.Contains(got, `value="rabbit@n2"`) {
		t.Errorf("the peers are %q", got)
	}
}

func TestStatefulOfPacemaker(t *testing.T) {
	c := newClone(t, nil)
	c.dir.install(t, "pacemaker/Stateful", "#!/bin/sh\nexec "+debian+`/pacemaker/Stateful "$@"`)
	c.retype("ocf:pacemaker:Stateful")
	c.promote()
	c.Run(resmon.Check, c.role, resmon.Active)
	c.Run(resmon.Offline, c.role, resmon.Stopped)
	if score, err := c.cluster.Attribute(t.Context(), "", types.Attribute{Lifetime: types.Reboot, Name: "master-st"}); score != "5" {
		t.Errorf("score %q, %v", score, err)
	}
	c.Run(resmon.Offline, c.instance, resmon.Stopped)
}

// Each installed agent that has a role or calls one of Pacemaker's commands has a status.
func TestInstalledAgentsHaveStatus(t *testing.T) {
	kinds, err := ocf.Folder(debian, "").List(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	calls := regexp.MustCompile(`(?m)^[^#\n]*\b(crm_(attribute|master|mon|node|resource|simulate)|attrd_updater|ocf_promotion_score|cibadmin -)`)
	found := 0
	for _, k := range kinds {
		if !table.IsAgent(k.Name) {
			continue
		}
		script, unread := os.ReadFile(k.File)
		if unread != nil {
			t.Fatal(unread)
		}
		if k.Refusal != "" {
			t.Errorf("%s has no row: %s", k.Name, k.Refusal)
		}
		if k.Promotable || bytes.HasPrefix(script, []byte("#!")) && calls.Match(script) {
			if found++; table.Find(k.Name).Status == "" {
				t.Errorf("%s needs a row in internal/api/restypes: read its source", k.Name)
			}
		}
	}
	if found < 30 {
		t.Errorf("only %d agents need a status: are the packages of .ci/packages.txt installed?", found)
	}
}
