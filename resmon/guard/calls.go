package guard

import (
	"os"
	"path/filepath"
	"strings"
)

// A host records in a file which resources' code is running, as CallSlots IDs of at most CallSize
// bytes.
const (
	CallSlots = 64
	CallSize  = 64
)

// CallsFile returns the path of that file for the named host.
func CallsFile(dir, name string) string { return filepath.Join(dir, "calls-"+name) }

// Running returns the IDs of the resources whose code is running in the named host, or was running
// when it died.
func Running(dir, name string) []string {
	b, err := os.ReadFile(CallsFile(dir, name))
	if err != nil {
		return nil
	}
	var ids []string
	for i := 0; i+CallSize <= len(b); i += CallSize {
		if id := strings.TrimRight(string(b[i:i+CallSize]), "\x00"); id != "" {
			ids = append(ids, id)
		}
	}
	return ids
}
