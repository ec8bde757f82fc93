package node

import (
	"fmt"
	"testing"

	"clusd/clusdb"
)

// Only members may sign requests, so the list must lack a witness and a node that is being evicted.
func TestMembersOf(t *testing.T) {
	got := membersOf([]clusdb.CopyStatus{
		{Copy: 4, Node: 1, Name: "N1", Addresses: []string{"192.0.2.1:3344", "[2001:db8::1]:3344"}},
		{Copy: 5, Witness: true},
		{Copy: 6, Leaving: true},
	})
	if fmt.Sprint(got) != "[{1 4 N1 [192.0.2.1 2001:db8::1]}]" {
		t.Error(got)
	}
}
