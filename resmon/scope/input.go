package scope

import (
	"errors"
	"fmt"
	"os"

	"golang.org/x/sys/unix"
)

// openInput returns a file in memory from which a program can read data.
func openInput(data []byte) (*os.File, error) {
	fd, err := unix.MemfdCreate("input", unix.MFD_CLOEXEC)
	if err != nil {
		return nil, fmt.Errorf("create the standard input: %w", err)
	}
	f := os.NewFile(uintptr(fd), "input")
	if _, err = f.WriteAt(data, 0); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}
