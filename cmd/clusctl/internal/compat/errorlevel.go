package compat

import (
	"errors"
	"fmt"
	"io"
	"os"
	"runtime"

	"clusd/internal/frontend/exit"
	"clusd/opnums/client"
	"clusd/opnums/win32"
)

// errorlevelVariable names a file that receives the full Win32 code, which a Unix exit code cannot
// hold.
const errorlevelVariable = "CLUSCTL_ERRORLEVEL_FILE"

// statusError is a Win32 code with a message that is specific to one option.
type statusError struct {
	code win32.Status
	text string
}

func (e *statusError) Error() string {
	return fmt.Sprintf("%s (%s, %d)", e.text, e.code.Name(), uint32(e.code))
}

func (e *statusError) Unwrap() error { return client.Status(e.code) }

func failf(code win32.Status, format string, args ...any) error {
	return &statusError{code, fmt.Sprintf(format, args...)}
}

// codes returns the Win32 code for err, and its exit code on Unix.
func codes(err error) (level uint32, unix int) {
	if s := client.Status(0); errors.As(err, &s) {
		return uint32(s), int(min(uint32(s), 255))
	}
	unix = exit.Code(err)
	code, ok := map[int]win32.Status{
		0:             0,
		exit.Usage:    win32.ErrInvalidParameter,
		exit.Refused:  win32.ErrAccessDenied,
		exit.NoServer: win32.ErrRPCServerUnavailable,
		exit.Timeout:  win32.ErrIOPending,
	}[unix]
	if !ok {
		code = win32.ErrGenFailure
	}
	return uint32(code), unix
}

// report prints err, writes the Win32 code to the file that the user has named, and returns the
// exit code for this platform.
func report(err error, errs io.Writer) int {
	level, code := codes(err)
	if s := client.Status(0); errors.As(err, &s) {
		fmt.Fprintf(errs, "\nSystem error %d has occurred (0x%08[1]x).\n", level)
	}
	if err != nil {
		fmt.Fprintln(errs, err)
	}
	if runtime.GOOS == "windows" {
		code = int(level)
	}
	if path := os.Getenv(errorlevelVariable); path != "" {
		if err = os.WriteFile(path, fmt.Appendln(nil, level), 0o600); err != nil {
			fmt.Fprintf(errs, "Failed to write the file that %s names: %v\n", errorlevelVariable, err)
		}
	}
	return code
}
