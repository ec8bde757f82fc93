package admin

import (
	"cmp"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/clusdb/sd"
	"clusd/internal/api/bulk"
	"clusd/internal/api/clones"
	"clusd/internal/api/control"
	"clusd/internal/api/disks"
	"clusd/internal/api/quorumsetup"
	"clusd/internal/api/topology"
	"clusd/opnums/property"
	"clusd/opnums/proplist"
)

// AskControl describes a control request for the audit, unless it only reads. Control does that
// itself, so a front end calls AskControl only if it refuses the request first.
func (s *Session) AskControl(r ControlRequest) {
	var row controlRow
	if int(r.Target.Class) < len(s.controls.rows) {
		row = s.controls.rows[r.Target.Class][r.Code]
	}
	if r.Code&ControlModifies == 0 && !row.all && row.action == "" {
		return
	}
	describe := controlActions[r.Code&control.Function]
	target := s.Label(r.Target)
	switch {
	case row.describe != nil:
		s.ask("%s", row.describe(target, r.Input))
	case row.code != 0 && describe != nil:
		s.ask("%s", describe(target, r.Input))
	case row.action != "":
		s.ask("%s", row.action)
	default: // a type defines the input, which may hold a secret
		s.ask("%s on %s", cmp.Or(row.name, fmt.Sprintf("control code 0x%08x", r.Code)), target)
	}
}

// controlActions holds the functions that describe control codes, by the code without its object
// byte. They get the label of the target, and an input that may be invalid.
var controlActions = map[uint32]func(target string, in []byte) string{
	controlSetCommon:                     describeProperties(property.Common),
	controlSetPrivate:                    describeProperties(property.Private),
	0x402d86:                             describeProperties(property.Common), // GROUP_SET_CCF_FROM_MASTER
	control.SetMaintenance:               describeSwitch("maintenance"),
	0x4001e6:                             describeSwitch("maintenance"), // RESOURCE_SET_MAINTENANCE_MODE
	control.SetLocked & control.Function: describeSwitch("locked mode"),
	control.ClearQuarantine & control.Function: describeAs("clear the quarantine of %s"),
	control.CancelDrain & control.Function:     describeAs("cancel the drain of %s"),
	control.ForceEvict & control.Function:      describeAs("evict %s by force"),
	control.Fence & control.Function:           describeAs("fence %s"),
	0x00004d:                                   describeAs("shut the %s down"),
	0x4001be:                                   describeAs("renew the DHCP lease of %s"),
	0x4001c2:                                   describeAs("release the DHCP lease of %s"),
	0x4020e6:                                   describeAs("update the token of %s"),
	0x4000a2:                                   describeText("add checkpoint %s to %s"),
	0x4000be:                                   describeText("add checkpoint %s to %s"),
	0x4000c2:                                   describeText("add checkpoint %s to %s"),
	0x4000a6:                                   describeText("remove checkpoint %s from %s"),
	0x4000ae:                                   describeText("add crypto checkpoint %s to %s"),
	0x4000b2:                                   describeText("remove crypto checkpoint %s from %s"),
	0x4000ba:                                   describeText("install %s as the program of the type of %s"),
	0x40030a:                                   describeText("make %s the DNS domain of the %s"),
	0x4000ce:                                   describeUpgrade,
	0x4000f2:                                   describeAccountAccess,
}

func describeAs(format string) func(string, []byte) string {
	return func(target string, _ []byte) string { return fmt.Sprintf(format, target) }
}

// describeText describes a code whose input is a string that is no secret.
func describeText(format string) func(string, []byte) string {
	return func(target string, in []byte) string {
		text, _ := proplist.Text(in)
		return fmt.Sprintf(format, text, target)
	}
}

// describeSwitch describes a code whose input starts with a DWORD that turns a mode on or off.
func describeSwitch(mode string) func(string, []byte) string {
	return func(target string, in []byte) string {
		if len(in) < 4 {
			return target + " " + mode + " with invalid input"
		}
		return target + " " + mode + " " + onOff(binary.LittleEndian.Uint32(in) != 0)
	}
}

func describeJSON[T any](describe func(*T) string) func(string, []byte) string {
	return func(target string, in []byte) string {
		var request T
		if json.Unmarshal(in, &request) != nil {
			return "change the " + target + " with invalid input"
		}
		return describe(&request)
	}
}

// describeProperties names the properties of a list. It shows only the values of common properties
// that are numbers, and the cluster's descriptor. Any other value may be a secret.
func describeProperties(scope property.Scope) func(string, []byte) string {
	return func(target string, in []byte) string {
		list, err := proplist.Parse(in)
		if err != nil {
			return target + " set properties with invalid input"
		}
		return target + " set " + listOf(list, func(p proplist.Property) string {
			if scope == property.Private || len(p.Values) == 0 {
				return p.Name
			}
			return p.Name + shownValue(p.Name, p.Values[0])
		})
	}
}

