package admin

import (
	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/internal/api/drbd"
	"clusd/internal/api/postgres"
	"clusd/internal/cluster/claimindex"
	"clusd/internal/cluster/clonestore"
	"clusd/opnums/property"
)

// This file is the only way from the general operations to those of one workload.

// workloadRules are the rules that a type of clone adds to the general operations.
type workloadRules interface {
	// edit returns the type's part in one change of a clone.
	edit(e *cloneEdit) workloadEdit
	// checkProperties refuses private properties of an instance or of the type.
	checkProperties(x *controlOp, p *property.Object, list []property.Assignment) error
	// addClaims gives a planned clone the claims that follow from defaults.
	addClaims(tx *registry.Tx, change *claimindex.Change, list []property.Assignment) error
	// createdWith reports whether a dependent of the primary role was created with the clone.
	createdWith(clone string, r *entry) bool
	// removeCommand returns the command that deletes a clone with such a dependent.
	removeCommand() string
	// keptData returns sentences that say where the data stays when the clone is deleted.
	keptData(tx *registry.Tx, c *clonestore.Clone) ([]string, error)
}

// workloadEdit has the steps of a change of a clone that depend on its type, in their order.
type workloadEdit interface {
	// plan may ask the nodes, and add to the change. The properties are validated afterwards.
	plan() error
	// checkHosts refuses a valid change that a node could not follow.
	checkHosts() error
	// mayConfigure checks the instances that the clone loses, and the claims that it gains.
	mayConfigure(tx *registry.Tx, c *clonestore.Clone, surplus []clonestore.Instance) error
	// configure checks the properties and the nodes just before they are written.
	configure(tx *registry.Tx, c *clonestore.Clone, nodes []schema.Node) error
	// needsSecret reports whether the clone needs one of the secrets that its type can generate.
	needsSecret(tx *registry.Tx, template registry.KeyID, name string) (bool, error)
}

func rulesOf(kind string) workloadRules {
	switch {
	case postgres.IsType(kind):
		return databaseRules{}
	case drbd.IsType(kind):
		return diskRules{}
	}
	return plainRules{}
}

// workloadRules returns the rules for the object of a control code.
func (x *controlOp) workloadRules() workloadRules {
	if x.class == schema.ClassResource {
		return rulesOf(x.kind)
	}
	if x.class == schema.ClassResourceType {
		return rulesOf(x.id)
	}
	return plainRules{}
}

// plainRules and plainEdit serve all other types. A workload embeds them for the steps that it does
// not change.
type (
	plainRules struct{}
	plainEdit  struct{ *cloneEdit }
)

func (plainRules) edit(e *cloneEdit) workloadEdit { return plainEdit{e} }

func (plainRules) checkProperties(*controlOp, *property.Object, []property.Assignment) error {
	return nil
}

func (plainRules) addClaims(*registry.Tx, *claimindex.Change, []property.Assignment) error {
	return nil
}

func (plainRules) createdWith(string, *entry) bool { return false }

func (plainRules) removeCommand() string { return "clusctl clone rm" }

func (plainRules) keptData(*registry.Tx, *clonestore.Clone) ([]string, error) { return nil, nil }

func (plainEdit) plan() error       { return nil }
func (plainEdit) checkHosts() error { return nil }

func (e plainEdit) mayConfigure(tx *registry.Tx, c *clonestore.Clone, surplus []clonestore.Instance) error {
	if err := e.keepsData(tx, c, surplus); err != nil {
		return err
	}
	if err := e.mayDelete(tx, surplus); err != nil {
		return err
	}
	return e.claim(tx, c)
}

func (plainEdit) configure(*registry.Tx, *clonestore.Clone, []schema.Node) error { return nil }

func (plainEdit) needsSecret(*registry.Tx, registry.KeyID, string) (bool, error) { return true, nil }
