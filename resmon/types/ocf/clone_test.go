//go:build system || long

package ocf_test

import (
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"clusd/resmon"
	"clusd/resmon/guard"
	"clusd/resmon/internal/crm/crmtest"
	"clusd/resmon/types"
	"clusd/resmon/types/ocf"
	"clusd/resmon/types/typetest"
)

// promotable is an agent with a server process. It is promoted while the server runs and the file
// "promoted" exists. A file ACTION.sh in its directory runs before the action. Like pgsql, it repeats
// a failed command for ever.
const promotable = `#!/bin/sh
D=$(dirname "$0")
if [ "$1" = meta-data ]; then cat <<END
<resource-agent name="x"><parameters><parameter name="port"><content type="string"/></parameter></parameters>
<actions><action name="start"/><action name="stop"/><action name="monitor"/>
<action name="promote"/><action name="demote"/><action name="notify"/></actions></resource-agent>
END
exit 0; fi
env >"$D/$1.new"; mv "$D/$1.new" "$D/$1.env"
test -e "$D/$1.sh" && . "$D/$1.sh"
runs() { grep -qs sleep "/proc/$(cat "$D/pid" 2>/dev/null || echo none)/cmdline"; }
score() { until crm_attribute -p "$@"; do sleep 1; done; }
case $1 in
start) rm -f "$D/promoted"; setsid $LAUNCH sleep 9876 & echo $! >"$D/pid"; score -v 5;;
stop) score -D; runs && test -e "$D/promoted" && exit 8; while runs; do kill -9 $(cat "$D/pid"); done;;
promote) touch "$D/promoted";;
demote) score -v 1; rm -f "$D/promoted";;
monitor) runs || exit 7; test -e "$D/promoted" && exit 8;;
esac
exit 0
`

// clone is an instance of that agent with its role, on one node.
type clone struct {
	*typetest.Node
	dir            agentDir
	cluster        *crmtest.Cluster
	instance, role types.Resource
}

func newClone(t *testing.T, properties types.Properties) *clone {
	t.Helper()
	c := &clone{dir: newAgent(t), cluster: &crmtest.Cluster{}}
	c.dir.write(t, "x", promotable)
	r, err := registry()
	if err != nil {
		t.Fatal(err)
	}
	c.Node = typetest.Start(t, r)
	c.UseCluster(cutOff{c.cluster})
	of := types.Clone{Name: "st", Max: 3, Number: 2, PromotedMax: 1, Notify: true}
	c.instance = types.Resource{
		ID: "00000000-0000-0000-0000-00000000000a", Name: "instance", Type: "ocf:test:x", Group: "a", Node: "N1", Clone: new(of),
		Properties: properties, LooksAlive: time.Hour, IsAlive: time.Hour,
	}
	of.Instance = new(c.instance)
	c.role = types.Resource{
		ID: "00000000-0000-0000-0000-00000000000b", Name: "role", Type: types.PromotionType, Group: "b", Node: "N1", Clone: &of,
		Properties: types.Properties{types.PromotionOf: "st"},
	}
	return c
}

func (c *clone) read(name string) string {
	b, _ := os.ReadFile(filepath.Join(string(c.dir), name))
	return string(b)
}

func (c *clone) promote() {
	c.T.Helper()
	c.Run(resmon.Online, c.instance, resmon.Onlined)
	c.Run(resmon.Online, c.role, resmon.Onlined)
}

// server returns the state of the agent's server: gone, frozen or running.
func (c *clone) server() string {
	proc := "/proc/" + strings.TrimSpace(c.read("pid"))
	if name, _ := os.ReadFile(proc + "/cmdline"); !strings.Contains(string(name), "9876") {
		return "gone"
	}
	groups, _ := os.ReadFile(proc + "/cgroup")
	_, group, _ := strings.Cut(strings.TrimSpace(string(groups)), "0::")
	for _, root := range []string{"/sys/fs/cgroup", "/sys/fs/cgroup/unified"} {
		if events, _ := os.ReadFile(root + group + "/cgroup.events"); strings.Contains(string(events), "frozen 1") {
			return "frozen"
		}
	}
	return "running"
}

