//go:build system || long

package plugin

import (
	"bytes"
	"encoding/binary"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"
	"unicode/utf16"

	"clusd/resmon"
	"clusd/resmon/types"
	"clusd/resmon/types/typetest"
)

// The directories for all test processes, in their private /run.
const (
	folderOfTests = "/run/clusd-types"
	cacheOfTests  = "/run/clusd-types-cache"
)

func TestMain(m *testing.M) { typetest.Main(m, registry) }

func registry() (*types.Registry, error) {
	return types.NewRegistry(types.Generic(), Folder(folderOfTests, cacheOfTests))
}

// Versions of the example, of equal length.
const (
	oldVersion = "version-0001"
	newVersion = "version-0002"
)

// build builds the example into the plugin directory, and a newer version into another file.
func build(t *testing.T) (file, newer string) {
	t.Helper()
	if err := os.MkdirAll(folderOfTests, 0o755); err != nil {
		t.Fatal(err)
	}
	file, newer = filepath.Join(folderOfTests, "beacon"), filepath.Join(t.TempDir(), "beacon")
	t.Cleanup(func() { os.Remove(file) })
	cmd := exec.Command("go", "build", "-ldflags", "-s -w -X main.version="+oldVersion, "-o", file, "clusd/resmon/sdk/example")
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("build the example: %v\n%s", err, out)
	}
	b, err := os.ReadFile(file)
	if err != nil || !bytes.Contains(b, []byte(oldVersion)) {
		t.Fatalf("the example does not hold its version: %v", err)
	}
	if err := os.WriteFile(newer, bytes.ReplaceAll(b, []byte(oldVersion), []byte(newVersion)), 0o755); err != nil {
		t.Fatal(err)
	}
	return file, newer
}

// install puts a script into the plugin directory until the test ends.
func install(t *testing.T, name, script string, mode os.FileMode) {
	t.Helper()
	file := filepath.Join(folderOfTests, name)
	if err := errors.Join(os.MkdirAll(folderOfTests, 0o755), os.WriteFile(file, []byte("#!/bin/sh\n"+script), 0o600), os.Chmod(file, mode)); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.Remove(file) })
}

func beacon(id, path string) types.Resource {
	return types.Resource{
		ID: id, Name: id, Type: "example beacon", Properties: types.Properties{"Path": path, "Content": "hello"},
		PendingTimeout: typetest.Patience, DeadlockTimeout: typetest.Patience, LooksAlive: 20 * time.Millisecond, IsAlive: 20 * time.Millisecond,
	}
}

func holds(t *testing.T, path, want string) {
	t.Helper()
	b, err := os.ReadFile(path)
	if want == "" && !errors.Is(err, os.ErrNotExist) || want != "" && !strings.HasSuffix(string(b), want) {
		t.Fatalf("%s holds %q, %v; want %q", path, b, err, want)
	}
}

