// Package compat implements the command line of Windows' cluster.exe: its grammar, its output
// columns, and Win32 codes as exit codes.
//
//	cluster [[/cluster:]NAME] [node|group|resource|restype|network|netinterface|log] [OBJECT] /OPTION[:VALUE]... [PROPERTY=VALUE...]
package compat

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"clusd/cmd/clusctl/internal/exit"
	"clusd/cmd/clusctl/internal/ops"
	"clusd/cmd/clusctl/internal/printable"
	"clusd/opnums/client"
)

// Env provides the parts of clusctl that this package needs.
type Env struct {
	// SetHost selects the cluster that the command line names.
	SetHost func(host string)
	// Connect connects to the cluster and calls fn. It calls fn again at another node if the
	// connection is lost.
	Connect func(ctx context.Context, fn func(c *client.Client) error) error
	// ShowLogs prints the logs of nodes, or writes them to files in dir.
	ShowLogs func(ctx context.Context, out, errs io.Writer, span time.Duration, dir string, nodes []string) error
}

// Matches reports whether a command line, including the program name, uses the syntax of
// cluster.exe: the program is named cluster, or the first argument is an /option.
func Matches(args []string) bool {
	name := strings.TrimSuffix(strings.ToLower(filepath.Base(args[0])), ".exe")
	return name == "cluster" || len(args) > 1 && strings.HasPrefix(args[1], "/")
}

// nounSpec is a class of objects in the grammar, with its options.
type nounSpec struct {
	word    string // the part in brackets is optional: res[ource]
	class   *client.Class
	options []optionSpec
}

// optionSpec is an option that selects an operation.
type optionSpec struct {
	word string
	with string // the modifier options that it accepts
	do   func(x *call) error
}

// call is one parsed command line.
type call struct {
	env     Env
	c       *client.Client
	out     io.Writer
	noun    *nounSpec
	object  string            // empty for all objects
	value   string            // value of the main option
	given   map[string]string // modifier options, by full name
	rest    []string          // PROPERTY=VALUE
	context context.Context
	tries   ops.Removal
	moving  ops.Action // remembers the group's original node across retries
}

// abbreviates reports whether s matches a pattern such as "stat[us]": the text outside the brackets
// is required, and any prefix of the text inside is allowed.
func abbreviates(s, word string) bool {
	required, rest, _ := strings.Cut(word, "[")
	more, end, _ := strings.Cut(rest, "]")
	s, ended := strings.CutSuffix(strings.ToLower(s), end)
	return ended && strings.HasPrefix(s, required) && strings.HasPrefix(required+more, s)
}

func fullWord(word string) string { return strings.NewReplacer("[", "", "]", "").Replace(word) }

// Run executes a command line, without the program name, and returns its exit code.
func Run(ctx context.Context, env Env, args []string, out, errs io.Writer) int {
	err := run(ctx, env, args, out)
	if err == nil {
		return 0
	}
	var s client.Status
	if errors.As(err, &s) {
		fmt.Fprintf(errs, "\nSystem error %d has occurred (0x%08x).\n%s\n", uint32(s), uint32(s), err)
		return int(min(uint32(s), 255)) // the largest Unix exit code
	}
	fmt.Fprintln(errs, err)
	return exit.Code(err)
}

func run(ctx context.Context, env Env, args []string, out io.Writer) error {
	x := &call{env: env, out: out, given: map[string]string{}, context: ctx}
	nouns := grammar()
	args = x.words(nouns, args)
	var option *optionSpec
	if option = x.option(args); option == nil {
		return exit.Usagef("%s\nSee clusctl --help for the commands of clusctl itself.", x.usage())
	}
	if err := x.check(option); err != nil {
		return err
	}
	return env.Connect(ctx, func(c *client.Client) error {
		x.c = c
		return option.do(x)
	})
}

// words consumes the cluster name, the noun and the object name, and returns the remaining
// arguments.
func (x *call) words(nouns []nounSpec, args []string) []string {
	x.noun = &nouns[0]
	find := func(s string) bool {
		for i := 1; i < len(nouns); i++ {
			if abbreviates(s, nouns[i].word) {
				x.noun = &nouns[i]
				return true
			}
		}
		return false
	}
	if len(args) > 0 {
		name, value, _ := strings.Cut(args[0], ":")
		switch {
		case strings.EqualFold(name, "/cluster"):
			x.env.SetHost(value)
			args = args[1:]
		case !strings.HasPrefix(args[0], "/") && !find(args[0]):
			if args[0] != "." {
				x.env.SetHost(args[0])
			}
			args = args[1:]
		}
	}
	if len(args) == 0 || strings.HasPrefix(args[0], "/") || !find(args[0]) {
		return args
	}
	args = args[1:]
	if len(args) > 0 && !strings.HasPrefix(args[0], "/") {
		x.object, args = args[0], args[1:]
	}
	return args
}