func (c *clone) wantEnv(action string, variables ...string) {
	c.T.Helper()
	env := "\n" + c.read(action+".env")
	for _, v := range variables {
		if v = strings.Replace(v, "meta_", "OCF_RESKEY_CRM_meta_", 1); !strings.Contains(env, "\n"+v+"\n") {
			c.T.Errorf("%s lacks %q:%s", action, v, env)
		}
	}
}

func TestPromotion(t *testing.T) {
	c := newClone(t, types.Properties{"port": "1", ocf.PromoteTimeout: uint32(41000), ocf.DemoteTimeout: uint32(42000), ocf.NotifyTimeout: uint32(43000)})
	if e := c.Run(resmon.Online, c.role, resmon.OnlineFailed); !e.Proved || c.read("promote.env") != "" {
		t.Errorf("role without an instance: %+v", e)
	}
	alone := c.instance
	alone.ID, alone.Clone = "00000000-0000-0000-0000-00000000000c", nil
	if e := c.Run(resmon.Online, alone, resmon.OnlineFailed); !e.Proved || e.Retry != types.RetryNowhere || !strings.Contains(e.Reason, "--promotable") {
		t.Errorf("outside of a clone: %+v", e)
	}

	c.Run(resmon.Online, c.instance, resmon.Onlined)
	c.wantEnv("start", "OCF_RESOURCE_INSTANCE=st", "meta_on_node=n1", "meta_clone=2", "meta_clone_max=3", "meta_promotable=true", "meta_master_max=1", "meta_notify=true")
	if score, err := c.cluster.Attribute(t.Context(), "", types.Attribute{Lifetime: types.Reboot, Name: "master-st"}); score != "5" {
		t.Errorf("score %q, %v", score, err)
	}
	notice, _ := json.Marshal(types.Notice{When: "pre", Operation: "promote", Nodes: []string{"n1"}, Active: []string{"n1", "n2"}, Inactive: []string{"n3"}})
	if _, status, err := c.Control(t.Context(), resmon.ControlRequest{Resource: c.instance, Code: types.ControlNotify, In: notice}); status != 0 || err != nil {
		t.Errorf("notify: %d, %v", status, err)
	}
	c.wantEnv("notify", "meta_notify_type=pre", "meta_notify_operation=promote", "meta_notify_promote_uname=n1", "meta_notify_slave_uname=n1 n2",
		"meta_notify_master_uname= ", "meta_timeout=43000")

	// The role promotes the server that is running, whatever has been configured since.
	changed := *c.role.Clone.Instance
	changed.Properties = maps.Clone(changed.Properties)
	changed.Properties["port"] = "2"
	c.role.Clone.Instance = &changed
	c.Run(resmon.Check, c.role, resmon.Stopped)
	c.Run(resmon.Online, c.role, resmon.Onlined)
	c.wantEnv("promote", "OCF_RESKEY_port=1", "OCF_RESOURCE_INSTANCE=st", "meta_timeout=41000")
	c.Run(resmon.Check, c.role, resmon.Active)
	c.Run(resmon.Offline, c.role, resmon.Stopped)
	c.wantEnv("demote", "meta_timeout=42000")
	if c.server() != "running" {
		t.Error("demote has stopped the instance")
	}

	// An instance is demoted before it is stopped.
	c.Run(resmon.Online, c.role, resmon.Onlined)
	c.Run(resmon.Offline, c.instance, resmon.Stopped)
	c.Run(resmon.Offline, c.role, resmon.Stopped)
}

// A role counts as stopped only when the instance is no primary. Whatever goes wrong with the role
// stops the instance, which reports that without waiting for a poll.
func TestRoleEndsWithInstance(t *testing.T) {
	c := newClone(t, types.Properties{ocf.DemoteTimeout: uint32(1000)})
	for name, demote := range map[string]string{
		"fails": "exit 1", "lies": "exit 0", "hangs": "sleep 600", "stops the server": `kill -9 $(cat "$D/pid")`,
	} {
		c.dir.write(t, "demote.sh", demote)
		c.promote()
		c.Run(resmon.Offline, c.role, resmon.Stopped)
		if got := c.server(); got != "gone" {
			t.Errorf("demote %s: the server is %s", name, got)
		}
		c.failure()
	}
	c.dir.write(t, "demote.sh", "")
	c.dir.write(t, "promote.sh", `touch "$D/promoted"; exit 1`)
	c.Run(resmon.Online, c.instance, resmon.Onlined)
	if e := c.Run(resmon.Online, c.role, resmon.OnlineFailed); !e.Proved || c.server() != "gone" {
		t.Errorf("failed promote: %+v, and the server is %s", e, c.server())
	}
	c.failure()
}

