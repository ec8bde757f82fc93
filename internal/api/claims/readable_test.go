package claims

import "testing"

func TestNamesClaim(t *testing.T) {
	for property, want := range map[[2]string]bool{
		{"IPaddr2", "IP"}: true, {"Filesystem", "device"}: true, {"mysql", "datadir"}: true,
		{"Filesystem", "options"}: false, {"mysql", "test_passwd"}: false, {"Dummy", "fake"}: false,
	} {
		if NamesClaim("ocf:heartbeat:"+property[0], property[1]) != want {
			t.Errorf("%v: want %v", property, want)
		}
	}
}
