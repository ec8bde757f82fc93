// Package assemble builds a cluster of machines on which clusd is installed, and adds machines to
// one. It runs clusd's own commands there, locally or through the system's ssh.
//
// [Inspect] reads the state of the machines. [Create] and [Add] find all faults in it, and return
// the steps that are still missing. So a run that failed can be repeated.
package assemble

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"regexp"
	"runtime"
	"strings"
	"time"
)

// Target is a machine as the user names it: [USER@]HOST[=ADDRESS].
type Target struct {
	User, Host string
	Address    netip.Addr // of the node; invalid if the user has left the choice to us
}

// targetSyntax admits nothing that ssh takes for an option, or that a shell of its ProxyCommand
// would interpret.
var targetSyntax = regexp.MustCompile(`^(?:(\w[\w.@-]*)@)?([\w:][\w.:-]*)(?:=(.+))?$`)

// ParseTarget parses [USER@]HOST[=ADDRESS].
func ParseTarget(text string) (Target, error) {
	parts := targetSyntax.FindStringSubmatch(text)
	if parts == nil {
		return Target{}, fmt.Errorf("%q is not a machine; allowed: [USER@]HOST[=ADDRESS]", text)
	}
	t := Target{User: parts[1], Host: parts[2]}
	if parts[3] != "" {
		var err error
		if t.Address, err = netip.ParseAddr(parts[3]); err != nil || t.Address.Zone() != "" {
			return Target{}, fmt.Errorf("%q: an IP address must follow the equals sign", text)
		}
	}
	return t, nil
}

// String returns the destination for ssh.
func (t Target) String() string {
	if t.User == "" {
		return t.Host
	}
	return t.User + "@" + t.Host
}

// local reports whether the target is this machine, so that no ssh is needed.
func (t Target) local() bool {
	own, _ := os.Hostname() // without one, only localhost is local
	named := strings.EqualFold(t.Host, own) || strings.EqualFold(t.Host, firstLabel(own))
	return runtime.GOOS == "linux" && t.User == "" && (named || t.Host == "localhost")
}

func firstLabel(host string) string {
	label, _, _ := strings.Cut(host, ".")
	return label
}

// The exit codes that mean something to this package.
const (
	exitNotReady = 5   // of clusd: the cluster cannot do that at present
	exitMissing  = 127 // of our scripts: the program is not installed
	exitSSH      = 255
)

// commandTimeout is longer than the minute that a join may take.
const commandTimeout = 2 * time.Minute

// commandError is the failure of a command on a machine.
type commandError struct {
	code    int
	message string
}

func (e *commandError) Error() string { return e.message }

// exitCode returns the exit code of the command that failed with err, or 0.
func exitCode(err error) int {
	if e := (*commandError)(nil); errors.As(err, &e) {
		return e.code
	}
	return 0
}

// quote joins words so that a shell splits them into the same words again.
func quote(words []string) string {
	quoted := make([]string, len(words))
	for i, w := range words {
		quoted[i] = "'" + strings.ReplaceAll(w, "'", `'\''`) + "'"
	}
	return strings.Join(quoted, " ")
}

// command returns a command that runs a constant script with arguments on the target.
func (t Target) command(ctx context.Context, script string, args ...string) *exec.Cmd {
	argv := append([]string{"sh", "-c", `PATH=$PATH:/usr/local/bin; ` + script, "sh"}, args...)
	if !t.local() {
		argv = []string{"ssh", "-T", "-o", "BatchMode=yes", "-o", "ConnectTimeout=10", "-o", "ServerAliveInterval=10", "--", t.String(), quote(argv)}
	}
	cmd := exec.CommandContext(ctx, argv[0], argv[1:]...)
	cmd.WaitDelay = time.Second // a shared connection of ssh keeps the pipes open
	cmd.Env = withoutPassword(os.Environ())
	return cmd
}

// script runs a constant script with arguments. It returns the last line of the output, because a
// login script may print others first.
func (t Target) script(ctx context.Context, input, script string, args ...string) (string, error) {
	limited, cancel := context.WithTimeoutCause(ctx, commandTimeout, fmt.Errorf("no answer within %s", commandTimeout))
	defer cancel()
	var out, messages bytes.Buffer
	cmd := t.command(limited, script, args...)
	cmd.Stdin, cmd.Stdout, cmd.Stderr = strings.NewReader(input), &out, &messages
	err := cmd.Run()
	var failed *exec.ExitError
	switch {
	case err == nil, errors.Is(err, exec.ErrWaitDelay):
		text := strings.TrimSpace(out.String())
		return text[strings.LastIndexByte(text, '\n')+1:], nil
	case limited.Err() != nil:
		return "", context.Cause(limited)
	case errors.As(err, &failed):
		return "", &commandError{failed.ExitCode(), cmp.Or(strings.Join(strings.Fields(messages.String()), " "), err.Error())}
	}
	return "", err
}

// withoutPassword keeps the password from the programs that we start.
func withoutPassword(env []string) (rest []string) {
	for _, e := range env {
		if !strings.HasPrefix(e, "CLUSCTL_PASSWORD=") {
			rest = append(rest, e)
		}
	}
	return rest
}

// rootScript runs a program as root. It looks the program up first, because sudo has its own PATH.
const rootScript = `p=$(command -v "$1") || exit 127; shift; [ "$(id -u)" = 0 ] && exec "$p" "$@"; ` +
	`command -v sudo >/dev/null || { echo "the user is not root, and sudo is not installed" >&2; exit 1; }; exec sudo -n -- "$p" "$@"`

// asRoot runs a program as root.
func (t Target) asRoot(ctx context.Context, input string, argv ...string) (string, error) {
	return t.script(ctx, input, rootScript, argv...)
}

// writeFile writes a file that all may read. A lost connection leaves no part of it.
func (t Target) writeFile(ctx context.Context, path, text string) error {
	const script = `umask 022; mkdir -p "${1%/*}" && cat >"$1.new" && test "$(wc -c <"$1.new")" -eq "$2" && mv "$1.new" "$1"`
	_, err := t.asRoot(ctx, text, "sh", "-c", script, "sh", path, fmt.Sprint(len(text)))
	return err
}
