// Package ocf turns Open Cluster Framework resource agents (OCF Resource Agent API 1.1) into
// resource types. These are the programs under /usr/lib/ocf/resource.d that Pacemaker also runs. An
// agent becomes the type ocf:PROVIDER:NAME, and its meta-data defines the private properties.
//
// Agents run in the scope of their resource, one action at a time. The package starts no goroutine
// that outlives a call.
package ocf

import (
	"bytes"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"
)

// Agent is the parsed meta-data of an agent.
type Agent struct {
	Provider, Name string
	Version        string // the agent's version
	Short, Long    string // descriptions
	Parameters     []Parameter
	Actions        []Action
}

// Parameter is a parameter of an agent.
type Parameter struct {
	Name        string
	Kind        string // "string", "integer", "boolean" or any other type name
	Default     string
	HasDefault  bool // an empty default counts too
	Required    bool
	Unique      bool   // it helps to identify an instance
	UniqueGroup string // names the parameters that do so together; "" for those that are only unique
	Reloadable  bool   // reload-agent can apply a new value
	Short, Long string
	Options     []string // the allowed values, if any are listed
}

// Action is an action that an agent advertises.
type Action struct {
	Name     string
	Depth    int // for monitor
	Timeout  time.Duration
	Interval time.Duration
}

// maxMetadata limits the size of meta-data in bytes. The largest known agent writes 60 KiB.
const maxMetadata = 1 << 20

// The XML structure of meta-data: ra-api-1.dtd with the additions of version 1.1.
type (
	xmlAgent struct {
		XMLName    xml.Name       `xml:"resource-agent"`
		Name       string         `xml:"name,attr"`
		Version    string         `xml:"version,attr"`
		Long       []xmlText      `xml:"longdesc"`
		Short      []xmlText      `xml:"shortdesc"`
		Parameters []xmlParameter `xml:"parameters>parameter"`
		Actions    []xmlAction    `xml:"actions>action"`
	}
	xmlText struct {
		Lang string `xml:"lang,attr"`
		Text string `xml:",chardata"`
	}
	xmlParameter struct {
		Name        string     `xml:"name,attr"`
		Required    string     `xml:"required,attr"`
		Unique      string     `xml:"unique,attr"`
		UniqueGroup string     `xml:"unique-group,attr"`
		Reloadable  string     `xml:"reloadable,attr"`
		Long        []xmlText  `xml:"longdesc"`
		Short       []xmlText  `xml:"shortdesc"`
		Content     xmlContent `xml:"content"`
	}
	xmlContent struct {
		Kind    string  `xml:"type,attr"`
		Default *string `xml:"default,attr"`
		Options []struct {
			Value string `xml:"value,attr"`
		} `xml:"option"`
	}
	xmlAction struct {
		Name     string `xml:"name,attr"`
		Depth    string `xml:"depth,attr"`
		Timeout  string `xml:"timeout,attr"`
		Interval string `xml:"interval,attr"`
		Role     string `xml:"role,attr"`
	}
)

// ParseMetadata parses the output of an agent's meta-data action. provider and name come from the
// agent's path, not from that output.
func ParseMetadata(provider, name string, text []byte) (Agent, error) {
	a, err := ParseDescription(text)
	if a.Provider, a.Name = provider, name; err != nil {
		return a, fmt.Errorf("meta-data of %s: %w", a.TypeName(), err)
	}
	for _, must := range []string{"start", "stop", "monitor"} {
		if _, ok := a.action(must, 0); !ok {
			return a, fmt.Errorf("meta-data of %s: has no action %s: %w", a.TypeName(), must, errNoAgent)
		}
	}
	return a, nil
}

// ParseDescription parses meta-data without requiring any action, and leaves Provider and Name
// empty. Fence agents describe themselves in the same format.
func ParseDescription(text []byte) (Agent, error) {
	var a Agent
	if len(text) > maxMetadata {
		return a, fmt.Errorf("longer than %d bytes", maxMetadata)
	}
	var x xmlAgent
	d := xml.NewDecoder(bytes.NewReader(text))
	// Some declare an encoding but write ASCII.
	d.CharsetReader = func(_ string, in io.Reader) (io.Reader, error) { return in, nil }
	if err := d.Decode(&x); err != nil {
		return a, err
	}
	a.Version, a.Short, a.Long = x.Version, english(x.Short), english(x.Long)
	seen := map[string]bool{}
	for _, p := range x.Parameters {
		if !identifier(p.Name) {
			return a, fmt.Errorf("invalid parameter name %q", p.Name)
		}
		if seen[strings.ToLower(p.Name)] {
			continue // the first wins: property names are case-insensitive
		}
		seen[strings.ToLower(p.Name)] = true
		a.Parameters = append(a.Parameters, p.parameter())
	}
	for _, action := range x.Actions {
		if action.Name == "" {
			return a, errors.New("an action without a name")
		}
		a.Actions = append(a.Actions, action.action())
	}
	return a, nil
}

