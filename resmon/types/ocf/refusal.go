package ocf

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
)

// refusals holds a file with the exit code for each resource whose last start was refused. Later
// resource hosts read it. It lasts until the next reboot.
const refusals = "/run/clusd-ocf"

// refuses reports whether an exit code means that the agent cannot work with its configuration, and
// so has done nothing.
func refuses(code int) bool {
	return code == badArguments || code == notInstalled || code == notConfigured
}

// remember records the exit code of a refused start. The code success clears the record.
func (i *instance) remember(code int) error {
	file := filepath.Join(refusals, i.resource.ID)
	if code == success {
		if err := os.Remove(file); !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		return nil
	}
	if err := os.MkdirAll(refusals, 0o755); err != nil {
		return err
	}
	return os.WriteFile(file, []byte(strconv.Itoa(code)), 0o600)
}

// refusal returns the exit code with which the last start was refused, or success.
func (i *instance) refusal() int {
	// Without a readable record, assume that the start was not refused.
	b, _ := os.ReadFile(filepath.Join(refusals, i.resource.ID))
	code, _ := strconv.Atoi(string(b))
	return code
}
