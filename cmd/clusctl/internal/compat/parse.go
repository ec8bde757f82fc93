package compat

import (
	"slices"
	"strconv"
	"strings"

	"clusd/internal/frontend/exit"
	"clusd/opnums/client"
)

// maxArguments limits the length of a command line.
const maxArguments = 4096

// command is a parsed command line.
type command struct {
	host   string // empty for the configured cluster
	noun   *nounSpec
	object string // empty for all objects
	steps  []*step
	help   bool // print the usage and run no step
}

// step is one option of a command line, with its modifiers and property list.
type step struct {
	option      *optionSpec
	value       string
	given       map[string]string // modifiers, by full name
	words       []string          // the property list as it was typed
	assignments []assignment
}

// changes reports whether the step changes the cluster.
func (s *step) changes() bool {
	return s.option.query == nil || s.option.change != nil && (s.value != "" || len(s.assignments) > 0)
}

func (s *step) has(modifier string) bool {
	_, ok := s.given[modifier]
	return ok
}

// number returns the value of a numeric modifier, or fallback if it has none.
func (s *step) number(modifier string, fallback uint32) uint32 {
	n, err := strconv.ParseUint(s.given[modifier], 10, 32)
	if err != nil { // parse has refused anything but an absent value
		return fallback
	}
	return uint32(n)
}

// token is an /option, or a modifier whose step is not known yet.
type token struct {
	word, value string
	colon       bool
	after       int // number of steps before it
}

// parse checks the syntax of a whole command line. Its errors have the exit code exit.Usage.
func parse(args []string) (*command, error) {
	if len(args) > maxArguments {
		return nil, exit.Usagef("The command line has more than %d arguments.", maxArguments)
	}
	c := &command{}
	args, err := c.parseTarget(args)
	if err != nil {
		return nil, err
	}
	if c.help = slices.ContainsFunc(args, func(s string) bool { return s == "/?" || strings.EqualFold(s, "/help") }); c.help {
		return c, nil
	}
	modifiers, err := c.parseOptions(args)
	if err != nil {
		return nil, err
	}
	if len(c.steps) == 0 {
		c.steps = []*step{{option: &c.noun.options[0], given: map[string]string{}}}
	}
	for _, m := range modifiers {
		if err = c.attach(m); err != nil {
			return nil, err
		}
	}
	for i, s := range c.steps {
		c.share(s)
		if err = c.complete(s); err != nil {
			return nil, err
		}
		switch {
		case s.option.is(creates) && i > 0:
			return nil, exit.Usagef("/%s must be the first option.", s.option.name())
		case s.option.is(removes) && i < len(c.steps)-1:
			return nil, exit.Usagef("/%s must be the last option.", s.option.name())
		}
	}
	return c, nil
}

// syntaxErrorf formats an error that ends with the noun's usage text.
func (c *command) syntaxErrorf(format string, args ...any) error {
	return exit.Usagef(format+"\n%s\nSee clusctl --help for the commands of clusctl itself.", append(args, c.noun.usage())...)
}

// parseTarget consumes the cluster name, the noun and the object name, and returns the remaining
// arguments.
func (c *command) parseTarget(args []string) ([]string, error) {
	nouns := grammar()
	c.noun = &nouns[0]
	bare := func() bool { return len(args) > 0 && !strings.HasPrefix(args[0], "/") }
	noun := func() int {
		return slices.IndexFunc(nouns, func(n nounSpec) bool { return n.word != "" && abbreviates(args[0], n.word) })
	}
	if len(args) == 0 {
		return nil, nil
	}
	word, host, _ := strings.Cut(args[0], ":")
	named := strings.EqualFold(word, "/cluster")
	if bare() && noun() < 0 {
		host, named = args[0], true
	}
	if named {
		if host == "" {
			return nil, c.syntaxErrorf("The name of the cluster is empty.")
		}
		if args = args[1:]; host != "." {
			c.host = host
		}
	}
	if !bare() || noun() < 0 {
		return args, nil
	}
	c.noun, args = &nouns[noun()], args[1:]
	if bare() && c.noun.class != client.Clusters {
		c.object, args = args[0], args[1:]
	}
	return args, nil
}

