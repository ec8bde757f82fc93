//go:build system || long

package clients

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"clusd/conformance/documents"
)

// Every command and flag that the documentation mentions exists, whether or not a test runs it. The
// test runs each command with --help. It also passes the YAML examples to clusctl apply or clusd.
func TestDocumentedCommands(t *testing.T) {
	files, err := documents.Pages("../..")
	if err != nil {
		t.Fatal(err)
	}
	dir := documentsDir(t)
	checked := map[string]bool{}
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		for _, command := range commandsIn(string(text)) {
			if !checked[command] {
				checked[command] = true
				checkHelp(t, file, dir, command)
			}
		}
		for _, block := range regexp.MustCompile("(?ms)^```yaml\n(.*?)^```$").FindAllStringSubmatch(string(text), -1) {
			checkFile(t, file, dir, block[1])
		}
	}
	if len(checked) < 120 {
		t.Errorf("only %d commands found", len(checked))
	}
}

// commandsIn finds the commands in shell blocks, in inline code, and in the advice of errors.md.
func commandsIn(text string) []string {
	var list []string
	add := func(pattern, text string) {
		for _, m := range regexp.MustCompile(pattern).FindAllStringSubmatch(text, -1) {
			list = append(list, m[1])
		}
	}
	for _, block := range regexp.MustCompile("(?ms)^```(?:sh|text|console)(?: [^\n]*)?\n(.*?)^```$").FindAllStringSubmatch(text, -1) {
		add(`(?m)^(?:\$ |sudo |\+ )*((?:clusctl|clusd) [^#|>&\n]*)`, block[1])
	}
	add("`((?:clusctl|clusd) [^`|]*)`", text)
	add(`[:,] ((?:clusctl|clusd) [a-z -]+[a-z])`, strings.Join(regexp.MustCompile("(?m)^\\| \\d+ \\| `.*$").FindAllString(text, -1), "\n"))
	return list
}

// checkHelp runs a command with --help. The usage line shows which subcommands were recognized.
func checkHelp(t *testing.T, file, dir, command string) {
	t.Helper()
	words := regexp.MustCompile(`(?:'[^']*'|"[^"]*"|[^\s'"])+`).FindAllString(command, -1)
	out, err := exec.CommandContext(t.Context(), filepath.Join(dir, "bin", words[0]), append(words[1:], "--help")...).CombinedOutput()
	m := regexp.MustCompile(`(?m)^Usage:\n  ((?:[a-z][a-z-]* ?)+)`).FindSubmatch(out)
	if strings.Contains(string(out), "invalid argument") { // a bad value, so the flag exists
		return
	}
	if err != nil || m == nil {
		t.Errorf("%s: %q: %v\n%s", file, command, err, out)
		return
	}
	known := strings.Fields(string(m[1]))
	if len(words) > len(known) && strings.Contains(string(out), "\nAvailable Commands:") && regexp.MustCompile(`^[a-z]`).MatchString(words[len(known)]) {
		t.Errorf("%s: %q: there is no %s %s", file, command, strings.Join(known, " "), words[len(known)])
	}
}

// checkFile passes a YAML example to the program that it is meant for.
func checkFile(t *testing.T, file, dir, text string) {
	t.Helper()
	var args []string
	switch {
	case strings.Contains(text, "rules:"):
		return // rules for Prometheus
	case strings.HasPrefix(text, "groups:") || strings.HasPrefix(text, "clones:") || strings.Contains(text, "\ngroups:"):
		text = strings.ReplaceAll(text, "NODE2", "NODE1") // apply checks the nodes, and this cluster has one
		text = strings.ReplaceAll(text, "[NODE1, NODE1]", "[NODE1]")
		args = []string{"clusctl", "apply", "--dry-run", "-f"}
	default:
		text += "node: {name: NODE1, address: 127.0.0.1}\ndir: " + dir + "\n"
		args = []string{"clusd", "status", "--config"}
	}
	path := filepath.Join(t.TempDir(), "example.yaml")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	cmd := exec.CommandContext(t.Context(), filepath.Join(dir, "bin", args[0]), append(args[1:], path)...)
	cmd.Env = append(os.Environ(), "CLUSCTL_HOST="+demo.address+":"+demo.epm, "CLUSCTL_USER="+user, "CLUSCTL_PASSWORD="+password, "HOME="+dir)
	for _, secret := range regexp.MustCompile(`secretEnv: (\w+)`).FindAllStringSubmatch(text, -1) {
		cmd.Env = append(cmd.Env, secret[1]+"=Secret-1")
	}
	const wrongFile = 3 // clusd's exit status for a bad file; a good one fails later
	if out, err := cmd.CombinedOutput(); err != nil && (args[0] == "clusctl" || cmd.ProcessState.ExitCode() == wrongFile) {
		t.Errorf("%s: %v refuses\n%s: %v\n%s", file, args, text, err, out)
	}
}
