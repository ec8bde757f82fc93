//go:build system || long

package main

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/mattn/go-runewidth"

	"clusd/internal/testkit/need"
	"clusd/internal/testkit/testnode"
)

// TestTerminal runs status and top in tmux at 80 and 200 columns. No line may exceed the width, the
// important text must be visible, and top must restore the terminal. It also tests the prompts.
func TestTerminal(t *testing.T) {
	need.Programs(t, "tmux", "bash")
	bin := testnode.Program(t, "clusctl")
	c := startCluster(t, testnode.Program(t, "clusd"))
	env := append(os.Environ(), c.environment(t.TempDir())...)
	env = append(env, "LC_ALL=C.UTF-8", "TERM=screen-256color", "TMUX=", "NO_COLOR=", "PATH="+filepath.Dir(bin)+":"+os.Getenv("PATH"))
	long := "Eine Gruppe mit einem sehr langen Namen 日本語日本語日本語 und noch mehr davon, damit sie nicht passt"
	run := func(args ...string) (string, error) {
		cmd := exec.Command(bin, args...)
		cmd.Env = env
		out, err := cmd.CombinedOutput()
		return string(out), err
	}
	for _, args := range [][]string{{"group", "create", long}, {"resource", "create", "web", "--group", long, "--type", "Generic Application"}} {
		if out, err := run(args...); err != nil {
			t.Fatalf("%v: %v\n%s", args, err, out)
		}
	}
	for _, width := range []string{"80", "200"} {
		term := &terminal{t: t, socket: filepath.Join(t.TempDir(), "s"), env: env}
		term.tmux("-f", "/dev/null", "new-session", "-d", "-x", width, "-y", "30", "bash", "--norc", "--noprofile")
		t.Cleanup(func() { term.tmux("kill-server") })
		narrow := width == "80"

		term.send("clear; clusctl status")
		screen := term.wait("GROUP ", "Cluster Network 1")
		wantScreen(t, screen, "Cluster DEMO (clusd ", ", via NODE", "  survives the loss of any one node", "NODE2  Up", "STATE")
		checkWidth(t, screen, narrow, long)

		term.send("clear; clusctl top --interval 50ms")
		screen = term.wait("RESOURCES", "web-")
		wantScreen(t, screen, "3 groups; resources: 1 Offline, 1 Online", "NODE3  Up", "Cluster Name+")
		checkWidth(t, screen, narrow, long)
		if out, err := run("group", "create", "New"); err != nil {
			t.Fatalf("%v\n%s", err, out)
		}
		term.wait("\nNew ", "4 groups;")
		if out, err := run("group", "rm", "New", "--yes"); err != nil {
			t.Fatalf("%v\n%s", err, out)
		}
		term.tmux("send-keys", map[bool]string{true: "q", false: "C-c"}[narrow])
		term.send("echo and that is all")
		term.wait("\nand that is all")
		if !narrow {
			checkColours(t, term)
			answerQuestions(t, term, func(args ...string) {
				if out, err := run(args...); err != nil {
					t.Fatalf("%v: %v\n%s", args, err, out)
				}
			})
		}
	}
}

// checkColours checks that states are coloured unless NO_COLOR is set.
func checkColours(t *testing.T, term *terminal) {
	t.Helper()
	for env, coloured := range map[string]bool{"NO_COLOR=": true, "NO_COLOR=1": false} {
		term.send("clear; " + env + " clusctl status; echo with " + env)
		term.wait("\nwith " + env + "\n")
		const colour, up = "\x1b[3", "\x1b[32mUp"
		if screen := term.tmux("capture-pane", "-e", "-p"); strings.Contains(screen, up) != coloured || strings.Contains(screen, colour) != coloured {
			t.Errorf("%s clusctl status: coloured is %t\n%q", env, !coloured, screen)
		}
	}
}

// answerQuestions answers a confirmation prompt and a password prompt. The password must not be
// echoed.
func answerQuestions(t *testing.T, term *terminal, meanwhile func(args ...string)) {
	t.Helper()
	term.send("clear; clusctl group create Gone")
	for _, answer := range []string{"", "no"} {
		term.send("clear; clusctl group rm Gone")
		term.wait(`Delete group "Gone"? [y/N]`)
		term.send(answer)
		term.wait("not done")
	}
	for command, question := range map[string]string{"clusctl node evict NODE3": "Evict", "CLUSCTL_PASSWORD= clusctl node list": "Password of"} {
		term.send("clear; " + command + "; echo ended with $?")
		term.wait(question)
		term.tmux("send-keys", "C-c")
		term.wait("\nended with ")
		term.send("echo and this")
		term.wait(" echo and this", "\nand this") // echo is on again
	}
	term.send("clear; clusctl group rm Gone")
	term.wait(`Delete group "Gone"? [y/N]`)
	meanwhile("node", "pause", "NODE3")
	term.send("y")
	term.wait(`not done, because node "NODE3" is now Paused`)
	meanwhile("node", "resume", "NODE3")
	term.send("clear; clusctl group rm Gone; clusctl group show Gone")
	term.wait(`Delete group "Gone"? [y/N]`)
	term.send("y")
	term.wait("there is no such group")

	term.send("clear; CLUSCTL_PASSWORD= clusctl login")
	term.wait("Password of " + clusterUser + ":")
	term.send(clusterPassword)
	if screen := term.wait("Saved in "); strings.Contains(screen, clusterPassword) {
		t.Errorf("the password is shown:\n%s", screen)
	}
}

// checkWidth checks that a name too long for a narrow terminal is cut with an ellipsis, and is
// whole on a wide one.
func checkWidth(t *testing.T, screen string, narrow bool, long string) {
	t.Helper()
	if whole := strings.Contains(screen, long); whole == narrow {
		t.Errorf("the long name is whole: %t\n%s", whole, screen)
	}
	if narrow && !strings.Contains(screen, "…") {
		t.Errorf("nothing is cut:\n%s", screen)
	}
	for line := range strings.Lines(screen) {
		if w := runewidth.StringWidth(strings.TrimRight(line, " \n")); narrow && w > 80 {
			t.Errorf("a line of %d columns: %s", w, line)
		}
	}
}

func wantScreen(t *testing.T, screen string, want ...string) {
	t.Helper()
	for _, w := range want {
		if !strings.Contains(screen, w) {
			t.Errorf("no %q on the screen:\n%s", w, screen)
		}
	}
}

// terminal is a session of tmux.
type terminal struct {
	t      *testing.T
	socket string
	env    []string
}

func (x *terminal) tmux(args ...string) string {
	x.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	cmd := exec.CommandContext(ctx, "tmux", append([]string{"-u", "-S", x.socket}, args...)...)
	cmd.Env = x.env
	out, err := cmd.CombinedOutput()
	if err != nil {
		x.t.Fatalf("tmux %v: %v\n%s", args, err, out)
	}
	return string(out)
}

func (x *terminal) send(line string) { x.tmux("send-keys", line, "Enter") }

// wait captures the screen until it shows all of the words.
func (x *terminal) wait(words ...string) string {
	x.t.Helper()
	screen := ""
	for deadline := time.Now().Add(time.Minute); time.Now().Before(deadline); time.Sleep(50 * time.Millisecond) {
		screen = x.tmux("capture-pane", "-p")
		missing := false
		for _, w := range words {
			missing = missing || !strings.Contains(screen, w)
		}
		if !missing {
			return screen
		}
	}
	x.t.Fatalf("%q did not come:\n%s", words, screen)
	return ""
}
