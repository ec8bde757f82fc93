package ocf

import (
	"bytes"
	"cmp"
	"fmt"
	"math"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"clusd/internal/api/restypes"
	"clusd/resmon/types"
)

// CheckLevel is the private property that sets the depth of the monitor action behind IsAlive.
// Every OCF type has it, in addition to its parameters and types.AllowSuspend.
const CheckLevel = "OCF_CHECK_LEVEL"

// Refused returns the reason why clusd cannot run the agent, or "".
func (a Agent) Refused() string {
	if !restypes.Find(a.TypeName()).PacemakerOnly {
		return ""
	}
	return restypes.Refusal(a.TypeName())
}

// pacemakerPath matches a line of a script that names one of Pacemaker's programs by its path.
var pacemakerPath = regexp.MustCompile(`(?m)^(?:[ \t]*|[ \t]*[^#\s].*?[^\w/.}\n])((?:/usr)?/s?bin/(?:crm_[a-z]+|crmadmin|cibadmin|attrd_updater|stonith_admin))\b`)

// pathRefusal returns why no new resource may use a script that bypasses clusd's commands, or "".
// The table of agents decides for those that it has.
func (a Agent) pathRefusal(script []byte) string {
	if restypes.Find(a.TypeName()).Status != "" || !bytes.HasPrefix(script, []byte("#!")) {
		return ""
	}
	for line := range bytes.Lines(script) {
		if !bytes.Contains(line, []byte("bin/")) { // much faster than the expression
			continue
		}
		if match := pacemakerPath.FindSubmatch(line); match != nil {
			return fmt.Sprintf("the agent %s is refused: it calls %s by its path, so clusd cannot answer it; write $HA_SBIN_DIR/%s in the agent",
				a.TypeName(), match[1], path.Base(string(match[1])))
		}
	}
	return ""
}

// checkClone returns an error if the agent cannot run in the given clone, or outside of one.
func (a Agent) checkClone(clone *types.Clone) error {
	_, promotes := a.action("promote", 0)
	var why string
	switch promotable := clone != nil && clone.PromotedMax > 0; {
	case promotable && !promotes:
		why = "has no promote action, so its clone cannot be promotable"
	case promotes && !promotable && !restypes.Find(a.TypeName()).RunsAlone:
		why = "runs only in a promotable clone: use clusctl clone create --promotable"
	default:
		return nil
	}
	return &types.Failure{Retry: types.RetryNowhere, Err: fmt.Errorf("%w: %s %s", types.ErrNotBegun, a.TypeName(), why)}
}

// Info returns the description of the agent's resource type.
func (a Agent) Info() types.Info {
	info := types.Info{
		Name: a.TypeName(), LooksAlive: 10 * time.Second, IsAlive: time.Minute, PendingTimeout: types.DefaultPendingTimeout,
		Check: a.check, Unavailable: a.Refused(), Unique: a.uniqueSets(),
	}
	for _, name := range []string{"start", "stop"} {
		advertised, _ := a.action(name, 0)
		info.PendingTimeout = max(info.PendingTimeout, advertised.Timeout)
	}
	if m, ok := a.action("monitor", 0); ok && m.Interval > 0 {
		info.LooksAlive = m.Interval
		info.IsAlive = max(info.IsAlive, m.Interval)
	}
	for _, p := range a.Parameters {
		info.Properties = append(info.Properties, a.property(p))
	}
	info.Properties = append(info.Properties, types.Property{Name: CheckLevel, Format: types.DWORD, Default: uint32(0), Max: 255}, types.YesNo(types.AllowSuspend))
	for _, name := range timeoutNames {
		info.Properties = append(info.Properties, types.Number(name, 0))
	}
	_, info.Promotable = a.action("promote", 0)
	if info.Promotable {
		info.Properties = append(info.Properties, types.Number(PromoteTimeout, 0), types.Number(DemoteTimeout, 0))
	}
	if _, info.Notifies = a.action("notify", 0); info.Notifies {
		info.Properties = append(info.Properties, types.Number(NotifyTimeout, 0))
	}
	slices.SortFunc(info.Properties, func(x, y types.Property) int { return cmp.Compare(x.Name, y.Name) })
	return info
}

// uniqueSets returns the names of the unique parameters, by unique-group.
func (a Agent) uniqueSets() (sets [][]string) {
	position := map[string]int{}
	for _, p := range a.Parameters {
		if !p.Unique {
			continue
		}
		if _, seen := position[p.UniqueGroup]; !seen {
			position[p.UniqueGroup], sets = len(sets), append(sets, nil)
		}
		sets[position[p.UniqueGroup]] = append(sets[position[p.UniqueGroup]], p.Name)
	}
	return sets
}

// property returns the property for a parameter. An integer or boolean parameter remains a string
// if its default is not of that type.
func (a Agent) property(p Parameter) types.Property {
	out := types.Property{Name: p.Name, Format: types.SZ, Default: p.Default, Required: p.Required}
	if strings.EqualFold(p.Name, restypes.Find(a.TypeName()).TextParameter) {
		return out
	}
	switch p.Kind {
	case "integer":
		text := strings.TrimSpace(p.Default)
		if n, err := strconv.ParseUint(text, 10, 32); err == nil || !p.HasDefault {
			out.Format, out.Default, out.Max = types.DWORD, uint32(n), math.MaxUint32
		} else if n, err := strconv.ParseInt(text, 10, 32); err == nil {
			out.Format, out.Default = types.Long, int32(n)
		}
	case "boolean":
		if b, ok := truth(p.Default); ok || !p.HasDefault || p.Default == "" {
			out.Format, out.Default, out.Max = types.DWORD, uint32(0), 1
			if b {
				out.Default = uint32(1)
			}
		}
	}
	return out
}

// check validates properties beyond their formats.
func (a Agent) check(p types.Properties) error {
	if why := a.Refused(); why != "" {
		return fmt.Errorf("%s", why)
	}
	for _, parameter := range a.Parameters {
		text, stored := a.text(parameter, p)
		if !stored || text == "" || len(parameter.Options) == 0 || slices.Contains(parameter.Options, text) {
			continue
		}
		return fmt.Errorf("property %s: %q is not one of %s", parameter.Name, text, strings.Join(parameter.Options, ", "))
	}
	return nil
}

// text returns the value to pass for a parameter, and whether one is stored. The agent applies its
// own defaults.
func (a Agent) text(parameter Parameter, p types.Properties) (string, bool) {
	switch v := p.Get(parameter.Name).(type) {
	case string:
		return v, true
	case uint32:
		if a.property(parameter).Format == types.DWORD && parameter.Kind == "boolean" {
			return word(parameter.Default, v != 0), true
		}
		return strconv.FormatUint(uint64(v), 10), true
	case int32:
		return strconv.FormatInt(int64(v), 10), true
	case uint64:
		return strconv.FormatUint(v, 10), true
	case []string:
		return strings.Join(v, " "), true
	}
	return "", false
}

// word spells a boolean in the style of the agent's default, because some agents compare strings.
func word(fallback string, value bool) string {
	for _, pair := range [][2]string{{"no", "yes"}, {"0", "1"}, {"off", "on"}, {"NO", "YES"}} {
		if fallback == pair[0] || fallback == pair[1] {
			if value {
				return pair[1]
			}
			return pair[0]
		}
	}
	return strconv.FormatBool(value)
}
