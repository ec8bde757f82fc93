package stonith

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"clusd/resmon/types"
)

const metadata = `<resource-agent name="fence_mock"><parameters>
<parameter name="action"/><parameter name="ip"/><parameter name="password"/><parameter name="plug"/>
<parameter name="method"><content type="select"><option value="onoff"/></content></parameter>
</parameters><actions><action name="on"/><action name="off"/><action name="reboot"/><action name="status"/><action name="monitor"/>
</actions></resource-agent>`

// mock installs an agent that appends its input to a file and then runs a script, in which $action
// is set. It returns the agent's type and a function that reads the file.
func mock(t *testing.T, script string) (types.Kind, func() string) {
	t.Helper()
	dir := t.TempDir()
	log := filepath.Join(dir, "input")
	text := "#!/bin/sh\naction=$(tee -a " + log + " | sed -n 's/^action=//p')\n" +
		"[ $action = metadata ] && echo '" + metadata + "' && exit\n" + script + "\n"
	if err := os.WriteFile(filepath.Join(dir, "fence_mock"), []byte(text), 0o700); err != nil {
		t.Fatal(err)
	}
	kind, err := Folder(dir).Find("STONITH:fence_MOCK")
	if err != nil {
		t.Fatal(err)
	}
	return kind, func() string { b, _ := os.ReadFile(log); return string(b) }
}

func mockDevice(t *testing.T, script string, p types.Properties) (Device, func() string) {
	t.Helper()
	kind, input := mock(t, script)
	info, err := kind.Describe()
	if err != nil {
		t.Fatal(err)
	}
	return Device{info, p}, input
}

func TestMetadataIsReadOnceWhenNeeded(t *testing.T) {
	kind, input := mock(t, "")
	if got := input(); got != "" {
		t.Fatalf("finding the type ran the agent with %q", got)
	}
	for range 2 {
		if info, err := kind.Describe(); err != nil || !declares(info, "ip") || !declares(info, Plugs) || declares(info, "action") {
			t.Fatalf("got %+v, %v", info.Properties, err)
		}
	}
	if got := input(); got != "action=metadata\n" {
		t.Errorf("the agent got %q", got)
	}
}

func TestOff(t *testing.T) {
	const switched = `[ $action = off ] && touch $0.off && exit; [ -e $0.off ] || exit 0; `
	sent, pending := Outcome{Sent: true}, Outcome{Sent: true, Pending: true}
	for _, c := range []struct {
		script, want string
		outcome      Outcome
	}{
		{switched + "exit 2", "", sent},
		{switched + "exit 1", "status: the agent ended with exit status 1", pending},
		{`exit 0`, "still on", pending},
		{`[ $action = status ] || exit 2`, "off: the agent ended with exit status 2", sent},
		{`[ $action = status ] || sleep 60`, "off: the agent did not end within 1s", pending},
		{`sleep 60`, "status: the agent did not end within 1s", Outcome{}},
		{`[ $action = off ] || exit 2`, "also reports that n2 is off", Outcome{}},
		{`echo "2026 ERROR: Failed: no login with s3cret" >&2; exit 1`, "status 1: Failed: no login with ***", Outcome{}},
	} {
		p := types.Properties{Plugs: []string{"n1=7", "n2"}, "Password": " s3cret", "other": "x"}
		if strings.Contains(c.script, "sleep") {
			p[FenceTimeout] = minTimeout
		}
		d, input := mockDevice(t, c.script, p)
		o, err := d.Off(t.Context(), "N1", "n2")
		if (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) || o != c.outcome {
			t.Errorf("%s: got %+v, %v, want %+v, %q", c.script, o, err, c.outcome, c.want)
		}
		const run = "password=\" s3cret\"\nplug=7\naction="
		if got := input(); c.want == "" && got != "action=metadata\n"+run+"status\n"+run+"off\n"+run+"status\n" {
			t.Errorf("the agent got %q", got)
		}
	}
}

// describeWith returns the type of an agent that has more parameters, each as NAME or NAME=DEFAULT.
func describeWith(t *testing.T, agent string, parameters ...string) types.Info {
	t.Helper()
	var more strings.Builder
	for _, p := range parameters {
		name, value, _ := strings.Cut(p, "=")
		fmt.Fprintf(&more, `<parameter name=%q><content type="string" default=%q/></parameter>`, name, value)
	}
	info, err := parseMetadata("/"+agent, []byte(strings.Replace(metadata, "</parameters>", more.String()+"</parameters>", 1)))
	if err != nil {
		t.Fatal(err)
	}
	return info
}

func TestTimeoutFollowsAgent(t *testing.T) {
	info := describeWith(t, "fence_mock", "power_timeout=150", "login_timeout=5", "delay=0", disableTimeout)
	for want, p := range map[time.Duration]types.Properties{ //nolint:exhaustive // durations are no enumeration
		185 * time.Second: {},
		200 * time.Second: {"delay": "15"},
		time.Minute:       {"power_timeout": "1"},
		10 * time.Minute:  {"power_timeout": "9000"},
		5 * time.Second:   {FenceTimeout: uint32(5000)},
	} {
		if got := (Device{info, p}).Timeout(); got != want {
			t.Errorf("%v: got %v, want %v", p, got, want)
		}
	}
	if !slices.ContainsFunc(info.Properties, func(p types.Property) bool { return p.Name == FenceTimeout && p.Default == uint32(185_000) }) {
		t.Errorf("the type shows another default: %+v", info.Properties)
	}
	own := Device{info, types.Properties{disableTimeout: "false"}}
	if !own.mayHaveGivenUp(150*time.Second) || own.mayHaveGivenUp(time.Second) || (Device{Type: info}).mayHaveGivenUp(time.Hour) {
		t.Error("an off has given up if, and only if, the agent's timeouts are on and have passed")
	}
	if err := (code{}).CheckNew(types.Properties{"delay": "30", FenceTimeout: uint32(20_000)}); err == nil {
		t.Error("a delay beyond FenceTimeout is accepted")
	}
}

