//go:build system || long

package ocf_test

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"clusd/resmon"
	"clusd/resmon/types"
	"clusd/resmon/types/ocf"
	"clusd/resmon/types/typetest"
)

func startNode(t *testing.T) *typetest.Node {
	t.Helper()
	r, err := registry()
	if err != nil {
		t.Fatal(err)
	}
	return typetest.Start(t, r)
}

// The timeouts of a resource replace those of the meta-data, and reach it while it is online.
func TestTimeouts(t *testing.T) {
	dir := newAgent(t)
	n := startNode(t)
	r := types.Resource{
		ID: "00000000-0000-0000-0000-000000000001", Name: "x", Type: "ocf:test:x", LooksAlive: 50 * time.Millisecond, IsAlive: time.Hour,
		Properties: types.Properties{ocf.StartTimeout: uint32(900000), ocf.StopTimeout: uint32(91000), ocf.MonitorTimeout: uint32(92000)},
	}
	ran := func(action, timeout string) {
		t.Helper()
		typetest.Until(t, action+" has run with "+timeout, func() (string, bool) {
			log, _ := os.ReadFile(filepath.Join(string(dir), "log"))
			return string(log), strings.Contains(string(log), "name="+action+" timeout="+timeout+"\n")
		})
	}
	n.Run(resmon.Online, r, resmon.Onlined)
	n.Wait("progress, which extends PendingTimeout", func(e resmon.Event) bool { return e.Kind == resmon.Progress })
	ran("start", "900000")
	ran("monitor", "92000")
	r.Properties = types.Properties{ocf.StopTimeout: uint32(93000), "fixed": "changed"} // needs a restart
	n.Run(resmon.Configure, r, resmon.Configured)
	ran("monitor", "20000")
	n.Run(resmon.Offline, r, resmon.Stopped)
	ran("stop", "93000")
}

// A failure quotes what the agent has passed to ocf_log, even where it captures its standard error.
func TestLogIsQuoted(t *testing.T) {
	const functions = "/usr/lib/ocf/lib/heartbeat/ocf-shellfuncs"
	dir := newAgent(t)
	dir.write(t, "x", strings.Replace(scripted, "start) touch", `start) . `+functions+`
HA_LOGFACILITY=none
captured=$(ocf_log err 'unknown directive "htp"' 2>&1)
ocf_exit_reason "invalid configuration$captured"; exit 5;;
never) touch`, 1))
	n := startNode(t)
	e := n.Run(resmon.Online, types.Resource{ID: "00000000-0000-0000-0000-000000000001", Name: "x", Type: "ocf:test:x"}, resmon.OnlineFailed)
	want := `\(exit code 5\): invalid configuration; last output: "ERROR: unknown directive \\"htp\\"", "invalid configuration"`
	if !regexp.MustCompile(want).MatchString(e.Reason) {
		t.Error(e.Reason)
	}
}

// An agent that cannot be run is reported as installed, with the cause.
func TestUnusableAgent(t *testing.T) {
	newAgent(t).write(t, "x", "#!/opt/none/bash\n")
	r, err := registry()
	if err != nil {
		t.Fatal(err)
	}
	_, err = r.Find("ocf:test:x")
	if err == nil || !regexp.MustCompile(`test/x is installed, .*its interpreter is not installed \("/opt/none/bash"\)`).MatchString(err.Error()) {
		t.Error(err)
	}
}
