package fileserver

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"
)

func TestJudge(t *testing.T) {
	address := netip.MustParseAddr("192.0.2.80")
	fit, unfit := Survey{Node: "A"}, Survey{Node: "B", Faults: []string{"no Samba"}}
	answered := Survey{Holders: map[netip.Addr]string{address: "02:00:00:00:00:01"}}
	for name, c := range map[string]struct {
		list     []Survey
		needsAll bool
		want     string // the start of the faults and the warnings
	}{
		"no owner":                   {nil, false, "[no node is"},
		"a needed node is unfit":     {[]Survey{fit, unfit}, true, "[B: no Samba] []"},
		"a spare node is unfit":      {[]Survey{fit, unfit}, false, "[] [B: no Samba]"},
		"all nodes are unfit":        {[]Survey{unfit}, false, "[B: no Samba] []"},
		"the address is taken":       {[]Survey{answered, answered}, true, "[192.0.2.80 is in use"},
		"a cloud routes the address": {[]Survey{fit, answered}, true, "[] []"},
		"two local disks":            {[]Survey{{UUID: "1"}, {UUID: "2"}}, true, "[/dev/vg0/data holds different"},
	} {
		got := fmt.Sprint(Judge(SurveyRequest{Addresses: []netip.Addr{address}, Device: "/dev/vg0/data"}, c.list, c.needsAll))
		if !strings.HasPrefix(got, c.want) {
			t.Errorf("%s: got %s, want %s", name, got, c.want)
		}
	}
}
