package testnode

import (
	"errors"
	"os"
	"path/filepath"
)

// FewAgents returns the flags that limit `clusd dev` to the OCF agents Dummy and Stateful, where
// those are installed. It creates their directories in dir.
//
// A machine for system tests has over 200 agents. Each is a resource type, which slows down every
// test that reads all types. A test with random input must also never reach a fence agent.
func FewAgents(dir string) (flags []string, err error) {
	ocf, fence := filepath.Join(dir, "ocf"), filepath.Join(dir, "fence")
	err = errors.Join(os.MkdirAll(filepath.Join(ocf, "heartbeat"), 0o755), os.MkdirAll(fence, 0o755))
	for _, name := range []string{"heartbeat/Dummy", "heartbeat/Stateful"} {
		agent := filepath.Join("/usr/lib/ocf/resource.d", name)
		if _, missing := os.Stat(agent); missing != nil {
			continue
		}
		if failed := os.Symlink(agent, filepath.Join(ocf, name)); !errors.Is(failed, os.ErrExist) {
			err = errors.Join(err, failed)
		}
	}
	return []string{"--ocf-dir", ocf, "--fence-dir", fence}, err
}
