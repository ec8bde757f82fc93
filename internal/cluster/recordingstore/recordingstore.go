// Package recordingstore keeps the switch of the recording of clients' calls in the cluster registry.
// Nodes of 0.5.0 and earlier ignore it.
package recordingstore

import (
	"encoding/json"
	"errors"
	"time"

	"clusd/clusdb/registry"
	"clusd/internal/api/recording"
)

const (
	key   = "CallRecording"
	value = "Setting"
)

// Read returns the setting. It is zero if there is none, or if a client has damaged it.
func Read(tx *registry.Tx) (recording.Setting, error) {
	var v registry.Value
	id, err := tx.OpenKey(registry.Root, key)
	if err == nil {
		v, err = tx.Value(id, value)
	}
	if err != nil && !errors.Is(err, registry.ErrNotFound) {
		return recording.Setting{}, err
	}
	return decode(v.Data), nil
}

func decode(data []byte) (s recording.Setting) {
	if len(data) == 0 || json.Unmarshal([]byte(registry.DecodeSZ(data)), &s) != nil {
		return recording.Setting{}
	}
	return s
}

// Start begins a new recording of the given length. If one runs, it only gets a new end.
func Start(tx *registry.Tx, now time.Time, length time.Duration) error {
	s, err := Read(tx)
	if err != nil {
		return err
	}
	if s.Remaining(now) == 0 {
		s = recording.Setting{Started: now.UTC()}
	}
	s.Until = now.UTC().Add(length)
	s.Until = now.UTC().Add(s.Remaining(now)) // within recording.MaxDuration
	return write(tx, s)
}

// Stop ends the recording, if one runs.
func Stop(tx *registry.Tx, now time.Time) error {
	s, err := Read(tx)
	if err != nil || s.Remaining(now) == 0 {
		return err
	}
	s.Until, s.Stopped = now.UTC(), true
	return write(tx, s)
}

func write(tx *registry.Tx, s recording.Setting) error {
	text, err := json.Marshal(s)
	if err != nil {
		return err
	}
	id, _, err := tx.CreateKey(registry.Root, key, nil)
	if err != nil {
		return err
	}
	return tx.SetValue(id, value, registry.TypeSZ, registry.EncodeSZ(string(text)))
}