// parseOptions creates a step for each option, gives it its property list, and returns the
// modifiers.
func (c *command) parseOptions(args []string) (modifiers []token, err error) {
	for i, arg := range args {
		t := token{after: len(c.steps)}
		t.word, t.value, t.colon = strings.Cut(strings.TrimPrefix(arg, "/"), ":")
		option := c.noun.find(t.word)
		path := i > 0 && args[i-1] == "=" && strings.Count(arg, "/") > 1 && option == nil // as in Path = /srv/data
		switch {
		case !strings.HasPrefix(arg, "/") || path:
			if len(c.steps) == 0 || !c.steps[len(c.steps)-1].option.is(takesList) {
				return nil, c.syntaxErrorf("Unexpected argument %q: a property goes with /properties or /privproperties only.", arg)
			}
			last := c.steps[len(c.steps)-1]
			last.words = append(last.words, arg)
		case option == nil:
			modifiers = append(modifiers, t)
		case option.unsupported != "":
			return nil, exit.Usagef("%s.", option.unsupported)
		default:
			if err = option.value.check(option.word, t); err != nil {
				return nil, err
			}
			c.steps = append(c.steps, &step{option: option, value: t.value, given: map[string]string{}})
		}
	}
	return modifiers, nil
}

// check validates the value of the option word.
func (v *valueSpec) check(word string, t token) error {
	switch {
	case v.what == "" && t.colon:
		return exit.Usagef("/%s takes no value.", fullWord(word))
	case v.what == "" || v.optional && !t.colon:
		return nil
	case t.value == "": // perhaps from an unset variable
		return exit.Usagef("/%s needs a value: /%[1]s:%s.", fullWord(word), strings.ToUpper(v.what))
	case v.valid != nil && !v.valid(t.value), slices.Contains(v.names(t.value), ""):
		return exit.Usagef("/%s takes %s, not %q.", fullWord(word), v.what, t.value)
	}
	return nil
}

// names returns the names of the objects that a value refers to.
func (v *valueSpec) names(value string) []string {
	switch {
	case v.class == nil || value == "":
		return nil
	case v.list:
		return strings.Split(value, ",")
	}
	return []string{value}
}

// attach gives a modifier to the nearest option before it that accepts it, or else to the nearest
// one after it.
func (c *command) attach(t token) error {
	nearest := slices.Clone(c.steps)
	slices.Reverse(nearest[:t.after])
	for _, s := range nearest {
		m := s.option.modifier(t.word)
		if m == nil {
			continue
		}
		if s.has(fullWord(m.word)) {
			return exit.Usagef("/%s is given twice for /%s.", fullWord(m.word), s.option.name())
		}
		s.given[fullWord(m.word)] = t.value
		return m.value.check(m.word, t)
	}
	for i := range c.noun.options {
		if m := c.noun.options[i].modifier(t.word); m != nil {
			return c.syntaxErrorf("/%s does not go with /%s.", fullWord(m.word), nearest[0].option.name())
		}
	}
	return c.syntaxErrorf("Unknown option %q.", "/"+t.word)
}

// share gives s the shared modifiers that it lacks, from the first step that has them.
func (c *command) share(s *step) {
	for _, m := range s.option.with {
		name := fullWord(m.word)
		if i := slices.IndexFunc(c.steps, func(other *step) bool { return other.has(name) }); m.shared && i >= 0 && !s.has(name) {
			s.given[name] = c.steps[i].given[name]
		}
	}
}

// complete parses the property list of a step, and checks that the step has all it needs.
func (c *command) complete(s *step) (err error) {
	o := s.option
	switch {
	case o.property != "":
		s.assignments = []assignment{{name: o.property, value: s.value}}
	case o.is(takesList):
		if s.value != "" { // as in /priv:A,B /usedefault
			s.words = slices.Insert(s.words, 0, s.value)
		}
		if s.assignments, err = parseList(s.words, s.has("usedefault")); err != nil {
			return err
		}
	case o.query != nil && o.change != nil && s.value == "" && len(s.given) > 0:
		return exit.Usagef("/%s needs a value to change a setting: /%[1]s:%s.", o.name(), strings.ToUpper(o.value.what))
	}
	for _, m := range o.with {
		if m.mandatory && !s.has(fullWord(m.word)) {
			return c.syntaxErrorf("/%s requires /%s.", o.name(), fullWord(m.word))
		}
	}
	selected := o.is(takesList) && (s.has("node") || s.has("network"))
	if selected && (!s.has("node") || !s.has("network") || c.object != "") {
		return exit.Usagef("This option requires the name of an interface, or /node and /network.")
	}
	if c.object == "" && !selected && c.noun.class != client.Clusters && (s.changes() || o.is(needsObject)) {
		return c.syntaxErrorf("This option requires the name of a %s.", fullWord(c.noun.word))
	}
	return nil
}
