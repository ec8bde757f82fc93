// Package regfile forwards to the package clusd/clusdb/regfile.
//
// Deprecated: use clusd/clusdb/regfile.
package regfile

import (
	"io"

	"clusd/clusdb/regfile"
)

// Key is a key in a registry file.
//
// Deprecated: use [regfile.Key].
type Key = regfile.Key

// Value is a value of a key.
//
// Deprecated: use [regfile.Value].
type Value = regfile.Value

// Read parses a registry file.
//
// Deprecated: use [regfile.Read].
func Read(text []byte) ([]Key, error) { return regfile.Read(text) }

// Write writes a registry file.
//
// Deprecated: use [regfile.Write].
func Write(w io.Writer, keys []Key) error { return regfile.Write(w, keys) }
