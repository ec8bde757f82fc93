//go:build system || long

package ocf_test

import (
	"encoding/json"
	"testing"
	"time"

	"clusd/resmon"
	"clusd/resmon/types"
)

// failing waits for the failure of the instance, which leaves it as it is.
func (c *clone) failing() resmon.Event {
	c.T.Helper()
	return c.Wait("the failure of the instance", func(e resmon.Event) bool { return e.Kind == resmon.Failing && e.Resource == c.instance.ID })
}

// failure waits for the failure of the instance, and then stops it as the planner would.
func (c *clone) failure() resmon.Event {
	c.T.Helper()
	e := c.failing()
	c.Run(resmon.Terminate, c.instance, resmon.Stopped)
	return e
}

// The next promotion does not wait long for an instance that was refused and does not stop.
func TestRefusedInstanceIsKilled(t *testing.T) {
	c := newClone(t, nil)
	c.Run(resmon.Online, c.instance, resmon.Onlined)
	c.dir.write(t, "promote.sh", "exit 1")
	c.dir.write(t, "stop.sh", `grep -qs sleep /proc/$(cat "$D/pid")/cmdline && sleep 600`)
	if e := c.Run(resmon.Online, c.role, resmon.OnlineFailed); !e.Proved || c.server() != "gone" {
		t.Errorf("%+v, and the server is %s", e, c.server())
	}
	c.failure()
}

// A failed instance is notified before its stop, and the stop has the same lists.
func TestFailedInstanceIsNotified(t *testing.T) {
	c := newClone(t, nil)
	c.instance.LooksAlive = 50 * time.Millisecond
	c.Run(resmon.Online, c.instance, resmon.Onlined)
	c.dir.write(t, "monitor.sh", "runs() { grep -qs sleep /proc/$(cat $D/pid)/cmdline; }; runs && exit 1")
	c.failing()
	own := []string{"n1"}
	notice, _ := json.Marshal(types.Notice{When: "pre", Operation: "stop", Nodes: own, Change: &types.Change{
		Instances: []string{"n3", "n2", "n1"}, Active: []string{"n1", "n2"}, Promoted: []string{"n2"}, Stop: own, Start: own,
	}})
	if _, status, err := c.Control(t.Context(), resmon.ControlRequest{Resource: c.instance, Code: types.ControlNotify, In: notice}); status != 0 || err != nil {
		t.Errorf("notify: %d, %v", status, err)
	}
	if c.server() != "running" || c.read("stop.env") != "" {
		t.Error("the instance was stopped before its notification")
	}
	c.Run(resmon.Terminate, c.instance, resmon.Stopped)
	for _, action := range []string{"notify", "stop"} {
		c.wantEnv(action, "meta_notify_stop_uname=n1", "meta_notify_start_resource=st:2", "meta_notify_master_uname=n2", "meta_notify_promoted_resource=st:1",
			"meta_notify_slave_uname=n1", "meta_notify_inactive_resource=st:0", "meta_notify_demote_uname= ", "meta_notify_all_uname=n1 n2 n3")
	}
}
