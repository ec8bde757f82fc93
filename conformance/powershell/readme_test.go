//go:build system || long

package powershell

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"clusd/conformance/documents"
	"clusd/conformance/nodes"
	"clusd/internal/testkit/testnode"
)

// The README's ClusAPI clients work with the demo, also for a user who may not bind port 135.
func TestReadme(t *testing.T) {
	steps, err := documents.Read("../../README.md")
	if err != nil || len(steps) == 0 {
		t.Fatalf("the README has %d commands: %v", len(steps), err)
	}
	// The repository may be closed to other users, so the reader gets a copy of what is needed.
	tree := filepath.Join(nodes.Dir(), "readme")
	must(t, os.MkdirAll(tree+"/bin", 0o755))
	must(t, nodes.Command("", "cp", nodes.Clusd(), testnode.Program(t, "clusctl"), tree+"/bin"))
	must(t, nodes.Command("", "cp", "-r", inRepository(t, "powershell"), tree))
	must(t, nodes.Command("", "cp", "-rH", inRepository(t, ".cache/powershell"), tree+"/pwsh"))
	must(t, nodes.Command("", "chmod", "-R", "a+rX", tree))

	t.Run("root", func(t *testing.T) { followReadme(t, asUser(t, tree, 0), steps) })
	t.Run("nobody", func(t *testing.T) { followReadme(t, asUser(t, tree, 65534), steps) })
}

// asUser returns a place whose commands run in tree, as a user with an empty home directory.
func asUser(t *testing.T, tree string, id uint32) place {
	t.Helper()
	home := filepath.Join(tree, filepath.Base(t.Name()))
	must(t, os.Mkdir(home, 0o700))
	must(t, os.Chown(home, int(id), int(id)))
	must(t, os.Chown(tree, int(id), int(id))) // smbtorture writes to the current directory
	return func(name string, args ...string) *exec.Cmd {
		cmd := exec.Command(name, args...)
		cmd.Dir = tree
		cmd.Env = []string{
			"HOME=" + home, "PATH=/usr/bin:/bin:" + tree + "/pwsh/bin",
			"POWERSHELL_TELEMETRY_OPTOUT=1", "POWERSHELL_UPDATECHECK=Off", "NO_COLOR=1",
		}
		cmd.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: id, Gid: id}, Pdeathsig: syscall.SIGTERM}
		return cmd
	}
}

// followReadme starts a demo, and runs the steps with the password and the profile that it prints.
func followReadme(t *testing.T, reader place, steps []documents.Step) {
	t.Helper()
	address := testnode.Address(1)
	demo, err := testnode.Launch(reader("bin/clusd", "demo", "--addr", address))
	must(t, err)
	defer func() { must(t, demo.Stop()) }()
	printed := regexp.MustCompile(`(?s)password (\S+)\. .*(export CLUSCTL_[^\n]*\n)`).FindStringSubmatch(demo.Printed)
	if printed == nil {
		t.Fatalf("the demo prints no password or no profile:\n%s", demo.Printed)
	}
	typed := strings.NewReplacer("127.0.0.1", address, "SECRET", printed[1])
	for _, step := range steps {
		if step.Machine != "DEMO" {
			continue
		}
		out, runErr := reader("timeout", "2m", "bash", "-c", printed[2]+typed.Replace(step.Command)).CombinedOutput()
		if wrong := step.Wrong(string(out), runErr); wrong != "" {
			t.Error(wrong)
		}
	}
}
