package agents

import "testing"

// Only PostgreSQL's two agents have habits, in any letter case.
func TestHabits(t *testing.T) {
	for name, want := range map[string][3]bool{
		"ocf:heartbeat:pgsql":   {false, true, false},
		"OCF:Heartbeat:PGSQLMS": {true, false, true},
		"ocf:heartbeat:redis":   {},
		"Generic Application":   {},
	} {
		if got := [3]bool{CrashProneServer(name) != nil, ReplicasStopFirst(name), ComparesReplicas(name)}; got != want {
			t.Errorf("%s: %v, want %v", name, got, want)
		}
	}
}
