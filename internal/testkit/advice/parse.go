package advice

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
)

// prose has the words that follow the name of a command in a sentence. Any other word in the place
// of a subcommand is a mistake.
var prose = strings.Fields(`a and as at can does for has in is lacks of on only or shows that the there to when with without`)

var lowerCase = regexp.MustCompile(`^[a-z][a-z-]*$`)

// Check returns an error if a command has a subcommand or a flag that the program lacks.
func Check(root *cobra.Command, words []string) error {
	cmd, rest := root, words[1:]
	for len(rest) > 0 && cmd.HasSubCommands() && lowerCase.MatchString(rest[0]) {
		at := slices.IndexFunc(cmd.Commands(), func(c *cobra.Command) bool { return c.Name() == rest[0] || c.HasAlias(rest[0]) })
		switch {
		case at >= 0:
			cmd, rest = cmd.Commands()[at], rest[1:]
		case slices.Contains(prose, rest[0]):
			return nil
		case cmd != root && cmd.Args != nil && cmd.Args(cmd, rest[:1]) == nil:
			rest = rest[1:]
		default:
			return fmt.Errorf("%s has no command %q; if that is prose, add it to internal/testkit/advice/parse.go", cmd.CommandPath(), rest[0])
		}
	}
	for _, w := range rest {
		if slices.Contains([]string{"clusctl", "clusd", "--", "|", "&&", "#"}, w) {
			break
		}
		name, isFlag := strings.CutPrefix(w, "--")
		if name, _, _ = strings.Cut(name, "="); isFlag && lowerCase.MatchString(name) && name != "help" && cmd.Flag(name) == nil {
			return fmt.Errorf("%s has no flag --%s", cmd.CommandPath(), name)
		}
	}
	return nil
}

// isCommand reports whether words are meant as a command, and not as a sentence about the program.
func isCommand(root *cobra.Command, text Text, words []string) bool {
	if len(words) < 2 || filepath.Base(text.Position.Filename) == "counterparts.go" { // it lists Pacemaker's verbs
		return false
	}
	cue := regexp.MustCompile("(?:`|(?:[Rr]un|[Ss]ee|[Uu]se|check|then:|with:|sudo|\\$) )" + regexp.QuoteMeta(words[0]+" "+words[1]))
	known := slices.ContainsFunc(root.Commands(), func(c *cobra.Command) bool { return c.Name() == words[1] })
	return known || lowerCase.MatchString(words[1]) && cue.MatchString(text.Value)
}

// CheckAll checks the commands of a program that the source tree names in strings, and in the code
// of the pages for emergencies.
func CheckAll(t *testing.T, tree string, root *cobra.Command) {
	t.Helper()
	texts, err := Texts(tree)
	if err != nil {
		t.Fatal(err)
	}
	code := regexp.MustCompile("`[^`\n]+`|(?m)^(?:\\$ |sudo |clusctl ).*")
	for _, name := range []string{"node-lost", "quorum-lost", "group-stuck", "no-primary", "restore"} {
		text := Text{}
		text.Position.Filename = filepath.Join(tree, "docs/guides", name+".md")
		page, failed := os.ReadFile(text.Position.Filename)
		if failed != nil {
			t.Fatal(failed)
		}
		text.Value = strings.Join(code.FindAllString(string(page), -1), "\n")
		texts = append(texts, text)
	}
	checked := 0
	for _, text := range texts {
		for _, words := range Commands(text.Value) {
			if words[0] != root.Name() || !isCommand(root, text, words) {
				continue
			}
			checked++
			if err = Check(root, words); err != nil {
				t.Errorf("%s: %q: %v", text.Position, strings.Join(words, " "), err)
			}
		}
	}
	if checked < 50 {
		t.Errorf("found only %d commands", checked)
	}
}
