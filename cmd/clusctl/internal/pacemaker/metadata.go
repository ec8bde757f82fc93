package pacemaker

import (
	"bytes"
	"cmp"
	"context"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"time"
)

// agent is what the meta-data of a resource agent or a fence agent says.
type agent struct {
	parameters map[string]*parameter // by lower-case name
	required   []string
	actions    map[string]bool
	unique     [][]string // the sets of parameters that identify an instance
}

type parameter struct {
	name, kind string
	byDefault  string
	hasDefault bool
	options    []string
}

// catalog reads the meta-data of each type once.
type catalog struct {
	read  func(typeName string) []byte // may be nil
	known map[string]*agent
}

// find returns the agent of a type, or nil if its meta-data is not available.
func (c *catalog) find(typeName string) *agent {
	a, asked := c.known[typeName]
	if !asked && c.read != nil {
		a = parseAgent(c.read(typeName))
		c.known[typeName] = a
	}
	return a
}

func parseAgent(text []byte) *agent {
	root, _, err := parse(string(bytes.ToValidUTF8(text, nil)))
	if err != nil || root.name != "resource-agent" {
		return nil
	}
	a, sets := &agent{parameters: map[string]*parameter{}, actions: map[string]bool{}}, map[string]int{}
	for _, e := range root.below("actions", "action") {
		a.actions[e.peek("name")] = true
	}
	for _, e := range root.below("parameters", "parameter") {
		p := &parameter{name: e.peek("name")}
		if a.parameters[strings.ToLower(p.name)] != nil {
			continue
		}
		a.parameters[strings.ToLower(p.name)] = p
		for _, content := range e.all("content") {
			p.kind, p.byDefault, p.hasDefault = strings.ToLower(content.peek("type")), strings.TrimSpace(content.peek("default")), content.defines("default")
			for _, option := range content.all("option") {
				p.options = append(p.options, option.peek("value"))
			}
		}
		if oneOf(e.peek("required"), yes...) {
			a.required = append(a.required, p.name)
		}
		if set := e.peek("unique-group"); set != "" || oneOf(e.peek("unique"), yes...) {
			if _, seen := sets[set]; !seen {
				sets[set], a.unique = len(a.unique), append(a.unique, nil)
			}
			a.unique[sets[set]] = append(a.unique[sets[set]], p.name)
		}
	}
	return a
}

// agentType matches the types of agents whose names are safe in a path.
var agentType = regexp.MustCompile(`^(?:ocf:(\w[\w.-]*):(\w[\w.-]*)|stonith:(fence_\w+))$`)

// InstalledMetadata runs the meta-data action of an agent on this machine. It returns nil if the
// agent is missing or fails. No value from a CIB reaches the agent.
func InstalledMetadata(typeName string) []byte {
	const maxTime, maxBytes = 20 * time.Second, 1 << 20
	m := agentType.FindStringSubmatch(typeName)
	if m == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), maxTime)
	defer cancel()
	root := cmp.Or(os.Getenv("OCF_ROOT"), "/usr/lib/ocf")
	cmd := exec.CommandContext(ctx, filepath.Join(root, "resource.d", m[1], m[2]), "meta-data") //nolint:gosec // an installed agent
	if m[3] != "" {
		cmd = exec.CommandContext(ctx, filepath.Join("/usr/sbin", m[3])) //nolint:gosec // an installed agent
		cmd.Stdin = strings.NewReader("action=metadata\n")
	}
	cmd.Dir, cmd.WaitDelay = "/", time.Second
	cmd.Env = []string{"PATH=/usr/sbin:/usr/bin:/sbin:/bin", "LC_ALL=C", "OCF_ROOT=" + root, "OCF_RESOURCE_INSTANCE=undef"}
	out, err := cmd.StdoutPipe()
	if err != nil || cmd.Start() != nil {
		return nil
	}
	defer context.AfterFunc(ctx, func() { _ = out.Close() })() // a child of the agent may hold the pipe
	text, err := io.ReadAll(io.LimitReader(out, maxBytes))
	if cmd.Wait() != nil || err != nil {
		return nil
	}
	return text
}
