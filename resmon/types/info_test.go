package types

import (
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"
)

// registry holds all types of this package.
func registry(t *testing.T) *Registry {
	t.Helper()
	r, err := NewRegistry(Generic())
	if err != nil {
		t.Fatal(err)
	}
	return r
}

func TestValidate(t *testing.T) {
	types := registry(t)
	for _, c := range []struct {
		kind string
		p    Properties
		want string // part of the reason; "" is valid
	}{
		{"Generic Application", Properties{}, ""},
		{"generic application", Properties{"commandline": "/bin/x 'a b'"}, ""},
		{"Generic Application", Properties{"CommandLine": "bin/x"}, "absolute"},
		{"Generic Application", Properties{"CommandLine": "/bin/x 'a"}, "quote"},
		{"Generic Application", Properties{"CommandLine": "/bin/x \\"}, "backslash"},
		{"Generic Application", Properties{"CommandLine": uint32(1)}, "must be SZ"},
		{"Generic Application", Properties{"CommandLine": "/a\nb"}, "line break"},
		{"Generic Application", Properties{"CurrentDirectory": "x"}, "absolute"},
		{"Generic Application", Properties{"UseNetworkName": uint32(2)}, "from 0 to 1"},
		{"Generic Application", Properties{"Environment": []string{"A=b", "=c"}}, "NAME=VALUE"},
		{"Generic Application", Properties{"Anything": []byte{1}}, ""},
		{"Generic Service", Properties{"ServiceName": "nginx"}, ""},
		{"Generic Service", Properties{"ServiceName": "getty@tty1.service"}, ""},
		{"Generic Service", Properties{"ServiceName": "../x"}, "not the name"},
		{"Generic Service", Properties{"ServiceName": "x.socket"}, ""},
		{"Generic Service", Properties{"ServiceName": "x.mount"}, "not a service unit"},
		{"Generic Service", Properties{"ServiceName": "ssh"}, ""}, // a stored resource still starts
		{"Generic Service", Properties{"ServiceName": "report.timer"}, ""},
		{"Generic Service", Properties{"ServiceName": "docker"}, "of type Container"},
		{"Generic Service", Properties{"ServiceName": "libvirtd.service"}, "of type Virtual Machine"},
		{"Generic Service", Properties{"ServiceName": "docker-registry"}, ""},
		{"Generic Service", Properties{"HealthCheck": "http://127.0.0.1/"}, ""},
		{"Generic Service", Properties{"healthcheck": "curl x"}, "property HealthCheck: give a URL"},
		{"Generic Application", Properties{"HealthCheck": "/bin/x 'a"}, "quote"},
		{"Generic Script", Properties{"HealthCheck": "yes"}, ""},
		{"Generic Script", Properties{"ScriptFilepath": "x"}, "absolute"},
		{"Physical Disk", Properties{"DiskIdType": "x"}, ""},
	} {
		err := types.Validate(c.kind, c.p)
		if (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s %v: %v, want %q", c.kind, c.p, err, c.want)
		}
	}
}

func TestComplete(t *testing.T) {
	types := registry(t)
	if err := types.Complete("Generic Script", Properties{}); err == nil || !strings.Contains(err.Error(), "not set") {
		t.Error(err)
	}
	if err := types.Complete("Generic Script", Properties{"scriptfilepath": "/x"}); err != nil {
		t.Error(err)
	}
	if err := types.Complete("Nothing", nil); err == nil {
		t.Error("an unknown type is complete")
	}
}

// Every default is valid.
func TestTable(t *testing.T) {
	all, err := registry(t).List(t.Context())
	if err != nil || len(all) != 3 {
		t.Fatal(len(all), err)
	}
	for _, i := range all {
		for _, p := range i.Properties {
			if err := p.valid(p.Default); err != nil {
				t.Errorf("%s: default of %s: %v", i.Name, p.Name, err)
			}
		}
		if !slices.IsSortedFunc(i.Properties, func(a, b Property) int { return strings.Compare(a.Name, b.Name) }) {
			t.Errorf("%s: properties are not sorted", i.Name)
		}
	}
}

// Splitting quoted words returns the original words.
func TestSplitCommandRoundTrip(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		words := rapid.SliceOfN(rapid.StringMatching(`[ -~é]{0,6}`), 1, 5).Draw(t, "words")
		if words[0] == "" {
			words[0] = "x"
		}
		var line []string
		for _, w := range words {
			if rapid.Bool().Draw(t, "single") && !strings.Contains(w, "'") {
				line = append(line, "'"+w+"'")
				continue
			}
			line = append(line, `"`+strings.NewReplacer(`\`, `\\`, `"`, `\"`).Replace(w)+`"`)
		}
		got, err := SplitCommand(strings.Join(line, rapid.SampledFrom([]string{" ", "\t", "  "}).Draw(t, "gap")))
		if err != nil || !slices.Equal(got, words) {
			t.Fatalf("%q became %q, %v", words, got, err)
		}
	})
}

// Quotes and backslashes mean what they do in a shell.
func TestSplitCommand(t *testing.T) {
	for line, want := range map[string]string{
		`/x "a\.b\n" c\.d`:      `/x|a\.b\n|c.d`,
		"/x \"\\$\\`\\\"\\\\\"": "/x|$`\"\\",
		`/x 'a\b' a\ b`:         `/x|a\b|a b`,
	} {
		if got, err := SplitCommand(line); err != nil || strings.Join(got, "|") != want {
			t.Errorf("%s: %q, %v", line, got, err)
		}
	}
}

// A variable appears once, with its last value.
func TestOverride(t *testing.T) {
	got := Override([]string{"PATH=/bin", "LANG=C", "PATHS=1"}, "PATH=/x", "A=b", "PATH=/y=z")
	if want := []string{"LANG=C", "PATHS=1", "A=b", "PATH=/y=z"}; !slices.Equal(got, want) {
		t.Errorf("%q, want %q", got, want)
	}
}

func FuzzSplitCommand(f *testing.F) {
	f.Add(`/bin/sh -c "a 'b' \" c"`)
	f.Fuzz(func(t *testing.T, line string) {
		args, err := SplitCommand(line)
		if err == nil && (len(args) == 0 || args[0] == "") {
			t.Errorf("%q: no program, and no error", line)
		}
	})
}