// errNoAgent reports an executable in the agent directory that is not an agent, such as a helper.
var errNoAgent = errors.New("not a resource agent")

// TypeName returns the name of the resource type.
func (a Agent) TypeName() string { return Prefix + a.Provider + ":" + a.Name }

// Prefix begins the names of all types of this package.
const Prefix = "ocf:"

// english returns the English text, or the first.
func english(all []xmlText) string {
	for _, t := range all {
		if t.Lang == "" || strings.HasPrefix(t.Lang, "en") {
			return strings.TrimSpace(t.Text)
		}
	}
	if len(all) > 0 {
		return strings.TrimSpace(all[0].Text)
	}
	return ""
}

func (x xmlParameter) parameter() Parameter {
	p := Parameter{
		Name: x.Name, Kind: strings.ToLower(strings.TrimSpace(x.Content.Kind)), Required: yes(x.Required), Reloadable: yes(x.Reloadable),
		Unique: yes(x.Unique) || x.UniqueGroup != "", UniqueGroup: x.UniqueGroup, Short: english(x.Short), Long: english(x.Long),
	}
	if x.Content.Default != nil {
		p.Default, p.HasDefault = *x.Content.Default, true
	}
	for _, o := range x.Content.Options {
		p.Options = append(p.Options, o.Value)
	}
	return p
}

func (x xmlAction) action() Action {
	depth, err := strconv.ParseUint(strings.TrimSpace(x.Depth), 10, 8)
	if err != nil {
		depth = 0
	}
	return Action{Name: strings.TrimSpace(x.Name), Depth: int(depth), Timeout: duration(x.Timeout), Interval: duration(x.Interval)}
}

// yes parses a boolean as shell agents do.
func yes(s string) bool {
	b, _ := truth(s)
	return b
}

// truth parses the common spellings of true and false.
func truth(s string) (value, ok bool) {
	switch strings.ToLower(strings.TrimSpace(s)) {
	case "1", "true", "yes", "on":
		return true, true
	case "0", "false", "no", "off":
		return false, true
	}
	return false, false
}

// duration parses a number with an optional unit: s (the default), ms, us, m, min, h or hr. It
// returns 0 for invalid input.
func duration(s string) time.Duration {
	s = strings.TrimSpace(s)
	number := strings.TrimRight(s, "abcdefghijklmnopqrstuvwxyz")
	n, err := strconv.ParseUint(strings.TrimSpace(number), 10, 31)
	if err != nil {
		return 0
	}
	units := map[string]time.Duration{
		"": time.Second, "s": time.Second, "sec": time.Second, "ms": time.Millisecond, "msec": time.Millisecond,
		"us": time.Microsecond, "usec": time.Microsecond, "m": time.Minute, "min": time.Minute, "h": time.Hour, "hr": time.Hour,
	}
	return min(time.Duration(n)*units[s[len(number):]], maxTime)
}

// maxTime limits the durations in meta-data.
const maxTime = 24 * time.Hour

// identifier reports whether s may follow OCF_RESKEY_ in the name of an environment variable.
func identifier(s string) bool {
	for _, r := range s {
		if r != '_' && r != '-' && r != '.' && (r < '0' || r > '9') && (r < 'a' || r > 'z') && (r < 'A' || r > 'Z') {
			return false
		}
	}
	return s != "" && len(s) <= 255
}

// action returns the named action. For monitor, it selects the given depth.
func (a Agent) action(name string, depth int) (Action, bool) {
	for _, x := range a.Actions {
		if x.Name == name && (name != "monitor" || x.Depth == depth) {
			return x, true
		}
	}
	for _, x := range a.Actions { // depth 0 falls back to any monitor
		if x.Name == name && depth == 0 {
			return x, true
		}
	}
	return Action{}, false
}
