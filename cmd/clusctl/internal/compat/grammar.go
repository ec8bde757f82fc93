package compat

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"clusd/internal/frontend/ops"
	"clusd/opnums/client"
	"clusd/opnums/win32"
)

// nounSpec is a class of objects in the grammar, with its options. The first option is the default.
type nounSpec struct {
	word    string // the part in brackets is optional: res[ource]
	class   *client.Class
	options []optionSpec
}

// optionSpec is an option that selects an operation. An option with both a query and a change is a
// query unless it has a value or a property list.
type optionSpec struct {
	word          string
	value         valueSpec
	with          []modifierSpec
	query, change func(x *call) error
	flags         optionFlags
	property      string // the cluster property that the value sets
	unsupported   string // the alternative, if clusd does not have the option
}

type optionFlags uint8

const (
	needsObject optionFlags = 1 << iota // even as a query; a change always does
	takesList                           // a property list follows
	creates
	removes
)

// modifierSpec is an option that adjusts another one, as /wait does.
type modifierSpec struct {
	word      string
	value     valueSpec
	mandatory bool
	shared    bool // also applies to the command's other options that accept it and have none
}

// valueSpec describes the text after the colon of an option. The zero value allows none.
type valueSpec struct {
	what     string // for messages
	optional bool
	valid    func(string) bool // nil accepts any text
	class    *client.Class     // if set, the value names an object, which must exist
	list     bool              // of such names, separated by commas
}

func text(what string) valueSpec { return valueSpec{what: what} }

func nameOf(class *client.Class) valueSpec { return valueSpec{what: class.Noun, class: class} }

func number(unit string, bits int) valueSpec {
	return valueSpec{what: unit, valid: func(s string) bool {
		_, err := strconv.ParseUint(s, 10, bits)
		return err == nil
	}}
}

func optional(v valueSpec) valueSpec {
	v.optional = true
	return v
}

const privateWord = "priv[properties]"

// The control codes for checkpoints ([MS-CMRP] 3.1.4.3.1), without the class.
const (
	getCheckpoints         = 0xa9
	getCryptoCheckpoints   = 0xb5
	addCheckpoint          = 0x4000a2
	removeCheckpoint       = 0x4000a6
	addCryptoCheckpoint    = 0x4000ae
	removeCryptoCheckpoint = 0x4000b2
)

// Options and modifiers that several nouns have.
var (
	wait         = []modifierSpec{{word: "wait", value: optional(number("seconds", 31)), shared: true}}
	renameOption = optionSpec{word: "ren[ame]", value: text("name"), change: (*call).rename}
	deleteOption = optionSpec{word: "del[ete]", change: (*call).delete, flags: removes}
	ownersOption = optionSpec{word: "listowners", query: (*call).owners, flags: needsObject}
)

// grammar returns the nouns, starting with the cluster.
func grammar() []nounSpec {
	selectors := []modifierSpec{
		{word: "node", value: nameOf(client.Nodes), shared: true},
		{word: "net[work]", value: nameOf(client.Networks), shared: true},
	}
	return []nounSpec{
		{"", client.Clusters, append(propertyOptions(), clusterOptions()...)},
		{"node", client.Nodes, append(nodeOptions(), propertyOptions()...)},
		{"group", client.Groups, append(groupOptions(), propertyOptions()...)},
		{"restype", client.Types, append(typeOptions(), propertyOptions()...)},
		{"res[ource]", client.Resources, append(resourceOptions(), propertyOptions()...)},
		{"netint[erface]", client.Interfaces, append([]optionSpec{
			{word: "stat[us]", with: selectors, query: (*call).interfaces},
		}, propertyOptions(selectors...)...)},
		{"net[work]", client.Networks, append([]optionSpec{
			{word: "stat[us]", query: (*call).networkStatus},
			renameOption,
			{word: "listinter[faces]", query: (*call).interfaces},
		}, propertyOptions()...)},
		{"log", client.Clusters, []optionSpec{
			{word: "g[enerate]", query: (*call).log, with: []modifierSpec{
				{word: "copy", value: optional(text("directory"))},
				{word: "span", value: number("minutes", 24)},
				{word: "node", value: text("node")},
			}},
			{word: "size", value: number("megabytes", 32), property: "ClusterLogSize", change: (*call).setProperties},
			{word: "level", value: number("number", 32), property: "ClusterLogLevel", change: (*call).setProperties},
		}},
	}
}

