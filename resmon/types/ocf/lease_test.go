//go:build system || long

package ocf_test

import (
	"context"
	"testing"
	"time"

	"clusd/resmon"
	"clusd/resmon/guard"
	"clusd/resmon/types"
	"clusd/resmon/types/typetest"
)

// cutOff is a cluster that answers no query about the attribute "far", as on a node that is cut off.
type cutOff struct{ types.Cluster }

func (c cutOff) Attribute(ctx context.Context, resource string, a types.Attribute) (string, error) {
	if a.Name == "far" {
		<-ctx.Done()
		return "", ctx.Err()
	}
	return c.Cluster.Attribute(ctx, resource, a)
}

// When the lease ends during an action, the server is frozen or dead in time, and the node need not
// fence itself. The actions that stop and probe it wait for a cluster that does not answer.
func TestLeaseEndsDuringAction(t *testing.T) {
	const query = "crm_attribute -n far -G\n"
	for _, test := range []struct {
		name, action string
		suspend      uint32
		budget       time.Duration
		stop         string // what the stop action does first
	}{
		{"start, killed", "start", 0, 4 * time.Second, query},
		{"promote, killed", "promote", 0, 4 * time.Second, query},
		{"start, frozen", "start", 1, 2 * time.Second, "sleep 3"},
		{"promote, frozen", "promote", 1, 2 * time.Second, "sleep 3"},
		{"demote, frozen", "demote", 1, 2 * time.Second, "sleep 3"},
	} {
		t.Run(test.name, func(t *testing.T) {
			c := newClone(t, types.Properties{types.AllowSuspend: test.suspend})
			const hang = `test -e "$D/hangs" || { echo yes >"$D/hangs"; sleep 600; }`
			switch test.action {
			case "start":
				c.dir.write(t, "start.sh", `setsid sleep 9876 & echo $! >"$D/pid"; `+hang)
				c.Do(resmon.Online, c.instance)
			case "promote":
				c.dir.write(t, "promote.sh", `touch "$D/promoted"; `+hang)
				c.Run(resmon.Online, c.instance, resmon.Onlined)
				c.Do(resmon.Online, c.role)
			default:
				c.dir.write(t, "demote.sh", hang)
				c.promote()
				c.Do(resmon.Offline, c.role)
			}
			typetest.Until(t, "the action hangs", func() (string, bool) { return c.server(), c.read("hangs") != "" && c.server() == "running" })
			c.dir.write(t, "stop.sh", test.stop)
			c.dir.write(t, "monitor.sh", query)

			c.StopBudget(test.budget)
			end := guard.Now() + int64(2*test.budget)
			c.Lease(2, end)
			time.Sleep(time.Duration(end - guard.Now()))
			if c.server() == "running" {
				t.Error("the server runs after the lease")
			}
			typetest.Until(t, "the guardian has stopped the server", func() (string, bool) {
				return c.Log(), c.server() == "gone" && c.Logged("left:0 reason:the run lease ends")
			})
			if c.Logged("not stopped at the end of the run lease") {
				t.Errorf("a fenced node would have reset itself:\n%s", c.Log())
			}

			// The node proves that nothing runs, and rejoins.
			for _, script := range []string{"start.sh", "stop.sh", "monitor.sh"} {
				c.dir.write(t, script, "")
			}
			c.Run(resmon.Terminate, c.role, resmon.Stopped)
			c.Run(resmon.Terminate, c.instance, resmon.Stopped)
			c.Lease(3, guard.Now()+int64(time.Hour))
			c.promote()
		})
	}
}
