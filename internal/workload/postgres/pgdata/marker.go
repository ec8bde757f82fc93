package pgdata

import (
	"crypto/rand"
	"encoding/hex"
	"encoding/json"

	"clusd/internal/workload/postgres/rule"
)

// Marker is the file that makes a directory a member.
type Marker struct {
	rule.Member
	System string `json:"system"`
	Epoch  string `json:"epoch"`
}

// NewID returns 16 random hexadecimal digits.
func NewID() string {
	var random [8]byte
	rand.Read(random[:])
	return hex.EncodeToString(random[:])
}

// Marker returns the marker, or a zero one if there is no valid one.
func (d Directory) Marker() (m Marker, err error) {
	text, err := d.Read(MarkerFile)
	if err != nil || json.Unmarshal([]byte(text), &m) != nil {
		return Marker{}, IgnoreMissing(err)
	}
	return m, nil
}

// Mark writes the marker.
func (d Directory) Mark(m Marker) error {
	text, err := json.Marshal(m)
	if err == nil {
		err = d.Write(MarkerFile, string(text)+"\n")
	}
	return err
}
