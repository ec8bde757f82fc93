package main

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"clusd/internal/frontend/exit"
)

// allCommands returns cmd and the commands below it.
func allCommands(cmd *cobra.Command) []*cobra.Command {
	all := []*cobra.Command{cmd}
	for _, sub := range cmd.Commands() {
		all = append(all, allCommands(sub)...)
	}
	return all
}

// creators are the names of the commands that create something. "set" is one where nothing else is.
var creators = []string{"create", "add", "replicate", "grant", "set"}

const listSaysAll = "its row of list says all"

// gaps gives the reason for each missing command of a noun that can create something.
var gaps = map[string]string{
	"backup list":           "a backup is a file",
	"backup rm":             "a backup is a file",
	"backup recipient show": listSaysAll,
	"checkpoint show":       listSaysAll,
	"clone secret show":     "no client can read a secret",
	"cluster list":          "a command talks to one cluster, and login list has the known ones",
	"cluster rm":            "a cluster ends with its last node",
	"dep list":              "dep show prints the one expression that a resource has",
	"fileserver user show":  listSaysAll,
	"interface rm":          "the nodes report their interfaces, and set only changes one",
	"network rm":            "the nodes report their networks, and set only changes one",
	"node rm":               "it is called evict, and rm would hide how much it does",
	"node attribute show":   listSaysAll,
	"postgres access show":  listSaysAll,
	"postgres backup show":  listSaysAll,
	"postgres backup rm":    "backups expire by --keep, and off ends them",
	"reg access list":       "a key has one access list, which set replaces",
	"reg access rm":         "a key has one access list, which set replaces",
	"resource secret show":  "no client can read a secret",
	"whatif list":           "it creates nothing",
	"whatif rm":             "it creates nothing",
	"whatif show":           "it creates nothing",
}

// What one command creates, one lists, one shows and one removes.
func TestCreatedThingsAreListedShownAndRemoved(t *testing.T) {
	t.Parallel()
	excused := map[string]bool{}
	for _, noun := range allCommands(newApp().root()) {
		creates := slices.ContainsFunc(noun.Commands(), func(c *cobra.Command) bool { return slices.Contains(creators, c.Name()) })
		if !creates && noun.Name() != "login" {
			continue
		}
		for _, verb := range []string{"list", "show", "rm"} {
			path := strings.TrimPrefix(noun.CommandPath(), "clusctl ") + " " + verb
			missing := subcommand(noun, verb) == nil
			if missing && gaps[path] == "" {
				t.Errorf("add the command %s, or its reason to gaps", path)
			}
			excused[path] = missing
		}
	}
	for path := range gaps {
		if !excused[path] {
			t.Errorf("%s is no gap", path)
		}
	}
}

// Below each noun, each usual verb works or gets a hint, and no word has two meanings.
func TestUsualVerbsWorkOrGetAHint(t *testing.T) {
	t.Parallel()
	for _, noun := range allCommands(newApp().root()) {
		for _, sub := range noun.Commands() {
			for _, word := range append([]string{sub.Name()}, sub.Aliases...) {
				if subcommand(noun, word) != sub {
					t.Errorf("%s has two commands %q", noun.CommandPath(), word)
				}
			}
		}
		for _, set := range synonyms {
			for _, word := range set {
				meant := subcommand(noun, word)
				if meant == nil && noun.HasSubCommands() && hintFor(noun, []string{word}) == "" {
					t.Errorf("%s %s gets no hint", noun.CommandPath(), word)
				}
				if meant != subcommand(noun, set[0]) && listedHint(noun, word) == "" {
					t.Errorf("below %s, %s differs from %s", noun.CommandPath(), word, set[0])
				}
			}
		}
	}
}

func TestGuesses(t *testing.T) {
	t.Parallel()
	for typed, meant := range map[string]string{
		"groups add": "group create", "tokens ls": "token list", "token delete": "token revoke", "affinities get": "affinity list",
		"fileservers users create": "fileserver user add", "node attributes rm": "node attribute delete", "reg list": "reg ls",
		"postgres remove": "postgres rm", "--yes group offline": "group offline", "-y clones delete": "clone rm",
	} {
		if cmd, _, err := newApp().root().Find(strings.Fields(typed)); err != nil || cmd.CommandPath() != "clusctl "+meant {
			t.Errorf("%s runs %s (%v), want %s", typed, cmd.CommandPath(), err, meant)
		}
	}
	for typed, hint := range map[string]string{
		"user add alice":               "fileserver user manages",
		"user add alice --password x":  "run clusd user on each node",
		"drain NODE1":                  "did you mean clusctl node drain or clusctl whatif drain?",
		"secret set web Password":      "did you mean clusctl clone secret set or clusctl resource secret set?",
		"list groups":                  "did you mean clusctl group list?",
		"list":                         "begins with a noun",
		"postgres switchover shop":     "did you mean clusctl clone switchover?",
		"node delete NODE1":            "did you mean clusctl node evict?",
		"alert add ops --smtp x":       "did you mean clusctl alert set?",
		"disk create data":             "disk replicate creates",
		"cluster add node4":            "clusctl node add",
		"resource secret add web Name": "it has list, rm, set",
		"postgres craete shop":         "did you mean create",
	} {
		root := newApp().root()
		root.SetArgs(strings.Fields(typed))
		if err := root.Execute(); exit.Code(err) != exit.Usage || !strings.Contains(err.Error(), hint) {
			t.Errorf("%s: got %v, want %q", typed, err, hint)
		}
	}
}

func TestEveryCommandHasASection(t *testing.T) {
	t.Parallel()
	var help strings.Builder
	root := newApp().root()
	root.SetOut(&help)
	root.SetArgs([]string{"--help"})
	if err := root.Execute(); err != nil {
		t.Fatal(err)
	}
	for _, cmd := range root.Commands() {
		if cmd.GroupID == "" && !cmd.Hidden {
			t.Errorf("add %s to helpSections", cmd.Name())
		}
	}
	_, rest, _ := strings.Cut(help.String(), "clusctl [command]\n\n")
	daily, _, _ := strings.Cut(rest, "\n\n")
	if !strings.HasPrefix(daily, "Daily work:") || !strings.Contains(daily, "\n  status ") || strings.Contains(rest, "Additional") {
		t.Errorf("the help is\n%s", &help)
	}
}

// Every command takes --yes and -y, and every flag for a time takes days.
func TestSharedFlags(t *testing.T) {
	t.Parallel()
	times := 0
	for _, cmd := range allCommands(newApp().root()) {
		if err := cmd.ParseFlags([]string{"--yes", "-y"}); err != nil || !isSet(cmd, "yes") {
			t.Errorf("%s: %v", cmd.CommandPath(), err)
		}
		cmd.Flags().VisitAll(func(f *pflag.Flag) {
			if f.Value.Type() != "duration" {
				return
			}
			times++
			err := f.Value.Set("7d")
			if got, _ := cmd.Flags().GetDuration(f.Name); err != nil || got != 7*24*time.Hour {
				t.Errorf("%s --%s 7d: got %v and %v", cmd.CommandPath(), f.Name, got, err)
			}
			if err = f.Value.Set("300"); !strings.Contains(fmt.Sprint(err), "with its unit") {
				t.Errorf("%s --%s 300: %v", cmd.CommandPath(), f.Name, err)
			}
		})
	}
	if times < 200 {
		t.Errorf("found only %d flags for times", times)
	}
}
