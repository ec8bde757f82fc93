//go:build system || long

package ocf_test

import (
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"clusd/resmon"
	"clusd/resmon/types"
	"clusd/resmon/types/ocf"
	"clusd/resmon/types/typetest"
)

// scripted is an agent that logs its calls, and is controlled by files in its directory.
const scripted = `#!/bin/sh
D=$(dirname "$0")
if [ "$1" = meta-data ]; then cat <<END
<resource-agent name="x" version="1"><shortdesc>Test</shortdesc><parameters>
<parameter name="port" reloadable="1"><content type="integer" default="80"/></parameter>
<parameter name="fixed" unique="1"><content type="string" default=""/></parameter>
<parameter name="flag"><content type="boolean" default="no"/></parameter>
</parameters><actions><action name="start" timeout="20"/><action name="stop" timeout="20"/>
<action name="monitor" timeout="20" interval="10"/><action name="monitor" depth="10" timeout="30" interval="20"/>
<action name="reload-agent" timeout="20"/></actions></resource-agent>
END
exit 0; fi
{ read -r other <"$D/runs" && kill -0 "$other"; } 2>/dev/null && echo "$1 while another action runs" >>"$D/log"
echo $$ >"$D/runs"
echo "$1 level=$OCF_CHECK_LEVEL interval=$OCF_RESKEY_CRM_meta_interval port=$OCF_RESKEY_port flag=$OCF_RESKEY_flag id=$OCF_RESOURCE_INSTANCE as=$OCF_RESOURCE_PROVIDER:$OCF_RESOURCE_TYPE ra=$OCF_RA_VERSION_MAJOR.$OCF_RA_VERSION_MINOR name=$OCF_RESKEY_CRM_meta_name timeout=$OCF_RESKEY_CRM_meta_timeout" >>"$D/log"
test -e "$D/$1-hangs" && mv "$D/$1-hangs" "$D/hung" && while test -e "$D/hung"; do sleep 0.1; done
test -e "$D/$1" && { echo "ocf-exit-reason:as told" >&2; echo noise >&2; exit $(cat "$D/$1"); }
case $1 in
start) touch "$D/on"; exit 0;;
stop) rm -f "$D/on"; exit 0;;
monitor) test -e "$D/on" && exit 0; exit 7;;
reload-agent) exit 0;;
esac
exit 3
`

// agentDir is the directory of that agent.
type agentDir string

func newAgent(t *testing.T) agentDir {
	t.Helper()
	folder := t.TempDir()
	t.Setenv(folderVariable, folder)
	dir := agentDir(filepath.Join(folder, "test"))
	if err := os.MkdirAll(string(dir), 0o755); err != nil {
		t.Fatal(err)
	}
	dir.write(t, "x", scripted)
	return dir
}

func (dir agentDir) write(t *testing.T, name, text string) {
	t.Helper()
	if err := os.WriteFile(filepath.Join(string(dir), name), []byte(text), 0o755); err != nil {
		t.Fatal(err)
	}
}

