package control

// Keys is the reply to ReadKeys.
type Keys struct {
	Fingerprint string `json:"fingerprint"`        // of the key with which the answering node encrypts
	Rotations   uint64 `json:"rotations"`          // that have finished
	Step        string `json:"step,omitempty"`     // of the running rotation
	Obstacle    string `json:"obstacle,omitempty"` // why that step has not finished
	Refusal     string `json:"refusal,omitempty"`  // why no rotation can begin
}

// AfterEviction is the advice for an administrator who has removed a machine from the cluster.
const AfterEviction = "the machine's disk still has the cluster's keys: replace them with clusctl keys rotate"
