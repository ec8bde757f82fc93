package drbddev

import "testing"

func TestIsThin(t *testing.T) {
	for _, c := range []struct {
		name, table string
		want        bool
	}{
		{"dm-3", "0 2097152 thin 253:2 1\n", true},
		{"dm-3", "0 2097152 thin 253:2 1 253:5\n", false},
		{"dm-3", "0 2097152 linear 8:16 2048\n", false},
		{"dm-3", "", false},
		{"loop0", "", true},
		{"zd16", "", true},
		{"nvme0n1", "", false},
	} {
		if got := isThin(c.name, c.table); got != c.want {
			t.Errorf("%+v: got %t", c, got)
		}
	}
}
