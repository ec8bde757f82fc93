package nodes

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
)

// Clusctl returns the clusctl beside the clusd under test, and builds it if there is none.
var Clusctl = sync.OnceValues(func() (string, error) { return besideClusd("clusctl") })

// ConformanceSuite is like Clusctl, for the program clusd-conformance.
var ConformanceSuite = sync.OnceValues(func() (string, error) { return besideClusd("clusd-conformance") })

func besideClusd(name string) (string, error) {
	path := filepath.Join(filepath.Dir(Clusd()), name)
	if _, err := os.Stat(path); err == nil {
		return path, nil
	}
	path = filepath.Join(Dir(), name)
	return path, Command("", "go", "build", "-o", path, "clusd/cmd/"+name)
}

// Clusctl runs clusctl against the node, and returns its output and its errors. The node must be one
// of StartForFaults.
func (n *Node) Clusctl(ctx context.Context, args ...string) (string, error) {
	program, err := Clusctl()
	if err != nil {
		return "", err
	}
	cmd := exec.CommandContext(ctx, "ip", append([]string{"netns", "exec", n.Host.Namespace, program}, args...)...)
	cmd.Env = []string{
		fmt.Sprint("CLUSCTL_HOST=", n.Address(), ":", EndpointMapperPort), "CLUSCTL_USER=" + User, "CLUSCTL_PASSWORD=" + Password,
		"CLUSCTL_PROFILE=" + filepath.Join(Dir(), "no-profile"),
	}
	out, err := cmd.CombinedOutput()
	return string(out), err
}

// AwaitProblem waits until `clusctl status` at the node fails, and prints all the given texts.
// The node must be one of StartForFaults.
func (n *Node) AwaitProblem(ctx context.Context, want ...string) error {
	if _, err := Clusctl(); err != nil {
		return err
	}
	return Poll(ctx, Patience, func() error {
		out, failed := n.Clusctl(ctx, "status")
		for _, text := range want {
			if failed == nil || !strings.Contains(out, text) {
				return fmt.Errorf("clusctl status at %s reports no problem with %q:\n%s", n.Name, text, out)
			}
		}
		return nil
	})
}
