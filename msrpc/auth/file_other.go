//go:build !linux

package auth

import (
	"errors"
	"fmt"
	"io/fs"
)

// Users files and keytabs belong to the server, which runs only on Linux. Other systems build this
// package for its clients, and refuse these files.

func checkPrivate(what, path string, _ fs.FileInfo) error {
	return fmt.Errorf("%s %s can be used only on Linux: %w", what, path, errors.ErrUnsupported)
}

func stampOf(fs.FileInfo) fileStamp { return fileStamp{} }

func lockUsers(path string) (unlock func(), err error) {
	return nil, checkPrivate("users file", path, nil)
}
