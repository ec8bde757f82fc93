package container

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"clusd/internal/text/usertext"
	"clusd/resmon/types"
)

var (
	// textOption matches the options of podman run whose value is free text, which may itself look
	// like options.
	textOption = regexp.MustCompile(`^(-[el]|--(env|env-merge|label|annotation|entrypoint|log-opt|passwd-entry|health[a-z-]*(cmd|command))=)`)
	// joinedOption matches white space after the name of an option, or before another option.
	joinedOption = regexp.MustCompile(`^(-[itqP]*[a-zA-Z]|--[a-z0-9-]+)\s|\s(-[itqP]*[a-zA-Z]|--[a-z][a-z0-9-]*)(=|\s|$)`)
)

// checkOption validates one argument for podman run.
func checkOption(option string) error {
	if !strings.HasPrefix(option, "-") {
		return fmt.Errorf(`property Options: %q is not an option for podman run: write --NAME=VALUE, `+
			`and put an option with a comma in double quotes: '"--volume=/a:/b:ro,z"'`, option)
	}
	name, _, _ := strings.Cut(option, "=")
	if slices.Contains([]string{"-d", "--detach", "--rm", "--name", "--restart", "--replace"}, name) {
		return fmt.Errorf("property Options: %q is set by clusd: leave it out", option)
	}
	return nil
}

// containerType is the type Container.
type containerType struct{}

func (containerType) Open(env types.Env, r types.Resource) (types.Instance, error) {
	return newContainer(env, r), nil
}

// CheckNew refuses an item of Options that is spelled as for a shell. Splitting it instead would
// give a stored value another meaning than it has on a node of an earlier release.
func (containerType) CheckNew(p types.Properties) error {
	for _, item := range p.Texts("Options") {
		if textOption.MatchString(item) || !joinedOption.MatchString(item) {
			continue
		}
		options, err := separateOptions(item)
		if err != nil {
			return fmt.Errorf("property Options: %q: %w", item, err)
		}
		for _, option := range options {
			if err = checkOption(option); err != nil {
				return err
			}
		}
		return fmt.Errorf("property Options: podman would get %q as one argument: list each option separately, as in %s", item, usertext.SpellList(options))
	}
	return nil
}

// separateOptions splits a shell's spelling of options, and joins each value to its option with "=".
func separateOptions(item string) (options []string, err error) {
	words, err := types.SplitCommand(item)
	for _, word := range words {
		switch last := len(options) - 1; {
		case last < 0 || strings.HasPrefix(word, "-"):
			options = append(options, word)
		case strings.Contains(options[last], "="):
			options[last] += " " + word
		default:
			options[last] += "=" + word
		}
	}
	return options, err
}

// commandWords returns the words of a Command that is one item with several words, and otherwise nil.
func commandWords(command []string) []string {
	if len(command) == 1 {
		if words, err := types.SplitCommand(command[0]); err == nil && len(words) > 1 {
			return words
		}
	}
	return nil
}
