package savedscript

import (
	"os"
	"path/filepath"

	"clusd/internal/host/atomicfile"
)

// This file records whether the stop of a script succeeds when nothing runs. A record belongs to
// one version of the script, and lasts until the next boot.

// Repetition is what a machine has learned from a repeated stop.
type Repetition string

// The values of Repetition.
const (
	Untried   Repetition = ""
	Succeeded Repetition = "succeeded"
	Failed    Repetition = "failed"
	Slow      Repetition = "slow" // it was interrupted, which shows nothing
)

// repetitionFile returns the record of the present version, or "" if that cannot be read.
func (s Script) repetitionFile() string {
	text, err := read(s.Path)
	if err != nil {
		return ""
	}
	return filepath.Join(filepath.Dir(s.dir), "repeated."+hash(s.Path+"\x00"+string(text)))
}

// Repetition returns the result of the last repeated stop of the present version, for any resource.
func (s Script) Repetition() Repetition {
	result, _ := os.ReadFile(s.repetitionFile()) // without a record it is Untried
	return Repetition(result)
}

// SetRepetition records the result of a repeated stop.
func (s Script) SetRepetition(result Repetition) {
	file := s.repetitionFile()
	if file != "" && os.MkdirAll(filepath.Dir(file), 0o700) == nil {
		_ = atomicfile.Options{Mode: 0o600, Volatile: true, Concurrent: true}.Write(file, []byte(result)) // otherwise it is tried again
	}
}
