package stonith

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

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
	for script, want := range map[string]string{
		`[ $action = off ] || exit 2`: "",
		`exit 0`:                      "still on",
		`exit 2`:                      "off: the agent ended with exit status 2",
		`[ $action = off ] || exit 1`: "status: the agent ended with exit status 1",
		`sleep 60`:                    "did not end within 1s",
		`echo "2026 ERROR: Failed: no login with s3cret" >&2; exit 1`: "status 1: Failed: no login with ***",
	} {
		p := types.Properties{Plugs: []string{"n1=7", "n2"}, "Password": " s3cret", "other": "x"}
		if strings.HasPrefix(script, "sleep") {
			p[FenceTimeout] = uint32(minTimeout)
		}
		d, input := mockDevice(t, script, p)
		if err := d.Off(t.Context(), "N1"); (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", script, err, want)
		}
		const options = "password=\" s3cret\"\nplug=7\n"
		if got := input(); want == "" && got != "action=metadata\n"+options+"action=off\n"+options+"action=status\n" {
			t.Errorf("the agent got %q", got)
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
		if err := d.Off(t.Context(), "n1"); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "s3cret") {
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
		if got := string(input); strings.Count(got, "\n") > 3 || strings.ContainsAny(got, "\r\x00") {
			t.Errorf("got %q", got)
		}
	})
}