func TestBehaviour(t *testing.T) {
	dir := newAgent(t)
	tell := func(action, code string) { t.Helper(); dir.write(t, action, code) }
	untell := func(action string) {
		if err := os.Remove(filepath.Join(string(dir), action)); err != nil {
			t.Fatal(err)
		}
	}
	log := func() string {
		b, _ := os.ReadFile(filepath.Join(string(dir), "log"))
		return string(b)
	}
	r, err := registry()
	if err != nil {
		t.Fatal(err)
	}
	n := typetest.Start(t, r)
	res := types.Resource{
		ID: "00000000-0000-0000-0000-000000000001", Name: "x", Type: "ocf:test:x", LooksAlive: 50 * time.Millisecond, IsAlive: 200 * time.Millisecond,
		Properties: types.Properties{"port": uint32(8080), "flag": uint32(1)},
	}
	has := func(part string) {
		t.Helper()
		typetest.Until(t, part, func() (string, bool) { return log(), strings.Contains(log(), part) })
	}

	// A failed start gives its reason and is proved stopped. An agent that is not installed needs
	// no stop.
	for _, c := range []struct {
		code, reason string
		retry        types.Retry
	}{
		{"1", "start: failed (exit code 1): as told", types.RetryHere},
		{"2", "does not fit this node", types.RetryElsewhere},
		{"3", "does not know the action", types.RetryHere},
		{"4", "not allowed", types.RetryElsewhere},
		{"6", "a property is wrong on every node", types.RetryNowhere},
		{"5", "a program or file that the agent needs is missing or wrong", types.RetryElsewhere},
	} {
		tell("start", c.code)
		if c.code == "5" {
			tell("stop", "5")
		}
		if e := n.Run(resmon.Online, res, resmon.OnlineFailed); !e.Proved || !strings.Contains(e.Reason, c.reason) || e.Retry != c.retry {
			t.Errorf("start says %s: %+v", c.code, e)
		}
	}
	untell("start")
	untell("stop")

	// A promoted resource counts as running.
	for _, code := range []string{"8", "9"} {
		tell("monitor", code)
		n.Run(resmon.Check, res, resmon.Active)
		untell("monitor")
		n.Run(resmon.Terminate, res, resmon.Stopped)
	}

	// Polls have a depth and an interval, and probes have neither. Parameters use the agent's
	// spelling.
	n.Run(resmon.Online, res, resmon.Onlined)
	has("start level=0 interval=0 port=8080 flag=yes id=" + res.ID + " as=test:x ra=1.1 name=start timeout=")
	has("monitor level=0 interval=50 ")
	has("monitor level=0 interval=200 ") // a deeper check is opt-in
	n.Run(resmon.Check, res, resmon.Active)
	has("monitor level=0 interval=0 ")

	// A degraded resource is alive, and its status says so.
	for _, code := range []string{"190", "191"} {
		tell("monitor", code)
		if e, _ := n.AwaitTrouble(types.InDanger, "agent"); !strings.Contains(e.Text, "degraded") || e.StatusInformation != 0 {
			t.Errorf("%s: %+v", code, e) // bit 2 would cause a restart
		}
		untell("monitor")
		if e := n.AwaitNoTrouble(); e.Text != "" {
			t.Errorf("%s: %+v", code, e)
		}
	}

	// Reloadable parameters apply while the resource is online.
	res.Properties = types.Properties{"port": uint32(9090), "flag": uint32(1)}
	n.Run(resmon.Configure, res, resmon.Configured)
	has("reload-agent level=0 interval=0 port=9090 ")
	has("monitor level=0 interval=50 port=9090 ")
	// Other parameters wait for the next Online.
	res.Properties = types.Properties{"port": uint32(7070), "flag": uint32(0), ocf.CheckLevel: uint32(10)}
	n.Run(resmon.Configure, res, resmon.Configured)

	// Only a successful stop is a proof.
	tell("stop", "1")
	tell("monitor", "0")
	if e := n.Run(resmon.Offline, res, resmon.NotStopped); !strings.Contains(e.Reason, "as told") {
		t.Errorf("%+v", e)
	}
	untell("stop")
	untell("monitor")
	// In Terminate, stop gets nearly all of the available time.
	res.DeadlockTimeout = time.Minute
	n.Run(resmon.Terminate, res, resmon.Stopped)
	_, last, _ := strings.Cut(log()[strings.LastIndex(log(), "\nstop "):], " timeout=")
	last, _, _ = strings.Cut(last, "\n")
	if ms, err := strconv.Atoi(last); err != nil || ms <= 30_000 || ms > 55_000 {
		t.Errorf("the stop of a Terminate that has a minute has %q ms", last)
	}

	// A hung start is killed by force. A graceful stop waits for the running poll.
	hangs := func() {
		t.Helper()
		typetest.Until(t, "an action hangs", func() (string, bool) { _, err := os.Stat(filepath.Join(string(dir), "hung")); return log(), err == nil })
	}
	if strings.Contains(log(), "port=7070") {
		t.Errorf("a change was in force before the next Online: %s", log())
	}
	tell("start-hangs", "")
	n.Do(resmon.Online, res)
	hangs()
	n.Run(resmon.Terminate, res, resmon.Stopped)
	untell("hung")
	n.Run(resmon.Online, res, resmon.Onlined)
	has("start level=0 interval=0 port=7070 flag=no ")
	has("monitor level=10 interval=200 ")
	has("as=test:x ra=1.1 name=monitor timeout=30000\n") // the timeout of depth 10
	tell("monitor-hangs", "")
	hangs()
	stop := n.Do(resmon.Offline, res)
	untell("hung")
	n.Wait("the stop", func(e resmon.Event) bool { return e.Kind == resmon.Stopped && e.Number == stop })

	// A new version of the agent gets the parameters that the old one lacked.
	res.Properties = types.Properties{"port": uint32(9090), "size": uint32(1)}
	n.Run(resmon.Online, res, resmon.Onlined)
	n.Run(resmon.Offline, res, resmon.Stopped)
	tell("x", strings.ReplaceAll(scripted, "flag", "size"))
	n.Run(resmon.Online, res, resmon.Onlined)
	has("start level=0 interval=0 port=9090 size=yes ")

	if strings.Contains(log(), "while another action runs") {
		t.Errorf("actions overlap: %s", log())
	}
}

// If an agent refuses both start and stop, a probe can prove the resource stopped, even in a later
// host. After a successful start, it cannot.
func TestRefused(t *testing.T) {
	dir := newAgent(t)
	r, err := registry()
	if err != nil {
		t.Fatal(err)
	}
	n := typetest.Start(t, r)
	res := types.Resource{ID: "00000000-0000-0000-0000-000000000001", Name: "x", Type: "ocf:test:x", LooksAlive: time.Hour, IsAlive: time.Hour}
	for _, code := range []string{"2", "6"} {
		for _, action := range []string{"start", "stop"} {
			dir.write(t, action, code)
		}
		if e := n.Run(resmon.Online, res, resmon.OnlineFailed); !e.Proved {
			t.Errorf("refused with %s, and not running: %+v", code, e)
		}
		dir.write(t, "monitor", code)
		e := n.Run(resmon.Online, res, resmon.OnlineFailed)
		if e.Proved {
			t.Errorf("refused with %s, and nobody knows: %+v", code, e)
		}
		host, err := os.FindProcess(e.Host)
		if err == nil {
			err = host.Kill()
		}
		if err != nil {
			t.Fatal(err)
		}
		n.Wait("the end of the host", func(e resmon.Event) bool { return e.Kind == resmon.HostLost })
		dir.write(t, "monitor", "7")
		n.Run(resmon.Terminate, res, resmon.Stopped)

		for _, action := range []string{"start", "monitor"} {
			dir.write(t, action, "0")
		}
		n.Run(resmon.Online, res, resmon.Onlined)
		dir.write(t, "monitor", "7")
		n.Run(resmon.Terminate, res, resmon.NotStopped)
		dir.write(t, "stop", "0")
		n.Run(resmon.Terminate, res, resmon.Stopped)
	}
}
