package pacemaker

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"clusd/internal/api/attribute"
	"clusd/internal/api/proptable"
)

func (r *resource) isAgent() bool  { return strings.HasPrefix(r.Type, "ocf:") }
func (r *resource) isDevice() bool { return strings.HasPrefix(r.Type, "stonith:") }

var addressAgent = regexp.MustCompile(`(?i)^ocf:[^:]*:(IPaddr2?|IPv6addr|IPsrcaddr|azure-lb|aws[ev]ip|.*-move-(ip|vip|route))$`)

// isAddress reports whether a resource only brings clients to its node.
func (r *resource) isAddress() bool { return addressAgent.MatchString(r.Type) }

// misplaced returns the meta attributes that old versions of Pacemaker also read among parameters.
func misplaced() []string {
	return []string{
		"target-role", "target_role", "is-managed", "is_managed", "resource-stickiness", "resource_stickiness", "migration-threshold",
		"failure-timeout", "multiple-active", "allow-migrate", "clone-max", "clone-node-max", "globally-unique",
	}
}

// parameters converts the instance attributes. It returns why the resource is left out, or "".
func (c *converter) parameters(r *resource, owners []*element) string {
	s, a := c.settingsOf("instance_attributes", owners...), c.agents.find(r.Type)
	for _, owner := range owners {
		for _, set := range owner.children {
			if set.name == "instance_attributes" && c.follow(set).has("rule") && r.Type != serviceType {
				r.flaws = withItem(r.flaws, "the parameters that depend on a rule are left out")
			}
		}
	}
	c.ignore(s, misplaced()...)
	maps.DeleteFunc(s, func(name string, _ []*element) bool { return slices.Contains(misplaced(), name) })
	switch {
	case r.Type == serviceType:
		return ""
	case r.Type == attribute.CheckType:
		return c.connectivity(r, s)
	case r.isDisk():
		return c.diskParameters(r, s)
	case r.isDevice():
		if why := c.device(r, s, a); why != "" {
			return why
		}
	}
	if a == nil && c.agents.read != nil {
		c.note(Advice, r.from, "%s is not installed here, so apply may refuse a parameter or a timeout: import on a machine that has the agent", r.Type)
	}
	seen := map[string]bool{}
	for _, name := range slices.Sorted(maps.Keys(s)) {
		if lower := strings.ToLower(name); s.peek(name) != "" {
			c.parameter(r, a, s[name][0], name, seen[lower])
			seen[lower] = s.take(name) != ""
		}
	}
	for i := 0; a != nil && r.isAgent() && i < len(a.required); i++ {
		if !seen[strings.ToLower(a.required[i])] {
			c.note(Setting, r.from, "it starts only when you set %s, which its agent calls required", a.required[i])
		}
	}
	return ""
}

// maxParameterNameLen limits the length of a parameter's name.
const maxParameterNameLen = 255

// parameterName matches the characters of a name that can be passed to an agent.
var parameterName = regexp.MustCompile(`^[\w.-]+$`)

// ownName matches the properties and variables of clusd itself.
var ownName = regexp.MustCompile(`(?i)^(CRM_.*|OCF_\w+_TIMEOUT|AllowSuspend|Plugs|Fence(Timeout|Always)|StayOff)$`)

// parameter sets the property for one parameter. a is nil if the agent is unknown.
func (c *converter) parameter(r *resource, a *agent, pair *element, name string, repeated bool) {
	var p *parameter
	if a != nil {
		p = a.parameters[strings.ToLower(name)]
	}
	value, why := pair.peek("value"), ""
	isCommon := slices.ContainsFunc(proptable.Of("resource", ""), func(row proptable.Row) bool { return strings.EqualFold(row.Name, name) })
	switch {
	case repeated || len(name) > maxParameterNameLen || !parameterName.MatchString(name) || ownName.MatchString(name) || isCommon && a != nil && p == nil:
		why = "clusd cannot pass a parameter of that name"
	case value == "lrm://":
		why = "its value is in a file of cibsecret: set it with clusctl resource secret set, or clone secret set"
	case name == checkLevel:
		if _, err := strconv.ParseUint(value, 10, 8); err != nil {
			why = "it is not a number from 0 to 255"
		}
	case p != nil && p.name != name && r.isAgent():
		c.drop(Setting, pair, "the agent reads only %s", p.name)
		return
	case p != nil:
		why = p.refusal(r, value)
	case a != nil:
		c.note(Advice, pair, "the agent does not list it, and may ignore it")
	}
	switch {
	case why != "":
		c.drop(Changed, pair, "%s", why)
		r.flaws = append(r.flaws, fmt.Sprintf("its parameter %.100q is left out", name))
	case isCommon && !strings.EqualFold(name, "Name"), a != nil && p == nil && name != checkLevel:
		r.Properties[name+":string"] = value
	default:
		r.Properties[name] = value
	}
}

// refusal returns why the server would refuse or change a value, or "". It follows the formats that
// resmon gives to the parameters of an agent.
func (p *parameter) refusal(r *resource, value string) string {
	switches := []string{"1", "true", "yes", "on", "0", "false", "no", "off"}
	_, notUnsigned := strconv.ParseUint(p.byDefault, 10, 32)
	_, notSigned := strconv.ParseInt(p.byDefault, 10, 32)
	n, err := strconv.ParseInt(value, 10, 64)
	decimal := err == nil && strconv.FormatInt(n, 10) == value
	switch {
	case len(p.options) > 0 && !slices.Contains(p.options, value) && (r.isAgent() || !oneOf(value, p.options...)):
		return "the agent allows only " + strings.Join(p.options, ", ")
	case r.isDevice() && strings.ContainsAny(value, "\r\n"):
		return "it has a line break"
	case r.isDevice(), p.name == "force_unmount":
	case p.kind == "boolean" && (p.byDefault == "" || oneOf(p.byDefault, switches...)) && !oneOf(value, switches...):
		return "the agent declares it as true or false"
	case p.kind == "integer" && (notUnsigned == nil || !p.hasDefault) && (!decimal || n < 0 || n >= 1<<32),
		p.kind == "integer" && notUnsigned != nil && notSigned == nil && (!decimal || n < -1<<31 || n >= 1<<31):
		return "the agent declares it as a decimal number of 32 bits"
	}
	return ""
}
