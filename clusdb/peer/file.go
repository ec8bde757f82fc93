package peer

import (
	"fmt"
	"io"
	"io/fs"
	"os"

	"clusd/internal/host/atomicfile"
)

const maxSecretFile = 256 << 10

// WriteSecret writes a file that only its owner can read. After a power cut, path holds the old or
// the complete new content.
func WriteSecret(path string, data []byte) error {
	return atomicfile.Options{Mode: 0o600, Concurrent: true}.Write(path, data)
}

// ReadSecret reads a file, and fails if anyone but its owner has access to it.
func ReadSecret(path string) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }()
	st, err := f.Stat()
	switch {
	case err != nil:
		return nil, err
	case !st.Mode().IsRegular():
		return nil, fmt.Errorf("read %s: not a regular file: %w", path, fs.ErrInvalid)
	case st.Mode().Perm()&0o077 != 0:
		return nil, fmt.Errorf("read %s: others may read this key (mode %#o); chmod 600 it: %w", path, st.Mode().Perm(), fs.ErrPermission)
	case st.Size() > maxSecretFile:
		return nil, fmt.Errorf("read %s: too large: %w", path, fs.ErrInvalid)
	}
	data, err := io.ReadAll(io.LimitReader(f, maxSecretFile))
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", path, err)
	}
	return data, nil
}
