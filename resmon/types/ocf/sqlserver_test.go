//go:build system || long

package ocf_test

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"clusd/resmon"
	"clusd/resmon/types"
)

// availabilityGroup stands in for ocf:mssql:ag and its server. It makes the same queries, and gives
// the same exit codes. The replica runs without the agent, and its role is in the file "role".
const availabilityGroup = `#!/bin/sh
D=$(dirname "$0")/../test R=$OCF_RESOURCE_INSTANCE
if [ "$1" = meta-data ]; then exec "$D/x" meta-data; fi
echo "$1" >>"$D/actions"
role=$(cat "$D/role")
become() { printf %s "$1" >"$D/role"; }
primary() { crm_resource -r "$R" --locate | sed -n 's/.* running on: \(.*\) Promoted$/\1/p'; }
case $1 in
start) [ "$role" = PRIMARY ] && exit 8; crm_master -v 10 -l reboot;;
stop) [ "$role" != PRIMARY ] || become RESOLVING;;
monitor)
	attrd_updater -n "$R-lease-expiry" -U "" -p
	case $role/$(primary) in
	PRIMARY/ | PRIMARY/n1) exit 8;;
	*/n1) exit 1;;
	PRIMARY/* | RESOLVING/?*) become SECONDARY;;
	esac;;
notify) attrd_updater -n "$R-sequence-number" -U "$(cat "$D/sequence")" -p;;
promote)
	numbers=$(attrd_updater -n "$R-sequence-number" -QA | sed -n 's/^name="[^"]*" host="\([^"]*\)" value="\([0-9]*\)"$/\2 \1/p' | sort -n)
	own=$(echo "$numbers" | sed -n "s/ $OCF_RESKEY_CRM_meta_notify_promote_uname\$//p")
	[ "$(echo "$numbers" | wc -l)" -ge 2 ] && [ "$own" = "$(echo "$numbers" | tail -1 | cut -d' ' -f1)" ] ||
		{ echo "ocf-exit-reason:the replica is behind"; exit 1; }
	become PRIMARY;;
demote)
	until [ -n "$(attrd_updater -n "$R-lease-expiry" -Q)" ]; do sleep 1; done
	[ "$role" != PRIMARY ] || become RESOLVING;;
esac
exit 0
`

// install writes another agent, named PROVIDER/NAME, into the same folder of agents.
func (dir agentDir) install(t *testing.T, name, text string) {
	t.Helper()
	if err := os.MkdirAll(filepath.Join(string(dir), "..", filepath.Dir(name)), 0o755); err != nil {
		t.Fatal(err)
	}
	dir.write(t, "../"+name, text)
}

func (c *clone) retype(name string) { c.instance.Type, c.role.Clone.Instance.Type = name, name }

// promoteAnnounced runs the notification before a promotion, and then the promotion.
func (c *clone) promoteAnnounced(want resmon.EventKind) resmon.Event {
	c.T.Helper()
	n := types.Notice{When: "pre", Operation: "promote", Nodes: []string{"n1"}, Active: []string{"n1", "n2", "n3"}}
	pre, _ := json.Marshal(n)
	if _, status, err := c.Control(c.T.Context(), resmon.ControlRequest{Resource: c.instance, Code: types.ControlNotify, In: pre}); status != 0 || err != nil {
		c.T.Fatalf("notify: %d, %v", status, err)
	}
	n.When = ""
	input, _ := json.Marshal(n)
	e := c.EndWith(resmon.Online, c.role, input)
	if e.Kind != want {
		c.T.Fatalf("the promotion ended with %+v", e)
	}
	return e
}

// The cluster calls n1 promoted throughout, as it does until it has heard of a demotion.
func TestSQLServerWithStandIn(t *testing.T) {
	c := newClone(t, nil)
	c.cluster.Primary = "n1"
	c.dir.install(t, "mssql/ag", availabilityGroup)
	c.retype("ocf:mssql:ag")
	c.dir.write(t, "role", "SECONDARY")
	if err := c.cluster.SetAttribute(t.Context(), "", types.Attribute{Lifetime: types.Reboot, Node: "n2", Name: "st-sequence-number"}, new("7")); err != nil {
		t.Fatal(err)
	}
	c.Run(resmon.Check, c.instance, resmon.Stopped)
	c.Run(resmon.Online, c.instance, resmon.Onlined)

	c.dir.write(t, "sequence", "6")
	if e := c.promoteAnnounced(resmon.OnlineFailed); !e.Proved || !strings.Contains(e.Reason, "behind") {
		t.Errorf("promotion of a replica that is behind: %+v", e)
	}
	c.Run(resmon.Offline, c.instance, resmon.Stopped)

	// A switchover leaves the instance running.
	c.dir.write(t, "sequence", "7")
	c.Run(resmon.Online, c.instance, resmon.Onlined)
	c.promoteAnnounced(resmon.Onlined)
	c.dir.write(t, "actions", "")
	c.Run(resmon.Offline, c.role, resmon.Stopped)
	c.Run(resmon.Offline, c.instance, resmon.Stopped)
	if got := c.read("actions"); got != "demote\nmonitor\nstop\n" || c.read("role") != "RESOLVING" {
		t.Errorf("the replica is %s after %q", c.read("role"), got)
	}

	// Without the cluster, demote would never end.
	c.Run(resmon.Online, c.instance, resmon.Onlined)
	c.promoteAnnounced(resmon.Onlined)
	c.cluster.Fail(os.ErrDeadlineExceeded)
	c.dir.write(t, "actions", "")
	c.Run(resmon.Terminate, c.role, resmon.Stopped)
	if got := c.read("actions"); strings.Contains(got, "demote") || c.read("role") != "RESOLVING" {
		t.Errorf("the replica is %s after %q", c.read("role"), got)
	}
	c.Run(resmon.Terminate, c.instance, resmon.Stopped)
}
