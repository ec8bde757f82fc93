package control

// Maintenance names the objects that were put into maintenance mode, in sorted order. It does not
// list those that only have the mode from their group or the cluster.
type Maintenance struct {
	Cluster   bool     `json:"cluster"`
	Groups    []string `json:"groups"`
	Resources []string `json:"resources"`
}

// Recovery describes who can decrypt the cluster's key from a backup.
type Recovery struct {
	Recipients     []string `json:"recipients"`      // age public keys
	KeyFingerprint string   `json:"key_fingerprint"` // as in the manifest of a backup
}

// Remarks are facts about nodes that their states do not show.
type Remarks struct {
	Problems []string `json:"problems"`
	Notes    []string `json:"notes"`             // harmless unless something else fails
	Program  string   `json:"program,omitempty"` // the version of clusd on the node that answered
}
