package update

import (
	"context"
	"errors"
	"io"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"time"
)

// sshFailure is the exit code of ssh for a failure of its own, such as a lost connection.
const sshFailure = 255

var errDisconnected = errors.New("exit status 255")

// killDelay is the time that an interrupted command has to end.
const killDelay = 5 * time.Second

// plainName matches the node names that are neither syntax nor an option in a command line. cmd.exe
// expands variables before it parses a line, so the environment alone does not keep a name data.
var plainName = regexp.MustCompile(`^[\pL\pN_][\pL\pN_.-]*$`)

var (
	nodeVariable = regexp.MustCompile(`\bNODE(_HOST)?\b`)
	constantSSH  = regexp.MustCompile("^\\s*(sudo\\s+)?(\\S*/)?ssh\\s[^$%`]*$")
)

// CheckLine objects to a line that may reach another machine than the drained one. A script can
// read the variables itself, so only ssh to a fixed machine is an error.
func CheckLine(line string, nodes []string) (warning string, err error) {
	switch {
	case len(nodes) == 0, nodeVariable.MatchString(line):
		return "", nil
	case len(nodes) == 1 && strings.Contains(strings.ToLower(line), strings.ToLower(nodes[0])):
		return "", nil
	case len(nodes) > 1 && constantSSH.MatchString(line):
		return "", errors.New("the command would reach the same machine for every node: use $NODE_HOST, in single quotes, as in --run 'ssh root@$NODE_HOST reboot'")
	}
	return "the command uses neither $NODE nor $NODE_HOST, so it must read one of them itself to reach the drained node", nil
}

// Shell returns an Update.Command that runs a line in the system's shell. The environment has the
// node's name in NODE, and lacks clusctl's secrets. NODE_HOST has the name in lower case, because
// the Host patterns of ssh are case-sensitive.
func Shell(line string, stdin io.Reader, stdout, stderr io.Writer) func(context.Context, string) error {
	return func(ctx context.Context, node string) error {
		cmd := shellCommand(ctx, line)
		cmd.Env = append(slices.DeleteFunc(os.Environ(), isSecret), "NODE="+node, "NODE_HOST="+strings.ToLower(node))
		cmd.Stdin, cmd.Stdout, cmd.Stderr, cmd.WaitDelay = stdin, stdout, stderr, killDelay
		err := cmd.Run()
		if err != nil && ctx.Err() != nil { // an interrupted ssh exits with sshFailure too
			return context.Cause(ctx)
		}
		if exited, ok := errors.AsType[*exec.ExitError](err); ok && exited.ExitCode() == sshFailure {
			return errDisconnected
		}
		return err
	}
}

func isSecret(variable string) bool {
	name, _, _ := strings.Cut(strings.ToUpper(variable), "=") // Windows ignores the case
	return name == "CLUSCTL_PASSWORD" || name == "CLUSCTL_WITNESS_SECRET"
}
