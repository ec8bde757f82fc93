package unittree

import (
	"slices"
	"strings"
	"testing"
)

// machine returns a graph from lines of the form "A wants B" and "A partOf B". All units are
// enabled by nothing and inactive. They belong to packages, except for those that begin with "own".
func machine(lines ...string) *graph {
	g := newGraph(nil, map[string]bool{})
	get := func(name string) *unit {
		if g.units[name] == nil {
			g.units[name] = &unit{name: name, loadState: "loaded", activeState: "inactive", file: "/usr/lib/nowhere/" + name}
			if strings.HasPrefix(name, "own") {
				g.units[name].file = "/etc/nowhere/" + name
			}
		}
		return g.units[name]
	}
	for _, line := range lines {
		words := strings.Fields(line)
		a, b := get(words[0]), get(words[2])
		if words[1] == "wants" {
			a.pulls = append(a.pulls, b.name)
			b.pulledBy = append(b.pulledBy, a.name)
			continue
		}
		a.partOf = append(a.partOf, b.name)
		b.consistsOf = append(b.consistsOf, a.name)
		b.takesDown = append(b.takesDown, a.name)
	}
	return g
}

// The first unit of each case is the main one.
func TestParts(t *testing.T) {
	for name, c := range map[string]struct {
		lines []string
		parts string
	}{
		"a package's helper": {[]string{"nfs.service wants rpc-statd.service", "nfs.service wants nfs-idmapd.service"}, "nfs-idmapd.service"},
		"a cycle": {
			[]string{"app.service wants own1.service", "own1.service wants own2.service", "own2.service wants own1.service"},
			"own1.service own2.service",
		},
		"what only a shared unit needs": {
			[]string{"app.service wants own1.service", "other.service wants own1.service", "own1.service wants own2.service"}, "",
		},
		"the machine's units": {
			[]string{"app.service wants docker.service", "docker.service partOf app.service", "app.service wants proc-fs-nfsd.mount"}, "",
		},
		"a target's members": {
			[]string{
				"own.target wants nginx.service", "multi-user.target wants nginx.service", "own.target wants cron.service",
				"own.target wants redis.service", "other.service wants redis.service",
			},
			"nginx.service",
		},
		"a handle":         {[]string{"app.service wants w.service", "w.service partOf app.service", "w.service partOf all.target"}, "w.service"},
		"a stored lockout": {[]string{"dbus.service wants own.service", "w.service partOf dbus.service"}, ""},
		"a mount below a mount of the boot": {
			[]string{
				"app.service wants srv.mount", "srv-b.mount wants srv.mount", "local-fs.target wants srv-b.mount", "app.service wants srv-a.mount",
			},
			"srv-a.mount",
		},
	} {
		s, err := machine(c.lines...).service(t.Context(), strings.Fields(c.lines[0])[0])
		if err != nil || !slices.Equal(s.Parts, strings.Fields(c.parts)) {
			t.Errorf("%s: the parts are %q (%v), want %q", name, s.Parts, err, c.parts)
		}
	}
}
