package types

import (
	"context"
	"encoding/binary"
	"os"
	"path/filepath"
	"unicode/utf16"
)

// Control codes by which clients check a path before they set it ([MS-CMRP] 3.1.4.3.2.23 and 24).
// Their input is the path.
const (
	ValidatePath      = 0x02000231
	validateDirectory = 0x02000239
)

// TypeControl checks that an executable or a working directory exists.
func (application) TypeControl(_ context.Context, code uint32, in []byte) ([]byte, uint32) {
	return nil, pathStatus(code, in)
}

// TypeControl checks that a script exists.
func (script) TypeControl(_ context.Context, code uint32, in []byte) ([]byte, uint32) {
	return nil, pathStatus(code, in)
}

// pathStatus checks the path in a validation control code and returns a Win32 code.
func pathStatus(code uint32, in []byte) uint32 {
	const invalidFunction, fileNotFound, pathNotFound, invalidParameter = 1, 2, 3, 87
	if code != ValidatePath && code != validateDirectory {
		return invalidFunction
	}
	path, ok := WideText(in)
	if !ok {
		return invalidParameter
	}
	s, err := os.Stat(path)
	there := err == nil && filepath.IsAbs(path) && s.IsDir() == (code == validateDirectory)
	switch {
	case there:
		return 0
	case code == validateDirectory:
		return pathNotFound
	}
	return fileNotFound
}

// WideText decodes a UTF-16 string that ends at a NUL or at the end of b.
func WideText(b []byte) (text string, ok bool) {
	var units []uint16
	for ; len(b) >= 2; b = b[2:] {
		u := binary.LittleEndian.Uint16(b)
		if u == 0 {
			return string(utf16.Decode(units)), true
		}
		units = append(units, u)
	}
	return string(utf16.Decode(units)), len(b) == 0 && len(units) > 0
}
