package types

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"strings"

	"golang.org/x/sys/unix"
)

// ExplainStart adds the cause to the error of a failed start of the file at path. The kernel
// reports a missing interpreter as if the file itself were missing. Other errors are returned
// unchanged.
func ExplainStart(path string, err error) error {
	if !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, unix.ENOEXEC) {
		return err
	}
	head := readHead(path)
	line, _, _ := bytes.Cut(head, []byte("\n"))
	command, isScript := strings.CutPrefix(string(line), "#!")
	switch {
	case len(head) == 0:
		return err
	case isScript && strings.HasSuffix(command, "\r"):
		return fmt.Errorf("the first line of %s ends in CR, as Windows writes it: convert the line ends to LF: %w", path, err)
	case bytes.HasPrefix(head, []byte("\xef\xbb\xbf")), bytes.HasPrefix(head, []byte("\xff\xfe")), bytes.HasPrefix(head, []byte("\xfe\xff")):
		return fmt.Errorf("%s starts with a byte order mark: save it in the encoding UTF-8 without one: %w", path, err)
	case errors.Is(err, unix.ENOEXEC):
		return fmt.Errorf("%s is not a program for this machine, and does not start with a line such as #!/bin/sh: %w", path, err)
	case isScript:
		interpreter, _, _ := strings.Cut(strings.TrimSpace(command), " ")
		return fmt.Errorf("its interpreter is not installed (%q): %w", interpreter, err)
	}
	return fmt.Errorf("its interpreter is not installed (the dynamic loader that it was built for): %w", err)
}

// readHead returns the bytes of a file that the kernel inspects to run it, or none.
func readHead(path string) []byte {
	f, err := os.Open(path)
	if err != nil {
		return nil
	}
	defer f.Close() //nolint:errcheck // only read
	head, _ := io.ReadAll(io.LimitReader(f, 256))
	return head
}