// New devices cannot have these parameters. Stored ones work without them.
func TestWithheldParameters(t *testing.T) {
	for _, name := range []string{"missing_as_off", "network_fencing", "network-fencing"} {
		for value, refused := range map[string]bool{"true": true, "0": false} {
			p := types.Properties{Plugs: []string{"Db1"}, name: value}
			input, err := Device{describeWith(t, "fence_mock", name, disableTimeout), p}.input("off", entries(p)[0])
			if want := "disable_timeout=1\nplug=Db1\naction=off\n"; err != nil || string(input) != want {
				t.Errorf("%s=%s: got %q, %v", name, value, input, err)
			}
			if err = (code{}).CheckNew(p); (err != nil) != refused {
				t.Errorf("%s=%s in a new device: got %v", name, value, err)
			}
		}
	}
}

func TestAgentsThatProveNothing(t *testing.T) {
	for agent, p := range map[string]types.Properties{"fence_sbd": {}, "fence_crosslink": {}, "fence_gce": {"baremetalsolution": "yes"}} {
		p[Plugs] = []string{"n1"}
		if o, err := (Device{describeWith(t, agent), p}).Off(t.Context(), "n1", "n2"); o.Sent || err == nil || !strings.Contains(err.Error(), "cannot prove") {
			t.Errorf("%s: got %+v, %v", agent, o, err)
		}
	}
}

func TestProxy(t *testing.T) {
	const proxy = "http://user:pr0xy@127.0.0.1:1"
	t.Setenv("https_proxy", proxy)
	for file, want := range map[string]bool{"/fence_aws": true, "/fence_redfish": false} {
		if got := slices.Contains(environment(file), "https_proxy="+proxy); got != want {
			t.Errorf("%s gets the proxy: %v", file, got)
		}
	}
	if got := withoutSecrets("cannot connect with pr0xy", nil); strings.Contains(got, "pr0xy") {
		t.Errorf("got %q", got)
	}
}

// A new device cannot have such an entry. A stored one still fences the nodes of its other entries.
func TestPlugsSeparatedBySpaces(t *testing.T) {
	for text, refused := range map[string]bool{
		"n1=1 n2=2": true, "n1 n2": true, "n1\tn2=2": true, "n1=1 n2 = 2": true,
		"n1 = 1": false, "n1=My Guest": false, "n1=name=guest": false,
	} {
		p := types.Properties{Plugs: []string{text, "n3=3"}}
		if err := (code{}).CheckNew(p); (err != nil) != refused {
			t.Errorf("%q in a new device: got %v", text, err)
		}
		if err := checkPlugs(types.Info{Properties: []types.Property{{Name: "plug"}}}, p); err != nil {
			t.Errorf("%q in a stored device: got %v", text, err)
		}
	}
}

func TestInvalidPropertiesRunNoAgent(t *testing.T) {
	for want, p := range map[string]types.Properties{
		"line break":      {Plugs: []string{"n1"}, "password": "s3cret\naction=on"},
		"not of the form": {Plugs: []string{"n1=1\rip=elsewhere"}},
		"listed twice":    {Plugs: []string{"n1=1", "N1=2"}},
		"same plug":       {Plugs: []string{"n1", "n2"}, "plug": "3"},
		"not one of":      {Plugs: []string{"n1"}, "method": "cycle"},
		"does not list":   {Plugs: []string{"n2"}},
	} {
		d, input := mockDevice(t, "", p)
		if _, err := d.Off(t.Context(), "n1", ""); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "s3cret") {
			t.Errorf("got %v, want %q", err, want)
		}
		if got := input(); got != "action=metadata\n" {
			t.Errorf("%s: the agent got %q", want, got)
		}
	}
}

func TestUnsafeAgents(t *testing.T) {
	for want, text := range map[string]string{
		"has no action reboot": strings.Replace(metadata, `"reboot"`, `"list"`, 1),
		"controls one machine": strings.Replace(metadata, `"ip"`, `"port_as_ip"`, 1),
	} {
		info, err := parseMetadata("/fence_mock", []byte(text))
		if err == nil {
			err = info.Validate(types.Properties{Plugs: []string{"n1", "n2"}})
		}
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

// No value adds an option to the agent's input.
func FuzzInput(f *testing.F) {
	f.Add(metadata, "a\naction=on", "n1=2")
	f.Add(metadata, `"x"`, "n1=\rb")
	f.Add(metadata, "x", "n1")
	f.Fuzz(func(t *testing.T, text, password, plug string) {
		info, err := parseMetadata("/fence_mock", []byte(text))
		if err != nil {
			return
		}
		p := types.Properties{"password": password, Plugs: []string{plug}}
		input, _ := Device{info, p}.input("off", entries(p)[0])
		if got := string(input); strings.Count(got, "\n") > 4 || strings.ContainsAny(got, "\r\x00") {
			t.Errorf("got %q", got)
		}
	})
}
