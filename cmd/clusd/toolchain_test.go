package main

import (
	goversion "go/version"
	"regexp"
	"testing"

	"clusd/internal/testkit/testnode"
)

// The go line alone admits a compiler whose TLS has known flaws.
func TestToolchainIsPatched(t *testing.T) {
	const oldest = "go1.27.5"
	line := regexp.MustCompile(`(?m)^toolchain (\S+)$`).FindStringSubmatch(testnode.ReadFile(t, "../../go.mod"))
	if line == nil || goversion.Compare(line[1], oldest) < 0 {
		t.Errorf("go.mod has the toolchain %q, want at least %s", line, oldest)
	}
}
