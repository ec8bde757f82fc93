package ocf

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"clusd/internal/api/restypes"
	"clusd/resmon/types"
)

// Some agents can neither stop nor start a server that has crashed. They repair it in the
// notifications of a recovery, and otherwise have Pacemaker fence the node. clusd kills servers
// itself at the end of a lease, so it needs another proof of the stop, and a repair before the start.

// serverGone reports whether the agent is one of those, and the main process of its server does not
// exist. Once its scope is empty too, nothing is left of such a server. i.turn is held.
func (i *instance) serverGone() bool {
	server := restypes.Find(i.resource.Type).CrashProneServer
	if server == nil || i.resource.Clone == nil {
		return false
	}
	dir := i.directory(server.Directory)
	home, err := os.Stat(dir)
	if err != nil {
		return false
	}
	content, err := os.ReadFile(filepath.Join(dir, server.PIDFile))
	if err != nil {
		return errors.Is(err, fs.ErrNotExist)
	}
	line, _, _ := strings.Cut(string(content), "\n")
	pid, err := strconv.Atoi(line)
	if err != nil {
		return false
	}
	cwd, err := os.Stat("/proc/" + strconv.Itoa(pid) + "/cwd")
	return errors.Is(err, fs.ErrNotExist) || err == nil && !os.SameFile(home, cwd) // another process may have the ID
}

// directory returns the first of some parameters that holds an absolute path, or "".
func (i *instance) directory(parameters []string) string {
	for _, name := range parameters {
		dir := i.resource.Properties.Text(name)
		if at := slices.IndexFunc(i.agent.Parameters, func(p Parameter) bool { return p.Name == name }); dir == "" && at >= 0 {
			dir = i.agent.Parameters[at].Default
		}
		if filepath.IsAbs(dir) {
			return dir
		}
	}
	return ""
}

var errCrashedPrimary = errors.New("the server crashed as the primary, and another instance may have been promoted since: " +
	"copy its data from the primary again, then bring it online")

// repair takes a crashed server through the recovery that Pacemaker would begin after its probe. It
// does so for a primary only if the notice of the start allows it. i.turn is held.
func (i *instance) repair(ctx context.Context) error {
	if !i.serverGone() {
		return nil
	}
	start := i.notice
	defer func() { i.notice = start }()
	i.notice = nil
	out, err := i.run(ctx, "monitor", 0, 0, i.limit("monitor", 0))
	if err != nil {
		return err
	}
	own, operations := []string{i.node()}, []string{"stop"}
	var c types.Change
	if start != nil {
		c.Instances, c.Active, c.Promoted = changeOf(*start).Instances, except(start.Active, own), start.Promoted
	}
	c.Active, c.Stop, c.Start = append(c.Active, own...), own, own
	switch {
	case out.code == failedPromoted && start != nil && start.Repair:
		c.Promoted, c.Demote, c.Promote, operations = own, own, own, []string{"demote", "stop"}
	case out.code == failedPromoted:
		return errCrashedPrimary
	case out.code != failed:
		return nil
	}
	for _, op := range operations {
		i.notice = &types.Notice{When: "pre", Operation: op, Nodes: own, Change: &c}
		_ = i.succeed(ctx, "notify", i.limit("notify", 0)) // the operation shows whether it has helped
		i.notice.When = ""
		if err = i.succeed(ctx, op, i.limit(op, 0)); err != nil {
			return fmt.Errorf("repair the crashed server: %w", err)
		}
	}
	return nil
}
