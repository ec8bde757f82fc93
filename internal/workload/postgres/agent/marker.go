package agent

import (
	"crypto/rand"
	"encoding/hex"
	"encoding/json"

	"clusd/internal/workload/postgres/rule"
)

// marker is the file that makes a directory a member.
type marker struct {
	rule.Member
	System string `json:"system"`
	Epoch  string `json:"epoch"`
}

func newID() string {
	var random [8]byte
	rand.Read(random[:])
	return hex.EncodeToString(random[:])
}

// marker returns the marker, or a zero one if there is no valid one.
func (d directory) marker() (m marker, err error) {
	text, err := d.read(markerFile)
	if err != nil || json.Unmarshal([]byte(text), &m) != nil {
		return marker{}, ignoreMissing(err)
	}
	return m, nil
}

func (d directory) mark(m marker) error {
	text, err := json.Marshal(m)
	if err == nil {
		err = d.write(markerFile, string(text)+"\n")
	}
	return err
}