// option classifies the remaining arguments and returns the main option. The default is the noun's
// first option.
func (x *call) option(args []string) *optionSpec {
	var option *optionSpec
	for _, arg := range args {
		if !strings.HasPrefix(arg, "/") {
			x.rest = append(x.rest, arg)
			continue
		}
		word, value, _ := strings.Cut(arg[1:], ":")
		i := slices.IndexFunc(x.noun.options, func(o optionSpec) bool { return abbreviates(word, o.word) })
		if i >= 0 && option == nil && !x.goesWith(args, word) {
			option, x.value = &x.noun.options[i], value
			continue
		}
		x.given[strings.ToLower(word)] = value
	}
	if option == nil && len(args) == len(x.given)+len(x.rest) && len(x.rest) == 0 && x.known(&x.noun.options[0]) {
		option = &x.noun.options[0]
	}
	return option
}

// goesWith reports whether word modifies another option on the command line, as /group does in "res
// R /create /group:G".
func (x *call) goesWith(args []string, word string) bool {
	for _, arg := range args {
		other, _, _ := strings.Cut(strings.TrimPrefix(arg, "/"), ":")
		for i := range x.noun.options {
			o := &x.noun.options[i]
			if strings.HasPrefix(arg, "/") && !strings.EqualFold(other, word) && abbreviates(other, o.word) && o.takes(word) != "" {
				return true
			}
		}
	}
	return false
}

// takes returns the full name of a modifier, or "" if the option does not accept it.
func (o *optionSpec) takes(word string) string {
	for w := range strings.FieldsSeq(o.with) {
		if abbreviates(word, w) {
			return fullWord(w)
		}
	}
	return ""
}

func (x *call) known(o *optionSpec) bool {
	for word := range x.given {
		if o.takes(word) == "" {
			return false
		}
	}
	return true
}

// check validates the modifiers and expands their names.
func (x *call) check(o *optionSpec) error {
	given := map[string]string{}
	for word, value := range x.given {
		full := o.takes(word)
		if full == "" {
			return exit.Usagef("/%s does not go with /%s.\n%s", word, fullWord(o.word), x.usage())
		}
		given[full] = value
	}
	x.given = given
	if len(x.rest) > 0 && o.word != "prop[erties]" && o.word != "priv[properties]" {
		return exit.Usagef("%q: a property goes with /properties or /privproperties only.", x.rest[0])
	}
	return nil
}

func (x *call) usage() string {
	var b strings.Builder
	noun := strings.TrimRight(" "+fullWord(x.noun.word), " ")
	if x.noun.class != client.Clusters {
		noun += " [OBJECT]"
	}
	fmt.Fprintf(&b, "The syntax is: cluster [/cluster:NAME]%s /OPTION\n", noun)
	for _, o := range x.noun.options {
		line := "  /" + o.word
		for w := range strings.FieldsSeq(o.with) {
			line += " [/" + fullWord(w) + "]"
		}
		fmt.Fprintln(&b, line)
	}
	if x.noun.word == "" {
		b.WriteString("Objects: node, group, resource, restype, network, netinterface; and log.\n")
	}
	return strings.TrimSuffix(b.String(), "\n")
}

// named opens the named object and calls do. The name is required, except for the cluster.
func (x *call) named(do func(o *client.Object) error) error {
	if x.object == "" && x.noun.class != client.Clusters {
		return exit.Usagef("This option requires the name of a %s.\n%s", fullWord(x.noun.word), x.usage())
	}
	if x.noun.class == client.Clusters {
		return do(x.c.Cluster())
	}
	err := x.c.With(x.noun.class, x.object, do)
	switch {
	case errors.Is(err, client.Pending):
		return nil
	case errors.Is(err, client.Later):
		fmt.Fprintf(x.out, "\nSystem warning %d (0x%08[1]x).\n%s\n", uint32(client.Later), client.Later)
		return nil
	}
	return err
}

// columns prints a table as cluster.exe does: titles, dashes and fixed column widths.
func (x *call) columns(heading string, titles []string, widths []int, rows [][]string) {
	fmt.Fprintf(x.out, "%s\n\n", heading)
	line := func(cells []string) {
		var b strings.Builder
		for i, c := range cells {
			fmt.Fprintf(&b, "%-*s ", widths[i], printable.String(c))
		}
		fmt.Fprintln(x.out, strings.TrimRight(b.String(), " "))
	}
	line(titles)
	dashes := make([]string, len(widths))
	for i, w := range widths {
		dashes[i] = strings.Repeat("-", w)
	}
	line(dashes)
	for _, r := range rows {
		line(r)
	}
}