// The SDK's example is brought online, polled, failed, controlled, upgraded, killed and stopped.
func TestExample(t *testing.T) {
	file, next := build(t)
	r, err := registry()
	if err != nil {
		t.Fatal(err)
	}
	n := typetest.Start(t, r)
	path := filepath.Join(t.TempDir(), "beacon")
	b := beacon("b1", path)

	list, err := n.Types(t.Context())
	if err != nil || len(list) != 4 || list[0].Name != "Example Beacon" || list[0].File != file || list[0].Version != oldVersion {
		t.Fatalf("types: %+v %v", list, err)
	}
	if err := n.Validate("Example Beacon", types.Properties{"Path": "x"}); err == nil || !strings.Contains(err.Error(), "absolute") {
		t.Errorf("a wrong path: %v", err)
	}
	bad := b
	bad.Properties = types.Properties{}
	if e := n.Run(resmon.Online, bad, resmon.OnlineFailed); !strings.Contains(e.Reason, "Path") || !e.Proved {
		t.Errorf("without a path: %+v", e)
	}

	n.Run(resmon.Online, b, resmon.Onlined)
	holds(t, path, "hello")
	n.Wait("what it publishes", func(e resmon.Event) bool { return e.Kind == resmon.Published && e.Published["LitBy"] == oldVersion })
	if out, code, err := n.Control(t.Context(), resmon.ControlRequest{Resource: b, Code: 0x01200001, In: []byte("!")}); string(out) != "hello!" || code != 0 || err != nil {
		t.Errorf("control: %q %d %v", out, code, err)
	}
	ofType := resmon.ControlRequest{Resource: types.Resource{Type: "Example Beacon"}, Code: 0x02200001}
	if out, code, err := n.Control(t.Context(), ofType); string(out) != oldVersion || code != 0 || err != nil {
		t.Errorf("control of the type: %q %d %v", out, code, err)
	}
	if err := os.Remove(path); err != nil {
		t.Fatal(err)
	}
	if e := n.Failure(b); !strings.Contains(e.Reason, "beacon") {
		t.Errorf("failure: %+v", e)
	}

	n.Run(resmon.Online, b, resmon.Onlined)
	upgrade := resmon.ControlRequest{Resource: types.Resource{Type: b.Type}, Code: upgradeDLL, In: wide(next)}
	if _, code, err := n.Control(t.Context(), upgrade); code != 0 || err != nil {
		t.Fatalf("upgrade: %d %v", code, err)
	}
	upgrade.In = wide("/nonexistent/beacon")
	if _, code, err := n.Control(t.Context(), upgrade); code != 2 || err != nil {
		t.Errorf("upgrade to nothing: %d %v", code, err)
	}
	upgrade.In = wide("/bin/sh")
	if _, code, err := n.Control(t.Context(), upgrade); code != 87 || err != nil {
		t.Errorf("upgrade by another name: %d %v", code, err)
	}
	other := filepath.Join(t.TempDir(), "beacon")
	if err := os.WriteFile(other, []byte("#!/bin/sh\nexit 1\n"), 0o755); err != nil {
		t.Fatal(err)
	}
	upgrade.In = wide(other)
	if _, code, err := n.Control(t.Context(), upgrade); code != 11 || err != nil {
		t.Errorf("upgrade to something else: %d %v", code, err)
	}
	n.Run(resmon.Offline, b, resmon.Stopped)
	holds(t, path, "")
	n.Run(resmon.Online, b, resmon.Onlined)
	n.Wait("what the new one publishes", func(e resmon.Event) bool { return e.Kind == resmon.Published && e.Published["LitBy"] == newVersion })

	// The death of the plugin process is a failure, which a new process cleans up.
	for _, pid := range pids(t, file+"\x00serve") {
		if p, err := os.FindProcess(pid); err == nil {
			_ = p.Kill()
		}
	}
	if e := n.Failure(b); !strings.Contains(e.Reason, "SIGKILL") {
		t.Errorf("failure: %+v", e)
	}
	holds(t, path, "")
	n.Run(resmon.Online, b, resmon.Onlined)
	n.Run(resmon.Terminate, b, resmon.Stopped)
	holds(t, path, "")
	if left := pids(t, file+"\x00serve"); len(left) > 0 {
		t.Errorf("programs of a stopped resource: %v", left)
	}
}

func wide(s string) []byte {
	var b []byte
	for _, u := range append(utf16.Encode([]rune(s)), 0) {
		b = binary.LittleEndian.AppendUint16(b, u)
	}
	return b
}

// pids finds processes by the beginning of their arguments.
func pids(t *testing.T, args string) (list []int) {
	t.Helper()
	all, err := os.ReadDir("/proc")
	if err != nil {
		t.Fatal(err)
	}
	for _, d := range all {
		b, _ := os.ReadFile("/proc/" + d.Name() + "/cmdline")
		if strings.HasPrefix(string(b), args) {
			n := 0
			for _, c := range d.Name() {
				n = n*10 + int(c-'0')
			}
			list = append(list, n)
		}
	}
	return list
}

