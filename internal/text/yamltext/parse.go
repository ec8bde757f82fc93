// Package yamltext reads and writes the YAML of both programs. It returns scalars as the text that
// the user wrote, because the meaning of 010 or "no" depends on the key and not on YAML's types.
// Errors have a line number and never quote a value, which may be a secret.
package yamltext

import (
	"errors"
	"fmt"
	"io"
	"regexp"
	"strings"
	"unicode"

	"go.yaml.in/yaml/v4"
	"go.yaml.in/yaml/v4/plugin/loaderlimits"

	"clusd/internal/text/usertext"
)

// Limits of one file. They bound the time and memory that parsing needs.
const (
	MaxDepth   = 32        // nested lists and mappings
	MaxEntries = 1_000_000 // list items and keys, also after aliases are expanded

	maxExpandedBytes = 64 << 20 // of all scalars, after aliases are expanded
)

// Kind is the shape of a Node.
type Kind uint8

// The kinds of nodes.
const (
	Null Kind = iota // no value, "~" or "null"
	Scalar
	List
	Mapping
)

// Node is a YAML value whose aliases and merge keys are resolved.
type Node struct {
	Kind     Kind
	Anchored bool // it follows "&name"
	Line     int
	Text     string  // of a Scalar or Null, as written
	Items    []*Node // of a List
	Fields   []Field // of a Mapping, in the file's order; the keys are unique
}

// Field is one entry of a mapping.
type Field struct {
	Key   string
	Line  int
	Value *Node
}

// The library refuses to read a document that announces YAML 1.2. The versions differ in the types
// of scalars, which Parse ignores, and in the line breaks that checkText refuses.
var version12 = regexp.MustCompile(`(?m)^%YAML[ \t]+1\.2\b(.*\n(?:[%#].*\n|\n)*---)`)

// Parse decodes data with package usertext and returns its documents, except the empty ones.
// Errors are of type *usertext.Error.
func Parse(data []byte) ([]*Node, error) {
	return Limits{Entries: MaxEntries, ExpandedBytes: maxExpandedBytes}.Parse(data)
}

// Limits bounds a text after its aliases are expanded.
type Limits struct {
	Entries       int // list items and keys
	ExpandedBytes int // of all scalars
}

// Parse is the function Parse with other limits.
func (l Limits) Parse(data []byte) ([]*Node, error) {
	text, err := usertext.Decode(data)
	if err == nil {
		err = l.checkText(text)
	}
	if err != nil {
		return nil, err
	}
	if strings.Contains(text, "%YAML") {
		text = version12.ReplaceAllString(text, "%YAML 1.1$1")
	}
	loader, err := yaml.NewLoader(strings.NewReader(adaptJSON(text)), yaml.WithPlugin(loaderlimits.New(loaderlimits.DepthFunc(checkDepth))))
	if err != nil {
		return nil, err
	}
	var docs []*Node
	r := resolver{limits: l}
	for {
		var doc yaml.Node
		if err = loader.Load(&doc); errors.Is(err, io.EOF) {
			return docs, nil
		} else if err != nil {
			return nil, syntaxError(text, err)
		}
		n, err := r.node(&doc, 0)
		if err != nil {
			return nil, err
		}
		if n.Kind != Null {
			docs = append(docs, n)
		}
	}
}

var errTooDeep = fmt.Errorf("lists and mappings are nested deeper than the limit of %d", MaxDepth)

func checkDepth(depth int, _ *yaml.DepthContext) error {
	if depth > MaxDepth {
		return errTooDeep
	}
	return nil
}

// checkText refuses characters that YAML forbids or would turn into line breaks. It also refuses a
// text with too many entries before the library allocates them. For that it counts the punctuation
// that can start an entry, even inside strings and comments.
func (l Limits) checkText(text string) error {
	line, entries := 1, 0
	var previous rune
	for _, r := range text {
		blank := r == ' ' || r == '\t' || r == '\n'
		switch {
		case !blank && (unicode.IsControl(r) || r == '\u2028' || r == '\u2029' || r == '\ufffe' || r == '\uffff'):
			return usertext.Errorf(line, `invalid control character: remove it, or write it as an escape such as "\u001b" in double quotes`)
		case r == ',' || r == '[' || r == '{' || blank && (previous == ':' || previous == '-' || previous == '?'):
			if entries++; entries > l.Entries {
				return l.tooMany(line)
			}
		}
		if previous = r; r == '\n' {
			line++
		}
	}
	return nil
}

func (l Limits) tooMany(line int) error {
	return usertext.Errorf(line, "the file has more list items and keys than the limit of %d", l.Entries)
}