func propertyOptions(selectors ...modifierSpec) []optionSpec {
	common := optionSpec{
		word: "prop[erties]", value: optional(text("properties")), with: append([]modifierSpec{{word: "usedefault"}}, selectors...),
		query: (*call).listProperties, change: (*call).setProperties, flags: takesList,
	}
	private := common
	private.word = privateWord
	return []optionSpec{common, private}
}

func clusterOptions() []optionSpec {
	return []optionSpec{
		{word: "list", value: optional(text("domain")), query: (*call).clusters},
		{word: "ver[sion]", query: (*call).version},
		{word: "ren[ame]", value: text("name"), change: func(x *call) error { return x.c.RenameCluster(x.value) }},
		{
			word: "quorum[resource]", value: optional(nameOf(client.Resources)), query: (*call).showQuorum, change: (*call).setQuorum,
			with: []modifierSpec{{word: "path", value: text("path")}, {word: "maxlogsize", value: number("kilobytes", 22)}},
		},
		{word: "listnetpri[ority]", query: (*call).networkPriority},
		{word: "setnetpri[ority]", unsupported: "The order follows the network metrics: clusctl network set NAME Metric=NUMBER"},
		{word: "create", unsupported: "To create a cluster, run clusd form on its first node"},
		{word: "add[nodes]", unsupported: "To add a node, run clusd join on it"},
		{word: "setfail[ureactions]", unsupported: "Failure actions are configured in the systemd unit"},
		{word: "reg[admin]ext", unsupported: "Administration tool extensions are not supported"},
		{word: "unreg[admin]ext", unsupported: "Administration tool extensions are not supported"},
		{word: "changepass[word]", unsupported: "The service has no account with a password"},
	}
}

func nodeOptions() []optionSpec {
	return []optionSpec{
		{word: "stat[us]", query: (*call).nodeStatus},
		{word: "pause", with: wait, change: (*call).pause},
		{word: "resume", with: wait, change: (*call).resume},
		{word: "evict", with: wait, change: (*call).evict, flags: removes},
		{word: "force[cleanup]", unsupported: "To clean up a node, run clusd leave on it"},
		{word: "start", unsupported: "To start a node, run systemctl restart clusd on it"},
		{word: "stop", unsupported: "To stop a node, run systemctl stop clusd on it"},
		{word: "listinter[faces]", query: (*call).interfaces},
	}
}

func groupOptions() []optionSpec {
	node := nameOf(client.Nodes)
	return []optionSpec{
		{word: "stat[us]", with: []modifierSpec{{word: "node", value: node}}, query: (*call).groupStatus},
		{word: "create", change: (*call).createGroup, flags: creates},
		deleteOption,
		renameOption,
		{word: "move[to]", value: optional(node), with: wait, change: (*call).move},
		{word: "on[line]", value: optional(node), with: wait, change: (*call).online},
		{word: "off[line]", value: optional(node), with: wait, change: (*call).offline}, // the node has no effect
		ownersOption,
		{word: "setowners", value: valueSpec{what: "nodes", class: client.Nodes, list: true}, change: (*call).setOwners},
	}
}

func typeOptions() []optionSpec {
	remove := deleteOption
	remove.with = []modifierSpec{{word: "type"}} // has no effect: a type that has resources is not deleted
	return []optionSpec{
		{word: "list", query: (*call).types},
		ownersOption,
		{word: "create", change: (*call).createType, flags: creates, with: []modifierSpec{
			{word: "dll[name]", value: text("name")},
			{word: "type", value: text("name")},
			{word: "isalive", value: number("milliseconds", 32)},
			{word: "looksalive", value: number("milliseconds", 32)},
		}},
		remove,
	}
}