// An invalid plugin is rejected by name, and does not hide the others.
func TestFolder(t *testing.T) {
	describes := func(s string) string { return "echo '" + s + "'" }
	install(t, "good", describes(`{"protocol":[1,2],"name":"Good","properties":[{"name":"N","format":"DWORD","min":3}],"someday":1}`), 0o755)
	install(t, "notes.txt", "", 0o644)
	install(t, ".hidden", "exit 1", 0o755)
	for name, c := range map[string]struct {
		script string
		mode   os.FileMode
		want   string
	}{
		"newer":    {describes(`{"protocol":[7],"name":"Newer"}`), 0o755, "[7]"},
		"loose":    {describes(`{"protocol":[1],"name":"Loose"}`), 0o777, "write"},
		"nameless": {describes(`{"protocol":[1]}`), 0o755, "name"},
		"garbage":  {"echo }", 0o755, "invalid output"},
		"fails":    {"echo no library >&2; exit 3", 0o755, "no library"},
		"format":   {describes(`{"protocol":[1],"name":"F","properties":[{"name":"N","format":"FLOAT"}]}`), 0o755, "FLOAT"},
		"hgood":    {describes(`{"protocol":[1],"name":"GOOD"}`), 0o755, "already"},
	} {
		install(t, name, c.script, c.mode)
		defer func() {
			_, err := Folder(folderOfTests, cacheOfTests).List(t.Context())
			if err == nil || !strings.Contains(err.Error(), c.want) || !strings.Contains(err.Error(), name) {
				t.Errorf("%s: %v", name, err)
			}
		}()
	}
	f := Folder(folderOfTests, cacheOfTests)
	k, err := f.Find("good")
	if err != nil || k.Properties[0].Default != uint32(3) || k.IsAlive != time.Minute {
		t.Errorf("%+v %v", k.Info, err)
	}
	if _, err := f.Find("Newer"); !errors.Is(err, types.ErrUnknownType) {
		t.Error(err)
	}
	if list, err := Folder("/nonexistent", cacheOfTests).List(t.Context()); len(list) > 0 || err != nil {
		t.Error(list, err)
	}
}

// Once another process has listed the plugins, Find runs none of them, since any may hang.
func TestFindAfterList(t *testing.T) {
	ran := filepath.Join(t.TempDir(), "ran")
	for _, name := range []string{"a", "b"} {
		install(t, name, `echo `+name+` >>`+ran+`; echo '{"protocol":[1],"name":"Type `+name+`"}'`, 0o755)
	}
	if _, err := Folder(folderOfTests, cacheOfTests).List(t.Context()); err != nil {
		t.Fatal(err)
	}
	if k, err := Folder(folderOfTests, cacheOfTests).Find("type B"); err != nil || k.File != filepath.Join(folderOfTests, "b") {
		t.Errorf("%+v %v", k.Info, err)
	}
	if b, err := os.ReadFile(ran); string(b) != "a\nb\n" {
		t.Errorf("these ran: %s%v", b, err)
	}
	if err := os.Chmod(filepath.Join(folderOfTests, "b"), 0o777); err != nil {
		t.Fatal(err)
	}
	if _, err := Folder(folderOfTests, cacheOfTests).Find("type B"); !errors.Is(err, types.ErrUnknownType) {
		t.Errorf("a program that everybody can change: %v", err)
	}
}

// A plugin whose describe failed, and may have hung, is not run again by every lookup.
func TestDescribeFails(t *testing.T) {
	ran := filepath.Join(t.TempDir(), "ran")
	install(t, "fails", `echo -n x >>`+ran+`; exit 1`, 0o755)
	f := Folder(folderOfTests, cacheOfTests).(*folder)
	find := func(want string) {
		t.Helper()
		if _, err := f.Find("Absent"); !errors.Is(err, types.ErrUnknownType) {
			t.Error(err)
		}
		holds(t, ran, want)
		if b, _ := os.ReadFile(ran); len(b) != len(want) {
			t.Errorf("it ran %d times, want %d", len(b), len(want))
		}
	}
	find("x")
	find("x")
	for path, e := range f.known { // a minute later
		e.till = time.Now()
		f.known[path] = e
	}
	find("xx")
	install(t, "fails", `echo -n x >>`+ran+`; exit 11`, 0o755)
	find("xxx")
}

