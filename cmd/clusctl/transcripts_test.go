package main

import (
	"io/fs"
	"iter"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/spf13/cobra"
)

// word matches one shell word.
var word = regexp.MustCompile(`(?:'[^']*'|[^\s'])+`)

// transcripts yields every line of the transcripts in testdata, with its file name.
func transcripts(t *testing.T) iter.Seq2[string, string] {
	t.Helper()
	return func(yield func(file, line string) bool) {
		err := filepath.WalkDir("testdata", func(file string, d fs.DirEntry, err error) error {
			if err != nil || d.IsDir() {
				return err
			}
			text, err := os.ReadFile(file)
			for line := range strings.Lines(string(text)) {
				if !yield(file, line) {
					return fs.SkipAll
				}
			}
			return err
		})
		if err != nil {
			t.Error(err)
		}
	}
}

// Every command is run by a transcript in testdata or is listed in fatal. A command that shows
// something also needs a transcript that compares its whole output.
func TestTranscripts(t *testing.T) {
	works, compared := map[string]bool{}, map[string]bool{}
	call := regexp.MustCompile(`^exec (?:sh -c '(?:exec )?)?clusctl (.*)`)
	root := newApp().root()
	root.InitDefaultCompletionCmd("bash")
	for _, f := range fatal {
		cmd, _, err := root.Find(strings.Fields(f.command))
		if err != nil {
			t.Fatal(err)
		}
		works[cmd.CommandPath()] = true
	}
	for _, path := range []string{"cluster create", "cluster check", "node add", "module"} {
		works["clusctl "+path] = true // conformance/setup and conformance/powershell run them on machines
	}
	for _, path := range []string{"create", "join", "user add", "user passwd", "user rm", "user list"} {
		path = "clusctl fileserver " + path
		works[path], compared[path] = true, true // conformance/resources and conformance/realms run them with Samba
	}
	for _, path := range []string{"join", "passwd", "leave"} {
		works["clusctl cluster domain "+path] = true // conformance/realms runs them with Samba
	}
	for command := range databaseOutputs { // clusd dev cannot run a database
		compared["clusctl postgres "+command] = true
	}
	last := ""
	for file, line := range transcripts(t) {
		if m := call.FindStringSubmatch(line); m != nil {
			cmd, _, err := root.Find(word.FindAllString(m[1], -1))
			if err != nil {
				t.Errorf("%s: %s: %v", file, line, err)
				continue
			}
			last = cmd.CommandPath()
			works[last] = works[last] || !strings.Contains(line, " --dry-run")
		} else if strings.HasPrefix(line, "cmp stdout ") || strings.HasPrefix(line, "shown ") {
			compared[last] = true
		}
	}
	var check func(cmd *cobra.Command)
	check = func(cmd *cobra.Command) {
		path := cmd.CommandPath()
		if !cmd.HasSubCommands() && !works[path] {
			t.Errorf("no transcript in testdata has %s", path)
		}
		if cmd.Flags().Lookup("watch") != nil && !compared[path] {
			t.Errorf("no transcript in testdata compares the output of %s", path)
		}
		for _, sub := range cmd.Commands() {
			check(sub)
		}
	}
	check(root)
}

// Every example in the help uses valid flags and arguments.
func TestExamples(t *testing.T) {
	for line := range strings.SplitSeq(strings.TrimSpace(examples), "\n") {
		words, _, _ := strings.Cut(line, " >")
		cmd, args, err := newApp().root().Find(word.FindAllString(words, -1)[1:])
		if err == nil {
			err = cmd.ParseFlags(args)
		}
		if err == nil {
			err = cmd.ValidateArgs(cmd.Flags().Args())
		}
		if err != nil || !cmd.HasParent() || !strings.Contains(cmd.Example, words) {
			t.Errorf("%s: %v\n%s", line, err, cmd.Example)
		}
	}
}

// Every command that changes the cluster has --dry-run.
func TestDryRun(t *testing.T) {
	looks := regexp.MustCompile(`^clusctl (events|export|log|login .*|logout|man|top|validate|windows (check|report)|version|cluster check|alert test|faultdomain export|completion .*|reg (diff|export|get)|resource logs|backup (create|show|verify|diff)|import|(group|resource) wait)$`)
	var check func(cmd *cobra.Command)
	check = func(cmd *cobra.Command) {
		sets := strings.HasSuffix(cmd.Use, "[NODE...]") // shows without
		if !cmd.HasSubCommands() && !looks.MatchString(cmd.CommandPath()) && (cmd.Flags().Lookup("watch") == nil || sets) && cmd.Flags().Lookup("dry-run") == nil {
			t.Errorf("%s has no --dry-run", cmd.CommandPath())
		}
		for _, sub := range cmd.Commands() {
			check(sub)
		}
	}
	check(newApp().root())
}
