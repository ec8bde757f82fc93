package suitecmd

import (
	"io"
	"strings"
	"testing"

	"clusd/internal/frontend/exit"
)

func execute(t *testing.T, args ...string) error {
	t.Helper()
	cmd := New("clusd-conformance", false, nil)
	cmd.SetArgs(args)
	cmd.SetOut(io.Discard)
	cmd.SetErr(io.Discard)
	return cmd.ExecuteContext(t.Context())
}

func TestReadOnlyRefusesFlagsOfCases(t *testing.T) {
	for _, flag := range []string{"--disruptive", "--force", "--quorum-command=true", "--format=html"} {
		err := execute(t, "--read-only", "--target", "127.0.0.1:1", "--user", "a%b", flag)
		name, _, _ := strings.Cut(flag, "=")
		if exit.Code(err) != exit.Usage || !strings.HasPrefix(err.Error(), name+" cannot be given with --read-only") {
			t.Errorf("%s: got %v", flag, err)
		}
	}
}
