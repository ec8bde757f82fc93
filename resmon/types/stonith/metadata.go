package stonith

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"clusd/internal/api/fence"
	"clusd/internal/api/restypes"
	"clusd/resmon/types"
	"clusd/resmon/types/ocf"
)

// The private properties that every device has, in addition to the parameters of its agent.
const (
	Plugs        = "Plugs"        // the nodes that it can switch off, each as NODE or NODE=plug
	FenceTimeout = "FenceTimeout" // limits each run of the agent, in milliseconds
	FenceAlways  = "FenceAlways"  // 1: fence a lost node even if nothing waits for it
	StayOff      = "StayOff"      // 1: do not switch the node on again
)

// metadataTimeout limits an agent's metadata action.
const metadataTimeout = 20 * time.Second

// Secrets returns the names of the parameters that hold credentials.
func Secrets() []string { return slices.Clone(restypes.FenceAgent.Secrets) }

// reserved lists the parameters that are no properties, because they select what the agent does.
var reserved = []string{"action", "option", "help", "version"}

// powerActions are the actions of an agent that switches power. Agents that only cut a node off
// from its storage lack reboot. They are refused, because their "on" lets a hung node write again.
var powerActions = []string{"off", "status", "on", "reboot", "monitor"}

func readMetadata(file string) (types.Info, error) {
	ctx, cancel := context.WithTimeout(context.Background(), metadataTimeout)
	defer cancel()
	out := &capture{}
	r := run(ctx, file, []byte("action=metadata\n"), out)
	if r.err != nil {
		return types.Info{}, r.problem(nil)
	}
	return parseMetadata(file, out.data)
}

// parseMetadata returns the type that an agent's meta-data describes. All parameters are strings,
// as they are for the agent.
func parseMetadata(file string, text []byte) (types.Info, error) {
	agent, err := ocf.ParseDescription(text)
	if err != nil {
		return types.Info{}, err
	}
	info := outline(file)
	info.Properties = []types.Property{
		types.List(Plugs), types.YesNo(FenceAlways), types.YesNo(StayOff),
		{Name: FenceTimeout, Format: types.DWORD, Min: minTimeout, Max: maxTimeout},
	}
	timeout := len(info.Properties) - 1
	choices := map[string][]string{}
	for _, p := range agent.Parameters {
		if slices.Contains(reserved, strings.ToLower(p.Name)) || declares(info, p.Name) {
			continue
		}
		info.Properties = append(info.Properties, types.Property{Name: p.Name, Format: types.SZ, Default: p.Default})
		if len(p.Options) > 0 {
			choices[p.Name] = p.Options
		}
	}
	info.Properties[timeout].Default = uint32(Device{Type: info}.Timeout().Milliseconds()) //nolint:gosec // at most maxTimeout
	slices.SortFunc(info.Properties, func(a, b types.Property) int { return strings.Compare(a.Name, b.Name) })
	for _, name := range powerActions {
		if !slices.ContainsFunc(agent.Actions, func(a ocf.Action) bool { return a.Name == name }) {
			info.Unavailable = fmt.Sprintf("%s has no action %s: clusd needs an agent that switches the power and reports its state", info.Name, name)
			break
		}
	}
	info.Check = func(p types.Properties) error {
		if info.Unavailable != "" {
			return errors.New(info.Unavailable)
		}
		return errors.Join(checkAgent(info.Name, p), checkChoices(choices, p), checkPlugs(info, p))
	}
	return info, nil
}

// checkAgent rejects a device that reports "off" for a machine that may still write.
func checkAgent(name string, p types.Properties) error {
	if why := fence.Refusal(name, p.Text); why != "" {
		return fmt.Errorf("%s cannot prove a power-off, because %s: use a device that switches the power, or a watchdog", name, why)
	}
	return nil
}

// Ignored returns a sentence for each property that is turned on, but is not passed to the agent.
func Ignored(p types.Properties) (list []string) {
	for _, name := range slices.Sorted(maps.Keys(p)) {
		if why := fence.Withheld(name); why != "" && fence.IsTrue(p.Text(name)) {
			list = append(list, fmt.Sprintf("property %s is not passed to the agent, because %s", name, why))
		}
	}
	return list
}

// CheckNew refuses settings that do not take effect. A stored device that has them still works.
func (code) CheckNew(p types.Properties) error {
	if ignored := Ignored(p); ignored != nil {
		return fmt.Errorf("%s: remove it", ignored[0])
	}
	if err := checkSeparators(p); err != nil {
		return err
	}
	d := Device{Properties: p}
	if delay := d.seconds("delay"); d.Timeout() <= delay {
		return fmt.Errorf("property delay: the agent would be killed during its delay of %v: shorten it, or raise %s", delay, FenceTimeout)
	}
	return nil
}

func declares(info types.Info, name string) bool {
	return slices.ContainsFunc(info.Properties, func(p types.Property) bool { return strings.EqualFold(p.Name, name) })
}

func checkChoices(choices map[string][]string, p types.Properties) error {
	for name, allowed := range choices {
		text := p.Text(name)
		if text != "" && !slices.ContainsFunc(allowed, func(s string) bool { return strings.EqualFold(s, text) }) {
			return fmt.Errorf("property %s: %q is not one of %s", name, text, strings.Join(allowed, ", "))
		}
	}
	return nil
}