// shownValue returns "=" and the value of a common property, or "" if the audit omits it.
func shownValue(name string, v proplist.Value) string {
	switch {
	case len(v.Data) == 0:
		return "=default"
	case v.Syntax == proplist.SyntaxDWord && len(v.Data) == 4:
		return fmt.Sprint("=", binary.LittleEndian.Uint32(v.Data))
	case v.Syntax == proplist.SyntaxLong && len(v.Data) == 4:
		return fmt.Sprint("=", int32(binary.LittleEndian.Uint32(v.Data)))
	case !registry.SameName(name, schema.ValSecurity):
		return ""
	}
	d, err := sd.Parse(v.Data)
	if err != nil {
		return ""
	}
	text, err := d.SDDL()
	if err != nil {
		return ""
	}
	return "=" + text
}

func describeUpgrade(_ string, in []byte) string {
	if len(in) >= 4 && binary.LittleEndian.Uint32(in) == upgradeCheck {
		return "test an upgrade of the functional level"
	}
	return "upgrade the functional level"
}

func describeAccountAccess(_ string, in []byte) string {
	list, errList := proplist.Parse(in)
	account, mask, how, err := accountAccess(list)
	if errList != nil || err != nil {
		return "change access with invalid input"
	}
	return describeEntry(account.String(), mask, how)
}

func describeEntry(account string, mask sd.Mask, how sd.ACEType) string {
	switch {
	case how == sd.Deny && mask&sd.ClusterRead == 0:
		return "block changes by " + account
	case how == sd.Deny:
		return "block " + account
	case how != sd.Allow:
		return "remove the access entry of " + account
	case mask == sd.ClusterAll:
		return "grant full access to " + account
	}
	return "grant read access to " + account
}

func describeOwners(o *bulk.Object) string {
	return "set possible owners of resource " + o.Name + " to " + listOf(o.Owners, strings.Clone)
}

func describeCreation(r *bulk.CreateRequest) string {
	return "create " + listOf(r.Objects, func(o bulk.Object) string { return string(o.Class) + " " + o.Name })
}

func describeClone(c *clones.Change) string {
	text := "clone " + c.Name + " " + string(c.Verb)
	if c.Verb != clones.BringOnline && c.Verb != clones.TakeOffline {
		text = string(c.Verb) + " clone " + c.Name
	}
	settings := switches(map[string]*bool{"notify": c.Notify, "promoteByScore": c.PromoteByScore})
	if c.Verb == clones.Promote {
		text = "name " + c.Node + " as the primary of clone " + c.Name
	}
	if c.Nodes != nil {
		settings = append(settings, "nodes "+cmp.Or(strings.Join(*c.Nodes, " "), "all"))
	}
	if c.NeedsAttributes != nil {
		settings = append(settings, "needs attributes "+listOf(*c.NeedsAttributes, strings.Clone))
	}
	if len(c.Properties) > 0 {
		settings = append(settings, "set "+listOf(c.Properties, func(p bulk.Property) string { return p.Name }))
	}
	if c.DryRun {
		settings = append(settings, "dry run")
	}
	return withDetails(text, settings)
}

func describeTopology(c *topology.Change) string {
	var parts []string
	if len(c.Rules) > 0 {
		parts = append(parts, listOf(c.Rules, describeRule))
	}
	if len(c.Domains) > 0 {
		parts = append(parts, listOf(c.Domains, describeDomain))
	}
	if c.OnlyDomains {
		parts = append(parts, "delete all other fault domains")
	}
	return cmp.Or(strings.Join(parts, ", "), "change no affinity rule or fault domain")
}

func describeRule(e topology.RuleEdit) string {
	settings := switches(map[string]*bool{"enabled": e.Enabled, "soft": e.Soft})
	if e.Type != 0 {
		settings = append(settings, fmt.Sprint(e.Type))
	}
	if e.Groups != nil {
		settings = append(settings, "groups "+cmp.Or(strings.Join(*e.Groups, " "), "none"))
	}
	if len(e.Add) > 0 {
		settings = append(settings, "add "+strings.Join(e.Add, " "))
	}
	if len(e.Remove) > 0 {
		settings = append(settings, "remove "+strings.Join(e.Remove, " "))
	}
	return withDetails(string(e.Verb)+" affinity rule "+e.Name, settings)
}

func describeDomain(e topology.DomainEdit) string {
	var settings []string
	if e.Parent != nil {
		settings = append(settings, "parent "+cmp.Or(*e.Parent, "none"))
	}
	if e.NewName != "" {
		settings = append(settings, "rename to "+e.NewName)
	}
	return withDetails(string(e.Verb)+" fault domain "+e.Name, settings)
}

func describeDisk(r *disks.AddRequest) string { return "add disk " + r.Disk }

// describeWitness leaves out the properties, which hold the credentials.
func describeWitness(r *quorumsetup.Request) string {
	text := "set a witness of type " + r.Type
	if r.Remove {
		text = "remove the witness"
	}
	if r.DryRun {
		text += " (dry run)"
	}
	return text
}

// switches describes the settings that are given, in sorted order.
func switches(settings map[string]*bool) (texts []string) {
	for name, on := range settings {
		if on != nil {
			texts = append(texts, name+" "+onOff(*on))
		}
	}
	slices.Sort(texts)
	return texts
}

func withDetails(text string, details []string) string {
	if len(details) == 0 {
		return text
	}
	return text + " (" + strings.Join(details, ", ") + ")"
}