func resourceOptions() []optionSpec {
	node, resource, keys := nameOf(client.Nodes), nameOf(client.Resources), text("keys")
	keys.valid = func(s string) bool { return !slices.Contains(splitKeys(s), "") }
	mode := valueSpec{what: "on|off", optional: true, valid: func(s string) bool {
		_, ok := maintenanceModes[strings.ToLower(s)]
		return ok
	}}
	return []optionSpec{
		{word: "stat[us]", query: (*call).resourceStatus},
		{word: "create", change: (*call).createResource, flags: creates, with: []modifierSpec{
			{word: "group", value: nameOf(client.Groups), mandatory: true},
			{word: "type", value: text("type"), mandatory: true},
			{word: "separate"},
		}},
		deleteOption,
		renameOption,
		{word: "fail", change: func(x *call) error { return x.act(ops.AtMostOnce(ops.FailResource)) }},
		{word: "on[line]", with: wait, change: (*call).online},
		{word: "off[line]", with: wait, change: (*call).offline},
		{word: "move[to]", value: nameOf(client.Groups), change: withOther(win32.ErrAlreadyExists, (*client.Object).ChangeGroup)},
		{word: "maint[enancemode]", value: mode, query: (*call).showMaintenance, change: (*call).setMaintenance, flags: needsObject},
		{word: "addowner", value: node, change: withOther(win32.ErrObjectAlreadyExists, addOwner)},
		{word: "removeowner", value: node, change: withOther(win32.ErrClusterNodeNotFound, removeOwner)},
		ownersOption,
		{word: "listdep[endencies]", query: (*call).dependencies, flags: needsObject},
		{word: "adddep[endency]", value: resource, change: withOther(win32.ErrDependencyAlreadyExists, (*client.Object).AddDependency)},
		{word: "removedep[endency]", value: resource, change: withOther(win32.ErrDependencyNotFound, (*client.Object).RemoveDependency)},
		{word: "check[points]", query: checkpoints(getCheckpoints), flags: needsObject},
		{word: "cryptocheck[points]", query: checkpoints(getCryptoCheckpoints), flags: needsObject},
		{word: "addcheck[points]", value: keys, change: changeCheckpoints(addCheckpoint, (*client.Object).AddCheckpoint)},
		{word: "removecheck[points]", value: keys, change: changeCheckpoints(removeCheckpoint, (*client.Object).Tell)},
		{word: "addcryptocheck[points]", value: keys, change: changeCheckpoints(addCryptoCheckpoint, (*client.Object).AddCheckpoint)},
		{word: "removecryptocheck[points]", value: keys, change: changeCheckpoints(removeCryptoCheckpoint, (*client.Object).Tell)},
	}
}

// abbreviates reports whether s matches a pattern such as "stat[us]": the text outside the brackets
// is required, and any prefix of the text inside is allowed.
func abbreviates(s, word string) bool {
	required, rest, _ := strings.Cut(word, "[")
	more, end, _ := strings.Cut(rest, "]")
	s, ended := strings.CutSuffix(strings.ToLower(s), end)
	return ended && strings.HasPrefix(s, required) && strings.HasPrefix(required+more, s)
}

func fullWord(word string) string { return strings.NewReplacer("[", "", "]", "").Replace(word) }

func (o *optionSpec) name() string { return fullWord(o.word) }

func (o *optionSpec) is(flag optionFlags) bool { return o.flags&flag != 0 }

// modifier returns the modifier that word abbreviates, or nil if the option does not accept it.
func (o *optionSpec) modifier(word string) *modifierSpec {
	if i := slices.IndexFunc(o.with, func(m modifierSpec) bool { return abbreviates(word, m.word) }); i >= 0 {
		return &o.with[i]
	}
	return nil
}

// find returns the option that word abbreviates, or nil.
func (n *nounSpec) find(word string) *optionSpec {
	if i := slices.IndexFunc(n.options, func(o optionSpec) bool { return abbreviates(word, o.word) }); i >= 0 {
		return &n.options[i]
	}
	return nil
}

// syntax returns the value's part of an option in the usage text.
func (v *valueSpec) syntax() string {
	switch {
	case v.what == "":
		return ""
	case v.optional:
		return "[:" + strings.ToUpper(v.what) + "]"
	}
	return ":" + strings.ToUpper(v.what)
}

func (n *nounSpec) usage() string {
	var b strings.Builder
	noun := strings.TrimRight(" "+fullWord(n.word), " ")
	if n.class != client.Clusters {
		noun += " [OBJECT]"
	}
	fmt.Fprintf(&b, "The syntax is: cluster [/cluster:NAME]%s /OPTION...", noun)
	for i := range n.options {
		o := &n.options[i]
		fmt.Fprintf(&b, "\n  /%s", o.word)
		switch {
		case o.unsupported != "":
			b.WriteString(" (not supported)")
		case o.is(takesList):
			b.WriteString(" [NAME=VALUE[:FORMAT]...]")
		default:
			b.WriteString(o.value.syntax())
		}
		for _, m := range o.with {
			if word := "/" + fullWord(m.word) + m.value.syntax(); m.mandatory {
				b.WriteString(" " + word)
			} else {
				b.WriteString(" [" + word + "]")
			}
		}
	}
	if n.word == "" {
		b.WriteString("\nObjects: node, group, resource, restype, network, netinterface; and log.")
	}
	return b.String()
}
