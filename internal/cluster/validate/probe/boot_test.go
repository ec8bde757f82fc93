package probe

import (
	"os"
	"slices"
	"testing"
	"testing/fstest"

	"clusd/resmon/types"
)

func TestStartAtBoot(t *testing.T) {
	var all []resource
	for _, name := range []string{"web.service", "db@main", "old", "quiet", "reserved", "job.timer"} {
		all = append(all, resource{kind: "Generic Service", properties: types.Properties{"ServiceName": name}})
	}
	alias := types.Properties{"ServiceName": "cache", "Units": []string{"store.service", "store.socket"}}
	all = append(all, resource{kind: "Generic Service", properties: alias})
	files := fstest.MapFS{
		"etc/systemd/system/sockets.target.wants/store.socket":        {},
		"etc/systemd/system/multi-user.target.wants/web.service":      {},
		"etc/systemd/system/multi-user.target.wants/ssh.service":      {},
		"etc/systemd/system/basic.target.requires/db@main.service":    {},
		"etc/systemd/system/timers.target.wants/job.timer":            {},
		"etc/systemd/system/multi-user.target.wants/reserved.service": {},
		"etc/systemd/system/reserved.service.d/zzz-clusd-owner.conf":  {},
		"etc/rc2.d/S01old": {}, "etc/rc2.d/K01quiet": {},
	}
	for _, want := range [][]string{{"old"}, {"web", "db@main", "job.timer", "store.socket"}} {
		m := &machine{root: t.TempDir()}
		if err := os.CopyFS(m.root, files); err != nil {
			t.Fatal(err)
		}
		if got := m.startAtBoot(all); !slices.Equal(got, want) {
			t.Errorf("got %v, want %v", got, want)
		}
		files["run/systemd/system/x"] = &fstest.MapFile{}
	}
}

func TestIsVirtual(t *testing.T) {
	for flags, want := range map[string]bool{"fpu hypervisor lm": true, "fpu vmx lm": false} {
		if got := isVirtual(fstest.MapFS{"proc/cpuinfo": {Data: []byte("flags\t: " + flags + "\n")}}); got != want {
			t.Errorf("%s: %t", flags, got)
		}
	}
}
