package types

import "strings"

// Open opens a resource of a kind. The role of an instance whose type is a Promoter is opened by
// that type.
func (r *Registry) Open(kind Kind, env Env, resource Resource) (Instance, error) {
	if resource.Clone == nil || resource.Clone.Instance == nil {
		return kind.Code.Open(env, resource)
	}
	own := r.fixed[strings.ToLower(resource.Clone.Instance.Type)]
	promoter, ok := own.Code.(Promoter)
	if !ok {
		return kind.Code.Open(env, resource)
	}
	instance, clone := resource.PromotedInstance(), *resource.Clone
	instance.Properties = own.Adapt(instance.Properties)
	clone.Instance, resource.Clone = &instance, &clone
	return promoter.OpenRole(env, resource)
}

// PromotedInstance returns the instance of a role, which must have one.
func (r *Resource) PromotedInstance() Resource {
	instance, clone := *r.Clone.Instance, *r.Clone
	clone.Instance = nil
	instance.Clone, instance.Node = &clone, r.Node
	return instance
}

// promotes reports whether a fixed type is a Promoter.
func (r *Registry) promotes() bool {
	for _, k := range r.fixed {
		if _, ok := k.Code.(Promoter); ok {
			return true
		}
	}
	return false
}