// An instance fails if it changes its role by itself.
func TestWrongRole(t *testing.T) {
	c := newClone(t, nil)
	c.instance.LooksAlive = 50 * time.Millisecond
	c.Run(resmon.Online, c.instance, resmon.Onlined)
	c.dir.write(t, "promoted", "")
	if e := c.failing(); !strings.Contains(e.Reason, "does not have the promoted role") || c.server() != "gone" {
		t.Errorf("%+v, and the server is %s", e, c.server())
	}
	c.Run(resmon.Terminate, c.instance, resmon.Stopped)
	c.promote()
	c.dir.write(t, "monitor.sh", `rm -f "$D/promoted"`)
	if e := c.failure(); !strings.Contains(e.Reason, "no longer promoted") {
		t.Errorf("%+v", e)
	}
}

// The commands work for another user without an environment, but only within an action.
func TestCommandsOfOtherUser(t *testing.T) {
	c := newClone(t, nil)
	// The directory of the test binary is private, so the binary is opened before the user changes.
	c.dir.write(t, "start.sh", `exec 7<"$HA_SBIN_DIR/crm_node"
setpriv --reuid=65534 --regid=65534 --clear-groups env -i bash -c "(exec -a $HA_SBIN_DIR/crm_node /dev/fd/7 -p)" >"$D/nodes" 2>&1`)
	c.Run(resmon.Online, c.instance, resmon.Onlined)
	if got := c.read("nodes"); got != "n1 n2 n3 \n" {
		t.Errorf("crm_node -p printed %q", got)
	}
	_, dir, _ := strings.Cut(c.read("start.env"), "HA_SBIN_DIR=")
	dir, _, _ = strings.Cut(dir, "\n")
	if out, err := exec.Command(dir+"/crm_node", "-p").CombinedOutput(); err == nil || !strings.Contains(string(out), "only a running action") {
		t.Errorf("outside of an action: %v, %s", err, out)
	}
}

// When the lease ends, the primary is frozen or dead, whatever the agent and the stop times say.
func TestPrimaryAtEndOfLease(t *testing.T) {
	const leaveCgroup = `LAUNCH="$D/leave"`
	for _, test := range []struct {
		name, start string
		suspend     uint32
		want        string
	}{
		{"killed", "", 0, "gone"},
		{"killed outside of its cgroup", leaveCgroup, 0, "gone"},
		{"suspended", "", 1, "frozen"},
		{"not suspended outside of its cgroup", leaveCgroup, 1, "gone"},
	} {
		t.Run(test.name, func(t *testing.T) {
			c := newClone(t, types.Properties{types.AllowSuspend: test.suspend})
			if !c.Status().Cgroups {
				t.Fatal("needs a writable cgroup v2 hierarchy")
			}
			c.dir.write(t, "leave", fmt.Sprintf(`#!/bin/sh
echo $$ >"$(findmnt -nt cgroup2 -o TARGET | head -1)$(sed -n s/^0:://p /proc/%d/cgroup)/cgroup.procs" && exec env -i "$@"`, os.Getpid()))
			c.dir.write(t, "start.sh", test.start)
			c.instance.StopTime = time.Hour
			c.promote()
			for _, action := range []string{"demote.sh", "stop.sh"} { // only the guardian can end the server
				c.dir.write(t, action, `grep -qs sleep /proc/$(cat "$D/pid")/cmdline && sleep 600`)
			}
			c.cluster.Fail(os.ErrDeadlineExceeded)
			c.StopBudget(time.Second)
			c.Lease(2, guard.Now()+int64(2*time.Second))
			typetest.Until(t, "the server is "+test.want, func() (string, bool) { return c.server(), c.server() == test.want })
			if test.want == "frozen" {
				c.Lease(3, guard.Now()+int64(time.Hour)) // the cluster has declared the node down
			}
			c.Run(resmon.Terminate, c.role, resmon.Stopped)
			if got := c.server(); got != "gone" {
				t.Errorf("the role has stopped, and the server is %s", got)
			}
			c.Run(resmon.Terminate, c.instance, resmon.Stopped)
		})
	}
}
