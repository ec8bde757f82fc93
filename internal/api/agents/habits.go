package agents

// Server describes how to find the main process of an agent's server. That process works in the
// server's directory, and its ID is the first line of a file there.
type Server struct {
	Directory []string // parameters; the first one with an absolute path names the directory
	PIDFile   string
}

// CrashProneServer returns the server of an agent that can neither stop nor start it after a crash,
// and repairs it in notifications. Such a server has no state but its processes and its files. It
// returns nil for other resource types.
func CrashProneServer(typeName string) *Server { return Find(typeName).crashProne }

// ReplicasStopFirst reports whether the replicas must stop before the primary is demoted. pgsql
// otherwise leaves a lock file that keeps the primary from starting again.
func ReplicasStopFirst(typeName string) bool { return Find(typeName).replicasStopFirst }

// ComparesReplicas reports whether the agent promotes the running replica that has received the most.
// It does not know which replicas have confirmed a commit, so it must see all of them.
func ComparesReplicas(typeName string) bool { return Find(typeName).comparesReplicas }
