package docker

import (
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// call is one run of a program by a command line of a unit.
type call struct {
	directory string
	variables variables
	args      []string // never empty
}

func (c call) program() string { return filepath.Base(c.args[0]) }

// variables is an environment.
type variables map[string]string

// assignment matches NAME=VALUE, also as a line of a file for systemd or Compose.
var assignment = regexp.MustCompile(`^\s*(?:export\s+)?([A-Za-z_]\w*)\s*=\s*(.*?)\s*$`)

// parseVariables reads a file such as .env. It skips the lines that it does not understand.
func parseVariables(text string) variables {
	found := variables{}
	for line := range strings.Lines(strings.TrimPrefix(text, "\ufeff")) {
		if m := assignment.FindStringSubmatch(line); m != nil {
			found[m[1]] = scalar(m[2])
		}
	}
	return found
}

// scalar returns a value without its quotes, and without a comment after it.
func scalar(value string) string {
	for _, quote := range []string{`"`, `'`} {
		if rest, quoted := strings.CutPrefix(value, quote); quoted {
			value, _, _ = strings.Cut(rest, quote)
			return value
		}
	}
	value, _, _ = strings.Cut(value, " #")
	return strings.TrimSpace(value)
}

// with returns the variables of both sets. Those of more take precedence.
func (v variables) with(more variables) variables {
	all := variables{}
	maps.Copy(all, v)
	maps.Copy(all, more)
	return all
}

// expand replaces $NAME, ${NAME} and ${NAME:-DEFAULT}. A variable without a value stays as it is,
// so that the result names no other project.
func (v variables) expand(text string) string {
	return os.Expand(text, func(reference string) string {
		name, fallback, hasFallback := strings.Cut(reference, "-")
		name, _, _ = strings.Cut(name, ":")
		value, set := v[name]
		switch {
		case hasFallback && value == "":
			return fallback
		case set:
			return value
		}
		return "$" + name
	})
}

// bareVariable matches a word that systemd and shells replace by any number of words.
var bareVariable = regexp.MustCompile(`^\$\w+$`)

func (v variables) expandWords(words []string) (expanded []string) {
	for _, word := range words {
		if bareVariable.MatchString(word) {
			expanded = append(expanded, strings.Fields(v[word[1:]])...)
		} else {
			expanded = append(expanded, v.expand(word))
		}
	}
	return expanded
}

// calls returns what a command line runs. It looks into env and into the script of sh -c, but not
// into files.
func (c call) calls() []call {
	isShell := slices.Contains([]string{"sh", "bash", "dash"}, c.program())
	flag := slices.IndexFunc(c.args, func(arg string) bool { return strings.HasPrefix(arg, "-") && strings.HasSuffix(arg, "c") })
	if !isShell || flag < 0 || flag == len(c.args)-1 {
		return c.running(c.args)
	}
	var list []call
	for _, words := range splitScript(strings.ReplaceAll(c.args[flag+1], "$$", "$")) {
		for _, next := range c.running(words) {
			if next.program() == "cd" {
				c.directory = c.path(next.args[len(next.args)-1])
			} else {
				list = append(list, next)
			}
		}
	}
	return list
}

// running returns the call that some words make, if they name a program.
func (c call) running(words []string) []call {
	for words = c.variables.expandWords(words); len(words) > 0; words = words[1:] {
		if m := assignment.FindStringSubmatch(words[0]); m != nil {
			c.variables = c.variables.with(variables{m[1]: m[2]})
		} else if !slices.Contains([]string{"env", "exec"}, filepath.Base(words[0])) {
			c.args = words
			return []call{c}
		}
	}
	return nil
}

// path returns the absolute path of a file that the call names.
func (c call) path(name string) string {
	if filepath.IsAbs(name) {
		return filepath.Clean(name)
	}
	return filepath.Join(c.directory, name)
}

// scriptToken matches a redirection, a word with its quotes, or a character that ends a command.
var scriptToken = regexp.MustCompile(`(\d?>+&?\s*[^\s;&|()]+)|((?:"[^"]*"|'[^']*'|[^\s;&|()"'>])+)|[;&|()\n]`)

// splitScript returns the words of each simple command of a shell's script.
func splitScript(script string) [][]string {
	commands := [][]string{nil}
	for _, m := range scriptToken.FindAllStringSubmatch(script, -1) {
		redirection, word := m[1], m[2]
		if word != "" {
			last := len(commands) - 1
			commands[last] = append(commands[last], strings.NewReplacer(`"`, "", `'`, "").Replace(word))
		} else if redirection == "" {
			commands = append(commands, nil)
		}
	}
	return commands
}
