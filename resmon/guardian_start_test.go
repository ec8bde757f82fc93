//go:build system || long

package resmon

import (
	"path/filepath"
	"testing"
)

// A guardian that is killed before its first answer is replaced at once. Start would otherwise wait
// for guardianTime, and then fail.
func TestGuardianDiesBeforeItsAnswer(t *testing.T) {
	t.Parallel()
	const killsFirst = `mkdir "$0" 2>/dev/null && kill -KILL $$; exec "$@"`
	n := newNode(t, func(o *Options) {
		o.Program = []string{"/bin/sh", "-c", killsFirst, filepath.Join(t.TempDir(), "killed"), self()}
	})
	n.run(Online, faultyResource("a"), Onlined)
}
