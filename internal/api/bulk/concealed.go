package bulk

// KeySecrets is the sub-key of a resource, or of a clone's template, that names its secrets. Each
// has a QWORD value with its revision.
const KeySecrets = "Secrets"

// CloneOwner returns what stands for a resource's ID in the records of a clone's secrets.
func CloneOwner(clone string) string { return "clone " + clone }

// Concealment is the reason why a client does not get the value of a property.
type Concealment string

// The reasons.
const (
	Secret Concealment = "secret" // no client can read it
	Lost   Concealment = "lost"   // it was a secret, and the cluster has only its name
	Hidden Concealment = "hidden" // the caller may not read all of it
	Closed Concealment = "closed" // the caller may not read the key of the private properties; there is no name
)

// Concealed is a property that is set, and that Stored omits.
type Concealed struct {
	Name     string      `json:"name"`
	Private  bool        `json:"private,omitempty"`
	Reason   Concealment `json:"reason"`
	Revision uint64      `json:"revision,omitempty,string"` // of a secret; it changes with the value
}

// Sealed is a secret as a backup has it. In JSON, it is the data of proplist.SyntaxSealed.
type Sealed struct {
	Owner    string `json:"owner"` // the ID of the resource in the backup, or CloneOwner
	Name     string `json:"name"`
	Revision uint64 `json:"revision,omitempty,string"`
	Data     []byte `json:"data"`
}
