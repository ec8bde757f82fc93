package ocf

import (
	"errors"
	"slices"
	"strconv"
	"strings"

	"clusd/resmon/internal/crm"
	"clusd/resmon/types"
)

// cloneEnv is what a resource host offers to agents, most of it for clones.
type cloneEnv interface {
	types.Env
	Commands(dir string) (*crm.Server, error)
	InstanceScope(id string) (_ types.Scope, suspended func() bool, _ error)
	FailInstance(id, reason string)
}

var errNoClones = errors.New("this resource host cannot run clones")

// node returns the name of this node as the agent sees it.
func (i *instance) node() string {
	if i.resource.Clone != nil {
		return strings.ToLower(i.resource.Node)
	}
	return i.resource.Node
}

// name returns the name of the resource as the agent sees it. Agents build the names of attributes
// from it, so it is the same for all instances of a clone.
func (i *instance) name() string {
	if i.resource.Clone != nil {
		return i.resource.Clone.Name
	}
	return i.resource.ID
}

const metaPrefix = "OCF_RESKEY_CRM_meta_"

// cloneEnviron adapts the environment of an action to a clone.
func (i *instance) cloneEnviron(env []string) []string {
	// Agents run $SHELL with the syntax of bash, which sets the variable by itself.
	env = slices.DeleteFunc(env, func(v string) bool { return strings.HasPrefix(v, "SHELL=") })
	clone := *i.resource.Clone
	env = append(env, metaPrefix+"clone="+strconv.Itoa(clone.Number))
	for name, value := range crm.Meta(clone) {
		env = append(env, metaPrefix+strings.ReplaceAll(name, "-", "_")+"="+value)
	}
	if i.notice != nil {
		env = append(env, noticeEnviron(clone.Name, *i.notice)...)
	}
	return env
}