// A plugin gets its declared defaults for unset properties.
func TestDefaults(t *testing.T) {
	install(t, "speed", `[ $1 = validate ] && { grep -q fast || echo slow; exit; }
echo '{"protocol":[1],"name":"Speed","validates":true,"properties":[{"name":"Mode","format":"SZ","standard":{"format":3,"text":"fast"}}]}'`, 0o755)
	k, err := Folder(folderOfTests, cacheOfTests).Find("Speed")
	if err != nil {
		t.Fatal(err)
	}
	for want, p := range map[string]types.Properties{"fast": nil, "idle": {"mode": "idle"}} {
		if err := k.Validate(p); (err == nil) != (want == "fast") {
			t.Errorf("%v: %v", p, err)
		}
		i, err := k.Code.Open(nil, types.Resource{Properties: p})
		if got := i.(*instance).resource.Properties; err != nil || len(got) != 1 || got.Text("Mode") != want {
			t.Errorf("%v: opened with %v, %v", p, got, err)
		}
	}
}

// A plugin that does not serve gives the reason. Its resource may move to another node, because
// nothing was started.
func TestProgramFails(t *testing.T) {
	install(t, "mute", `[ $1 = serve ] && { echo cannot find my key; exit 4; }; echo '{"protocol":[1],"name":"Mute"}'`, 0o755)
	r, err := registry()
	if err != nil {
		t.Fatal(err)
	}
	n := typetest.Start(t, r)
	m := beacon("m1", "/x")
	m.Type = "Mute"
	if e := n.Run(resmon.Online, m, resmon.OnlineFailed); !e.Proved || e.Retry != types.RetryElsewhere || !strings.Contains(e.Reason, "status 4") {
		t.Errorf("%+v", e)
	}
	n.Run(resmon.Terminate, m, resmon.Stopped)
}

// A program that is removed, broken or made contained is reported, and its process still stops the
// resource.
func TestProgramChangesWhileOnline(t *testing.T) {
	file, good := build(t)
	r, err := registry()
	if err != nil {
		t.Fatal(err)
	}
	n, path := typetest.Start(t, r), filepath.Join(t.TempDir(), "beacon")
	b := beacon("b1", path)
	for _, c := range []struct {
		script, trouble string
		stop            resmon.Kind
	}{
		{"", "is missing", resmon.Offline},
		{"", "is missing", resmon.Terminate},
		{"if", "no longer works", resmon.Terminate},
		{`echo '{"protocol":[1],"name":"Example Beacon","contained":true}'`, "is contained", resmon.Offline},
	} {
		if err = errors.Join(os.RemoveAll(file), os.Symlink(good, file)); err != nil {
			t.Fatal(err)
		}
		n.Run(resmon.Online, b, resmon.Onlined)
		if err = os.Remove(file); err != nil {
			t.Fatal(err)
		}
		if c.script != "" {
			install(t, "beacon", c.script, 0o755)
		}
		for trouble := (types.Trouble{}); !strings.Contains(trouble.Text, c.trouble); {
			_, trouble = n.AwaitTrouble(types.InDanger, "program")
		}
		n.Run(c.stop, b, resmon.Stopped)
		holds(t, path, "")
	}
}

// An online resource whose plugin can no longer serve does not count as stopped until a working
// plugin stops it.
func TestProgramFailsLater(t *testing.T) {
	file, good := build(t)
	r, err := registry()
	if err != nil {
		t.Fatal(err)
	}
	n, path := typetest.Start(t, r), filepath.Join(t.TempDir(), "beacon")
	b := beacon("b1", path)
	n.Run(resmon.Online, b, resmon.Onlined)
	if err := os.Remove(file); err != nil {
		t.Fatal(err)
	}
	install(t, "beacon", `[ $1 = serve ] && exit 4; exec `+good+` "$@"`, 0o755)
	for _, pid := range pids(t, file+"\x00serve") {
		if p, err := os.FindProcess(pid); err == nil {
			_ = p.Kill()
		}
	}
	if e := n.Wait("the failure", func(e resmon.Event) bool { return e.Kind == resmon.Failed }); e.Proved {
		t.Errorf("%+v", e)
	}
	if e := n.Run(resmon.Online, b, resmon.OnlineFailed); e.Proved {
		t.Errorf("%+v", e)
	}
	holds(t, path, "hello")
	if err := errors.Join(os.Remove(file), os.Symlink(good, file)); err != nil {
		t.Fatal(err)
	}
	n.Run(resmon.Terminate, b, resmon.Stopped)
	holds(t, path, "")
}
