package yamltext

import (
	"bytes"
	"encoding/json"
	"fmt"
	"regexp"
	"strings"
	"unicode"
	"unicode/utf8"

	"go.yaml.in/yaml/v4"

	"clusd/internal/text/usertext"
)

// Marshal formats v as a YAML document with the keys and values of its JSON encoding. Readers of
// YAML 1.1 and 1.2 get every string back unchanged, and the output is safe to print on a terminal.
func Marshal(v any) ([]byte, error) {
	data, err := json.Marshal(v)
	if err != nil {
		return nil, err
	}
	tokens := json.NewDecoder(bytes.NewReader(data))
	tokens.UseNumber()
	n, err := fromJSON(tokens)
	if err != nil {
		return nil, err
	}
	out, err := yaml.Dump(n, yaml.WithLineWidth(-1), yaml.WithQuotePreference(yaml.QuoteDouble))
	return usertext.EscapeUnsafe(out), err // stringNode has put such characters in double quotes
}

// fromJSON converts the next JSON value. It keeps the order of keys.
func fromJSON(tokens *json.Decoder) (*yaml.Node, error) {
	token, err := tokens.Token()
	if err != nil {
		return nil, err
	}
	switch t := token.(type) {
	case nil:
		return &yaml.Node{Kind: yaml.ScalarNode, Value: "null"}, nil
	case string:
		return stringNode(t), nil
	case json.Delim:
		n := &yaml.Node{Kind: yaml.SequenceNode}
		if t == '{' {
			n.Kind = yaml.MappingNode
		}
		for tokens.More() {
			var child *yaml.Node
			if child, err = fromJSON(tokens); err != nil {
				return nil, err
			}
			n.Content = append(n.Content, child)
		}
		_, err = tokens.Token() // the closing bracket
		return n, err
	}
	return &yaml.Node{Kind: yaml.ScalarNode, Value: fmt.Sprint(token)}, nil
}

// hostAndPort matches an IPv4 address with an optional port, which needs no quotes.
var hostAndPort = regexp.MustCompile(`^\d+(\.\d+){3}(:\d+)?$`)

// stringNode quotes every string that some reader could take for another type or for syntax.
func stringNode(s string) *yaml.Node {
	n := &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!str", Value: s}
	first, _ := utf8.DecodeRuneInString(s)
	_, isBool := Bool(s)
	if !unicode.IsLetter(first) && first != '/' && !hostAndPort.MatchString(s) || isBool || strings.EqualFold(s, "y") || strings.EqualFold(s, "n") ||
		strings.ContainsFunc(s, usertext.Unsafe) {
		n.Style = yaml.DoubleQuotedStyle
	}
	return n
}
