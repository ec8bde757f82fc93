package names

import (
	"fmt"
	"strings"
)

// CheckCheckpoint returns an error for a relative path. The server would take it for a key of a
// Windows registry, and replicate nothing.
func CheckCheckpoint(name string) error {
	if !strings.HasPrefix(name, "/") && !strings.Contains(name, `\`) {
		return fmt.Errorf("checkpoint %.256q is not an absolute path", name)
	}
	return nil
}
