// Package manifest reads and writes YAML files that declare groups and resources. Plan compares a
// file with a cluster and returns the missing steps, an Applier runs those steps, and Export
// creates a file from a cluster.
package manifest

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/goccy/go-yaml"
	"github.com/goccy/go-yaml/ast"
	"github.com/goccy/go-yaml/parser"
	"github.com/goccy/go-yaml/token"

	"clusd/cmd/clusctl/internal/exit"
)

// groupOfNoType is the CLUSGROUP_TYPE of an ordinary group.
const groupOfNoType = "9999"

// Manifest is the content of a file. Applying it leaves everything that it does not mention
// unchanged.
type Manifest struct {
	Groups []groupSpec `yaml:"groups"`
}

type groupSpec struct {
	Name            string            `yaml:"name"`
	Type            string            `yaml:"type,omitempty"` // CLUSGROUP_TYPE; fixed when the group is created
	Properties      map[string]string `yaml:"properties,omitempty"`
	PreferredOwners []string          `yaml:"preferredOwners,omitempty"`
	Resources       []resourceSpec    `yaml:"resources,omitempty"`
	State           string            `yaml:"state,omitempty"` // online, offline or empty
}

type resourceSpec struct {
	Name           string            `yaml:"name"`
	Type           string            `yaml:"type"`
	Properties     map[string]string `yaml:"properties,omitempty"`
	PossibleOwners []string          `yaml:"possibleOwners,omitempty"`
	DependsOn      *string           `yaml:"dependsOn,omitempty"` // "" removes all dependencies
	State          string            `yaml:"state,omitempty"`     // offline: its group comes online without it
}

// Read reads and validates the manifest at path. The path "-" selects stdin.
func Read(stdin io.Reader, path string) (*Manifest, error) {
	var text []byte
	var err error
	switch path {
	case "":
		return nil, exit.Usagef("apply takes -f FILE; see clusctl apply --help")
	case "-":
		text, err = io.ReadAll(stdin)
	default:
		text, err = os.ReadFile(path)
	}
	if err != nil {
		return nil, exit.With(exit.Usage, err)
	}
	m, err := parse(text)
	if err != nil {
		return nil, exit.Usagef("%s: %w", path, err)
	}
	return m, nil
}

// parse parses a file. Each of its YAML documents may declare groups.
func parse(text []byte) (*Manifest, error) {
	file, err := parser.ParseBytes(bytes.TrimPrefix(text, []byte("\ufeff")), 0) // Windows editors write a byte order mark
	m := &Manifest{}
	for i := 0; err == nil && i < len(file.Docs); i++ {
		body := file.Docs[i].Body
		if body == nil {
			continue
		}
		ast.Walk(asWritten{}, body)
		part := &Manifest{}
		err = yaml.NodeToValue(body, part, yaml.Strict())
		m.Groups = append(m.Groups, part.Groups...)
	}
	if err != nil {
		return nil, errors.New(yaml.FormatError(err, false, true))
	}
	return m, m.check()
}

// check validates the manifest.
func (m *Manifest) check() error {
	if len(m.Groups) == 0 { // for example, a truncated backup
		return errors.New("it declares no groups")
	}
	groups, in := map[string]bool{}, map[string]string{} // keyed by lower-case name; in maps resources to groups
	for i := range m.Groups {
		g := &m.Groups[i]
		name := strings.ToLower(g.Name)
		switch {
		case g.Name == "":
			return errors.New("a group has no name")
		case groups[name]:
			return fmt.Errorf("group %q is declared twice: merge the declarations", g.Name)
		case !slices.Contains([]string{"", "online", "offline"}, g.State):
			return fmt.Errorf("group %q: state %q: allowed: online, offline", g.Name, g.State)
		}
		if _, err := strconv.ParseUint(cmp.Or(g.Type, groupOfNoType), 10, 32); err != nil {
			return fmt.Errorf("group %q: type %q: allowed: a number, such as 111 for a virtual machine", g.Name, g.Type)
		}
		groups[name] = true
		for j := range g.Resources {
			r := &g.Resources[j]
			if err := r.check(g); err != nil {
				return err
			}
			name := strings.ToLower(r.Name)
			if other, ok := in[name]; ok {
				return fmt.Errorf("resource %q is in group %q and again in %q: names are unique in a cluster, so give one of them another", r.Name, other, g.Name)
			}
			in[name] = g.Name
		}
	}
	return nil
}

func (r *resourceSpec) check(g *groupSpec) error {
	switch {
	case r.Name == "" || r.Type == "":
		return fmt.Errorf("group %q: a resource needs a name and a type", g.Name)
	case r.PossibleOwners != nil && len(r.PossibleOwners) == 0: // the cluster would treat this as all nodes
		return fmt.Errorf("resource %q: possibleOwners is empty; leave it out, or name the nodes that may run it", r.Name)
	case r.State != "" && (r.State != "offline" || g.State != "online"):
		return fmt.Errorf("resource %q: state %q: allowed: offline, in a group that is online", r.Name, r.State)
	}
	return nil
}

// asWritten preserves scalars exactly as written. Without it, the YAML library converts values such
// as 0022 and 3.10 to numbers, and drops tabs.
type asWritten struct{}

func (asWritten) Visit(node ast.Node) ast.Visitor {
	switch n := node.(type) {
	case *ast.MappingValueNode:
		n.Value = written(n.Value)
	case *ast.SequenceNode:
		for i := range n.Values {
			n.Values[i] = written(n.Values[i])
		}
	case *ast.AnchorNode:
		n.Value = written(n.Value)
	}
	return asWritten{}
}

func written(node ast.Node) ast.Node {
	switch n := node.(type) {
	case *ast.IntegerNode, *ast.FloatNode, *ast.BoolNode, *ast.InfinityNode, *ast.NanNode:
		return ast.String(n.GetToken())
	case *ast.StringNode:
		line := strings.TrimSpace(n.Token.Origin)
		if n.Token.Type == token.StringType && strings.Contains(line, "\t") && !strings.Contains(line, "\n") {
			n.Value = line
		}
	}
	return node
}

// Text formats the manifest as YAML.
func (m *Manifest) Text() (string, error) {
	node, err := yaml.ValueToNode(m)
	if err != nil {
		return "", err
	}
	ast.Walk(quoting{}, node)
	return node.String() + "\n", nil
}

// quoting quotes the strings that the YAML library would write in a form that it cannot read back.
type quoting struct{}

func (quoting) Visit(node ast.Node) ast.Visitor {
	if n, ok := node.(*ast.StringNode); ok {
		s := n.Value
		if strings.ContainsAny(s, "\t\r") || strings.HasPrefix(s, "? ") || s == "---" || s == "..." || s != "" && strings.Trim(s, "\n") == "" {
			n.Token.Type = token.DoubleQuoteType
		}
	}
	return quoting{}
}