func syntaxError(text string, err error) error {
	var e *yaml.LoadError
	if !errors.As(err, &e) {
		return usertext.Errorf(1, "invalid YAML")
	}
	lines := strings.Split(strings.TrimSuffix(text, "\n"), "\n")
	line := max(1, min(e.Mark.Line, len(lines)))
	here := lines[line-1]
	switch {
	case strings.Contains(e.Message, errTooDeep.Error()):
		return usertext.Errorf(line, "%v", errTooDeep)
	case strings.Contains(e.Message, "unknown anchor"): // the library would quote the value
		return usertext.Errorf(line, "an alias refers to no anchor: put a value that starts with * in quotes")
	case strings.Contains(e.Message, "escape") || strings.Contains(e.Message, "hexdecimal") || strings.Contains(e.Message, "hexadecimal"):
		return usertext.Errorf(line, `invalid escape in double quotes: write a backslash as \\, or use single quotes`)
	case strings.HasPrefix(strings.TrimLeft(here, " "), "\t"):
		return usertext.Errorf(line, "invalid YAML: the line is indented with a tab: use spaces")
	case strings.HasPrefix(here, "```"):
		return usertext.Errorf(line, "invalid YAML: remove the Markdown fence")
	}
	for i := max(0, line-2); i < line; i++ { // the library may notice it one line later
		if strings.Contains(lines[i], ":\u00a0") || strings.HasPrefix(strings.TrimLeft(lines[i], " -"), "\u00a0") {
			return usertext.Errorf(i+1, "invalid YAML: replace the no-break space (U+00A0) by a space")
		}
	}
	if e.ContextMsg != "" && e.ContextMark.Line > 0 && e.ContextMark.Line < line {
		return usertext.Errorf(line, "invalid YAML: %s (%s that starts in line %d)", e.Message, e.ContextMsg, e.ContextMark.Line)
	}
	return usertext.Errorf(line, "invalid YAML: %s", e.Message)
}

// resolver converts the library's nodes. It counts what it produces, because aliases multiply.
type resolver struct {
	limits         Limits
	entries, bytes int
}

func (r *resolver) node(from *yaml.Node, depth int) (*Node, error) {
	switch {
	case from.Kind == yaml.DocumentNode && len(from.Content) == 1:
		return r.node(from.Content[0], depth)
	case from.Kind == yaml.AliasNode:
		return r.node(from.Alias, depth)
	case depth > MaxDepth:
		return nil, usertext.Errorf(from.Line, "%v", errTooDeep)
	case from.Tag == "!" || from.Style&yaml.TaggedStyle != 0 && !plainTags[from.Tag]:
		return nil, usertext.Errorf(from.Line, "tags are not supported: put a value that starts with ! in quotes")
	}
	if r.entries += len(from.Content); r.entries > 2*r.limits.Entries { // a key and its value are two nodes
		return nil, r.limits.tooMany(from.Line)
	}
	if r.bytes += len(from.Value); r.bytes > r.limits.ExpandedBytes {
		return nil, usertext.Errorf(from.Line, "aliases expand the file beyond the limit of %d MiB", r.limits.ExpandedBytes>>20)
	}
	n := &Node{Line: from.Line, Text: from.Value, Anchored: from.Anchor != ""}
	switch {
	case from.Kind == yaml.MappingNode:
		n.Kind = Mapping
		return n, r.fields(n, from.Content, depth+1)
	case from.Kind == yaml.SequenceNode:
		n.Kind = List
		for _, item := range from.Content {
			value, err := r.node(item, depth+1)
			if err != nil {
				return nil, err
			}
			n.Items = append(n.Items, value)
		}
	case from.ShortTag() != "!!null":
		n.Kind = Scalar
	case n.Anchored && n.Text == "":
		return nil, usertext.Errorf(from.Line, "an anchor has no value: put a value that starts with & in quotes")
	}
	return n, nil
}

// plainTags are the tags that do not change the text of a value.
var plainTags = map[string]bool{
	"!!str": true, "!!int": true, "!!float": true, "!!bool": true, "!!null": true, "!!seq": true, "!!map": true, "!!merge": true,
}

// fields fills a mapping from alternating keys and values. Its own keys override merged ones, and
// an earlier merged mapping overrides a later one.
func (r *resolver) fields(n *Node, content []*yaml.Node, depth int) error {
	lines := make(map[string]int, len(content)/2)
	var merged []*Node
	for ; len(content) >= 2; content = content[2:] {
		key, err := r.node(content[0], depth)
		if err != nil {
			return err
		}
		value, err := r.node(content[1], depth)
		if err != nil {
			return err
		}
		merge := key.Text == "<<" && content[0].Style&(yaml.SingleQuotedStyle|yaml.DoubleQuotedStyle) == 0
		switch first, repeated := lines[key.Text]; {
		case key.Kind == List || key.Kind == Mapping:
			return usertext.Errorf(key.Line, "a key must be plain text: put a value that starts with { or [ in quotes")
		case merge && value.Kind == List:
			merged = append(merged, value.Items...)
		case merge:
			merged = append(merged, value)
		case repeated:
			return usertext.Errorf(key.Line, "this key is already defined in line %d", first)
		default:
			lines[key.Text] = key.Line
			n.Fields = append(n.Fields, Field{key.Text, key.Line, value})
		}
	}
	for _, m := range merged {
		if m.Kind != Mapping {
			return usertext.Errorf(m.Line, "<< takes a mapping or a list of mappings")
		}
		for _, f := range m.Fields {
			if _, overridden := lines[f.Key]; !overridden {
				lines[f.Key] = f.Line
				n.Fields = append(n.Fields, f)
			}
		}
	}
	return nil
}

// Texts returns the scalars of a list. A single scalar is a list of one, and Null is an empty list.
// It returns false for any other node.
func (n *Node) Texts() ([]string, bool) {
	if n.Kind == Scalar {
		return []string{n.Text}, true
	}
	texts := make([]string, len(n.Items))
	for i, item := range n.Items {
		if item.Kind != Scalar {
			return nil, false
		}
		texts[i] = item.Text
	}
	return texts, n.Kind != Mapping
}

// Bool parses the words that YAML 1.1 and 1.2 have for true and false, in any case.
func Bool(text string) (value, ok bool) {
	switch strings.ToLower(text) {
	case "true", "yes", "on":
		return true, true
	case "false", "no", "off":
		return false, true
	}
	return false, false
}
