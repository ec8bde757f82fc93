package postgres

import (
	"slices"
	"testing"
)

func TestChangeOneParameter(t *testing.T) {
	list := []string{"a=1", " B = 2", "c=3", "b=4"}
	if got, err := SetParameter(list, "b=x,y"); err != nil || !slices.Equal(got, []string{"a=1", "b=x,y", "c=3"}) {
		t.Errorf("changed: %q, %v", got, err)
	}
	if got, err := SetParameter(list[:1], "d="); err != nil || !slices.Equal(got, []string{"a=1", "d="}) {
		t.Errorf("added: %q, %v", got, err)
	}
	if _, err := SetParameter(list, "auto_explain"); !refused(err, "double quotes") {
		t.Errorf("the rest of a split entry: %v", err)
	}
	if got, found := RemoveParameter(list, "B"); !found || !slices.Equal(got, []string{"a=1", "c=3"}) {
		t.Errorf("removed: %q, %v", got, found)
	}
	if _, found := RemoveParameter(list, "d"); found {
		t.Errorf("the input has become %q", list)
	}
}

func TestCheckEffect(t *testing.T) {
	for s, want := range map[Setting]string{
		{"max_wal_senders", "5"}: "", {"max_wal_senders", "0x0"}: "at least 5", {"max_replication_slots", "1.0"}: "at least",
		{"restore_command", ""}: "", {"restore_command", "cp"}: "empty", {"post_auth_delay", "0s"}: "", {"pre_auth_delay", "1min"}: "be 0",
	} {
		if err := CheckEffect(s, 3); !refused(err, want) {
			t.Errorf("%v: got %v, want %q", s, err, want)
		}
	}
}
