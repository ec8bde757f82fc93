package main

import (
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"clusd/internal/frontend/exit"
)

// This file makes a guessed command work, or names the one that was meant.

// synonyms has the words that stand for each other.
var synonyms = [][]string{{"create", "add"}, {"list", "ls"}, {"show", "get"}, {"rm", "remove", "delete"}}

// addAliases gives the commands below parent their synonyms, and the nouns their plurals. It leaves
// out the words that have a hint, because those could mean something else.
func addAliases(parent *cobra.Command) {
	for _, cmd := range parent.Commands() {
		for _, word := range aliasesOf(cmd) {
			if subcommand(parent, word) == nil && listedHint(parent, word) == "" {
				cmd.Aliases = append(cmd.Aliases, word)
			}
		}
		addAliases(cmd)
	}
}

func aliasesOf(cmd *cobra.Command) (words []string) {
	name := cmd.Name()
	for _, word := range append([]string{name}, cmd.Aliases...) {
		words = append(words, synonymsOf(word)...)
	}
	switch {
	case !cmd.HasSubCommands() || strings.HasSuffix(name, "s"):
	case subcommand(cmd, "list") == nil && subcommand(cmd, "rm") == nil && subcommand(cmd, "create") == nil:
	case strings.HasSuffix(name, "y"):
		words = append(words, strings.TrimSuffix(name, "y")+"ies")
	default:
		words = append(words, name+"s")
	}
	return words
}

// subcommand returns the child of parent that has a name or alias, or nil.
func subcommand(parent *cobra.Command, word string) *cobra.Command {
	for _, cmd := range parent.Commands() {
		if cmd.Name() == word || cmd.HasAlias(word) {
			return cmd
		}
	}
	return nil
}

// unknownCommand returns the error for arguments that cmd does not take.
func unknownCommand(cmd *cobra.Command, args []string) error {
	hint := hintFor(cmd, args)
	if hint != "" {
		hint = " (" + hint + ")"
	}
	return exit.Usagef("%q is not a command or argument of %s%s; see %s --help", args[0], cmd.Name(), hint, cmd.CommandPath())
}

// hintFor says what args may have meant, or returns "".
func hintFor(cmd *cobra.Command, args []string) string {
	const maxHints = 4
	if hint := listedHint(cmd, args[0]); hint != "" || !cmd.HasSubCommands() {
		return hint
	}
	if len(args) > 1 && !cmd.HasParent() { // as in "list groups"
		if swapped := descend(cmd, []string{args[1], args[0]}); swapped != cmd && swapped.Parent() != cmd {
			return "did you mean " + swapped.CommandPath() + "?"
		}
	}
	if elsewhere := commandsNamed(cmd.Root(), args); len(elsewhere) > 0 && len(elsewhere) <= maxHints {
		return "did you mean " + strings.Join(elsewhere, " or ") + "?"
	}
	cmd.SuggestionsMinimumDistance = 2
	if like := cmd.SuggestionsFor(args[0]); len(like) > 0 && synonymsOf(args[0]) == nil {
		return "did you mean " + strings.Join(like, ", ") + "?"
	}
	if !cmd.HasParent() {
		return "a command begins with a noun, as in clusctl group list"
	}
	var names []string
	for _, sub := range cmd.Commands() {
		names = append(names, sub.Name())
	}
	return "it has " + strings.Join(names, ", ")
}

// listedHint returns the entry of counterparts or pointers for a word or one of its synonyms, or "".
func listedHint(cmd *cobra.Command, word string) string {
	if set := synonymsOf(word); set != nil {
		word = set[0]
	}
	typed := cmd.CommandPath() + " " + word
	if counterpart := counterparts[typed]; counterpart != "" {
		return "did you mean clusctl " + counterpart + "?"
	}
	return pointers[typed]
}

func synonymsOf(word string) []string {
	for _, set := range synonyms {
		if slices.Contains(set, word) {
			return set
		}
	}
	return nil
}

// commandsNamed returns the paths of the commands, at any depth below parent, that the first words
// of args name.
func commandsNamed(parent *cobra.Command, args []string) (paths []string) {
	for _, cmd := range parent.Commands() {
		if cmd.Hidden {
			continue
		}
		if cmd == subcommand(parent, args[0]) {
			paths = append(paths, descend(cmd, args[1:]).CommandPath())
		}
		paths = append(paths, commandsNamed(cmd, args)...)
	}
	return paths
}

// descend follows the words of args that name subcommands.
func descend(cmd *cobra.Command, args []string) *cobra.Command {
	for _, word := range args {
		next := subcommand(cmd, word)
		if next == nil {
			break
		}
		cmd = next
	}
	return cmd
}
